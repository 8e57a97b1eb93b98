# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM migrates between h1, which runs the release, and h2, which is upgraded.

The VM is the target of NVMe over RDMA.  Its initiator stays on h1, and
compares all that it reads.
"""
import contextlib
import os
import sys
from pathlib import Path

from commands import TIMEOUT, vsctl, wait_for
from played_qemu import Mover
from played_vm import Vm, exact
from versions import (
    agent, check_agent, from_environment, restart, trust_devices)
from vm_samples import state_version


def versions():
    return map(from_environment, ('PVRDMA_RELEASED', 'PVRDMA_TODAY'))


def install(version, host):
    """Returns the name of the host's pvrdma-vm, which a keeper runs again for
    a reload."""
    program = os.path.abspath(host + '-pvrdma-vm')
    os.symlink(version.path('utilities', 'pvrdma-vm'), 'new')
    os.rename('new', program)
    return program


class Traveller:
    """A VM that boots on h1, on a new port, and its initiator."""

    def __init__(self, stack, number, settings):
        old, new = versions()
        port, address = 'vm%d' % number, '10.9.9.%d' % number
        old.run('', 'pvrdma-ctl', TIMEOUT, '--wait=hosts', '--may-exist',
                'switch-add-host', 'dvs0', 'h1', 'h2', '--', 'port-add',
                'dvs0', port, 'host=h1,h2', 'ip=' + address,
                *settings)
        self.devices = {
            host: stack.enter_context(Vm(install(version, host), port, address,
                                         role, host=host))
            for host, version, role in (('h1', old, 'target'),
                                        ('h2', new, None))}
        self.vm = self.devices['h1']
        self.qemu = Mover(self.vm.run, self.vm.socket,
                          self.devices['h2'].socket)
        self.initiator = stack.enter_context(Vm(
            old.path('utilities', 'pvrdma-vm'), 'h1p1', '10.9.1.1',
            'initiator'))

    def traffic(self):
        return exact(self.initiator, self.vm)

    def check_on(self, host):
        path = 'memcpy' if host == 'h1' else 'tcp'
        wait_for('path %s on %s' % (path, host), lambda: path in agent(
            host, 'pvrdma/show', self.vm.port))
        self.initiator.wait_for_io()

    def move_to(self, host, version=1):
        with self.qemu.moving() as image:
            assert state_version(image) == version
        self.check_on(host)


@contextlib.contextmanager
def traveller(number, *settings):
    with contextlib.ExitStack() as stack:
        yield Traveller(stack, number, settings)


def there_and_back():
    old, new = versions()
    trust_devices()
    vsctl('set Interface h1p1 options:ip=10.9.1.1', host='h1')
    restart('h2', 'ovs-pvrdmad', new)
    check_agent('h1', old)
    check_agent('h2', new)
    with traveller(1) as one, one.traffic():
        for host in 'h2', 'h1', 'h2':
            one.move_to(host)


def version_2_moves():
    """A queue of 9 SGEs needs that version."""
    with traveller(2) as one:
        one.vm.run('serve as=program sges=9')
        with one.traffic():
            for host in 'h2', 'h1':
                one.move_to(host, version=2)


def reloaded_and_moved():
    """Today's worker inherits the carrier in the released journal."""
    _, new = versions()
    with traveller(3) as one, one.traffic():
        install(new, 'h1')
        one.vm.reload()
        for host in 'h2', 'h1':
            one.move_to(host)


def stale_stays():
    """No program of the release gets a stale guest, whose mark it would drop.
    """
    def want_refused(words):
        with qemu.second_qemu() as destination, qemu.paused():
            assert not destination.load(qemu.source.save())
        assert words in one.devices['h1'].log()

    def wait_for_port():
        wait_for('the port', lambda: '"state":"up"' in agent(
            'h2', 'pvrdma/show', one.vm.port, '--format=json'))

    old, new = versions()
    with traveller(4) as one:
        qemu = one.qemu
        qemu.move()
        wait_for_port()
        image = qemu.snapshot()
        wait_for_port()
        qemu.restore(image)
        wait_for_port()
        want_refused('another version')
        install(new, 'h1')
        one.devices['h1'].reload()
        want_refused('the agent is too old')
        install(old, 'h2')
        one.devices['h2'].reload('another version')
        install(new, 'h2')
        one.vm.run('reset')
        qemu.move()


def stuck_beside_release():
    """The database lacks the columns, so h1 lets the VM go, and only h2 itself
    names it.  The release's device does not lift a patched QEMU's blocker."""
    def is_stuck():
        return any(line.startswith('pvrdma_port_stuck') and line.endswith(' 1')
                   for line in agent('h2', 'pvrdma/metrics').splitlines())

    old, new = versions()
    played = Path(__file__).parents[1] / 'system/agent/played-qemu.py'
    qemu = Path('qemu').absolute()
    qemu.write_text(f'#!/bin/sh\ncd "{qemu.parent}"\nexec "{sys.executable}" '
                    f'"{played}" blocker,patched "$@"\n')
    qemu.chmod(0o755)
    with open(Path(os.environ['PVRDMA_SANDBOX'], 'h2/env'), 'a') as env:
        print(f'export PVRDMA_QEMU={qemu}', file=env)
    restart('h2', 'ovs-pvrdmad', new)
    with traveller(5) as one, one.traffic():
        one.move_to('h2')
        assert not is_stuck()
        one.move_to('h1')
        install(old, 'h2')
        one.devices['h2'].reload()
        one.move_to('h2')
        wait_for('the verdict', is_stuck)
