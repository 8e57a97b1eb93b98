# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Reloads and crashes of pvrdma-vm, with vm-nvme as QEMU and the guest.

usage: vm-succession.py TEST...
"""
import contextlib
import importlib
import os
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
from commands import on, run_tests, wait_for  # noqa: E402
from far import ended, kill, restart  # noqa: E402
from played_vm import IO, Vm, exact     # noqa: E402

ADDRESSES = {'h1p1': '10.9.0.1', 'h1p2': '10.9.0.2', 'h2p1': '10.9.0.3'}
PROGRAM = Path('pvrdma-vm').absolute()


def install(content=None):
    """Replaces the program's file as a package manager does."""
    shutil.copy(shutil.which('pvrdma-vm'), 'new')
    if content:
        Path('new').write_bytes(content)
    os.rename('new', PROGRAM)


def set_option(port, option):
    """The agent has seen the option when it shows the new address."""
    set_option.n = getattr(set_option, 'n', 100) + 1
    address = f'10.9.1.{set_option.n}'
    on(port[:2], 'ovs-vsctl', 'set', 'Interface', port, 'options:' + option,
       f'options:ip="{ADDRESSES[port]},{address}"')
    wait_for(option, lambda: address in on(port[:2], 'ovs-appctl',
                                           'pvrdma/show', port))


def start(port, role='initiator', doorbells='auto'):
    return Vm(PROGRAM, port, ADDRESSES[port], role, '--doorbells', doorbells)


@contextlib.contextmanager
def traffic(port='h1p2', doorbells='auto'):
    with start('h1p1', 'initiator', doorbells) as guest, \
            start(port, 'target', doorbells) as target, exact(guest, target):
        yield guest, target


def test_reload():
    for port, doorbells in ('h1p2', 'trapped'), ('h2p1', 'auto'):
        with traffic(port, doorbells) as (guest, target):
            install()
            for _ in range(4):
                guest.reload()
                target.reload()
                with guest.reloading():
                    target.reload()
                guest.wait_for_io()
    assert 'is handed over' in on('h1', 'ovs-appctl', 'pvrdma/history')


def test_connecting():
    with start('h1p1') as guest, start('h2p1', 'target') as target:
        for i in range(6):
            with (guest, target)[i % 2].reloading():
                time.sleep(i * 0.002)
                guest.connect(target)
                guest.run(f'io n=16 {IO}')
            guest.run('disconnect')


def test_bad_programs():
    """The last one fails only when the old one has left."""
    def doctor():
        return on('h1', 'sh', '-c', 'pvrdma-ctl doctor h1p1 || :')

    code = PROGRAM.read_bytes()
    with traffic() as (guest, _):
        for content, refusal in (
                (b'no program', 'Exec format error'),
                (Path('/bin/false').read_bytes(), 'exited with status 1'),
                (code.replace(b'%s/sock\0', b'%s/none\0'),
                 'cannot take the VM over')):
            install(content)
            guest.reload(refusal)
            guest.wait_for_io()
        PROGRAM.unlink()
        guest.reload('cannot open')
        install()
        assert f'runs an old {PROGRAM.absolute()},' in doctor()
        guest.reload()
        assert 'runs an old' not in doctor()


def test_obstacles():
    set_option('h1p1', 'max-sessions=1')
    set_option('h1p1', 'max-qp=2')
    with traffic('h2p1') as (guest, target):
        guest.reload()
        set_option('h1p1', 'max-qp=1')
        guest.reload('max-qp')
        set_option('h1p1', 'max-qp=2')

        # It waits for either agent, and serves meanwhile.
        for host in 'h1', 'h2':
            kill(host, 'ovs-pvrdmad')
            with guest.reloading():
                guest.wait_for_io()
                restart(host, 'ovs-pvrdmad', end=lambda *_: None)
            guest.wait_for_io()

        # The peer's agent is back before the peer, which it cannot tell yet.
        def n_refusals():
            return on('h1', 'ovs-appctl', 'pvrdma/history').count('not heard')

        before = n_refusals()
        with contextlib.ExitStack() as pause:
            pause.enter_context(target.worker_stopped())
            restart('h2', 'ovs-pvrdmad')
            with guest.reloading():
                wait_for('a refusal', lambda: n_refusals() > before)
                pause.close()
        guest.wait_for_io()


def test_client_leaves():
    """A reload that waits for the agent goes on without the client."""
    with start('h1p1') as guest:
        kill('h1', 'ovs-pvrdmad')
        with guest.reloading():
            time.sleep(0.5)
            guest.guest.kill()
            restart('h1', 'ovs-pvrdmad', end=lambda *_: None)
        guest.reload()


def test_crash():
    """The second crash is that of a program that has been removed since."""
    with start('h1p1') as guest, start('h1p2', 'target') as target:
        for victim in guest, guest, target:
            guest.connect(target)
            guest.run(f'start n=0 {IO}')
            guest.wait_for_io()
            PROGRAM.unlink()
            victim.crash(signal.SIGTERM if victim is guest else signal.SIGKILL)
            guest.run('wait', fails=True)
            guest.run('disconnect')
            install()
            guest.reload()
        guest.run('reset')
        guest.connect(target)
        guest.run('io op=write n=64')
        guest.run(f'io n=64 {IO}')


def test_no_room():
    """QEMU stays although the guest's objects cannot be made again."""
    with start('h1p1') as guest, start('h1p2', 'target') as target:
        guest.connect(target)
        set_option('h1p1', 'max-qp=1')
        guest.crash()
        wait_for('the verdict', lambda: 'reboot the guest' in guest.log())
        set_option('h1p1', 'max-qp=100')
        guest.reload()
        guest.run('reset')
        guest.connect(target)
        guest.run(f'io n=64 {IO}')


def test_crash_loop():
    """Each request is answered once, wherever the device is killed."""
    played = importlib.import_module('vm-program')
    counts = {'right': 0, 'wrong': 0}

    def ask(client):
        with contextlib.suppress(OSError, played.struct.error):
            while not counts['wrong']:
                access = played.struct.pack('<QII', counts['right'] % 256,
                                            played.CONFIG_REGION, 1)
                reply = client.call(played.VFIO_USER_REGION_READ, access)
                counts['right' if reply[:-1] == access else 'wrong'] += 1

    with start('h1p1', None) as vm:
        thread = threading.Thread(target=ask, daemon=True,
                                  args=[played.Client('h1p1.sock')])
        thread.start()
        for _ in range(200):
            goal = counts['right'] + 10
            wait_for('answers', lambda: counts['right'] > goal
                     or not thread.is_alive())
            if not thread.is_alive():
                break
            vm.crash()
        assert not counts['wrong']
        wait_for('the end', lambda: ended(vm.device.pid))
        assert 'keeps crashing' in vm.log()


if __name__ == '__main__':
    install()
    for name, address in ADDRESSES.items():
        set_option(name, 'ip=' + address)
    for name, other in ('h1p1', 'h2p1'), ('h2p1', 'h1p1'):
        wait_for('the path', lambda: 'verdict: tcp' in on(
            name[:2], 'ovs-appctl', 'pvrdma/trace', name, ADDRESSES[other],
            check=False))
    run_tests(globals(), sys.argv[1:])
