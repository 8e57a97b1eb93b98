# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-demo --array: a VM writes to a storage array by path roce, and moves
to another host meanwhile."""
import os
import shlex
from pathlib import Path

from . import Failure, array, image, migration, output, step, switch, workloads
from .guest import Guest, Site
from .switch import Port
from .transcript import say, show

# Keeps the last 32 files, which fit on the disk.
WRITER = ('mkdir /tmp/copy; n=0; while test ! -e /tmp/stop; do '
          'f=file$((n % 32)); head -c 200000 /dev/urandom >/tmp/copy/$f; '
          'dd if=/tmp/copy/$f of=/mnt/$f bs=200000 conv=fsync status=none; '
          'n=$((n + 1)); echo >>/tmp/count; done')


def prepare_switch(vm: Guest, target: Guest) -> None:
    say('An uplink on each host, and the admission of the array')
    vm.port.configure()
    for host in 'h1', 'h2':
        print(f'{host}$', shlex.join(array.add_uplink(host)))
    command = ['pvrdma-ctl', 'native-add', 'dvs0', target.port.ip, 'array']
    output(*command)
    print('$', shlex.join(command))
    print('$', shlex.join(migration.allow(vm.port, 'h2')))


def boot(vm: Guest, target: Guest) -> None:
    what = vm.site.image
    with step(f'Booting the VM and the array with Linux {what.version}, '
              + ('under KVM' if what.kvm else 'emulated')):
        vm.start_device(*array.DEVICE_OPTIONS)
        vm.start_qemu(vm.device_arguments('--migratable'))
        target.start_qemu()
        for machine in vm, target:
            machine.wait_ready()
            machine.run('modprobe ext4')
        workloads.serve_disk(target)
        array.wait_for_path(vm.port, target.port.ip)
    show(target, 'rdma link')
    print(f'h1$ ovs-appctl pvrdma/trace {vm.port.name} {target.port.ip}',
          *array.trace(vm.port, target.port.ip).splitlines()[-4:], sep='\n')


def wait_for_files(vm: Guest, n: int) -> None:
    goal = int(vm.run('touch /tmp/count; wc -l </tmp/count')) + n
    vm.wait_until(f'test $(wc -l </tmp/count) -ge {goal}')


def compare(vm: Guest, target: Guest) -> None:
    say("The files, in the VM and on the array's own disk")
    vm.run(f'umount /mnt; mount -t ext4 -o ro {workloads.DISK} /mnt')
    target.run('mount -t ext4 -o ro /dev/ram0 /mnt')
    written, read, held = (
        machine.run(f'cat {folder}/file* | md5sum').split()[0]
        for machine, folder in ((vm, '/tmp/copy'), (vm, '/mnt'),
                                (target, '/mnt')))
    if not written == read == held:
        raise Failure(f'wrote {written}, read {read}, the array holds {held}')
    print(f'Written, read back and held by the array: the same, MD5 {held}')
    if vm.succeeds('dmesg | grep -qi "nvme.*reconnect"'):
        raise Failure('NVMe has lost its connection')
    print('NVMe has kept its connection.')


def demonstrate(vm: Guest, target: Guest) -> None:
    say("A file system on the array's NVMe disk")
    print("NVMe's keep-alive time-out is set to 60 s, since an emulated VM "
          'may pause\nfor longer than the default of 5 s when it migrates.')
    workloads.connect_disk(vm, target, 'keep_alive_tmo=60')
    show(vm, 'dmesg | grep "new ctrl"')
    show(vm, f'mke2fs -b 4096 {workloads.DISK} >/dev/null; '
             f'mount -t ext4 {workloads.DISK} /mnt; df -h /mnt')

    writer = vm.start(WRITER)
    wait_for_files(vm, 4)
    if migration.can_show_move(vm):
        say('The VM moves to h2 while it writes files')
        with step('Migrating'):
            vm_ms, device_ms = migration.move(vm, 'h2')
        print(f'The VM paused for {vm_ms} ms, its device for '
              f'{device_ms:.0f} ms.')
    wait_for_files(vm, 4)
    vm.run('touch /tmp/stop')
    writer.wait()
    print(f'{vm.port.host}$ ovs-appctl pvrdma/show {vm.port.name}\n'
          + vm.port.show(), end='')
    compare(vm, target)


def run(bindir: Path) -> None:
    what = image.for_guests()
    if not switch.is_inside():
        print('Starting two hosts on an Ethernet ...')
        switch.enter(bindir, '--hosts', '2', '--ports', 'vm', '--ethernet',
                     '--trust', 'vm-user')
    site = Site(what, bindir, Path(os.environ['PVRDMA_SANDBOX']))
    vm, target = Guest(site, 'vm', Port('h1vm', 1, 'h1')), array.Array(site)
    try:
        prepare_switch(vm, target)
        boot(vm, target)
        demonstrate(vm, target)
    except Failure as failure:
        raise Failure(f'{failure}\n{vm.last_words()}\n'
                      + target.last_words()) from None
    finally:
        target.stop()
        vm.stop()
    say('Done: no host has an RDMA adapter, and neither machine has any '
        'software of this project.')
