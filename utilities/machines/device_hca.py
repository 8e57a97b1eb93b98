# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Uplinks for the simulated guests of device_load.py.

Both hosts use one adapter: a real one, or the fake one of nvme-load, which the
agents see in the directory that PVRDMA_SYSFS names."""
import os
import re
from pathlib import Path

from . import Failure, output, usage, wait_for
from .device_load import Load, Work
from .switch import Port

FAKE = 'fake0'
FAKE_PORT = f'infiniband/{FAKE}/ports/1/'
FAKE_FILES = {
    f'infiniband_verbs/{FAKE}/ibdev': FAKE,
    'net/fake/mtu': '9000',
    FAKE_PORT + 'link_layer': 'Ethernet',
    FAKE_PORT + 'gid_attrs/types/1': 'RoCE v2',
    FAKE_PORT + 'gid_attrs/ndevs/1': 'fake',
    FAKE_PORT + 'gids/1': '0000:' * 5 + 'ffff:c000:0201',
    FAKE_PORT + 'state': '4: ACTIVE',
}

RAM_KIB = 512 << 10             # Of each guest.
MIN_UNCOPIED = 32 << 10         # Bytes.

# The ports' options for each way.
WAYS = {'no copy': ('hca=trusted', 'max-pinned=1G'),
        'copying': ('hca=trusted', 'max-pinned=64M'),
        'path tcp': ('hca=off',)}


def put_fake(name: str, text: str) -> None:
    path = Path(os.environ['PVRDMA_SYSFS'], 'class', name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.with_name('new').write_text(text + '\n')
    path.with_name('new').rename(path)


def trace(ports: list[Port]) -> str:
    return ports[0].tool('ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/trace',
                         ports[0].name, ports[1].name)


def choose(ports: list[Port], way: str) -> None:
    verdict = 'verdict: ' + ('tcp' if way == 'path tcp' else 'hca')
    for port in ports:
        port.configure(*WAYS[way])
    output('pvrdma-ctl', 'sync')
    try:
        wait_for('the path', lambda: verdict in trace(ports)
                 and verdict in trace(ports[::-1]))
    except Failure as failure:
        raise Failure(f'{failure}\n{trace(ports)}') from None


def has_pinned_ram(pid: int) -> bool:
    status = Path(f'/proc/{usage.find_worker(pid)}/status').read_text()
    return int(re.findall(r'VmPin:\s*(\d+)', status)[0]) >= RAM_KIB


def wait_pinned(load: Load, work: Work) -> None:
    """Waits until the devices on a real adapter have registered their RAM."""
    if work.size >= MIN_UNCOPIED:
        wait_for('the RAM to be pinned, which "ulimit -l" has to allow',
                 lambda: load.run(8) and all(map(has_pinned_ram, load.pids)))


def check(ports: list[Port], way: str) -> None:
    """Refuses figures of another path than the one that they are for."""
    if way != 'path tcp' and not any(qp.get('path') == 'hca'
                                     for qp in ports[0].qps()):
        raise Failure(f'the data did not go by the adapter:\n{trace(ports)}')


def make_ports(device: str) -> list[Port]:
    if device == FAKE:
        for name, text in FAKE_FILES.items():
            put_fake(name, text)
    ports = [Port('h1p1', 1, 'h1'), Port('h2p1', 2, 'h2')]
    for port in ports:
        port.tool('ovs-vsctl', *'''add-port dvs0 up0 -- set Interface up0
                  type=hca'''.split(), f'options:device={device}')
        if device == FAKE:      # As device_load.make_ports().
            port.tool('sysctl', 'net.ipv4.tcp_congestion_control=reno')
    choose(ports, 'no copy')
    return ports
