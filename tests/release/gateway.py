# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM keeps the release's NVMe gateway on h1 while all else is upgraded, and
then gets today's."""
import contextlib
import json
from pathlib import Path

from commands import ctl, wait_for
from far import ended
from machines import fabric
from moves import install, versions
from nvme_array import Array, check_versions
from played_qemu import Mover
from played_vm import Vm
from versions import agent, check_runs, restart
from vm_samples import state_version

ADDRESS = '10.9.9.1'
DISK = Path('array.disk')


def gateway_pid():
    def show(port):
        return json.loads(agent('h1', 'pvrdma/show', port, '--format=json'))[0]

    return show(show('vm')['gateways'][0]['name'])['sessions'][0]['pid']


def replace_gateway(vm):
    """The hosts of this sandbox have no routes, so a way back is not known."""
    pid = gateway_pid()
    assert agent('h1', 'pvrdma/replace-gateways', '--end-traffic')
    wait_for('the end of the gateway', lambda: ended(pid))
    wait_for('the paths', lambda: 'live=2' in vm.run('status'))


def start_vm(stack):
    """Returns a VM under the release's device on h1, which has written by two
    paths, and a Mover between that device and today's on h2."""
    vm, twin = (
        stack.enter_context(Vm(install(version, host), 'vm', ADDRESS, role,
                               host=host))
        for host, version, role in zip(('h1', 'h2'), versions(),
                                       ('multipath', None)))
    qemu = Mover(vm.run, vm.socket, twin.socket)
    for one in fabric.ARRAYS:
        vm.run(f'add to={one}')
    vm.run('io n=8 size=131072')
    return vm, qemu


def outlives_upgrade():
    old, new = versions()
    with fabric.start() as there, contextlib.ExitStack() as stack:
        array = Array(there)
        stack.callback(array.kill)
        array.start(DISK)
        ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2 '
            '-- uplink-add dvs0 h1 fake0 -- uplink-add dvs0 h2 fake0 '
            f'-- port-add dvs0 vm host=h1,h2 ip={ADDRESS}'
            + ''.join(f' -- native-add dvs0 {one} protocol=nvme'
                      for one in fabric.ARRAYS))
        vm, qemu = start_vm(stack)
        vm.run('start size=16384 depth=8')
        for host in 'h2', 'h1':
            restart(host, 'ovs-pvrdmad', new)
            ctl('sync')
            with qemu.moving() as image:
                assert state_version(image) == 3
            vm.wait_for_io()
        install(new, 'h1')
        vm.reload()
        vm.wait_for_io()
        vm.run('status', losses=0)
        check_runs(gateway_pid(), old, 'ovs-pvrdma-nvme')

        replace_gateway(vm)
        check_runs(gateway_pid(), new, 'ovs-pvrdma-nvme')
        vm.run('stop', losses=2, fewest=1)
        assert vm.disk() == DISK.read_bytes()
        check_versions(DISK)
