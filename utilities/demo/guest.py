# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A virtual machine on a port: its pvrdma-vm, its QEMU, and a shell in it.

A guest writes these files, behind its name, into the directory of its Site:
.device (pvrdma-vm's log), .qemu, .console (the kernel's) and .commands.
"""
import dataclasses
import json
import re
import shlex
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Optional, Sequence

from cache import Failure
from image import Image
from lan import Lan
from switch import TIMEOUT_S, Port, spawn, wait_for

MEMORY = '512M'
ROUTINE = re.compile('waiting for connection|Could not enable error recovery')


class Site:
    """What the guests of one sandbox share."""

    def __init__(self, image: Image, build: Path, directory: Path) -> None:
        self.image = image
        self.pvrdma_vm = str(build.absolute() / 'utilities/pvrdma-vm')
        self.directory = directory      # Short enough for sockets' names.
        self.lan = Lan(directory / 'lan')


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


@dataclasses.dataclass
class Job:
    """A command that runs in the background of a guest."""

    guest: 'Guest'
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


class Guest:
    def __init__(self, site: Site, name: str, port: Port) -> None:
        self.site = site
        self.name = name
        self.port = port
        self.lan_ip = f'192.168.0.{port.number}'
        self.device: Optional[subprocess.Popen[bytes]] = None
        self.qemu: Optional[subprocess.Popen[bytes]] = None
        self.channels: dict[str, Channel] = {}
        self.n_jobs = 0

    def path(self, suffix: str) -> Path:
        return self.site.directory / f'{self.name}.{suffix}'

    def log(self, suffix: str) -> str:
        path = self.path(suffix)
        return path.read_text(errors='replace') if path.exists() else ''

    # --- Life cycle ---

    def device_command(self, *options: str) -> list[str]:
        return [self.site.pvrdma_vm, '--port', self.port.name,
                '--socket', str(self.path('vfio')), *options]

    def start_device(self, *options: str) -> None:
        self.path('vfio').unlink(missing_ok=True)
        device = self.device = spawn(
            self.port.on_host(*self.device_command(*options)),
            self.path('device'))
        wait_for(f'the socket of the device of {self.name}',
                 lambda: device.poll() is not None
                 or self.path('vfio').exists())
        if device.poll() is not None:
            raise Failure(f'pvrdma-vm ended:\n{self.log("device")}')

    def device_arguments(self, *options: str) -> list[str]:
        """Returns what pvrdma-vm says that QEMU needs."""
        return shlex.split(self.port.tool(*self.device_command(
            '--memory', MEMORY, '--print', 'qemu', *options)))

    def kernel_options(self) -> str:
        return f'rdma_ip={self.port.ip}/24 lan_ip={self.lan_ip}/24'

    def lan_arguments(self) -> list[str]:
        return ['-netdev', 'stream,id=lan,server=off,addr.type=unix,'
                f'addr.path={self.site.lan.path}',
                '-device', 'virtio-net-pci,netdev=lan,addr=0x8,romfile=,'
                f'mac=52:54:00:00:01:{self.port.number:02x}']

    def start_qemu(self, arguments: Optional[Sequence[str]] = None,
                   kernel_options: str = '') -> None:
        """'arguments' replace those of device_arguments()."""
        command = self.site.image.command(
            f'{self.kernel_options()} {kernel_options}')
        command += self.device_arguments() if arguments is None else arguments
        command += self.lan_arguments() + [
            '-chardev', f'file,id=console,path={self.path("console")},'
            'append=on', '-serial', 'chardev:console',
            '-serial', f'unix:{self.path("shell")},server=on',
            '-qmp', f'unix:{self.path("qmp")},server=on,wait=off']
        self.qemu = spawn(self.port.on_host(*command), self.path('qemu'))
        self.channels = {'shell': Channel(self.path('shell'), self.qemu)}

    def wait_booted(self) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        try:
            while not self.channels['shell'].read(deadline).endswith(
                    '@@ booted'):
                pass
        except Failure as failure:
            raise Failure(f'{self.name} did not boot: {failure}\n'
                          + self.last_words()) from None

    def wait_ready(self) -> None:
        """Waits for the boot, and for the GID of the guest's address."""
        self.wait_booted()
        if not self.succeeds('test -e /sys/class/infiniband/*'):
            raise Failure(f'{self.name} has no RDMA device\n'
                          + self.last_words())
        self.gid_index()

    def kill_qemu(self) -> None:
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()
            self.qemu = None
        for channel in self.channels.values():
            channel.socket.close()
        self.channels = {}

    def stop(self) -> None:
        """Ends QEMU and the device; raises Failure if the device had died or
        does not end well."""
        self.kill_qemu()
        device, self.device = self.device, None
        if device:
            device.terminate()
            try:
                device.wait(TIMEOUT_S)
            except subprocess.TimeoutExpired:
                device.kill()
            if device.wait():
                raise Failure(f'pvrdma-vm of {self.name} ended with status '
                              f'{device.returncode}\n{self.last_words()}')

    def last_words(self) -> str:
        return '\n'.join(f'{self.name}.{suffix}: {line}'
                         for suffix in ('device', 'qemu', 'console')
                         for line in self.log(suffix).splitlines()[-8:]
                         if not ROUTINE.search(line))

    # --- Commands ---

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
        self.attempt(f'{{ (set -e; {command}); echo $? >{file}.status; }} '
                     f'>{file} 2>&1 &')
        return Job(self, command, file)

    def gid_index(self) -> int:
        """Returns the index of the GID of the guest's IPv4 address."""
        gid = 'ffff:' + socket.inet_aton(self.port.ip).hex(':', 2)
        command = ('cd /sys/class/infiniband/*/ports/1/gids && '
                   f'grep -ls {gid} 0 1 2 3')
        return int(wait_for(f'the GID of {self.port.ip} in {self.name}',
                            lambda: self.attempt(command)[1])[0])

    def qmp(self, command: str, **arguments: object) -> dict[str, Any]:
        """Returns QEMU's answer, which has "return" or "error"."""
        deadline = time.monotonic() + TIMEOUT_S
        if 'qmp' not in self.channels:
            self.channels['qmp'] = Channel(self.path('qmp'), self.qemu)
            self.qmp('qmp_capabilities')
        channel = self.channels['qmp']
        channel.write(json.dumps({'execute': command, 'arguments': arguments}))
        while True:
            answer: dict[str, Any] = json.loads(channel.read(deadline))
            if 'return' in answer or 'error' in answer:
                return answer
