# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The switch of the pvrdma-sandbox that this process runs in."""
import dataclasses
import json
import os
import sys
from pathlib import Path
from typing import Any, NoReturn

from . import TIMEOUT_S, output, wait_for

INSIDE = 'PVRDMA_VMS_INSIDE'


def is_inside() -> bool:
    return INSIDE in os.environ


def enter(bindir: Path, *options: str) -> NoReturn:
    """Runs this program anew in a sandbox with 'options'."""
    sandbox = bindir / 'pvrdma-sandbox'
    if not sandbox.exists():
        sys.exit(f'{sandbox} is missing: run ./quickstart build')
    sys.stdout.flush()
    os.environ[INSIDE] = 'yes'
    os.execv(sandbox, [str(sandbox), *options, '--', sys.executable,
                       *sys.argv])


@dataclasses.dataclass
class Port:
    name: str
    number: int                 # The last byte of the port's addresses.
    host: str = ''              # Empty in a sandbox without --hosts.

    @property
    def ip(self) -> str:
        return f'10.0.0.{self.number}'

    @property
    def mac(self) -> str:
        return f'52:54:00:00:00:{self.number:02x}'

    def on_host(self, *command: str) -> list[str]:
        """Returns the command that runs 'command' on the port's host."""
        return ['on', self.host, *command] if self.host else list(command)

    def tool(self, *command: str) -> str:
        return output(*self.on_host(*command), timeout_s=TIMEOUT_S)

    def configure(self, *options: str) -> None:
        """Gives the port its addresses and 'options', each KEY=VALUE, and
        waits until the agent has the addresses."""
        self.tool('ovs-vsctl', 'set', 'Interface', self.name,
                  f'options:mac="{self.mac}"', f'options:ip={self.ip}',
                  *(f'options:{option}' for option in options))
        wait_for(f'the address of port {self.name}',
                 lambda: f'::ffff:{self.ip}' in self.state()['gids'])

    def show(self, *options: str) -> str:
        return self.tool('ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/show',
                         *options, self.name)

    def state(self) -> dict[str, Any]:
        """Returns the port's object of pvrdma/show."""
        state: dict[str, Any] = json.loads(self.show('--format=json'))[0]
        return state

    def qps(self) -> list[dict[str, Any]]:
        return [qp for session in self.state()['sessions']
                for qp in session['qp']]
