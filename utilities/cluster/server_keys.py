# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Finds out whether a server needs keys that its command does not name.

A server without keys serves everybody, so leaving an option out must not make
one where the cluster had keys.  The database's file says whether it had, but
that file is missing after a loss.  The functions here read the other traces.
The caller weighs them."""
import contextlib
import json
import os
import re
import socket
import ssl
from pathlib import Path
from typing import Iterator, Sequence

from . import KEY_FILES, Error, output, replace_file, rows

Keys = dict[str, str]           # Paths, by the names of KEY_FILES.

RECORD_VERSION = 1
TIMEOUT_S = 5


def record_of(database: str) -> Path:
    return Path(database).with_suffix('.keys')


def write_record(database: str, keys: Keys) -> None:
    """Notes the key files of the server of 'database', or that it has none."""
    record = record_of(database)
    data = json.dumps({'version': RECORD_VERSION, **keys}).encode() + b'\n'
    if not keys:
        record.unlink(missing_ok=True)
    elif not record.exists() or record.read_bytes() != data:
        replace_file(record, data)


def read_record(database: str) -> Keys:
    record = record_of(database)
    if not record.exists():
        return {}
    with contextlib.suppress(ValueError, LookupError, TypeError):
        content = json.loads(record.read_bytes())
        if content['version'] == RECORD_VERSION:
            return {name: os.fspath(content[name]) for name in KEY_FILES}
    raise Error(f'{record} is damaged or of a later release; give '
                '--private-key, --certificate and --ca-cert')


def of_machine() -> Keys:
    """Returns the keys that the command "keys" has made here."""
    if not os.path.exists(KEY_FILES['certificate']):
        return {}
    return {name: str(path) for name, path in KEY_FILES.items()}


def file_has_keys(path: Path) -> bool:
    """Reads a server's file as text, since ovsdb-tool refuses a torn one."""
    with contextlib.suppress(OSError), open(path, 'rb') as file:
        return (file.readline().startswith(b'OVSDB CLUSTER')
                and b'"local_address":"ssl:' in file.readline())
    return False


def read_agents_remote() -> str:
    with contextlib.suppress(Error):
        return output('ovs-vsctl', f'--timeout={TIMEOUT_S}', '--if-exists',
                      'get', 'Open_vSwitch', '.', 'external_ids:pvrdma-remote')
    return ''


def find_traces(database: str, schema: str,
                servers: Sequence[str]) -> Iterator[str]:
    """Yields each sign that the cluster had keys, but not which keys."""
    if schema and rows.are_in(schema) and rows.have_keys(schema):
        yield f'{schema} is of a cluster with keys'
    lost = Path(database)
    for path in sorted(lost.parent.glob(f'{lost.stem}*')):
        if path != lost and file_has_keys(path):
            yield f'{path} is of a cluster with keys'
    remote = read_agents_remote()
    for server in servers:
        if re.search(rf'ssl:\[?{re.escape(server)}\b', remote, re.I):
            yield f"this host's agent expects keys at {server}"


def speaks_tls(server: str, port: int) -> bool:
    """Verifies nothing, since the answer can only prevent a start."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    try:
        with socket.create_connection((server, port), TIMEOUT_S) as peer, \
                context.wrap_socket(peer):
            return True
    except ssl.SSLError as error:
        return 'ALERT' in (error.reason or '')  # TLS 1.2 wants a certificate.
    except OSError:
        return False
