# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM on path roce is reverted."""
import sys

from commands import ctl, on, run_tests, vsctl, wait_for
from far import restart
from played_qemu import Mover
from played_vm import IO
from roce import ARRAY, add_uplink, has_channel, played, running, traces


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


if __name__ == '__main__':
    ctl(f'native-add dvs0 {ARRAY}')
    run_tests(globals(), sys.argv[1:])
