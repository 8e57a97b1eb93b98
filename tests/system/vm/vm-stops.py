# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A multipath guest on h1 has two controllers of one disk, on ports of h1 and
h2.  The network to h2 fails under a write, and returns when the guest has
given that path up and written newer data.  No version may fall.

usage: vm-stops.py TEST...
"""
import contextlib
import re
import sys
import time

sys.dont_write_bytecode = True
import nvme_array  # noqa: E402
from commands import ctl, on, run_tests, wait_for  # noqa: E402
from gateway_guest import DISK, MultipathGuest  # noqa: E402
from network_faults import rules  # noqa: E402
from vm_nvme import fields  # noqa: E402

CONTROLLERS = {'h2': '10.9.1.50', 'h1': '10.9.1.51'}
DATA, AGENTS = ([f'tcp {end} {port} drop' for end in ('sport', 'dport')]
                for port in (7471, 7472))
CAPSULE = 4096
QEMU_MS = 5000                  # QEMU waits so long for the device's answer.
TICKS_S = 0.7                   # After which nvme-array can tell a late write.


def most(pattern):
    """Returns the largest such number in what ss says of h1's streams."""
    text = on('h1', 'ss', '-Htnm', 'dport = :7471 or sport = :7471')
    return max(map(int, re.findall(pattern, text)), default=0)


def count_unacknowledged():
    return most(r'(?m)^\S+ +\d+ +(\d+)')


def count_below_tcp():
    return most(r',t(\d+)')


def start_io(guest, size=CAPSULE):
    """Each slot begins with a write, and the paths take turns."""
    guest.run(f'start size={size} depth=8')


def await_write():
    wait_for('a write', lambda: count_unacknowledged() > CAPSULE)


@contextlib.contextmanager
def writing(*options, queues=1):
    """Yields a guest whose path 0 leads to h2."""
    with MultipathGuest(f'{CONTROLLERS["h2"]} queues={queues}',
                        CONTROLLERS['h1'], options=options) as guest:
        guest.run('io n=8 size=131072')
        yield guest
        guest.end_io()


def without_agents():
    """Keeps the guest's DREQ from overtaking a late write."""
    return rules(*AGENTS, hosts=['h2'], hook='input')


def await_newer_data(guest):
    guest.wait_for_io()
    time.sleep(TICKS_S)


def check_delivered():
    wait_for('the stream', lambda: not count_unacknowledged())
    time.sleep(TICKS_S)
    nvme_array.check_versions(DISK)


@contextlib.contextmanager
def outage(guest, match=''):
    """Drops the packets of h1's streams, or those that 'match'.  The block
    gives path 0 up."""
    with without_agents():
        with rules(*(match + rule for rule in DATA), hosts=['h2']):
            yield
            await_newer_data(guest)
        check_delivered()


@contextlib.contextmanager
def cut_under_write(*options, queues=1):
    with writing(*options, queues=queues) as guest, outage(guest):
        start_io(guest)
        await_write()
        yield guest


def lose(guest, how='drain'):
    ms = fields(guest.run('lose path=0 how=' + how))['ms']
    print(f'{how} took {ms} ms')
    assert ms < QEMU_MS


def test_drain(*options):
    with cut_under_write(*options) as guest:
        lose(guest)


def test_destroy():
    with cut_under_write() as guest:
        lose(guest, 'destroy')


def test_reboot():
    with cut_under_write() as guest:
        guest.run('reset')
        guest.run('add to=' + CONTROLLERS['h1'])
        guest.start_io()


def test_crash(*options):
    with cut_under_write(*options) as guest:
        guest.crash()


def test_relay():
    test_drain('trust=none')


def test_relay_crash():
    test_crash('trust=none')


def test_many_queues():
    for how in 'drain', 'destroy':
        with cut_under_write(queues=64) as guest:
            lose(guest, how)


def test_response():
    """The array's READ arrives, and the data stay in the guest's socket."""
    with writing() as guest, outage(guest, f'ip length > {CAPSULE // 4} '):
        start_io(guest, 4 * CAPSULE)
        await_write()
        lose(guest)


def test_neighbour(*options):
    """The write waits below TCP for an answer to ARP, which comes after a
    stop that does not wait."""
    with writing(*options) as guest, without_agents():
        on('h2', 'sysctl', 'net.ipv4.conf.all.arp_ignore=8')
        on('h1', 'ip', 'neighbour', 'flush', 'all')
        start_io(guest)
        wait_for('a write', lambda: count_below_tcp() > CAPSULE)
        lose(guest)
        await_newer_data(guest)
        on('h2', 'sysctl', 'net.ipv4.conf.all.arp_ignore=0')
        wait_for('ARP', lambda: 'INCOMPLETE' not in on('h1', 'ip', 'neigh'))
        check_delivered()


def test_relay_neighbour():
    test_neighbour('trust=none')


ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2')
with nvme_array.controllers('dvs0', DISK, CONTROLLERS):
    run_tests(globals(), sys.argv[1:])
