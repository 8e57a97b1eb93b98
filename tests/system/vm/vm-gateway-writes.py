# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A multipath guest gives up a write that the array has yet to fetch, and
writes newer data.  The array checks that no version falls.

usage: vm-gateway-writes.py TEST...
"""
import contextlib
import os
import signal
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import nvme_array  # noqa: E402
from commands import ctl, resume, run_tests, stopped, wait_for  # noqa: E402
from far import pid_of  # noqa: E402
from gateway_guest import DISK, STOP_MS, MultipathGuest  # noqa: E402
from gateway_guest import obstacles  # noqa: E402
from vm_nvme import fields  # noqa: E402

HOSTS = 'h1', 'h2'
PATHS = nvme_array.PATHS[::2]   # One on each fabric.
DRIVER_MS = 10000               # A guest waits so long for one command.


def count(word):
    return nvme_array.count_events(DISK, word)


def await_verdict():
    """Returns when the array has tried to fetch each held write."""
    wait_for('the array',
             lambda: count('held') == count('stored') + count('dropped'))
    nvme_array.check_versions(DISK)


@contextlib.contextmanager
def giving_up():
    """Yields a VM that has moved.  The array holds a write of its first path,
    and the agent of that path's gateway stands still.  The VM's device is
    its 'spare'."""
    n_stored = count('stored')
    with MultipathGuest(PATHS[0]) as guest:
        guest.qemu.move()
        guest.run('add to=' + PATHS[1])
        guest.start_io()
        guest.hold_write()
        with stopped(pid_of('h1', 'ovs-pvrdmad')):
            yield guest
            await_verdict()
        assert count('stored') == n_stored
        guest.end_io()


def test_late_agent():
    """The stop completes when the gateway has answered."""
    with MultipathGuest(*PATHS) as guest:
        guest.start_io()
        guest.hold_write()
        agent = pid_of('h1', 'ovs-pvrdmad')
        with stopped(agent):
            threading.Timer(1, resume, [agent]).start()
            guest.run('lose path=0')
            await_verdict()
        guest.expect(losses=1, live=2)
        guest.end_io()


def test_absent_agent():
    """The gateway hears nothing, and leaves the array by itself."""
    with giving_up() as guest:
        guest.run('lose path=0')


def test_destroy():
    with giving_up() as guest:
        guest.run('lose path=0 how=destroy')


def test_reboot():
    with giving_up() as guest:
        guest.run('reset')
        guest.run('add to=' + PATHS[1])
        guest.start_io()


def test_crash():
    with giving_up() as guest:
        guest.spare.crash()


def test_reload():
    """Each successor goes on with the wait, and does not begin it again."""
    with giving_up() as guest:
        guest.send('lose path=0')
        for _ in range(6):
            time.sleep(0.4)
            guest.spare.reload()
        assert fields(guest.answer())['ms'] < DRIVER_MS


def test_crash_in_wait():
    for how in 'drain', 'destroy':
        with giving_up() as guest:
            guest.send('lose path=0 how=' + how)
            time.sleep(0.5)
            guest.spare.crash()
            guest.answer()


def test_lost_vm():
    with MultipathGuest(*PATHS) as guest:
        guest.start_io()
        guest.hold_write()
        with guest.worker_stopped():
            guest.wait_failure('silent while a write was open')
        await_verdict()
        guest.expect(losses=1, live=2)
        guest.end_io()


def test_handover():
    """The path ends after the array's reply, and the other one serves."""
    with MultipathGuest(*PATHS) as guest:
        guest.start_io()
        guest.qemu.move()
        for path in 0, 1:
            guest.hold_write(f'path={path} ms=4000')
        n_dropped = count('dropped')
        ctl('host-drain h1')
        wait_for('the reason', lambda: 'open writes' in obstacles('h1'))
        wait_for('the handover', lambda: not obstacles('h1'))
        ctl('--wait=hosts host-undrain h1')
        await_verdict()
        assert count('dropped') == n_dropped
        guest.expect(losses=2, live=2, fewest=1)
        guest.end_io()


def test_many_queues():
    """A silent gateway is awaited once, and not for each queue."""
    with MultipathGuest(PATHS[0] + ' queues=64', PATHS[1]) as guest:
        guest.start_io()
        for is_silent in False, True:
            for how in 'drain', 'reset', 'destroy':
                guest.expect(live=2)
                pid = guest.gateway_pid()
                with stopped(*[pid] * is_silent):
                    ms = fields(guest.run('lose path=0 how=' + how))['ms']
                    if is_silent:
                        os.kill(pid, signal.SIGKILL)
                print(f'{how}, silent {is_silent}: 65 queues took {ms} ms')
                assert ms <= STOP_MS
                assert ('has not confirmed' in guest.log()) == is_silent
        guest.end_io()


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
