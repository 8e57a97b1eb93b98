# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Commands in the site's hosts and guests, by SSH."""
import subprocess
import tempfile

from commands import scaled
from machines import TIMEOUT_S, Failure, wait_for
from machines.shell import Shell


class Remote(Shell):
    """One connection serves all commands, since a login is slow."""

    def __init__(self, name, bed, address):
        super().__init__(name, bed.directory)
        self.ssh = [
            'ssh', '-F', '/dev/null', '-i', str(bed.keys / 'id_ed25519'),
            *(f'-o{option}' for option in (
                'BatchMode=yes', 'StrictHostKeyChecking=no', 'LogLevel=error',
                'UserKnownHostsFile=/dev/null', f'ConnectTimeout={scaled(30)}',
                'ControlMaster=auto', 'ControlPersist=yes',
                f'ControlPath={self.path("ssh")}')), f'root@{address}']

    def attempt(self, command, timeout_s=TIMEOUT_S):
        """The shared connection would hold a pipe open past the time limit."""
        with tempfile.TemporaryFile('w+', errors='replace') as file:
            try:
                status = subprocess.call(
                    [*self.ssh, command], stdin=subprocess.DEVNULL,
                    stdout=file, stderr=file, timeout=timeout_s)
            except subprocess.TimeoutExpired:
                status = None
            file.seek(0)
            text = file.read().strip('\n')
        with open(self.path('commands'), 'a', encoding='utf-8') as log:
            print(f'$ {command}\n{text}\n[{status}]', file=log)
        if status is None:
            raise Failure(f'{self.name}: {command}: no end after {timeout_s} '
                          f's\n{text}')
        return status, text

    def wait_until(self, command):
        wait_for(f'"{command}" in {self.name}', lambda: self.succeeds(command),
                 pause_s=1)

    def disconnect(self):
        subprocess.run([*self.ssh[:-1], '-O', 'exit', self.ssh[-1]],
                       capture_output=True, check=False)
