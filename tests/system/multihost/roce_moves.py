# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM on path roce is reverted, or is to migrate."""
import contextlib
import shutil
import sys

from commands import attempt, ctl, on, run_tests, vsctl, wait_for
from far import restart
from played_qemu import Mover
from played_vm import IO, Vm
from roce import (ARRAY, OWN, add_uplink, has_channel, played, running, shows,
                  traces)


def test_stale():
    """The array is a VM of h2, which has left the cluster."""
    def want_refused():
        traces('a state that had run before')
        vm.run(f'connect to={ARRAY} timeout=1', fails=True)
        assert 'queues=0' in target.run('status')

    vsctl('remove Open_vSwitch . external_ids pvrdma-remote '
          '-- set Bridge dvs0 other_config:pvrdma-native=any', host='h2')
    add_uplink('h2')
    with running() as vm, played('h2p1', ARRAY, 'target') as target:
        has_channel('h2p1')
        qemu = Mover(vm.run, vm.socket, None)
        image = qemu.snapshot()
        wait_for('the VM', lambda: 'stood for' in vm.log())
        qemu.restore(image)
        want_refused()
        restart('h1', 'ovs-pvrdmad')
        want_refused()
        on('h1', 'pvrdma-ctl', 'allow-stale', 'h1p1')
        traces('verdict: roce')
        vm.connect(target)
        vm.run(f'io n=16 {IO}')


def test_destinations():
    """Without a return path, a refusal after the save would lose the VM."""
    def want_refused(words, foretold=None):
        ctl('--wait=hosts sync')
        start = len(vm.log())
        assert not qemu.source.begin_log()
        assert words in vm.log()[start:], vm.log()
        assert (foretold or words) in attempt('pvrdma-ctl', 'doctor',
                                              host='h2').stdout
        qemu.restore()          # A stopped VM can still be saved.
        has_channel()
        wait_for('its port', lambda: 'roce=' in ctl(
            '--columns=options find Port_Binding port=h1p1 up=true'))

    def add_port(*options):
        vsctl('--may-exist add-port dvs0 h1p1 -- set Interface h1p1 '
              'type=pvrdma options=' + vsctl('get Interface h1p1 options')
              .replace(' ', '').replace('"', '\\"').strip()
              + ''.join(' options:' + one for one in options), host='h2')

    with contextlib.ExitStack() as stack:
        vm = stack.enter_context(running())
        ctl('--wait=hosts port-set dvs0 h1p1 host=h1,h2')
        add_port()
        shows('show h1p1', OWN, 'h2')
        spare = stack.enter_context(Vm(shutil.which('pvrdma-vm'), 'h1p1', OWN,
                                       None, host='h2'))
        qemu = Mover(vm.run, vm.socket, spare.socket)
        want_refused('would lose path roce on host h2')
        add_uplink('h2', 'options:mtu=1400')
        want_refused('with MTU 1500 or more')
        add_uplink('h2', 'options:mtu=1500')
        add_port('ip=10.0.0.9')
        want_refused(f'would lose the address ::ffff:{OWN} on host h2')
        add_port()
        vsctl('set Port h1p1 trunks=5', host='h2')
        want_refused('is down on each of its other hosts', 'clear trunks')
        vsctl('clear Port h1p1 trunks', host='h2')
        ctl('--wait=hosts sync')
        qemu.move()
        shows('channels', 'roce h1p1', 'h2')

        # A VM without arrays loses nothing.
        vsctl('del-port up')
        ctl(f'--wait=hosts --end-traffic native-del dvs0 {ARRAY}')
        qemu.move()


if __name__ == '__main__':
    ctl(f'native-add dvs0 {ARRAY}')
    run_tests(globals(), sys.argv[1:])
