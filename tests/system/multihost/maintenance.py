#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Follows Documentation/howto/maintenance.rst, while a played VM does I/O.

usage: maintenance.py maintenance

Runs in a sandbox with the hosts h1 and h2.
"""
import contextlib
import json
import re
import shutil
import sys

sys.dont_write_bytecode = True
from commands import attempt, ctl, on, run_tests, vsctl, wait_for  # noqa: E402
from ctl import howto_blocks  # noqa: E402
from far import restart, stop  # noqa: E402
from played_qemu import Mover  # noqa: E402
from played_vm import Vm, exact  # noqa: E402

DEVICE = shutil.which('pvrdma-vm')


class Operator:
    """Types the page's blocks.  systemctl and virsh are played."""

    def __init__(self, stack, guest):
        self.stack, self.guest, self.qemu = stack, guest, None
        self.blocks = howto_blocks('maintenance.rst')
        self.failed = []                # The doctor's lines.

    def type(self, host, line):
        if line == 'systemctl enable --now pvrdma-vm@vm1':
            spare = self.stack.enter_context(
                Vm(DEVICE, 'vm1', self.guest.address, None, host=host))
            self.qemu = Mover(self.guest.run, self.guest.socket, spare.socket)
        elif line.startswith('virsh migrate --live vm1 '):
            assert holders()['vm1'] == host
            self.qemu.move()
            wait_for('the port', lambda: f'//{holders().get("vm1")}/' in line)
        else:
            assert line.startswith('pvrdma-ctl '), line
            done = attempt('sh', '-c', line, host=host)
            failed = re.findall('^FAIL.*', done.stdout, re.M)
            assert done.returncode == bool(failed), done
            assert not re.sub('.* has the system-id .*\n', '', done.stderr)
            self.failed += failed

    def follow(self, n_blocks):
        for _ in range(n_blocks):
            text, commands = self.blocks.pop(0)
            where = re.search('.*On (.*)$', text)[1]
            for host in {'any host': ['h2'], 'each host': ['h1', 'h2']}.get(
                    where, [where]):
                for line in commands.splitlines():
                    self.type(host, line)


def holders():
    """Returns the host of each port that is up."""
    rows = json.loads(ctl('--format=json port-list'))['data']
    names = {vsctl('get Open_vSwitch . external_ids:system-id',
                   host=host).strip('"'): host for host in ('h1', 'h2')}
    return {row[1]: names[row[3]] for row in rows if row[4] == 'up'}


def expect(**hosts):
    wait_for(str(hosts), lambda: hosts.items() <= holders().items())


def test_maintenance():
    ctl('--wait=hosts --may-exist switch-add dvs0 '
        '-- switch-add-host dvs0 h1 h2 '
        '-- port-add dvs0 vm1 host=h1 ip=10.9.0.1 '
        '-- port-add dvs0 disk host=h2 ip=10.9.0.2 '
        '-- port-add dvs0 app1 host=h1')
    vsctl('add-port dvs0 h1p1 -- set Interface h1p1 type=pvrdma', host='h1')
    for host in 'h1', 'h2':
        vsctl('add-port dvs0 both -- set Interface both type=pvrdma',
              host=host)
        expect(both='h1')

    with Vm(DEVICE, 'disk', '10.9.0.2', 'target', host='h2') as target, \
            Vm(DEVICE, 'vm1', '10.9.0.1', 'initiator', host='h1') as guest, \
            contextlib.ExitStack() as stack, exact(guest, target):
        operator = Operator(stack, guest)
        operator.follow(5)
        expect(vm1='h2', app1='h1', both='h1')
        operator.follow(1)
        expect(vm1='h2', app1='h2', both='h2', h1p1='h1')

        def reboot(host, daemon):
            stop(host, daemon)
            guest.wait_for_io()
            assert 'FAIL' in on('h2', 'pvrdma-ctl', 'doctor', check=False)

        restart('h1', 'ovs-pvrdmad', end=reboot)
        ctl('sync')
        operator.follow(1)
        expect(vm1='h2', both='h2')
        operator.follow(1)
        expect(vm1='h2', app1='h1', both='h1')
        operator.follow(1)
        assert not operator.blocks

    assert len(operator.failed) == 1, operator.failed
    assert re.search('both is down.* this host is drained', operator.failed[0])


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
