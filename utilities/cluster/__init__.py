# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The commands of pvrdma-cluster that set a machine up.

keys.py         "keys": an authority, and the hosts' certificates
server_keys.py  "start": the keys that a command leaves out
site.py         "enable --switch": keys, servers and hosts, all by SSH
sizes.py        the limits of the files that an operator gives
unit.py         "enable": the server as a unit of systemd"""
import os
import subprocess
import tempfile
from pathlib import Path

from tool import ssh

ETC = Path(os.environ.get('OVS_SYSCONFDIR') or '/etc')
KEY_DIR = ETC / 'pvrdma'
KEY_FILES = {'private_key': KEY_DIR / 'key.pem',
             'certificate': KEY_DIR / 'cert.pem',
             'ca_cert': KEY_DIR / 'ca.pem'}


class Error(Exception):
    """Something that the user should read; ends the program."""


def output(*command: object, text_in: str = '', host: str = '') -> str:
    """Raises an Error with the program's own message if it fails, and
    Unavailable if SSH does not reach 'host'."""
    words = [str(word) for word in command]
    try:
        done = ssh.run(host, words, text_in) if host else subprocess.run(
            words, input=text_in, capture_output=True, errors='replace',
            check=False)
    except FileNotFoundError:
        raise Error(f'{command[0]} is missing; install it') from None
    if done.returncode:
        raise Error(done.stderr.strip()
                    or f'{command[0]}: exit status {done.returncode}')
    return done.stdout


def replace_file(path: Path, data: bytes) -> None:
    with tempfile.TemporaryDirectory(dir=path.parent) as scratch, \
            open(Path(scratch, path.name), 'wb') as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
        os.replace(file.name, path)
