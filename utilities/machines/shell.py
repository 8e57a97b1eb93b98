# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A machine whose process 1 is the file "init", and commands in it."""
import dataclasses
import time
from pathlib import Path
from typing import Sequence

from . import TIMEOUT_S, Failure, wait_for
from .qemu import Machine


@dataclasses.dataclass
class Job:
    """A command that runs in the background of a guest."""

    guest: 'Shell'
    command: str
    file: str                   # Its output; FILE.status when it has ended.

    def is_running(self) -> bool:
        return not self.guest.succeeds(f'test -s {self.file}.status')

    def result(self, timeout_s: float = TIMEOUT_S) -> tuple[int, str]:
        """Waits for the end; returns the status and the output."""
        try:
            wait_for(f'the end of "{self.command}" in {self.guest.name}',
                     lambda: not self.is_running(), timeout_s)
        except Failure as failure:
            raise Failure(f'{failure}\n'
                          + self.guest.run(f'tail {self.file}')) from None
        return self.guest.attempt(
            f'cat {self.file}; exit $(cat {self.file}.status)')

    def wait(self) -> str:
        """Returns the output; raises Failure if the command failed."""
        return self.guest.check(self.command, *self.result())


class Shell(Machine):
    def __init__(self, name: str, directory: Path) -> None:
        super().__init__(name, directory)
        self.n_jobs = 0

    def boot(self, command: Sequence[str]) -> None:
        self.launch(command, f'unix:{self.path("shell")},server=on')
        self.channel('shell')           # QEMU waits for this.

    def wait_booted(self) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        try:
            while not self.channels['shell'].read(deadline).endswith(
                    '@@ booted'):
                pass
        except Failure as failure:
            raise Failure(f'{self.name} did not boot: {failure}\n'
                          + self.last_words()) from None

    def attempt(self, command: str,
                timeout_s: float = TIMEOUT_S) -> tuple[int, str]:
        """Runs one line of shell; returns its status and its output."""
        shell = self.channels['shell']
        deadline = time.monotonic() + timeout_s
        lines = []
        with open(self.path('commands'), 'a', encoding='utf-8') as log:
            print(f'$ {command}', file=log, flush=True)
            try:
                shell.write(command)
                while not (line := shell.read(deadline)).startswith('@@ '):
                    lines.append(line)
                    print(line, file=log, flush=True)
            except Failure as failure:
                raise Failure(f'{command}: {failure}') from None
        if line == '@@ booted':
            raise Failure(f'{self.name} rebooted during: {command}')
        return int(line.split()[1]), '\n'.join(lines).strip('\n')

    def check(self, command: str, status: int, text: str) -> str:
        if status:
            raise Failure(f'{self.name}: {command}: status {status}\n{text}')
        return text

    def run(self, command: str) -> str:
        """Returns the output; raises Failure if the command fails."""
        return self.check(command, *self.attempt(f'set -e; {command}'))

    def succeeds(self, command: str) -> bool:
        return self.attempt(command)[0] == 0

    def wait_until(self, command: str) -> None:
        wait_for(f'"{command}" in {self.name}', lambda: self.succeeds(command))

    def start(self, command: str) -> Job:
        self.n_jobs += 1
        file = f'/tmp/job{self.n_jobs}'
        # The file exists on return, however late the job gets a processor.
        self.attempt(f': >{file}; '
                     f'{{ (set -e; {command}); echo $? >{file}.status; }} '
                     f'>{file} 2>&1 &')
        return Job(self, command, file)
