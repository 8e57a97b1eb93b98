# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Moves in which QEMU or the guest does not help."""
import moves
import processors
import programs
import storage
from machines import migration, wait_for
from runner import case, want

CARRIER = '/sys/bus/pci/devices/0000:00:10.2'


def move_plainly(guest):
    """With Proxmox's capabilities, so QEMU does not pause before the end."""
    with moves.destination(guest) as twin:
        uri = migration.receive(twin)
        guest.ask('migrate-set-capabilities', capabilities=[
            {'capability': 'auto-converge', 'state': True}])
        guest.ask('migrate-set-parameters', **{'max-bandwidth': 1 << 30})
        guest.ask('migrate', uri=uri)
        migration.reach(guest, 'completed')
        migration.take_over(guest, twin)


def add_snapshot_disk(guest):
    def create(**options):
        guest.ask('blockdev-create', options=options, **{'job-id': 'create'})
        wait_for('the disk', lambda: guest.ask('query-jobs')[0]['status']
                 == 'concluded')
        guest.ask('job-dismiss', id='create')

    file = {'driver': 'file', 'filename': str(guest.path('qcow2'))}
    create(size=0, **file)
    create(driver='qcow2', size=1 << 20, file=file)
    guest.ask('blockdev-add', driver='qcow2', file=file,
              **{'node-name': 'snapshots'})


@case('move-plain', '50 plain moves and savevm, while the vector moves')
def move_plain(bed):
    with moves.traveller(bed) as guest:
        guest.start_qemu([*guest.device_arguments('--migratable'),
                          '-smp', str(processors.N_VCPUS)])
        target, = bed.guests('a')
        guest.wait_ready()
        with moves.unbroken_traffic(target, guest) as check:
            mover = processors.start_vector_mover(guest)
            for _ in range(50):
                move_plainly(guest)
                check()
            add_snapshot_disk(guest)
            for _ in range(5):
                error = guest.ask('human-monitor-command',
                                  **{'command-line': 'savevm running'})
                want(not error, f'savevm: {error}\n{guest.last_words()}')
                check()
            want(mover.is_running(), 'the vector has not moved to the end')
        guest.path('qcow2').unlink()


@case('move-early', 'a guest moves before it runs, and as it boots')
def move_early(bed):
    with moves.traveller(bed) as guest:
        arguments = guest.device_arguments('--migratable')
        guest.start_qemu([*arguments, '-S'])
        guest.arguments = arguments
        for _ in range(2):
            move_plainly(guest)
        target, = bed.guests('a')
        guest.channel('shell')
        guest.wait_ready()
        storage.nvme(target, guest)


@case('move-reboot', 'a guest reboots while its RAM is copied')
def move_reboot(bed):
    with moves.traveller(bed) as guest:
        target = moves.boot(bed, guest)
        with moves.destination(guest) as twin:
            migration.begin(guest, migration.receive(twin), 1)
            guest.ask('migrate-set-parameters', **{'max-bandwidth': 100 << 10})
            migration.reach(guest, 'active')
            guest.channels['shell'].write('reboot -f')
            guest.wait_ready()
            with moves.unbroken_traffic(target, guest) as check:
                migration.reach(guest, 'active')
                guest.ask('migrate-set-parameters',
                          **{'max-bandwidth': 1 << 30})
                migration.finish(guest)
                migration.take_over(guest, twin)
                check()


@case('kexec', 'the driver probes while the carrier is no bus master')
def kexec(bed):
    """Linux clears that bit of every function before a kexec."""
    with moves.traveller(bed) as guest:
        target = moves.boot(bed, guest)
        guest.run(f"printf '\\003' | dd of={CARRIER}/config bs=1 seek=4 "
                  'conv=notrunc; rmmod vmw_pvrdma; modprobe vmw_pvrdma')
        guest.gid_index()
        programs.rping(target, guest)
        guest.run('rmmod virtiofs; modprobe virtiofs')
        migration.move(guest, 'h1')
        programs.rping(target, guest)
