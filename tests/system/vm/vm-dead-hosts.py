# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""VMs whose peers, or whose ports, are on a host that dies.

usage: vm-dead-hosts.py TEST...

The sandbox has three hosts.  Witnesses report a host after five times
PVRDMA_DEAD_MS, so all cases share one death, that of the agent of h3.
"""
import contextlib
import errno
import importlib
import os
import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import appctl, ctl, run_tests, wait_for  # noqa: E402
from far import kill, restart, rundir  # noqa: E402
from played_vm import IO  # noqa: E402
from port_client import (  # noqa: E402
    ATTRS, HELLO, Endpoint, Place, packet)

migration = importlib.import_module('vm-migration')

VM_LEAVE, VM_DETAIL, ARRIVE = 49, 50, 3
HELLO_VM = 4


def history(host):
    return appctl('pvrdma/history', host=host, check=False)


def show(vm):
    return appctl('pvrdma/show', vm.port, host=vm.host(), check=False)


def ask_to_arrive(host, port):
    """Plays a device.  Returns the kinds and bodies of the agent's answers."""
    Place.rundir = rundir(host)
    device = Endpoint(port, hello=False)
    with device.sock:
        pidfd = os.pidfd_open(os.getpid())
        device.send(packet(HELLO, device.hello_body(), 1, flags=HELLO_VM),
                    [pidfd])
        os.close(pidfd)
        device.xid = 1
        device.sock.recv(4096)
        device.send(packet(VM_LEAVE, struct.pack('=IIQ', 0, ARRIVE, 1)))
        device.call(ATTRS)
    return [(kind, body) for kind, _, _, body, _ in device.notices
            if kind in (VM_LEAVE, VM_DETAIL)]


def check_detail(vm):
    """The device gets the cause before the refusal."""
    refusal = VM_LEAVE, struct.pack('=IIQ', errno.EADDRINUSE, ARRIVE, 1)
    text = f'host h3 has port {vm.port}'.encode().ljust(512, b'\0')
    assert ask_to_arrive('h2', vm.port) == [(VM_DETAIL, text), refusal]


def check_false_report(vm):
    """A host that answers is alive, whatever a witness says."""
    alive_at = ctl('get Host_Private h3 alive_at').strip()
    ctl(f'create Host name=h0 features:dead/h3={alive_at}')

    # No barrier: "pvrdma-ctl sync" would make h3 void the report.
    for _ in range(3):
        check_detail(vm)
    ctl('destroy Host h0')


def check_silent(guest, target):
    """The connection may still work, so the VM stays."""
    ctl('set Host_Private h3 alive_at=1')       # The witnesses begin anew.
    assert not guest.qemu.source.begin_log()
    guest.qemu.source.end_log()
    text = (f'has its peer at {target.address} ({target.port}) on host h3, '
            'whose agent does not answer')
    assert history('h1').count(text) == 1, history('h1')
    assert text in guest.log()
    assert text in Path('logs/h1-ovs-pvrdmad.log').read_text('utf-8')
    guest.run(f'io n=16 {IO}')


def check_failed(guest):
    """The guest gets error completions without having sent anything."""
    def has_failed():
        return guest.attempt('status')['error'] != 'none'

    wait_for('the error', has_failed)


def check_cold_start(vm, image):
    """No host has contended for the port, so none has timed its holder."""
    wait_for('the verdict', lambda: 'host h3 is dead' in history('h2'))
    with vm.qemu.second_qemu() as second:
        assert second.load(image)
    vm.kill_guest()
    vm.spare.boot('target')
    wait_for('the port',
             lambda: migration.state('h2', vm.port)['state'] == 'up')
    assert 'host h3 is dead\n' not in history('h2')


def test_death():
    with contextlib.ExitStack() as stack:
        def add(*arguments):
            return stack.enter_context(migration.Traveller(*arguments))

        def add_pair(*hosts):
            guest, target = add('initiator', *hosts), add('target', 'h3', 'h2')
            guest.connect(target)
            guest.run(f'io n=16 {IO}')
            return guest, target

        mover, target = add_pair('h1', 'h2')
        reloader, _ = add_pair('h1', 'h2')
        waiter, waited = add_pair('h2', 'h1')
        with target.qemu.paused():
            image = target.qemu.source.save()
        migration.wait_until_on('h3', target.port)
        mover.run(f'io n=16 {IO}')
        ctl('--wait=hosts sync')
        check_false_report(target)

        # The host dies while one VM is between two hosts.
        with waiter.qemu.moving():
            kill('h3', 'ovs-pvrdmad')
        wait_for('the silence', lambda: 'h3 is not reached' in history('h1'))
        check_silent(mover, target)
        wait_for('the verdict', lambda: 'host h3 is dead' in history('h1'))
        wait_for('the answer', lambda: 'no-target' in show(waiter))
        waiter.run(f'io n=1 {IO}', fails=True)

        mover.qemu.move()
        check_failed(mover)

        # A new agent has only the device's word for the bindings.
        restart('h1', 'ovs-pvrdmad')
        reloader.reload()
        check_failed(reloader)

        check_cold_start(target, image)
        mover.run('disconnect')
        mover.connect(target)
        mover.run(f'io n=16 {IO}')

        # The host returns, and keeps only the ports that nobody has taken.
        restart('h3', 'ovs-pvrdmad', end=lambda *_: None)
        migration.wait_until_on('h3', waited.port)
        migration.wait_until_on('h2', target.port)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
