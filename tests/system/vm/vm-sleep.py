# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An idle device sleeps, and a store to a doorbell page wakes it."""
import mmap
import multiprocessing
import os
import shutil
import signal
import time
from pathlib import Path

import trust_table
from commands import appctl, process_state, scaled, vsctl, wait_for
from played_vm import IO, Vm, exact


def start(number, role, *options):
    port, address = f'h1p{number}', f'10.9.0.{number}'
    vsctl(f'set Interface {port} options:ip={address}')
    wait_for('the address', lambda: address in appctl('pvrdma/show', port))
    return Vm(shutil.which('pvrdma-vm'), port, address, role, *options)


def status(pid, key):
    text = Path(f'/proc/{pid}/status').read_text()
    return text.split(f'{key}:\t')[1].split()[0]


def find_server(vm):
    return vm.child('pvrdma-wake', vm.child('pvrdma-watchdog'))


def wait_asleep(vm):
    """Not even the worker has a doorbell page then."""
    def is_dropped():
        maps = Path(f'/proc/{vm.worker()}/smaps').read_text()
        rest = maps.partition('/pvrdma-doorbells')[2]
        return rest.partition('Rss:')[2].split()[:1] == ['0']

    wait_for('the sleep', lambda: vm.worker() and is_dropped())


def wakes_by(vm, how):
    wait_for(how, lambda: f'by {how}\n' in appctl('pvrdma/show', vm.port))


def count_idle_wake_ups(vm):
    """A busy machine can only make them fewer."""
    def count():
        return sum(int(status(task, '\nvoluntary_ctxt_switches'))
                   for pid in [vm.device.pid, *vm.children(), find_server(vm)]
                   for task in os.listdir(f'/proc/{pid}/task'))

    wait_asleep(vm)
    started, before = time.monotonic(), count()
    time.sleep(1)
    return (count() - before) / (time.monotonic() - started)


def lone_io(guest, target):
    for _ in range(5):
        wait_asleep(guest)
        wait_asleep(target)
        guest.run('io op=mix n=1 size=8192')
    assert guest.disk() == target.disk()


def map_pages(vm):
    """As a further QEMU."""
    file, = {os.readlink(fd): fd
             for fd in Path(f'/proc/{vm.device.pid}/fd').iterdir()
             if 'doorbells' in os.readlink(fd)}.values()
    with open(file, 'r+b') as pages:
        return mmap.mmap(pages.fileno(), 4096)


def ring_dropped(pages):
    pages.madvise(mmap.MADV_REMOVE)
    assert any(pages[:4]), 'a page that was evicted must ring'
    pages[0] = 1


def sleeping():
    with start(1, 'initiator') as guest, \
            start(2, 'target', '--doorbells=polled') as target:
        watchdog, server = guest.child('pvrdma-watchdog'), find_server(guest)
        if trust_table.PAGE.exists():   # An installed tree has no manual.
            assert trust_table.check_family(guest.device.pid) == {
                'pvrdma-' + name for name
                in ('vm', 'worker', 'inspect', 'watchdog', 'wake')}
        assert not any('socket' in os.readlink(fd)
                       for fd in Path(f'/proc/{server}/fd').iterdir())
        guest.connect(target)
        lone_io(guest, target)
        guest.reload()
        target.reload()
        lone_io(guest, target)
        wakes_by(guest, 'page fault')
        wait_for('an idle second', lambda: count_idle_wake_ups(guest) <= 20)

        wait_asleep(guest)
        guest.crash()
        guest.run(f'io n=1 {IO}', fails=True)
        guest.run('disconnect')
        guest.run('reset')
        guest.connect(target)
        guest.run('io op=write n=1 size=8192')

        # A vCPU waits for neither the worker nor the keeper.
        pages = map_pages(guest)
        with guest.worker_stopped():
            ring_dropped(pages)
    for pid in watchdog, server:
        os.kill(pid, signal.SIGTERM)
    ring_dropped(pages)
    pages.close()
    wait_for('the end of the mount',
             lambda: process_state(watchdog) == process_state(server) == 'Z')


def without_server():
    with start(1, 'initiator', '--no-fuse') as guest, \
            start(2, 'target', '--doorbells=trapped') as target:
        with exact(guest, target):
            wakes_by(guest, 'polling')
            wakes_by(target, 'trap')
        assert not guest.child('pvrdma-watchdog')
        assert not target.child('pvrdma-watchdog')


def replace_server(vm, signal_number, meanwhile=lambda: None):
    """Waits for a server that is past its start, and then for its end."""
    def find_confined():
        server = find_server(vm)
        return server and status(server, 'Seccomp') == '2'

    wait_for('a server', find_confined, pause_s=0.005)
    old = find_server(vm)
    os.kill(old, signal_number)
    meanwhile()
    wait_for('its end', lambda: not Path(f'/proc/{old}').exists(),
             pause_s=0.005)


def server_fails_within_requests():
    """The ringer stands for a vCPU, and always has a request under way.  One
    that is lost would hang it, and one that fails is SIGBUS."""
    def ring():
        while not is_done.value:
            ring_dropped(pages)

    with start(1, None) as vm, map_pages(vm) as pages:
        forking = multiprocessing.get_context('fork')
        is_done = forking.RawValue('b')
        ringer = forking.Process(target=ring, daemon=True)
        ringer.start()
        for signal_number in [signal.SIGKILL] * 100 + [signal.SIGSTOP] * 2:
            replace_server(vm, signal_number)
        is_done.value = True
        ringer.join(scaled(60))
        assert ringer.exitcode == 0, ringer.exitcode
        assert 'pvrdma-wake has died' in vm.log()
        assert 'pvrdma-wake does not answer' in vm.log()


def server_fails_in_silence():
    """The first doorbell afterwards wakes the device."""
    with start(1, 'initiator') as guest, start(2, 'target') as target:
        guest.connect(target)
        for signal_number in signal.SIGKILL, signal.SIGSTOP:
            wait_asleep(guest)
            replace_server(guest, signal_number,
                           lambda: lone_io(guest, target))


sleeping()
without_server()
server_fails_within_requests()
server_fails_in_silence()
