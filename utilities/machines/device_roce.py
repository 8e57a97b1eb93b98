# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Path roce for the simulated guests of device_load.py, without user-space
bridges.

A sandbox cannot have Open vSwitch's kernel datapath.  Here its switches
forward nothing, and the kernel redirects frames between taps and veths."""
import contextlib
from typing import Iterator, NamedTuple

from . import device_load, wait_for
from .device_load import Load, Work
from .switch import Port

PATH = 'kernel-roce'
MTU = '4200'


class Way(NamedTuple):
    how: str                    # As for nvme-load.
    words: tuple[str, ...] = ()         # Its options.
    offload: bool = False


# The others are compared with the last.
WAYS = {'free': Way('free'),
        'offload': Way('free', offload=True),
        'MTU 1024': Way('free', ('--mtu=1024',)),
        'offload 1024': Way('free', ('--mtu=1024',), offload=True),
        'tap 1024': Way('tap', ('--mtu=1024',)),
        'bare tap': Way('tap')}


def make_ports() -> list[Port]:
    ports = device_load.make_ports('roce')
    for port in ports:
        port.tool('sh', '-ec', """
            sysctl -e net.ipv6.conf.default.disable_ipv6=1
            ovs-vsctl set Bridge dvs0 datapath_type=system
            ip tuntap add bare mode tap""")
    far = (device_load.sandbox() / 'h2/netns').read_text().strip()
    ports[0].tool('ip', 'link', 'add', 'wire', 'type', 'veth', 'peer', 'name',
                  'wire', 'netns', far)
    return ports


def plug(port: Port, tap: str) -> None:
    for source, target in (tap, 'wire'), ('wire', tap):
        port.tool('sh', '-ec', f"""
            ip link set {source} mtu {MTU} up
            tc qdisc del dev {source} ingress || :
            tc qdisc add dev {source} ingress
            tc filter add dev {source} ingress u32 match u32 0 0 \\
                action mirred egress redirect dev {target}""")


def plug_device(port: Port) -> None:
    wait_for('the tap', lambda: 'tap' in port.state().get('roce', {}))
    plug(port, port.state()['roce']['tap'])


@contextlib.contextmanager
def start(program: str, work: Work, way: Way,
          ports: list[Port]) -> Iterator[Load]:
    for port in ports:
        port.tool('ovs-vsctl', 'set', 'Interface', 'up',
                  f'options:offload={way.offload}')
        if way.how == 'tap':
            plug(port, 'bare')
    with device_load.start([program, *way.words], work, way.how, ports,
                           prepare=plug_device) as load:
        yield load
