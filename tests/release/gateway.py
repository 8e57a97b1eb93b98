# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM keeps the release's NVMe gateway on h1 while all else is upgraded."""
import contextlib
import json
from pathlib import Path

from commands import ctl
from machines import fabric
from moves import install, state_version, versions
from nvme_array import Array
from played_qemu import Mover
from played_vm import IO, Vm
from versions import agent, check_runs, restart

ARRAY, ADDRESS = fabric.ARRAYS[0], '10.9.9.1'
DISK = Path('array.disk')

# Precedes the sandbox's command.
WITH_FABRIC = ['sh', '-c', 'PVRDMA_SYSFS=$PWD/sysfs PVRDMA_FABRIC=$PWD/f '
               'exec "$@"', 'sh']


def gateway_pid():
    def show(port):
        return json.loads(agent('h1', 'pvrdma/show', port, '--format=json'))[0]

    return show(show('vm')['gateways'][0]['name'])['sessions'][0]['pid']


def outlives_upgrade():
    old, new = versions()
    with fabric.start() as there, contextlib.ExitStack() as stack:
        array = Array(there)
        stack.callback(array.kill)
        array.start(DISK)
        ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2 '
            '-- uplink-add dvs0 h1 fake0 -- uplink-add dvs0 h2 fake0 '
            f'-- native-add dvs0 {ARRAY} protocol=nvme '
            f'-- port-add dvs0 vm host=h1,h2 ip={ADDRESS}')
        vm, twin = (
            stack.enter_context(Vm(install(version, host), 'vm', ADDRESS, role,
                                   host=host))
            for host, version, role in (('h1', old, 'initiator'),
                                        ('h2', new, None)))
        qemu = Mover(vm.run, vm.socket, twin.socket)
        for line in ('connect to=' + ARRAY, 'io op=write n=4 size=131072',
                     f'start n=0 {IO}'):
            vm.run(line)
        for host in 'h2', 'h1':
            restart(host, 'ovs-pvrdmad', new)
            ctl('sync')
            with qemu.moving() as image:
                assert state_version(image) == 3
            vm.wait_for_io()
        install(new, 'h1')
        vm.reload()
        vm.wait_for_io()
        vm.run('stop')
        assert vm.disk() == DISK.read_bytes()
        check_runs(gateway_pid(), old, 'ovs-pvrdma-nvme')
