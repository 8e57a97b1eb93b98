# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The guest of sample_guest.py, with much sparse RAM besides its own."""
import array
import mmap
import os
import struct

from sample_guest import ALL_RIGHTS, CREATE_MR, READ, WRITE, Guest, text
from sample_qemu import PAGE, Qemu

MIB, GIB = 1 << 20, 1 << 30
HIGH = 64 * GIB                 # The bus address of the sparse RAM.
IOVA = 0x7e0000000000           # Of each region in it.
RUN = 2 * MIB                   # A huge page.
LOW_SIZE = 8 * MIB
TABLE_PAGES = PAGE // 8


class LargeGuest(Guest):
    def __init__(self, socket, size):
        self.fd = os.memfd_create('sparse-ram')
        os.ftruncate(self.fd, size)
        self.high = mmap.mmap(self.fd, size)
        self.regions = []               # The key and the runs of each.
        self.n_checks = 0
        super().__init__(self.plug(socket))
        self.qemu.start()
        self.boot()
        self.tables = self.allocate(1 + TABLE_PAGES)
        self.put(self.tables, array.array('Q', range(
            self.tables + PAGE, self.known['free'], PAGE)).tobytes())

    def plug(self, socket):
        qemu = Qemu(socket, size=LOW_SIZE)
        qemu.plug()
        qemu.map(self.fd, 0, HIGH, len(self.high))
        return qemu

    def close(self):
        self.qemu.__exit__()
        self.high.close()
        os.close(self.fd)

    def list_pages(self, runs):
        """Returns a directory for the ranges 'runs' of the sparse RAM."""
        self.put(self.tables + PAGE, b''.join(
            array.array('Q', range(HIGH + run.start, HIGH + run.stop, PAGE))
            .tobytes() for run in runs))
        return self.tables

    def register(self, *runs):
        size = sum(map(len, runs))
        self.regions.append((self.create(
            CREATE_MR, '3Q4I', IOVA, size, self.list_pages(runs),
            self.known['pd'], ALL_RIGHTS, 0, size // PAGE)[1], runs))

    def register_gibs(self, n):
        """The first region's huge pages descend, and so are many runs."""
        self.register(*(range(at, at + RUN)
                        for at in range(0, GIB, RUN)[::-1]))
        for at in range(GIB, n * GIB, GIB):
            self.register(range(at, at + GIB))

    def access(self, opcode, sge, key, offset):
        self.post_send('server', 5, opcode, sge,
                       struct.pack('QI', IOVA + offset, key))
        self.expect('server', 5)

    def check(self):
        """Writes and reads across the middle of the first and the last region.
        """
        for key, runs in self.regions[0], self.regions[-1]:
            self.n_checks += 1
            data = text(f'check {self.n_checks}', 2 * PAGE)
            middle = sum(map(len, runs)) // 2
            self.put(self.buffer(1)[0], data)
            self.access(WRITE, self.buffer(1, len(data)), key, middle - PAGE)
            self.access(READ, self.buffer(2, len(data)), key, middle - PAGE)
            assert self.get(self.buffer(2)[0], len(data)) == data

            assert data == b''.join(self.read_page(runs, at)
                                    for at in (middle - PAGE, middle))

    def read_page(self, runs, offset):
        for run in runs:
            if offset < len(run):
                break
            offset -= len(run)
        return self.high[run[offset]:run[offset] + PAGE]

    def save(self):
        assert self.qemu.begin_log()
        self.qemu.stop()
        return self.qemu.save()

    def move(self, socket, edit=lambda image: image):
        """Returns the image, or None if the destination refuses it."""
        new, image = self.plug(socket), self.save()
        new.ram[:] = self.qemu.ram[:]
        has_arrived = new.load(edit(image))
        self.qemu, left = (new, self.qemu) if has_arrived else (self.qemu, new)
        self.qemu.start()
        left.__exit__()
        return image if has_arrived else None
