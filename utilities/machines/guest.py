# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A virtual machine on a port, with its pvrdma-vm, whose log is .device."""
import shlex
import socket
import subprocess
import time
from pathlib import Path
from typing import ContextManager, Optional, Sequence

from . import TIMEOUT_S, Failure, spawn, usage, wait_for
from .image import Image
from .lan import Lan
from .shell import Shell
from .switch import Port

MEMORY = '512M'


class Site:
    """What the guests of one sandbox share."""

    def __init__(self, image: Image, bindir: Path, directory: Path) -> None:
        self.image = image
        self.pvrdma_vm = str(bindir.absolute() / 'pvrdma-vm')
        self.directory = directory
        self.lan = Lan(directory / 'lan')
        self.memory = MEMORY
        self.ram_options = ''           # Such as ",hugetlb=on".


class Guest(Shell):
    def __init__(self, site: Site, name: str, port: Port) -> None:
        super().__init__(name, site.directory)
        self.site = site
        self.port = port
        self.lan_ip = f'192.168.0.{port.number}'
        self.device: Optional[subprocess.Popen[bytes]] = None

        # For a second QEMU of the same machine.
        self.device_options: Sequence[str] = ()
        self.arguments: Sequence[str] = ()
        self.twins: dict[str, Guest] = {}       # By host; without a QEMU.

    def device_command(self, *options: str) -> list[str]:
        return [self.site.pvrdma_vm, '--port', self.port.name,
                '--socket', str(self.path('vfio')), *options]

    def start_device(self, *options: str) -> None:
        self.device_options = options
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
        words = shlex.split(self.port.tool(*self.device_command(
            '--memory', self.site.memory, '--print', 'qemu', *options)))
        return [word + self.site.ram_options if 'id=pvrdma-ram,' in word
                else word for word in words]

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
        self.arguments = (self.device_arguments() if arguments is None
                          else arguments)
        self.boot(self.port.on_host(*command, *self.arguments,
                                    *self.lan_arguments()))

    def wait_ready(self) -> None:
        """Waits for the boot, and for the GIDs of the guest's addresses.  A
        tentative link-local address has a GID, but resolves no neighbour."""
        self.wait_booted()
        if not self.succeeds('test -e /sys/class/infiniband/*'):
            raise Failure(f'{self.name} has no RDMA device\n'
                          + self.last_words())
        self.gid_index()
        self.wait_until('ip -6 address show dev eth0 | grep "scope link" '
                        '| grep -v tentative')

    def stop(self) -> None:
        """Ends QEMU and the devices; raises Failure if a device had died or
        does not end well."""
        self.kill_qemu()
        while self.twins:
            self.twins.popitem()[1].stop()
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

    def change_places(self, twin: 'Guest') -> None:
        """The VM has moved to the host, device and QEMU of 'twin', which gets
        the old ones.  So this object and its jobs stay valid."""
        twin.n_jobs = self.n_jobs
        twin.twins, self.twins = self.twins, {}
        self.__dict__, twin.__dict__ = twin.__dict__, self.__dict__

    def device_use(self) -> ContextManager[usage.Usage]:
        assert self.device
        return usage.measure(self.device.pid)

    def idle_device_use(self) -> usage.Usage:
        """Lets the device's pauses grow to their limit first."""
        time.sleep(2)
        with self.device_use() as idle:
            time.sleep(3)
        return idle

    def gid_index(self) -> int:
        """Returns the index of the GID of the guest's IPv4 address."""
        gid = 'ffff:' + socket.inet_aton(self.port.ip).hex(':', 2)
        command = ('cd /sys/class/infiniband/vmw*/ports/1/gids && '
                   f'grep -ls {gid} 0 1 2 3')
        return int(wait_for(f'the GID of {self.port.ip} in {self.name}',
                            lambda: self.attempt(command)[1])[0])
