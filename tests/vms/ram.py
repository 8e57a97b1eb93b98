# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The comparison of a guest's RAM in two QEMUs."""
import os
import struct
from pathlib import Path

PAGE = 4096
CHUNK = 1 << 20

# The records that a guest lets KVM write, by the MSR that has the address of
# each and its size.  Bit 0 of an address only turns the record on.  KVM writes
# the wall clock as soon as the destination's QEMU sets the MSR.
KVM_RECORDS = {
    'wall clock': (0x4b564d00, 12),
    'clock': (0x4b564d01, 32),
    'steal time': (0x4b564d03, 64),
}


def find_kvm_records(guest):
    """Returns the name and the range of addresses of each such record."""
    if not guest.site.image.kvm:
        return []
    records = []
    for name, (msr, size) in KVM_RECORDS.items():
        for text in guest.run(
                'modprobe msr; for file in /dev/cpu/*/msr; do dd if=$file '
                f'bs=8 count=1 skip={msr} iflag=skip_bytes status=none '
                '| xxd -p; done').split():
            start = struct.unpack('<Q', bytes.fromhex(text))[0] & ~1
            records.append((name, range(start, start + size)))
    return records


def open_ram(guest):
    """Below 3 GiB an offset in this file is the guest's address."""
    return open(next(fd for fd in Path(f'/proc/{guest.qemu.pid}/fd').iterdir()
                     if 'memory-backend' in os.readlink(fd)), 'rb')


def differing_pages(guest, twin):
    """Yields the address and both contents of each."""
    with open_ram(guest) as old, open_ram(twin) as new:
        while one := old.read(CHUNK):
            other = new.read(CHUNK)
            for at in range(0, len(one) if one != other else 0, PAGE):
                pages = one[at:at + PAGE], other[at:at + PAGE]
                if pages[0] != pages[1]:
                    yield old.tell() - len(one) + at, *pages


def compare(guest, twin, of_kvm):
    """Returns two lists of lines: one for each page that differs outside the
    records 'of_kvm', and one for each of these records that differs."""
    pages, excused = [], []
    for address, one, other in differing_pages(guest, twin):
        offsets = {at for at in range(PAGE) if one[at] != other[at]}
        for name, record in of_kvm:
            inside = {at for at in offsets if address + at in record}
            if inside:
                excused.append(f'KVM has written its {name} at '
                               f'{record.start:#x}')
            offsets -= inside
        if offsets:
            first = min(offsets)
            pages.append(f'page {address:#x}: {len(offsets)} bytes from '
                         f'offset {first:#x} to {max(offsets):#x}; '
                         f'{one[first:first + 16].hex()} became '
                         f'{other[first:first + 16].hex()}')
    return pages, excused
