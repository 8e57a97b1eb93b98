# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The driver of nvme-array, on the network of machines.fabric."""
import contextlib
import ipaddress
import os
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / 'utilities'))
from commands import ctl, on, wait_for  # noqa: E402
from machines import fabric  # noqa: E402

NETS = '192.0.2', '198.51.100'          # Of the adapters fake0 and fake1.
PATHS = [f'{net}.{n}' for net in NETS for n in (50, 51)]

# Precedes the sandbox's command.
WITH_FABRIC = ['sh', '-c', 'PVRDMA_SYSFS=$PWD/sysfs PVRDMA_FABRIC=$PWD/f '
               'PVRDMA_SETTLE_MS=200 exec "$@"', 'sh']


def count_events(disk, word):
    """See programs/nvme-array.c."""
    return Path(f'{disk}.events').read_text().split().count(word)


def check_versions(disk):
    n = count_events(disk, 'late')
    assert not n, f'the array got {n} writes after newer ones'


class Array:
    def __init__(self, there, port='array'):
        self.there, self.port, self.process = there, port, None

    def start(self, *disk):
        self.kill()
        self.process = subprocess.Popen(
            [*self.there, 'pvrdma-run', '--port=' + self.port,
             os.environ['PVRDMA_PROGDIR'] + '/nvme-array', '0.0.0.0', *disk],
            stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == b'listening\n'

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


@contextlib.contextmanager
def controllers(switch, disk, addresses):
    """Serves 'disk' by a port of 'switch' on each host of 'addresses'."""
    with contextlib.ExitStack() as stack:
        for host, address in addresses.items():
            ctl(f'--wait=hosts port-add {switch} array-{host} host={host} '
                f'ip={address}')
            array = Array(['on', host], 'array-' + host)
            stack.callback(array.kill)
            array.start(disk)
        yield


def add_adapter(number, address, hosts, vlan=0):
    """Gives the made-up device of the 'hosts' an address, with its prefix.
    Their namespaces get it too, so that they have true routes."""
    name = f'fake{number}'
    netdev = name + f'.{vlan}' * bool(vlan)
    port = f'infiniband/{name}/ports/1/'
    gid = bytes(10) + b'\xff\xff' + ipaddress.ip_interface(address).ip.packed
    for file, text in {
            f'infiniband_verbs/{name}/ibdev': name,
            f'net/{netdev}/mtu': '9000',
            f'../proc/net/vlan/{netdev}': f'{netdev} VID: {vlan}',
            port + 'link_layer': 'Ethernet', port + 'state': '4: ACTIVE',
            port + 'gid_attrs/types/1': 'RoCE v2',
            port + 'gid_attrs/ndevs/1': netdev,
            port + 'gids/1': gid.hex(':', 2)}.items():
        fabric.put_fake(file, text)
    for host in hosts:
        on(host, 'sh', '-ec', f"""
            ip link add {netdev} up type veth peer name p{netdev}
            ip link set p{netdev} up; ip address add {address} dev {netdev}""")


def set_addresses(there, port, addresses):
    on('', *there, 'ovs-vsctl', 'set', 'Interface', port,
       'options:ip=' + ','.join(addresses))
    wait_for('the addresses', lambda: addresses[-1] in on(
        '', *there, 'ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/show', port))


@contextlib.contextmanager
def two_fabrics(hosts, vlans=(0, 0)):
    """Yields an array that has the PATHS, and has not started."""
    with fabric.start() as there:
        for number, net in enumerate(NETS):
            add_adapter(number, f'{net}.1/24', hosts, vlans[number])
        set_addresses(there, 'adapter', [f'{net}.1' for net in NETS])
        set_addresses(there, 'array', PATHS)
        array = Array(there)
        try:
            yield array
        finally:
            array.kill()


def admit(switch, hosts, vlan=0):
    ctl(f'--wait=hosts --may-exist switch-add {switch} -- --may-exist '
        f'switch-add-host {switch} {" ".join(hosts)}'
        + ''.join(f' -- uplink-add {switch} {host} fake{number}'
                  for host in hosts for number in range(len(NETS)))
        + ''.join(f' -- native-add {switch} {address} {vlan} protocol=nvme'
                  for address in PATHS))
