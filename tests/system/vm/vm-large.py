# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Guests with much RAM or many objects, in a sandbox with two hosts.

usage: vm-large.py TEST...
"""
import contextlib
import mmap
import os
import re
import shutil
import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import sample_guest as sg  # noqa: E402
from commands import ctl, run_tests, wait_for  # noqa: E402
from large_guest import GIB, HIGH, MIB, RUN, LargeGuest  # noqa: E402
from played_vm import Vm  # noqa: E402
from sample_qemu import PAGE  # noqa: E402
from vm_samples import SAVED, edit, payloads  # noqa: E402

STATE_MR = 5
RUNS_AT = 72                    # In a region's record.
MAP_NORESERVE = 0x4000

# Offsets in the shared region, as in struct pvrdma_device_caps.
CAPS = {'qp': 148, 'qp_wr': 152, 'sge': 160, 'cq': 168, 'cqe': 172, 'mr': 176,
        'pd': 180, 'srq': 248, 'srq_wr': 252, 'srq_sge': 256, 'uar': 260}


@contextlib.contextmanager
def booted(size, *options):
    """Yields the guest, its device, and the device on the other host."""
    ctl(f'--wait=hosts port-add dvs0 vm host=h1,h2 ip={sg.ADDRESS} '
        f'mac={sg.MAC} {" ".join(options)}')
    ctl('--wait=hosts sync')
    with contextlib.ExitStack() as stack:
        stack.callback(ctl, '--end-traffic --wait=hosts port-del dvs0 vm')
        here, there = (
            stack.enter_context(Vm(shutil.which('pvrdma-vm'), 'vm', sg.ADDRESS,
                                   None, host=host)) for host in ('h1', 'h2'))
        guest = LargeGuest(here.socket, size)
        stack.callback(guest.close)
        yield guest, here, there


def version_of(image):
    return struct.unpack_from('4xI', payloads(image)[SAVED, 0])[0]


def read_status(device, name):
    return int(re.search(name + r':\s*(\d+)', Path(
        f'/proc/{device.worker()}/status').read_text())[1]) << 10


def test_regions():
    with booted(256 * GIB) as (guest, here, there):
        guest.register_gibs(2)
        image = guest.move(there.socket)
        assert version_of(image) < 4 and len(image) > 4 * MIB
        guest.check()

        guest.register_gibs(256)
        assert read_status(there, 'RssAnon') < 64 * MIB or there.is_sanitized()
        there.reload()
        guest.check()
        image = guest.move(here.socket)
        assert version_of(image) == 4 and len(image) < MIB
        guest.check()
        assert 'scattered' not in here.log() + there.log()

        # Only the journal has the regions then.
        here.crash()
        wait_for('the new worker', lambda: guest.failed_qps())
        assert len(guest.save()) < MIB and 'has lost' not in here.log()


def test_scattered():
    with booted(2 * GIB) as (guest, here, there):
        pages = [range(at, at + PAGE) for at in range(0, 2 * GIB, 2 * PAGE)]
        for _ in range(8):
            guest.register(*pages)
        assert guest.qemu.begin_log()
        assert 'whose 16 MiB of addresses' in here.log()
        guest.check()


def test_damaged_runs():
    """The last region has many runs.  An edit is (offset, format, value)."""
    def damage(record):
        record = bytearray(record)
        for offset, layout, value in edits:
            struct.pack_into(layout, record, offset, value)
        return bytes(record)

    def spoil(image):
        return edit(image, SAVED, lambda state: edit(state, STATE_MR, damage))

    with booted(4 * GIB) as (guest, here, there):
        guest.register_gibs(4)
        guest.register_gibs(1)
        last, n_pages = RUNS_AT + 16 * GIB // RUN - 8, 44
        for edits in (
                [(4, 'H', 0)], [(8, 'Q', 2 ** 64 - PAGE)],
                [(RUNS_AT, 'Q', HIGH + 8)], [(RUNS_AT + 8, 'Q', 0)],
                [(RUNS_AT + 8, 'Q', RUN + 8)], [(RUNS_AT + 8, 'Q', 2 * RUN)],
                [(last, 'Q', GIB + PAGE)],
                [(last, 'Q', GIB - PAGE), (n_pages, 'I', GIB // PAGE - 1)],
                [(last, 'Q', GIB + PAGE), (n_pages, 'I', GIB // PAGE + 1)]):
            start = len(there.log())
            assert not guest.move(there.socket, spoil), edits
            assert 'is damaged' in there.log()[start:]
            wait_for('the end', lambda: 'is gone' in there.log()[start:])
        edits = []
        assert guest.move(there.socket, spoil)
        guest.check()


def test_mappings():
    def count_faults():
        stat = Path(f'/proc/{here.worker()}/stat').read_text()
        return int(stat.rpartition(')')[2].split()[7])

    def fill(offset):
        guest.access(sg.READ, (HIGH + offset, size, guest.known['dma key']),
                     guest.regions[0][0], 0)

    size, n = 128 << 10, 64
    with booted(GIB) as (guest, here, _):
        guest.high[:2 * n * size] = b'x' * (2 * n * size)
        guest.register(range(0, size))
        for _ in range(n):      # The channel's own pages.
            fill(size)
        before = count_faults()
        for i in range(n):
            fill((n + i) * size)
        n_faults = count_faults() - before
        print(n_faults / n, 'page faults for 128 KiB')
        assert n_faults <= 4 * n or here.is_sanitized()

        # The next device of this process finds the pages mapped.
        assert guest.save()
        guest.qemu.start()
        guest.check()
        assert read_status(here, 'RssShmem') >= n * size

        # A backend of virtio-mem may exceed the host's pool of huge pages.
        with contextlib.suppress(OSError), open(os.memfd_create(
                'huge', os.MFD_HUGETLB), 'r+b') as huge:
            huge.truncate(1024 * GIB)
            with mmap.mmap(huge.fileno(), 0, mmap.MAP_SHARED | MAP_NORESERVE):
                guest.qemu.map(huge.fileno(), 0, 2 * HIGH, RUN)

        guest.qemu.sockets['vfio-user'].close()
        wait_for('the unmapping', lambda: 'sparse-ram' not in Path(
            f'/proc/{here.worker()}/maps').read_text())


def cap(guest, name):
    return struct.unpack('I', guest.get(guest.known['shared'] + CAPS[name],
                                        4))[0]


def count_made(guest, *command):
    """Makes objects until one is refused."""
    for n in range(1 << 20):
        try:
            guest.create(*command)
        except AssertionError:
            return n
    raise AssertionError('no refusal')


def qp_command(guest, depth=1, n_sge=1):
    """All QPs share their rings' pages, and nothing is posted."""
    strides = (1 << (head + 16 * n_sge - 1).bit_length() for head in (80, 16))
    send, recv = (-(-depth * stride // PAGE) for stride in strides)
    cq = guest.known['server']['cq']['handle']
    return (sg.CREATE_QP, 'Q11I3H3B',
            guest.list_pages([range(0, (1 + send + recv) * PAGE)]),
            guest.known['kernel pd'], cq, cq, 0, depth, depth, n_sge, n_sge, 0,
            0, 1, 1 + send + recv, send, 0, 0, sg.RC, 0)


def test_queue_pairs():
    """The guest has three QPs besides QP 1 already."""
    for options, n in ((), 16384), (['max-qp=65536'], 32766):
        with booted(GIB, *options) as (guest, _, there):
            assert cap(guest, 'qp') == n + 2
            assert count_made(guest, *qp_command(guest)) == n - 3
            guest.register(range(0, RUN))
            assert guest.move(there.socket)
            guest.check()


def test_sizes():
    """Deep queues meet the device's memory, which more RAM raises."""
    counts = []
    for size in GIB, 16 * GIB:
        with booted(size) as (guest, here, _):
            depth, n = cap(guest, 'srq_wr'), cap(guest, 'cqe')
            directory = guest.list_pages([range(0, GIB)])
            guest.create(sg.CREATE_CQ, 'QIII', directory, 0, n,
                         1 + n * 64 // PAGE)
            guest.create(sg.CREATE_SRQ, 'Q4I', directory,
                         guest.known['kernel pd'], 1 + depth * 1024 // PAGE,
                         depth, cap(guest, 'srq_sge'))
            counts.append(count_made(guest, *qp_command(
                guest, cap(guest, 'qp_wr'), cap(guest, 'sge'))))
            assert 'give the VM more RAM' in here.log()
    assert 10 < counts[0] < counts[1] / 3, counts


def test_counts():
    """Handle 0 of each table is not used."""
    with booted(GIB, 'max-cq=65536') as (guest, _, there):
        pd = guest.known['kernel pd']
        directory = guest.list_pages([range(0, 2 * PAGE)])
        for name, n_used, *command in (
                ('cq', 4, sg.CREATE_CQ, 'QIII', directory, 0, 1, 2),
                ('srq', 1, sg.CREATE_SRQ, 'Q4I', directory, pd, 2, 1, 1),
                ('pd', 2, sg.CREATE_PD, 'I', 0),
                ('mr', 3, sg.CREATE_MR, '3Q4I', 0, 0, 0, pd, 0, 2, 128)):
            n = count_made(guest, *command)
            assert 1 + n_used + n == cap(guest, name), (name, n)
        for page in range(2, cap(guest, 'uar')):
            guest.create(sg.CREATE_UC, 'Q', sg.UAR_ADDR // PAGE + page)
        assert guest.move(there.socket)
        guest.send_to_server('second', 12)


def test_ranges():
    """QEMU maps each page on its own behind a translating IOMMU."""
    with booted(GIB) as (guest, here, _):
        with contextlib.suppress(AssertionError):
            for i in range(1 << 16):
                guest.qemu.map(guest.fd, 0, 2 * HIGH + i * PAGE, PAGE)
        assert 'iommu=pt' in here.log()


ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2')
run_tests(globals(), sys.argv[1:])
