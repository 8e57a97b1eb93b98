# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An idle device sleeps, and a store to a doorbell page wakes it."""
import mmap
import os
import shutil
import signal
import time
from pathlib import Path

from commands import appctl, vsctl, wait_for
from played_vm import IO, Vm, exact


def start(number, role, *options):
    port, address = f'h1p{number}', f'10.9.0.{number}'
    vsctl(f'set Interface {port} options:ip={address}')
    wait_for('the address', lambda: address in appctl('pvrdma/show', port))
    return Vm(shutil.which('pvrdma-vm'), port, address, role, *options)


def status(pid, key):
    text = Path(f'/proc/{pid}/status').read_text()
    return text.split(f'{key}:\t')[1].split()[0]


def has_ended(pid):
    try:
        return status(pid, 'State') == 'Z'
    except (FileNotFoundError, ProcessLookupError):
        return True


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
                   for pid in [vm.device.pid, *vm.children()]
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
        server = guest.child('pvrdma-wake')
        assert status(server, 'Seccomp') == '2'
        assert not int(status(server, 'CapPrm'), 16)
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
        os.kill(guest.worker(), signal.SIGSTOP)
        ring_dropped(pages)
        os.kill(guest.worker(), signal.SIGCONT)
    os.kill(server, signal.SIGTERM)
    ring_dropped(pages)
    pages.close()
    wait_for('the end of the mount', lambda: has_ended(server))


def without_server():
    with start(1, 'initiator', '--no-fuse') as guest, \
            start(2, 'target', '--doorbells=trapped') as target:
        with exact(guest, target):
            wakes_by(guest, 'polling')
            wakes_by(target, 'trap')
        assert not guest.child('pvrdma-wake')
        assert not target.child('pvrdma-wake')

    vm = start(1, None)
    os.kill(vm.child('pvrdma-wake'), signal.SIGKILL)
    assert vm.device.wait() == 1 and 'pvrdma-wake has died' in vm.log()


sleeping()
without_server()
