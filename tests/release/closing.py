# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The upgrade closes the ports that a bridge's rules cannot see, and cuts
neither a disk nor a connection."""
import contextlib
import json

import network_rules as net
from commands import TIMEOUT, attempt, on, vsctl, wait_for
from gateway import ADDRESS, DISK, start_vm
from machines import fabric
from moves import versions
from nvme_array import Array, check_versions
from versions import agent, restart

ARRAYS = ','.join(sorted(fabric.ARRAYS))
UNUSED_ARRAY = '192.0.2.99'


def show(host, port):
    return json.loads(agent(host, 'pvrdma/show', port, '--format=json')
                      or '[{}]')[0]


def wait_kept(host, port, peers):
    wait_for(f'{port} to keep {peers}',
             lambda: show(host, port).get('kept_peers') == peers)


def verdict(host, port, peer):
    return json.loads(agent(host, 'pvrdma/trace', port, peer,
                            '--format=json'))['path']


def ctl(version, line, host=''):
    return attempt(*version.command(host, 'pvrdma-ctl', TIMEOUT,
                                    *line.split()))


def define(old):
    for host in net.HOSTS:
        vsctl('add-br dvs0 -- set Bridge dvs0 datapath_type=dummy '
              'fail_mode=secure', host=host)
        net.add_flows(host, 'dvs0', 'actions=normal')
    done = ctl(old, '--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 '
               'h2 -- uplink-add dvs0 h1 fake0 -- uplink-add dvs0 h2 fake0 '
               f'-- port-add dvs0 vm host=h1,h2 ip={ADDRESS} '
               '-- port-add dvs0 a host=h1 ip=10.9.0.1 '
               '-- port-add dvs0 idle host=h1 ip=10.9.0.3 '
               '-- port-add dvs0 listed host=h1 ip=10.9.0.4 peers=a,idle '
               '-- port-add dvs0 tagged host=h1 ip=10.9.0.5 vlan=5' + ''.join(
                   f' -- native-add dvs0 {one} protocol=nvme'
                   for one in (*fabric.ARRAYS, UNUSED_ARRAY)))
    assert not done.returncode, done
    a, b = net.Guest('a', 'h1', 1), net.Guest('b', 'h2', 2)
    net.add(b)
    return a, b


def check_foretold(new):
    def foretold(host):
        found = json.loads(ctl(new, 'doctor --format=json', host).stdout)
        return sorted(one['message'].split(',')[0].split(' ', 3)[3]
                      for one in found if one['check'] == 'upgrade'
                      and one['message'].startswith('the upgrade closes'))

    assert foretold('h1') == ['a', 'idle', 'vm'], foretold('h1')
    assert foretold('h2') == ['b to native endpoints and to ports without a '
                              'companion', 'vm'], foretold('h2')


def keeps_what_runs():
    old, new = versions()
    with fabric.start() as there, contextlib.ExitStack() as stack:
        array = Array(there)
        stack.callback(array.kill)
        array.start(DISK)
        a, b = define(old)
        vm, qemu = start_vm(stack)
        connection = net.Connection(a, b)

        def all_goes_on(losses=0):
            vm.run('status', losses=losses)     # Since the last I/O began.
            vm.run('io n=8 size=16384', losses=0)
            assert connection.passes()

        all_goes_on()
        check_foretold(new)

        # The VM comes from the release's host, before the conversion.
        restart('h2', 'ovs-pvrdmad', new)
        wait_kept('h2', 'b', 'a')
        assert verdict('h2', 'b', 'idle') == 'none'
        assert 'idle on h1 has no VLAN' in ctl(new, 'status', 'h2').stdout
        qemu.move()
        wait_kept('h2', 'vm', ARRAYS)
        all_goes_on()
        assert verdict('h2', 'vm', UNUSED_ARRAY) == 'none'

        # Both agents are upgraded under their ports, that of h2 once more.
        assert 'Converted' in new.run('', 'pvrdma-cluster', 'convert')
        restart('', 'pvrdma-db', new)   # Else a standalone one hides that.
        restart('h2', 'ovs-pvrdmad', old)
        wait_for('the release', lambda: verdict('h2', 'vm', UNUSED_ARRAY)
                 == 'gateway')
        for host in net.HOSTS:
            restart(host, 'ovs-pvrdmad', new)
        assert show('h2', 'vm')['surveying']
        for host, port, peers in (('h1', 'a', 'b'), ('h2', 'b', 'a'),
                                  ('h2', 'vm', ARRAYS), ('h1', 'vm', ARRAYS)):
            wait_kept(host, port, peers)
        all_goes_on()
        assert show('h1', 'idle')['unseparated']
        assert verdict('h1', 'a', 'listed') == 'none'
        wait_for('the status', lambda: f'vm on h2 still reaches {ARRAYS} '
                 in ctl(new, 'status').stdout)
        assert 'before the upgrade' in ctl(new, 'ping a b', 'h1').stdout

        # No later start of an agent, and no migration, opens a port again.
        for host in net.HOSTS:
            restart(host, 'ovs-pvrdmad', new)
        assert show('h1', 'idle')['unseparated']
        wait_for('the device', lambda: show('h2', 'vm')['sessions'])
        ctl(new, '--wait=hosts sync')
        qemu.move()
        all_goes_on()
        assert verdict('h1', 'vm', UNUSED_ARRAY) == 'none'

        # The guest reconnects, as after the replacement of its gateway.
        assert agent('h1', 'pvrdma/replace-gateways', '--end-traffic')
        wait_for('the paths', lambda: {'live=2', 'losses=2'}
                 <= set(vm.run('status').split()))
        all_goes_on(losses=2)

        # The doctor's command makes the arrays last.  The others' peers end
        # with their programs.
        remedy, = (one['remedy'] for one in json.loads(ctl(
            new, 'doctor --format=json vm', 'h1').stdout)
            if 'still reaches' in one['message'])
        on('', 'sh', '-ec', remedy.replace(
            'pvrdma-ctl', new.path('utilities', 'pvrdma-ctl') + ' --wait'))
        wait_kept('h1', 'vm', None)
        all_goes_on()
        for program in connection.a, connection.b:
            program.kill()
        wait_for('the end', lambda: show('h1', 'a').get('unseparated')
                 and 'still' not in ctl(new, 'status').stdout)
        assert vm.disk() == DISK.read_bytes()
        check_versions(DISK)
