# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Rows of the Open_vSwitch database that vanish while they are defined.

usage: vanishing.py TEST...
"""
import contextlib
import json
import os
import re
import shutil
import sys

sys.dont_write_bytecode = True
import played_vm  # noqa: E402
import roce  # noqa: E402
from central import (   # noqa: E402
    DEFINITION, SANDBOX, agent, change, exact, log_of, peer, ports, verdict)
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, stopped, vsctl, wait_for)
from far import kill, pid_of, restart  # noqa: E402
from refill import stop_database  # noqa: E402
from verbs_peer import SUCCESS, Stream, connect, talk  # noqa: E402

ROWS = ['mlx5_0', 'vm1', 'vm3', 'vm4']
SWEEP = 'del-port vm1 -- del-port vm3 -- del-port vm4 -- del-port mlx5_0'
N_MANY = 500


def define():
    """vm1 admits vm4 by the cluster's word, but not by its host's."""
    if 'dvs0' not in vsctl('list-br'):
        change(DEFINITION % 'h1 h2' + ' -- uplink-add dvs0 h1 mlx5_0'
               ' -- port-add dvs0 vm3 portgroup=storage host=h1'
               ' -- port-add dvs0 vm4 portgroup=storage host=h1')
        vsctl('set Interface vm1 other_config:pvrdma-allowed-peers=vm2,vm3 '
              'ingress_policing_rate=500000 -- set Bridge dvs0 '
              'other_config:pvrdma-rules=warn')
        change('sync')


def settings():
    return vsctl('get Interface vm1 options other_config external_ids '
                 'ingress_policing_rate -- get Port vm1 tag external_ids -- '
                 'get Interface mlx5_0 options -- get Bridge dvs0 '
                 'datapath_type other_config external_ids')


def await_ports(wanted):
    wait_for('the rows', lambda: on('h1', 'ovs-vsctl', 'list-ports', 'dvs0',
                                    check=False).split() == sorted(wanted))


@contextlib.contextmanager
def unnoticed():
    """Yields a function that waits until all rows are what they were."""
    def await_repair():
        await_ports(ROWS)
        assert settings() == before
        wait_for('the agent', lambda: 'vm1' in on(
            'h1', 'ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/show',
            check=False))
        assert verdict('h1', 'vm1', 'vm4') == 'none'

    define()
    before, start = settings(), len(log_of('h1'))
    with exact((peer('vm1', 'h1'), peer('vm2', 'h2')),
               (peer('vm1', 'h1'), peer('vm3', 'h1'))):
        yield await_repair
    assert not re.search(r'(vm\d|mlx5_0)\b.* removed', log_of('h1')[start:])


@contextlib.contextmanager
def ends(a, b):
    """The block ends a connection between two ports of h1."""
    a, b = peer(a, 'h1'), peer(b, 'h1')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    Stream(a, qa, b, qb, seconds=100)
    yield
    assert a.answer()['status'] != SUCCESS
    a.kill()
    b.kill()


def without_agent(action):
    restart('h1', 'ovs-pvrdmad', lambda *daemon: (kill(*daemon), action()))


def test_repaired():
    with unnoticed() as await_repair:
        for deletion in 'del-port vm1', 'del-port mlx5_0', SWEEP, \
                'del-br dvs0':
            vsctl('--no-wait ' + deletion)
            await_repair()
    assert 'removed' not in agent('h1', 'pvrdma/history')


def test_others_act():
    """A removal or a narrowing waits for no repair, even if the server stands
    still."""
    define()
    vsctl('add-port dvs0 mine tag=20 -- set Interface mine type=pvrdma')
    peers = 'set Interface vm4 other_config:pvrdma-allowed-peers='
    with unnoticed() as await_repair:
        for other, words in ('mine', 'del-port mine'), ('vm3', peers + 'vm2'):
            with contextlib.ExitStack() as stack, ends('vm4', other), \
                    stopped(pid_of('h1', 'ovs-pvrdmad')):
                vsctl(f'--no-wait del-port vm1 -- del-port mlx5_0 -- {words}')
                # The server answers a client before it tells the others.
                vsctl('list-br')
                stack.enter_context(stopped(pid_of('h1', 'ovsdb-server')))
            await_repair()
    vsctl(peers + 'everybody')

    # The agent's own deletions are no damage, also of a name that goes on.
    start = len(log_of('h1'))
    add = 'port-add dvs0 vm4 portgroup=storage host=h1'
    with ends('vm3', 'vm4'):
        change('--end-traffic port-del dvs0 vm4')
    change(add)
    with ends('vm3', 'vm4'), stopped(pid_of('h1', 'ovs-pvrdmad')):
        ctl('--end-traffic port-del dvs0 vm4')
        ctl(add)
    change('uplink-del dvs0 h1 mlx5_0')
    change('uplink-add dvs0 h1 mlx5_0')
    assert 'put back' not in log_of('h1')[start:]

    with ends('vm3', 'vm4'):
        without_agent(lambda: (vsctl('--no-wait del-port vm4'),
                               ctl('--end-traffic port-del dvs0 vm4')))
    change('sync')
    assert 'vm4' not in ports('h1')
    change(add)


def test_absences():
    """Of the agent, of the cluster's database, and of both."""
    with unnoticed() as await_repair:
        without_agent(lambda: vsctl('--no-wait ' + SWEEP))
        await_repair()
        change('sync')
        stop_database()
        for deletion in SWEEP, 'del-br dvs0':
            vsctl('--no-wait ' + deletion)
            await_repair()
            without_agent(lambda d=deletion: vsctl('--no-wait ' + d))
            await_repair()

    # A host that leaves its cluster has no definitions.
    without_agent(lambda: vsctl('--no-wait del-port vm4 -- remove '
                                'Open_vSwitch . external_ids pvrdma-remote'))
    assert 'vm4' not in ports('h1') + agent('h1', 'pvrdma/show').split()


def test_companion():
    """The agent puts back the port, and never its companion."""
    def is_down():
        return json.loads(agent('h1', 'pvrdma/show --format=json vm4')
                          )[0]['state'] == 'down'

    plug = ('add-port dvs0 nic tag=20 -- set Interface nic type=internal '
            'external_ids:attached-mac=52:54:00:00:00:04')
    define()
    vsctl(plug + ' -- set Open_vSwitch . '
          'external_ids:pvrdma-allow-options=companion')
    change('port-set dvs0 vm4 companion=nic')
    pair = peer('vm4', 'h1'), peer('vm3', 'h1')
    with exact(pair):
        vsctl('--no-wait del-port vm4')
        await_ports([*ROWS, 'nic'])
    vsctl('--no-wait del-port vm4 -- del-port nic')
    wait_for('the loss', is_down)
    assert ports('h1') == ROWS
    vsctl(plug)
    wait_for('the port', lambda: not is_down())
    qa, qb = connect(*pair)
    talk(pair[0], qa, pair[1], qb, n=10)
    change('--end-traffic port-unset dvs0 vm4 companion')
    vsctl('del-port nic')


def test_refused():
    """A repair that the server refuses holds nothing up."""
    def replicate(*words):
        appctl(f'ovsdb-server/{words[0]}-active-ovsdb-server', *words[1:],
               daemon='ovsdb-server')

    define()
    replicate('set', f'unix:{SANDBOX}/absent.sock')
    with ends('vm3', 'vm4'), stopped(pid_of('h1', 'ovs-pvrdmad')):
        vsctl('--no-wait del-port vm4')
        replicate('connect')            # A standby is read-only.
    assert 'vm4 was deleted, and cannot be put back' in log_of('h1')
    replicate('disconnect')
    await_ports(ROWS)


def test_many():
    names = [f'p{n}' for n in range(N_MANY)]
    with unnoticed():
        ctl('--wait=hosts apply -', data=ctl('export') + ''.join(
            f'    port {name} host=h1\n' for name in names))
        vsctl('--no-wait del-br dvs0')
        await_ports(ROWS + names)
        change('sync')
    assert agent('h1', 'pvrdma/show p0')


def test_roce():
    """The tap's row goes too.  The array is a VM of h2, as in roce.py."""
    change('--may-exist switch-add dvs0 -- switch-add-host dvs0 h1 -- '
           'uplink-add dvs0 h1 type=roce name=up -- port-add dvs0 vm1 host=h1 '
           f'ip={roce.OWN} mac={roce.mac_of(roce.OWN).hex(":")} -- '
           f'native-add dvs0 {roce.ARRAY}')
    vsctl('remove Open_vSwitch . external_ids pvrdma-remote '
          '-- set Bridge dvs0 other_config:pvrdma-native=any', host='h2')
    roce.add_uplink('h2')
    with played_vm.Vm(shutil.which('pvrdma-vm'), 'vm1', roce.OWN, 'initiator',
                      host='h1') as vm, \
            roce.played('h2p1', roce.ARRAY, 'target') as target:
        roce.has_channel('h2p1')
        roce.shows('channels', 'roce vm1')
        before = ports('h1')
        tap, = (name for name in before if name.startswith('pvr'))
        sweep = f'--no-wait del-port vm1 -- del-port up -- del-port {tap}'
        with played_vm.exact(vm, target):
            for _ in range(3):
                vsctl(sweep)
                await_ports(before)
                vm.wait_for_io()
            without_agent(lambda: vsctl(sweep))
            await_ports(before)


if __name__ == '__main__':
    os.environ['PVRDMA_PEER_TIMEOUT'] = '18'    # Eight seconds in all.
    run_tests(globals(), sys.argv[1:])
