# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A stock guest with an array is saved, restored and reverted by QEMU."""
import fabrics
import moves
from commands import on, try_ctl
from hard_moves import add_snapshot_disk
from machines import migration, wait_for, workloads
from machines.workloads import DISK
from nvme_array import PATHS
from runner import case, want

CAUSE = 'a state that had run before'


def monitor(guest, line):
    error = guest.ask('human-monitor-command', **{'command-line': line})
    want(not error, f'{line}: {error}\n{guest.last_words()}')


def want_array(guest, array):
    """Returns the sum of the data that the guest has written."""
    written = workloads.write_and_compare(guest, array, 1, '64k')
    want(CAUSE not in try_ctl('status').stdout, 'the guest counts as stale')
    return written


def want_refused(guest, array, written):
    """The guest tries to write, and to reconnect twice."""
    wait_for('the status', lambda: CAUSE in try_ctl('status').stdout)
    guest.run('dmesg -c >/dev/null')
    job = guest.start(f'dd if=/dev/zero of={DISK} bs=4k count=1 oflag=direct')
    guest.wait_until('test $(dmesg | grep -c "Failed reconnect") -ge 2')
    want(workloads.checksum(array, '/dev/ram0', 1) == written,
         'the stale guest has written')
    return job


def restore(guest, file):
    guest.stop()
    with moves.destination(guest, guest.port.host) as twin:
        migration.receive(twin, f'file:{file}')
        migration.take_over(guest, twin)


def restore_twice(guest, array):
    file = guest.path('saved')
    guest.ask('stop')
    migration.begin(guest, f'file:{file}')
    migration.finish(guest)
    restore(guest, file)
    written = want_array(guest, array)

    restore(guest, file)
    file.unlink()
    job = want_refused(guest, array, written)
    on(guest.port.host, 'pvrdma-ctl', 'allow-stale', guest.port.name)
    job.wait()
    want_array(guest, array)


def revert_snapshot(guest, array):
    disk = guest.path('qcow2')
    add_snapshot_disk(guest)
    monitor(guest, 'savevm old')
    written = want_array(guest, array)
    monitor(guest, 'loadvm old')
    disk.unlink()
    want_refused(guest, array, written)

    migration.move(guest, moves.other_host(guest))
    guest.run('rmmod vmw_pvrdma; modprobe vmw_pvrdma')
    guest.gid_index()
    want(not guest.succeeds(fabrics.connect_command(guest, PATHS[0])),
         'a reload of the driver has lifted the refusal')
    want(CAUSE in try_ctl('status').stdout, 'the status has no cause')

    guest.channel('shell').write('reboot -f')
    fabrics.connect(guest, PATHS[:1])
    want_array(guest, array)


def revert_and_reset(guest, array):
    """The VM is reset before it runs, while its device is frozen."""
    add_snapshot_disk(guest)
    monitor(guest, 'savevm old')
    want_array(guest, array)
    guest.ask('stop')
    monitor(guest, 'loadvm old')
    guest.path('qcow2').unlink()
    wait_for('the status', lambda: CAUSE in try_ctl('status').stdout)
    guest.ask('system_reset')
    guest.ask('cont')
    fabrics.connect(guest, PATHS[:1])
    want_array(guest, array)


@case('revert', 'a reverted guest reaches no array until it reboots')
def revert(bed):
    with fabrics.booted(bed) as (guest, array):
        fabrics.connect(guest, PATHS[:1], 'reconnect_delay=1')
        want_array(guest, array)
        restore_twice(guest, array)
        revert_snapshot(guest, array)
        revert_and_reset(guest, array)
