# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An array can tell VMs apart, and no port hides it.

usage: defaults-arrays.py TEST...
"""
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import nvme_array
from commands import appctl, ctl, on, stopped, vsctl, wait_for
from far import kill, pid_of, restart
from tenants import (Tenant, add_by_hand, change, define, doctor, refuses,
                     run_each, stack, state)

ARRAY = nvme_array.PATHS[0]
HOSTS = 'h1', 'h2'
DISK = Path('array.disk')
UUID = '00000000-0000-4000-8000-000000000001'


def first_vm(settings=''):
    nvme_array.admit('dvs0', HOSTS)
    return define('db', 'h1', '10.0.0.1', 'initiator', settings)


def want_refusal(guest, nqn, owner):
    """An attempt may end before it names the NQN, as while the gateway starts.
    """
    def is_refused():
        assert not guest.connects(ARRAY, 'host=' + nqn)
        return 'the host NQN belongs to ' + owner in doctor(guest.host)

    before = DISK.read_bytes()
    wait_for('the cause', is_refused)
    assert DISK.read_bytes() == before


def test_used():
    owner = first_vm()
    change(f'native-add dvs0 {ARRAY} 20 protocol=nvme wire-vlan=0')
    near = define('near', 'h1', '10.0.0.2', 'initiator', 'vlan=20')
    far = define('far', 'h2', '10.0.0.3', 'initiator')
    owner.write(ARRAY, 'host=nqn.db')
    change('sync')
    want_refusal(near, 'nqn.db', 'port dvs0/db')
    want_refusal(far, 'NQN.Db', 'port dvs0/db')
    far.write(ARRAY, 'host=nqn.far')
    refuses('takes a host NQN from port db',
            'port-set dvs0 far host-nqn=nqn.db')

    owner.end()
    restart('h1', 'ovs-pvrdmad')
    want_refusal(near, 'nqn.db', 'port dvs0/db')
    change('--end-traffic port-del dvs0 db')
    near.write(ARRAY, 'host=nqn.db')

    # The gateway of a deleted port lasts for a moment, and remembers the NQN.
    change('--end-traffic port-del dvs0 near')
    change('port-add dvs0 near host=h1 vlan=20')
    far.write(ARRAY, 'host=nqn.db')


def test_declared():
    owner = first_vm('host-nqn=nqn.shared')
    change('set Port db external_ids:pvrdma-domain=' + UUID)
    other = define('other', 'h2', '10.0.0.2', 'initiator')
    for nqn in 'nqn.shared', 'nqn.2014-08.org.nvmexpress:uuid:' + UUID:
        want_refusal(other, nqn, 'port dvs0/db')
    refuses('/etc/nvme/hostnqn', 'port-set dvs0 other host-nqn=shared')
    change('port-set dvs0 other host-nqn=nqn.shared')
    for guest in owner, other:
        guest.write(ARRAY, 'host=nqn.shared')


def test_dead_host():
    """Only the deletion of a defined port frees an NQN of a dead host."""
    owner = first_vm('host-nqn=nqn.declared')
    kept = define('kept', 'h1', '10.0.0.2', 'initiator')
    add_by_hand('h1', 'hand', '10.0.0.3')
    hand = Tenant('hand', 'h1', '10.0.0.3', 'initiator')
    other = define('other', 'h2', '10.0.0.4', 'initiator')
    for guest in owner, kept, hand:
        guest.write(ARRAY, 'host=nqn.' + guest.port)
        guest.end()
    change('sync')
    kill('h1', 'ovs-pvrdmad')
    wait_for('its death', lambda: ' dead ' in ctl('host-list'))
    ctl('--end-traffic port-del dvs0 db -- port-del dvs0 hand')
    wait_for('the verdict',
             lambda: 'host h1 is dead' in appctl('pvrdma/history', host='h2'))
    for port in 'kept', 'hand':
        want_refusal(other, 'nqn.' + port, 'port dvs0/' + port)
    for nqn in 'nqn.db', 'nqn.declared':
        other.write(ARRAY, 'host=' + nqn)
    restart('h1', 'ovs-pvrdmad', end=lambda *_: None)
    vsctl('del-port hand', host='h1')


def test_hosts():
    file = Path(on('h2', 'printenv', 'OVS_SYSCONFDIR').strip(), 'nvme/hostnqn')
    file.parent.mkdir()
    file.write_text('nqn.h2\r\n')
    stack.callback(file.unlink)
    want_refusal(first_vm(), 'nqn.h2', 'host h2')


def test_not_hidden():
    guest = first_vm()
    guest.start_io(ARRAY)
    change(f'switch-add dvs1 -- switch-add-host dvs1 h2 -- '
           f'port-add dvs0 a host=h2 vlan=20 ip={ARRAY} -- '
           f'port-add dvs1 b host=h2 ip={ARRAY},{nvme_array.NETS[0]}.1')
    add_by_hand('h2', 'hand', ARRAY)
    stranger = Tenant('hand', 'h2', ARRAY, 'target')
    empty = stranger.disk()
    guest.end_io()
    guest.write(ARRAY)
    assert guest.disk() == DISK.read_bytes() and stranger.disk() == empty
    assert doctor('h1').count('of a native endpoint') == 1
    vsctl('del-port hand', host='h2')
    change('switch-del dvs1')


def test_protected():
    guest = first_vm()
    guest.start_io(ARRAY)
    change('sync')
    for line in (f'native-del dvs0 {ARRAY}', 'uplink-del dvs0 h1 fake0',
                 'port-set dvs0 db vlan=2', 'port-set dvs0 db ip=10.0.0.2',
                 'port-set dvs0 db peers=nobody', 'switch-set dvs0 path=tcp',
                 'port-del dvs0 db', 'switch-del-host dvs0 h1',
                 'switch-del dvs0'):
        refuses('give --end-traffic', line)
    for line in (f'native-del dvs0 {nvme_array.PATHS[1]}',
                 f'port-set dvs0 db peers={ARRAY}', 'uplink-del dvs0 h1 fake1',
                 'port-set dvs0 db ip=10.0.0.1,10.0.0.2',
                 'port-set dvs0 db ip=10.0.0.1 host=h1,h2'):
        change(line)
    with ThreadPoolExecutor() as pool:      # Their questions overlap.
        list(pool.map(ctl, [f'port-set dvs0 db peers={ARRAY},192.0.2.{n}'
                            for n in range(100, 120)]))
    with stopped(pid_of('h1', 'ovs-pvrdmad')):
        refuses('since host h1 has not answered',
                'port-set dvs0 db peers=nobody')
    guest.end_io()
    change('--end-traffic switch-del dvs0')
    wait_for('the end', lambda: not state('h1', 'db'))


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    run_each(globals(), sys.argv[1:])
