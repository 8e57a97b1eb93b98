# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The ConfigMap "settings", and what the init container makes of it."""
import dataclasses
import hashlib
import json
import os
import re
from pathlib import Path
from typing import Optional

from . import Problem, adapter, networks, peers, replace_file, tenants

CONFIG_MAP = Path('/etc/ovs-pvrdma')
KEYS = Path('/etc/pvrdma')      # In the pod's memory.
KEY_FILES = ('key.pem', 'cert.pem', 'ca.pem')
NODE_FILE = KEYS / 'node.json'
DATABASE_PORT = 6646
MAX_HOST_NAME = 64              # Of a certificate's common name.
MAX_SETTING_KIB = 256

# The keys of the ConfigMap, besides the limits.
DEFAULTS = {
    'database': '', 'switch': 'pods', 'vlan': '0', 'metrics-port': '0',
    'direct-streams': 'auto', 'network': '', 'pod-networks': '',
    'runtime-socket': '', 'preload': 'file', 'grants': '',
    'network-policy': 'enforce', 'uplink': '', 'uplink-namespaces': '',
}


@dataclasses.dataclass(frozen=True)
class Settings:
    database: list[str]         # Its servers; none if the manifest runs it.
    switch: str
    vlan: int                   # 0 for none.
    metrics_port: int           # 0 for none.
    limits: tenants.Limits      # Of a pod whose namespace sets no others.
    direct_streams: str
    network: list[str]          # Subnets for the nodes' data; or none.
    pod_networks: Optional[list[str]]   # See networks.choose().
    runtime_socket: str         # Empty for the usual ones.
    by_environment: bool        # Pods get LD_PRELOAD in place of a file.
    grants: Optional[list[peers.Grant]]         # As in peers.Rules...
    enforces: bool                              # ...and so is this.
    uplink: adapter.Options
    uplink_namespaces: list[str]        # Patterns.

    # Found by the init container.
    packaged: bool = False      # The node has an agent of its own.
    address: str = ''           # The node's, for the agent.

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


def parse_number(key: str, text: str, least: int, most: int) -> int:
    """Returns 0 for no number."""
    if not re.fullmatch(r'[0-9]{1,5}', text) or not (
            text == '0' or least <= int(text) <= most):
        raise Problem(f'{key}: {text!r} is not a number from {least} to '
                      f'{most}; give one, or leave it empty')
    return int(text)


def parse_choice(key: str, text: str, *choices: str) -> str:
    """Each of 'choices' is a word and its other spellings.  Returns the
    word."""
    words = [choice.split() for choice in choices]
    for spellings in words:
        if text.lower() in spellings:
            return spellings[0]
    raise Problem(f'{key}: {text!r} is unknown; give '
                  + ' or '.join(spellings[0] for spellings in words))


def parse_switch(text: str) -> str:
    if not re.fullmatch(r'\w[\w.-]{0,14}', text, re.ASCII):
        raise Problem(f'switch: {text!r} cannot name a bridge; use up to 15 '
                      'letters, digits and "-"')
    return text


def parse_socket(text: str) -> str:
    path = re.sub('^(unix:)?/+(var/(?=run/))?', '/', text)
    if text and not os.path.normpath(path).startswith(('/run/', '/var/')):
        raise Problem(f'runtime-socket: the plugin does not see {text!r}; '
                      'give a path below /run or /var')
    return path


def parse_pod_networks(text: str) -> Optional[list[str]]:
    if text.lower() in ('', 'none'):
        return [] if text else None
    return networks.parse_subnets('pod-networks', text)


def parse(values: dict[str, str]) -> Settings:
    known = [*DEFAULTS, *tenants.default_limits()]
    for key in values:
        if key not in known:
            raise Problem(f'{key!r} is not a setting; use {", ".join(known)}')
    given = DEFAULTS | {key: text.strip() for key, text in values.items()
                        if text.strip()}

    def choice(key: str, *choices: str) -> str:
        return parse_choice(key, given[key], *choices)

    return Settings(
        database=parse_servers(given['database']),
        switch=parse_switch(given['switch']),
        vlan=parse_number('vlan', given['vlan'], 1, 4094),
        metrics_port=parse_number('metrics-port', given['metrics-port'], 1024,
                                  65535),
        limits=tenants.default_limits() | tenants.parse_limits(
            {key: given[key] for key in given if key not in DEFAULTS}),
        direct_streams=choice('direct-streams', 'auto', 'true yes on 1',
                              'false no off 0'),
        network=networks.parse_subnets('network', given['network']),
        pod_networks=parse_pod_networks(given['pod-networks']),
        runtime_socket=parse_socket(given['runtime-socket']),
        by_environment=choice('preload', 'file', 'environment env') != 'file',
        grants=(peers.parse_grants(given['grants']) if given['grants']
                else None),
        enforces=choice('network-policy', 'enforce isolate', 'warn') != 'warn',
        uplink=adapter.parse_uplink(given['uplink']),
        uplink_namespaces=adapter.parse_namespaces(given['uplink-namespaces']))


def read_setting(path: Path) -> str:
    with open(path, 'rb') as file:
        data = file.read((MAX_SETTING_KIB << 10) + 1)
    if len(data) > MAX_SETTING_KIB << 10:
        raise Problem(f'{path.name}: the setting is larger than '
                      f'{MAX_SETTING_KIB} KiB; shorten it')
    return re.sub(r'\r\n?', '\n', data.decode('utf-8-sig', errors='replace'))


def read_config_map() -> dict[str, str]:
    return {path.name: read_setting(path)
            for path in CONFIG_MAP.iterdir() if not path.name.startswith('..')}


def host_name(node: str) -> str:
    """Returns the name of 'node' in the cluster database.  A shortened name
    has a "_", which no node's name has."""
    if len(node) <= MAX_HOST_NAME:
        return node
    digest = hashlib.sha256(node.encode()).hexdigest()
    return f'{node[:39]}_{digest}'[:MAX_HOST_NAME]
