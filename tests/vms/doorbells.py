# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What doorbells cost in each mode, and who chooses the mode."""
import os
import re

import programs
import storage
from bed import DEFAULT, MAY_MOUNT
from machines import wait_for, workloads
from machines.workloads import DISK
from runner import case, want

N_READS = 1024
NVME_TIMEOUT_MS = 30000

# Wake-ups a second with an idle NVMe disk.  After each keep-alive the poller
# pauses a few times before it sleeps.  Without FUSE it wakes every 2 ms.
MAX_ASLEEP, MAX_POLLING = 150, 650


def count_traps(guests, action):
    """Returns how many accesses to the device QEMU trapped in each guest."""
    def trace(enable):
        for guest in guests:
            answer = guest.qmp('trace-event-set-state', name='vfio_region_*',
                               enable=enable)
            want('return' in answer, answer)

    offsets = [len(guest.log('qemu')) for guest in guests]
    trace(True)
    action()
    trace(False)
    return [sum(guest.log('qemu')[offset:].count(f'vfio_region_{access} ')
                for access in ('read', 'write'))
            for guest, offset in zip(guests, offsets)]


def count_interrupts_by_vcpu(guest):
    header, *rows = guest.run(
        'grep -E "CPU0|pvrdma" /proc/interrupts').splitlines()
    return [sum(int(row.split()[1 + vcpu]) for row in rows)
            for vcpu in range(len(header.split()))]


def count_interrupts(guest):
    return sum(count_interrupts_by_vcpu(guest))


def read(guest, depth, n_reads=N_READS):
    """The block layer splits each call into 'depth' reads of 4 KiB."""
    limit = '/sys/block/nvme0*n1/queue/max_sectors_kb'
    guest.run(f'for file in {limit}; do echo 4 >$file; done; '
              f'dd if={DISK} of=/dev/null bs={4 * depth}k '
              f'count={n_reads // depth} iflag=direct')


@case('doorbells', 'NVMe causes no exit, and an idle device rests')
def doorbells(bed):
    guests = target, guest = bed.guests('ab', doorbells=DEFAULT)
    with storage.disk(target, guest):
        traps = count_traps(guests, lambda: read(guest, 1))
        want(traps == [0, 0], f'{traps} traps for {N_READS} reads')

        n_reads = 8 * N_READS
        before = [count_interrupts(each) for each in guests]
        read(guest, 32, n_reads)
        shares = [(count_interrupts(each) - n) / n_reads
                  for each, n in zip(guests, before)]

        # No pause gathers the requests that signal, and these guests are slow.
        most = 0.8 if 'wakes by signal' in guest.port.show() else 0.5
        want(0 < min(shares) <= max(shares) <= most,
             f'{shares} interrupts for each read at depth 32')

        wake_ups = guest.idle_device_use().wake_ups
        want(wake_ups <= (MAX_ASLEEP if os.environ[MAY_MOUNT]
                          else MAX_POLLING),
             f'{wake_ups} wake-ups a second\n{guest.port.show()}')
    bed.notes.append(f'interrupts per read: {shares[0]:.2f}, {shares[1]:.2f}; '
                     f'wake-ups: {wake_ups:.0f}')


def vary_rate(bed, target, guest, n):
    """No keep-alive comes to find what was lost, so it would time out."""
    with storage.disk(target, guest, 'keep_alive_tmo=600'):
        how = re.search('wakes by (.*)', guest.port.show())[1]
        want(how in ('signal', 'page fault' if os.environ[MAY_MOUNT]
                     else 'polling'), guest.port.show())
        n_done, slowest_ms = map(int, guest.run(
            f'paced-disk {DISK} {n}').split())
        want(slowest_ms < NVME_TIMEOUT_MS, f'an I/O took {slowest_ms} ms')
    bed.notes.append(f'{n_done} I/Os, the slowest {slowest_ms} ms; by {how}')


@case('rates', 'no doorbell or interrupt is lost at changing rates')
def rates(bed):
    vary_rate(bed, *bed.guests('ab', doorbells=DEFAULT), 60)


@case('rates-alone', 'the same in one guest, which is its own target')
def rates_alone(bed):
    guest, = bed.guests('a', doorbells=DEFAULT)
    vary_rate(bed, guest, guest, 60)


@case('max-pause', 'max-pause sets how often an idle device wakes')
def max_pause(bed):
    """A pause below 500 us takes the place of the sleep."""
    target, guest = bed.guests('ab', doorbells=DEFAULT)
    with storage.disk(target, guest, 'keep_alive_tmo=600'):
        for pause, is_awake in ('400us', True), ('20ms', False):
            guest.port.configure(f'max-pause={pause}')
            wake_ups = guest.idle_device_use().wake_ups
            guest.port.tool('ovs-vsctl', 'remove', 'Interface',
                            guest.port.name, 'options', 'max-pause')
            want((wake_ups > MAX_ASLEEP) == is_awake,
                 f'{wake_ups} wake-ups a second with max-pause={pause}')
    wake_ups = guest.idle_device_use().wake_ups
    want(wake_ups <= 20, f'{wake_ups} wake-ups a second without QPs')


def count_copies(guest):
    return sum(session['direct']['copies']
               for session in guest.port.state()['sessions'])


@case('direct', "NVMe's data takes one copy in a direct group")
def direct(bed):
    guests = target, guest = bed.guests('ab')
    for each in guests:
        each.port.configure('direct-group=storage')
    try:
        with storage.disk(target, guest):
            workloads.write_and_compare(guest, target, 4)
            wait_for('a direct copy',
                     lambda: read(guest, 1, 32) or count_copies(target))
            for depth in 1, 32:
                before = count_copies(target)
                read(guest, depth)
                n_copies = count_copies(target) - before
                want(n_copies >= N_READS,
                     f'{n_copies} of {N_READS} reads at depth {depth}')
    finally:
        for each in guests:
            each.port.tool('ovs-vsctl', 'remove', 'Interface', each.port.name,
                           'options', 'direct-group')


@case('trapped', "doorbells=trapped as a port's option, also with events")
def trapped(bed):
    """The flag of the second guest wins over its port's option."""
    guests = a, b = bed.unbooted('a', DEFAULT), bed.unbooted('b', 'auto')
    for guest in guests:
        guest.port.configure('doorbells=trapped')
        guest.start_qemu()
    try:
        for guest in guests:
            guest.wait_ready()
        with storage.disk(a, b):
            traps = count_traps(guests, lambda: read(b, 1))
        want(traps[0] >= N_READS and not traps[1], f'{traps} traps')
        storage.nvme(b, a)
        programs.rping(a, b)
        programs.send_with_events(a, b)
    finally:
        for guest in guests:
            guest.port.tool('ovs-vsctl', 'remove', 'Interface',
                            guest.port.name, 'options', 'doorbells')
