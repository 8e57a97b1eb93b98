# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Guests with the command line and the migration of Proxmox VE.

The devices, their addresses and the capabilities are those that qemu-server 9
derives from CONFIGURATION.  Its own program and its patched QEMU are not used.
"""
import moves
import proxmox_args
import ram
from machines import migration, wait_for
from runner import case, want

CONFIGURATION = '''\
machine: {machine}
memory: {mib}
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
numa: 0
ostype: l26
scsi0: local-lvm:vm-100-disk-0,size=1G
scsihw: virtio-scsi-single
vmgenid: {uuid}
'''
UUID = '5e0c7a52-31d4-4b8e-9f06-7c2a1d3b4e5f'


def bridge(number, bus, slot):
    return (f'pci-bridge,id=pci.{number},chassis_nr={number + 1},bus={bus},'
            f'addr={slot:#x}')


def i440fx_devices():
    return [bridge(1, 'pci.0', 0x1e), bridge(2, 'pci.0', 0x1f),
            bridge(3, 'pci.0', 5),
            'piix3-usb-uhci,id=usb,bus=pci.0,addr=1.2',
            'VGA,bus=pci.0,addr=2']


def q35_devices():
    """Here "pci.0" is behind two bridges."""
    devices = []
    for name, slot, first in ('usb', '1d', 1), ('usb2', '1a', 4):
        devices.append(f'ich9-usb-ehci{first // 4 + 1},id={name},bus=pcie.0,'
                       f'addr={slot}.7,multifunction=on')
        devices += [f'ich9-usb-uhci{first + i},bus=pcie.0,addr={slot}.{i},'
                    f'multifunction=on,masterbus={name}.0,firstport={2 * i}'
                    for i in range(3)]
    devices += [f'pcie-root-port,id=root{i},bus=pcie.0,addr=1c.{i},'
                f'multifunction=on,port={i + 1},chassis={i + 1}'
                for i in range(4)]
    return [*devices, 'ich9-intel-hda,bus=pcie.0,addr=1b.0',
            'i82801b11-bridge,id=dmi,bus=pcie.0,addr=1e.0',
            *(bridge(i, 'dmi', i + 1) for i in range(4)),
            'VGA,bus=pcie.0,addr=1']


def command_line(guest, machine):
    mib = int(guest.site.memory[:-1]) << 10 * guest.site.memory.endswith('G')
    file = guest.path('conf')
    file.write_text(CONFIGURATION.format(machine=machine, mib=mib, uuid=UUID))
    printed = guest.port.tool(*guest.device_command(
        '--print', 'proxmox', '--migratable', '--domain', str(file)))
    args, = (line.removeprefix('args: ') for line in printed.splitlines()
             if line.startswith('args: '))

    words = ['-no-shutdown', '-m', str(mib), '-global', 'VGA.romfile=',
             '-blockdev', 'null-co,node-name=disk',
             '-netdev', 'hubport,id=net0,hubid=0']
    for device in (
            *(q35_devices() if 'q35' in machine else i440fx_devices()),
            f'vmgenid,guid={UUID}', 'usb-tablet,bus=usb.0,port=1',
            'virtio-balloon-pci,bus=pci.0,addr=3,free-page-reporting=on',
            'virtio-scsi-pci,id=scsi,bus=pci.3,addr=1',
            'scsi-hd,bus=scsi.0,drive=disk',
            'virtio-net-pci,netdev=net0,bus=pci.0,addr=0x12,romfile=,'
            'mac=BC:24:11:00:00:01'):
        words += ['-device', device]
    return [*words, '-machine', f'hpet=off,type={machine}',
            *proxmox_args.split(args)]


def set_capabilities(guest):
    """Among those that are off: pause-before-switchover and return-path."""
    guest.ask('migrate-set-capabilities', capabilities=[
        {'capability': name,
         'state': name in ('auto-converge', 'xbzrle', 'dirty-bitmaps')}
        for name in (entry['capability'] for entry
                     in guest.ask('query-migrate-capabilities'))])


def move(guest):
    """Returns the number of pages that were sent as differences."""
    def has_made_three_passes():
        info = guest.ask('query-migrate')
        return (info.get('ram', {}).get('dirty-sync-count', 0) > 3
                or info['status'] not in ('setup', 'active'))

    of_kvm = ram.find_kvm_records(guest)
    with moves.destination(guest) as twin:
        uri = migration.receive(twin)
        set_capabilities(twin)
        set_capabilities(guest)
        guest.ask('migrate-set-parameters', **{
            'max-bandwidth': 32 << 20, 'downtime-limit': 1,
            'xbzrle-cache-size': 64 << 20})
        guest.ask('migrate', uri=uri)

        # QEMU sends differences from its third pass on.
        wait_for('three passes over the RAM', has_made_three_passes)
        guest.ask('migrate-set-parameters',
                  **{'max-bandwidth': 1 << 30, 'downtime-limit': 100})
        info = migration.reach(guest, 'completed')
        migration.reach(twin, 'completed')
        pages = ram.compare(guest, twin, of_kvm)[0]
        want(not pages, '\n'.join(['RAM differs:', *pages[:20]]))
        migration.take_over(guest, twin)
    return info['xbzrle-cache']['pages']


def start_and_move(bed, machine, n_moves):
    with moves.traveller(bed) as guest:
        guest.start_qemu(command_line(guest, machine))
        target, = bed.guests('a')
        guest.wait_ready()
        with moves.unbroken_traffic(target, guest) as check:
            for _ in range(n_moves):
                bed.notes.append(f'{machine}: {move(guest)} pages by XBZRLE')
                check()


@case('proxmox', 'a guest as Proxmox VE starts and migrates it')
def proxmox(bed):
    start_and_move(bed, 'pc-i440fx-9.2', 1)


@case('proxmox-q35', 'the same on q35, there and back')
def proxmox_q35(bed):
    start_and_move(bed, 'q35', 2)
