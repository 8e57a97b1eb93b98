# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a small I/O takes through a gateway.

usage: vm-gateway-small.py TEST...
"""
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import nvme_array  # noqa: E402
from commands import run_tests, wait_for  # noqa: E402
from gateway_guest import DISK, MultipathGuest  # noqa: E402
from machines import usage  # noqa: E402
from vm_nvme import fields  # noqa: E402

HOSTS = 'h1', 'h2'
PATH = nvme_array.PATHS[0] + ' identify=1'
N_READS = 100
MAX_WAKE_UPS = 3                # For the command, the reply, and a few others.


def count_inline():
    return nvme_array.count_events(DISK, 'inline')


def test_capsules():
    """The guest may fill 16 KiB of a capsule, and the array takes 4 KiB."""
    with MultipathGuest(PATH + ' queues=2') as guest:
        for size in 512, 4096, 4608, 8192, 16384, 16896:
            before = count_inline()
            counts = fields(guest.run(f'io n=160 depth=8 size={size}'))
            assert not counts['bad'], counts
            assert bool(counts['inline']) == (size <= 16384), (size, counts)
            assert (count_inline() > before) == (size <= 4096), size
        assert guest.disk() == DISK.read_bytes()


def test_late_capsule():
    """The array fetches a capsule's data from the gateway, but not once the
    guest has given the write up."""
    with MultipathGuest(PATH, nvme_array.PATHS[2] + ' identify=1') as guest:
        guest.start_io()
        guest.hold_write()
        assert guest.status()['inline']
        guest.run('lose path=0')
        wait_for('the array', lambda: nvme_array.count_events(DISK, 'dropped'))
        guest.expect(losses=1, live=2)
        guest.end_io()


def test_wake_ups():
    """Other work on the machine adds waits for locks, so any round counts.
    The array moves no data, which would wake the simulated adapter."""
    def is_frugal():
        before = usage.sum_threads([pid])[1]
        for _ in range(N_READS):
            guest.run('io op=read n=1 size=8192')
            time.sleep(0.005)
        n = usage.sum_threads([pid])[1] - before
        print(f'{n} wake-ups for {N_READS} reads')
        return N_READS <= n <= MAX_WAKE_UPS * N_READS

    array.start()
    with MultipathGuest(PATH) as guest:
        pid = guest.gateway_pid()
        wait_for('a frugal round', is_frugal)


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
