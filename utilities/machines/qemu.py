# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The launcher of machines.

A machine writes these files, behind its name, into its directory: .qemu,
.console (the kernel's) and .commands.
"""
import json
import re
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Optional, Sequence

from . import TIMEOUT_S, Blocked, Failure, spawn, wait_for

ROUTINE = re.compile('waiting for connection|Could not enable error recovery')


class Channel:
    """Lines to and from a socket on which QEMU listens."""

    def __init__(self, path: Path,
                 qemu: 'Optional[subprocess.Popen[bytes]]') -> None:
        """Waits for the socket, or for the end of 'qemu'."""
        self.name = path.name
        self.socket = socket.socket(socket.AF_UNIX)
        self.pending = b''
        wait_for(f"QEMU's socket {path}",
                 lambda: (qemu is not None and qemu.poll() is not None)
                 or not self.socket.connect_ex(str(path)))

    def write(self, line: str) -> None:
        try:
            self.socket.sendall(line.encode() + b'\n')
        except OSError as error:
            raise Failure(f'{self.name}: {error}') from None

    def read(self, deadline: float) -> str:
        while b'\n' not in self.pending:
            self.socket.settimeout(max(deadline - time.monotonic(), 0.001))
            try:
                data = self.socket.recv(65536)
            except OSError as error:
                raise Failure(f'{self.name}: {error}') from None
            if not data:
                raise Failure(f'{self.name}: QEMU has ended')
            self.pending += data
        line, _, self.pending = self.pending.partition(b'\n')
        return line.decode(errors='replace')


class Machine:
    def __init__(self, name: str, directory: Path) -> None:
        self.name = name
        self.directory = directory      # Short enough for sockets' names.
        self.qemu: Optional[subprocess.Popen[bytes]] = None
        self.channels: dict[str, Channel] = {}

    def path(self, suffix: str) -> Path:
        return self.directory / f'{self.name}.{suffix}'

    def log(self, suffix: str) -> str:
        path = self.path(suffix)
        return path.read_text(errors='replace') if path.exists() else ''

    def launch(self, command: Sequence[str], *serials: str) -> None:
        """Starts the QEMU 'command', which ends with this process.  It gets a
        monitor, a console, and further serial ports with these backends."""
        words = ['setpriv', '--pdeathsig', 'KILL', *command, '-chardev',
                 f'file,id=console,path={self.path("console")},append=on',
                 '-qmp', f'unix:{self.path("qmp")},server=on,wait=off']
        for backend in 'chardev:console', *serials:
            words += ['-serial', backend]
        self.channels = {}
        self.qemu = spawn(words, self.path('qemu'))

    def channel(self, suffix: str) -> Channel:
        """Returns the connection to the socket with that suffix."""
        if suffix not in self.channels:
            self.channels[suffix] = Channel(self.path(suffix), self.qemu)
        return self.channels[suffix]

    def kill_qemu(self) -> None:
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()
            self.qemu = None
        for channel in self.channels.values():
            channel.socket.close()
        self.channels = {}

    def last_words(self) -> str:
        return '\n'.join(f'{self.name}.{suffix}: {line}'
                         for suffix in ('device', 'qemu', 'console')
                         for line in self.log(suffix).splitlines()[-8:]
                         if not ROUTINE.search(line))

    def ask(self, command: str, **arguments: object) -> Any:
        """Returns the result of a QMP command, or raises Failure.  "migrate"
        may raise Blocked."""
        if command == 'migrate':
            self.check_migratable()
        answer = self.qmp(command, **arguments)
        if 'error' in answer:
            raise Failure(f'{self.name}: {command}: {answer["error"]["desc"]}')
        return answer['return']

    def check_migratable(self) -> None:
        """Raises Blocked if QEMU would refuse to migrate the machine."""
        reasons = self.ask('query-migrate').get('blocked-reasons')
        if reasons:
            version = '{major}.{minor}.{micro}'.format_map(
                self.ask('query-version')['qemu'])
            raise Blocked(f'{self.name} cannot move, because QEMU {version} '
                          f'blocks its migration: {"; ".join(reasons)}\n'
                          'To see it move, put a QEMU without that blocker '
                          'first in PATH as qemu-system-x86_64.')

    def qmp(self, command: str, **arguments: object) -> dict[str, Any]:
        """Returns QEMU's answer, which has "return" or "error"."""
        deadline = time.monotonic() + TIMEOUT_S
        is_new = 'qmp' not in self.channels
        channel = self.channel('qmp')
        if is_new:
            self.qmp('qmp_capabilities')
        channel.write(json.dumps({'execute': command, 'arguments': arguments}))
        while True:
            answer: dict[str, Any] = json.loads(channel.read(deadline))
            if 'return' in answer or 'error' in answer:
                return answer
