# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Finds the keys of a server whose command names none.

A record beside the database's file names the keys of the last start, and
outlasts the loss of that file."""
import contextlib
import json
import os
import socket
import ssl
from pathlib import Path

from . import KEY_FILES, Error, replace_file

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
