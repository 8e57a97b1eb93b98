# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The manifest's ConfigMap, and what the init container makes of it."""
import dataclasses
import hashlib
import json
import re
from pathlib import Path

from . import Problem, replace_file, tenants

CONFIG_MAP = Path('/etc/ovs-pvrdma')
KEYS = Path('/etc/pvrdma')      # In the pod's memory.
KEY_FILES = ('key.pem', 'cert.pem', 'ca.pem')
NODE_FILE = KEYS / 'node.json'
DATABASE_PORT = 6646
MAX_HOST_NAME = 64              # Of a certificate's common name.


@dataclasses.dataclass(frozen=True)
class Settings:
    database: list[str]         # Its servers; none if the manifest runs it.
    switch: str
    metrics_port: int           # 0 for none.
    limits: tenants.Limits      # Of a pod whose namespace sets no others.
    direct_streams: str = 'auto'

    # Found by the init container: has the node an agent of its own?
    packaged: bool = False

    def save(self) -> None:
        """The file lasts as long as the pod, so only this image reads it."""
        replace_file(NODE_FILE, json.dumps(dataclasses.asdict(self)).encode())

    @classmethod
    def load(cls) -> 'Settings':
        return cls(**json.loads(NODE_FILE.read_bytes()))


def parse_servers(text: str) -> list[str]:
    servers = []
    for word in text.lower().replace(',', ' ').split():
        match = re.fullmatch(
            r'(ssl|tcp):([0-9.]+|\[[0-9a-f:.]+\])(?::([0-9]{1,5}))?', word)
        if not match:
            raise Problem(f'database: {word!r} is not a server; give ssl: or '
                          'tcp: and an IP address, as in ssl:10.0.0.1:6646')
        servers.append(f'{match[1]}:{match[2]}:{match[3] or DATABASE_PORT}')
    return servers


def parse(values: dict[str, str]) -> Settings:
    known = ['database', 'switch', 'metrics-port', 'direct-streams',
             *tenants.default_limits()]
    for key in values:
        if key not in known:
            raise Problem(f'{key!r} is not a setting; use {", ".join(known)}')
    given = {key: text.strip() for key, text in values.items() if text.strip()}
    database = parse_servers(given.pop('database', ''))
    switch = given.pop('switch', 'pods')
    if not re.fullmatch(r'\w[\w.-]{0,14}', switch, re.ASCII):
        raise Problem(f'switch: {switch!r} cannot name a bridge; use up to 15 '
                      'letters, digits and "-"')
    port = given.pop('metrics-port', '0')
    if not re.fullmatch(r'[0-9]{1,5}', port) or not (
            port == '0' or 1024 <= int(port) <= 65535):
        raise Problem(f'metrics-port: {port!r} is not a TCP port from 1024 '
                      'up; give one such as 7473, or leave it empty')
    direct = given.pop('direct-streams', 'auto').lower()
    if direct not in 'auto true false yes no on off 1 0'.split():
        raise Problem(f'direct-streams: {direct!r} is unknown; give auto, '
                      'true or false')
    return Settings(database, switch, int(port),
                    tenants.default_limits() | tenants.parse_limits(given),
                    direct)


def read_config_map() -> dict[str, str]:
    return {path.name: path.read_text('utf-8-sig', errors='replace')
            for path in CONFIG_MAP.iterdir() if not path.name.startswith('..')}


def host_name(node: str) -> str:
    """Returns the name of 'node' in the cluster database.  A shortened name
    has a "_", which no node's name has."""
    if len(node) <= MAX_HOST_NAME:
        return node
    digest = hashlib.sha256(node.encode()).hexdigest()
    return f'{node[:39]}_{digest}'[:MAX_HOST_NAME]
