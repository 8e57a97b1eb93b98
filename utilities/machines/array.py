# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A machine that stands for a storage array: stock Linux with Soft-RoCE, on
the Ethernet of a sandbox that was started with --ethernet."""
from . import Failure, output, wait_for
from .guest import MEMORY, Guest, Site
from .switch import Port

ETHERNET = 'br1'
MTU = 4200                      # Of that Ethernet.
NUMBER = 50

# The sandbox gives taps to the devices of its own root.
DEVICE_OPTIONS = ('--user', '0')


def plug(tap: str) -> None:
    """Connects the device 'tap' to the Ethernet."""
    output('ip', 'link', 'set', tap, 'mtu', str(MTU), 'txqueuelen', '8192',
           'master', ETHERNET, 'up')


def tap_backend(tap: str) -> str:
    """Returns a netdev of QEMU that makes 'tap'.  The user-space datapath
    takes no offloads."""
    return f'tap,ifname={tap},script=no,downscript=no,vnet_hdr=off'


def add_uplink(host: str, *options: str) -> list[str]:
    """Gives 'host' a roce uplink.  Returns the command."""
    command = ['ovs-vsctl', 'add-port', 'dvs0', 'roce0', '--', 'set',
               'Interface', 'roce0', 'type=roce',
               *(f'options:{option}' for option in options)]
    output('on', host, *command)
    return command


def trace(port: Port, address: str) -> str:
    return port.tool('ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/trace',
                     port.name, address)


def wait_for_path(port: Port, address: str) -> None:
    try:
        wait_for(f'path roce from {port.name} to {address}',
                 lambda: 'tap' in port.state().get('roce', {})
                 and 'verdict: roce' in trace(port, address))
    except Failure as failure:
        raise Failure(f'{failure}\n{port.show()}') from None


class Array(Guest):
    """It has no pvrdma-vm, and its 'port' only gives its addresses.  'backend'
    replaces the tap of its eth0."""

    def __init__(self, site: Site, backend: str = '') -> None:
        super().__init__(site, 'array', Port('array', NUMBER))
        self.backend = backend

    def device_arguments(self, *options: str) -> list[str]:
        return ['-m', MEMORY, '-netdev',
                f'{self.backend or tap_backend(self.name)},id=wire', '-device',
                'virtio-net-pci,netdev=wire,addr=0x7,romfile=,'
                f'rx_queue_size=1024,mac={self.port.mac}']

    def wait_ready(self) -> None:
        self.wait_booted()
        if not self.backend:
            plug(self.name)
        self.run(f'ip address add {self.port.ip}/24 dev eth0; '
                 'ip link set eth0 up; modprobe crc32_generic; '
                 'modprobe rdma_rxe; rdma link add rxe0 type rxe netdev eth0')
        self.wait_until('grep -q :ffff: /sys/class/infiniband/rxe0/ports/1/'
                        f'gids/{self.gid_index()}')

    def gid_index(self) -> int:
        return 1
