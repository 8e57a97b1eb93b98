# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""VMs on a bridge with rules, whose taps come and go as libvirt's do.

usage: defaults-rules.py TEST...
"""
import sys
from pathlib import Path

import nvme_array
from commands import appctl, on, vsctl, wait_for
from network_rules import add_flows
from tenants import (Tenant, change, define, doctor, refuses, run_each, stack,
                     state)

ARRAY = nvme_array.PATHS[0]
HOSTS = 'h1', 'h2'
DISK = Path('array.disk')


def secure(host):
    vsctl('set-fail-mode dvs0 secure', host=host)
    add_flows(host, 'dvs0', 'priority=0,actions=normal')


def plug(host, n):
    vsctl(f'add-port dvs0 tap{n} -- set Interface tap{n} type=internal '
          f'external_ids:attached-mac=52:54:00:00:00:0{n}', host=host)
    stack.callback(vsctl, f'--if-exists del-port tap{n}', host=host)
    appctl('netdev-dummy/set-admin-state', f'tap{n}', 'up', host=host,
           daemon='ovs-vswitchd')
    change('sync')


def start(port, n, role):
    """The device starts before the tap exists."""
    for host in HOSTS:
        vsctl('set Open_vSwitch . external_ids:pvrdma-allow-options=companion',
              host=host)
    change(f'port-add dvs0 {port} host=h1,h2 ip=10.0.0.{n} companion=tap{n} '
           f'companion-ip=10.9.0.{n}')
    guest = Tenant(port, 'h1', f'10.0.0.{n}', None)
    assert state('h1', port)['state'] == 'down'
    plug('h1', n)
    guest.boot(role)
    return guest


def move(guest, n):
    qemu = guest.mover()
    plug('h2', n)
    qemu.move()
    vsctl(f'del-port tap{n}', host='h1')
    guest.wait_for_io()
    assert state('h1', guest.port)['standby']


def test_arrays():
    def ping():
        return on('h1', 'pvrdma-ctl', 'ping', 'db', ARRAY, check=False)

    nvme_array.admit('dvs0', HOSTS)
    secure('h2')
    guest = start('db', 1, 'initiator')
    guest.write(ARRAY)
    assert 'would lose its native endpoints on host h2' in doctor('h1')

    guest.run('disconnect')
    secure('h1')
    wait_for('the refusal', lambda: 'cannot be asked for a native' in ping())
    before = DISK.read_bytes()
    assert not guest.connects(ARRAY) and DISK.read_bytes() == before
    assert 'db reaches no array' in doctor('h1')

    change(f'port-set dvs0 db peers={ARRAY}')
    guest.start_io(ARRAY)
    assert 'OpenFlow rules were not asked' in ping()
    refuses("network's rules", 'port-set dvs0 db peers=everybody')
    refuses('no companion', 'port-unset dvs0 db companion')
    move(guest, 1)
    guest.end_io()
    assert guest.disk() == DISK.read_bytes()


def test_nics():
    """The rules know the guests only by their NICs."""
    for host in HOSTS:
        vsctl('set-fail-mode dvs0 secure', host=host)
        on(host, 'ovs-ofctl', 'del-flows', 'dvs0')
        add_flows(host, 'dvs0', *(
            f'ip,dl_src=52:54:00:00:00:0{a},nw_src=10.9.0.{a},'
            f'dl_dst=52:54:00:00:00:0{b},nw_dst=10.9.0.{b},actions=normal'
            for a, b in ((1, 2), (2, 1))), 'priority=0,actions=drop')
    guest, target = start('app', 1, 'initiator'), start('disk', 2, 'target')
    guest.start_io(target.address)
    move(guest, 1)
    wait_for('the verdict', lambda: 'passes both ways' in appctl(
        'pvrdma/trace', 'app', 'disk', host='h2'))
    guest.end_io()
    assert guest.disk() == target.disk()
    add_flows('h2', 'dvs0', 'priority=50000,ip,nw_src=10.9.0.1,actions=drop')
    wait_for('the denial', lambda: 'priority 50000' in appctl(
        'pvrdma/trace', 'disk', 'app', host='h1'))


def test_vlan():
    for host in HOSTS:
        secure(host)
    guest = define('app', 'h1', '10.0.0.1', 'initiator', 'vlan=5')
    target = define('disk', 'h2', '10.0.0.2', 'target', 'vlan=5')
    guest.write(target.address)
    refuses('ends the traffic of ports app, disk of switch dvs0: no path '
            'between app and disk (no companion, VLAN or list',
            'port-set dvs0 app vlan=0 -- port-set dvs0 disk vlan=0')
    change('port-set dvs0 app vlan=6 -- port-set dvs0 disk vlan=6')
    guest.run('io op=write n=4 size=131072')


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    run_each(globals(), sys.argv[1:])
