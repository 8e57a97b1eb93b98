# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The QEMU of the samples in tests/system/vm/released-vm.

Unlike vm-nvme and played_qemu.py it can begin in the middle of a VM's life: it
takes its RAM from a sample, and sends nothing until it is told to.
"""
import mmap
import os
import select
import socket
import struct

from commands import scaled
from played_qemu import (
    CHECK_STATE, GET_FEATURES, GET_VRING_BASE, LOG_ALL, LOG_SIZE, NEED_REPLY,
    SET_FEATURES, SET_LOG_BASE, SET_STATE_FD, SET_VRING_CALL, SET_VRING_ENABLE,
    connect, make_log)

PAGE = 4096
RAM_ADDR, RAM_SIZE = 1 << 32, 128 * PAGE
RAM_OFFSET = 2 * PAGE           # In its file.
BAR_REGS, BAR_UAR, CONFIG = 1, 2, 7
VERSION, DMA_MAP, SET_IRQS, REGION_READ, REGION_WRITE = 1, 2, 8, 9, 10

# What QEMU holds of the PCI function.
PCI_SLOT = 0x12
CONFIG_ADDRESS = 0x8000f804     # I/O port 0xcf8.
MSIX_TABLE = b''.join(struct.pack('4I', 0xfee01000, 0, 0x41 + vector, 0)
                      for vector in range(3))

# The suffixes of the device's sockets.
SOCKETS = {'vfio-user': '', 'nic': '.net', 'carrier': '.vhu', 'qtest': '.pci'}


class Qemu:
    def __init__(self, path, ram=b'', size=None):
        size = size or RAM_SIZE
        self.sockets = {name: connect(path + suffix)
                        for name, suffix in SOCKETS.items()}
        self.ram_fd = os.memfd_create('guest-ram', os.MFD_ALLOW_SEALING)
        os.ftruncate(self.ram_fd, RAM_OFFSET + size)
        self.ram = mmap.mmap(self.ram_fd, size, offset=RAM_OFFSET)
        self.ram[:len(ram)] = ram
        self.vectors = [os.eventfd(0, os.EFD_NONBLOCK) for _ in range(3)]
        self.config_address, self.table = CONFIG_ADDRESS, MSIX_TABLE
        self.pending = 0        # The table's pending bits.
        self.configured_slots = set()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for sock in self.sockets.values():
            sock.close()
        self.ram.close()
        for fd in self.ram_fd, *self.vectors:
            os.close(fd)

    def plug(self):
        """Does what QEMU does before the guest runs or arrives."""
        self.request(VERSION, struct.pack('HH', 0, 0))
        self.map(self.ram_fd, RAM_OFFSET, RAM_ADDR, len(self.ram))
        self.request(DMA_MAP, struct.pack('IIQQQ', 32, 1, 0, 0xe0000, PAGE))
        self.request(SET_IRQS, struct.pack('5I', 20, 4 | 32, 2, 0, 3),
                     *self.vectors)
        self.call(SET_VRING_CALL, struct.pack('Q', 0x100 | PCI_SLOT - 15))

    def map(self, fd, offset, addr, size):
        self.request(DMA_MAP, struct.pack('IIQQQ', 32, 3, offset, addr, size),
                     fd)

    # vfio-user.

    @staticmethod
    def message(command, payload):
        return struct.pack('HHIII', 1, command, 16 + len(payload), 0,
                           0) + payload

    def reply(self):
        sock = self.sockets['vfio-user']
        size, flags, error = struct.unpack('4xIII', sock.recv(16))
        assert flags == 1, error
        return sock.recv(size - 16) if size > 16 else b''

    def request(self, command, payload, *fds):
        socket.send_fds(self.sockets['vfio-user'],
                        [self.message(command, payload)], fds)
        return self.reply()

    def read(self, region, offset):
        return int.from_bytes(self.request(
            REGION_READ, struct.pack('QII', offset, region, 4))[16:], 'little')

    def write(self, region, offset, value):
        self.request(REGION_WRITE,
                     struct.pack('QIII', offset, region, 4, value))

    def take_interrupt(self, vector):
        assert select.select([self.vectors[vector]], [], [], scaled(30))[0]
        os.eventfd_read(self.vectors[vector])

    # qtest and the carrier.  Methods that can be refused return something
    # false then.

    def answer_qtest(self, word, *arguments):
        if word == 'inl':
            return 'OK 0x%x' % self.config_address
        if word == 'read':
            return 'OK 0x' + self.table.hex()
        if word == 'readl':
            return 'OK 0x%x' % self.pending
        if word == 'write':
            self.table = bytes.fromhex(arguments[2][2:])
        elif (word, *arguments[:1]) == ('outl', '0xcf8'):
            self.config_address = int(arguments[1], 16)
        elif word.startswith('out'):
            self.configured_slots.add(self.config_address >> 11 & 31)
        else:
            return 'FAIL ' + word
        return 'OK'

    def call(self, request, payload=b'', *fds):
        """Returns whether the answer is zero."""
        carrier, qtest = self.sockets['carrier'], self.sockets['qtest']
        socket.send_fds(carrier, [struct.pack(
            'III', request, NEED_REPLY, len(payload)) + payload], fds)
        for _ in range(100):
            if qtest not in select.select([carrier, qtest], [], [],
                                          scaled(90))[0]:
                break
            for line in qtest.recv(65536).decode().splitlines():
                qtest.sendall(self.answer_qtest(*line.split()).encode()
                              + b'\n')
        answer = carrier.recv(20)
        assert struct.unpack_from('I', answer) == (request,), answer
        return not any(answer[12:])

    def sync(self):
        """Returns when the device has seen all earlier answers of qtest."""
        for _ in range(2):
            self.call(GET_FEATURES)

    def start(self):
        self.call(SET_FEATURES, bytes(8))
        self.call(SET_VRING_ENABLE, struct.pack('II', 0, 1))
        self.sync()

    def stop(self):
        self.call(GET_VRING_BASE, bytes(8))
        self.sync()

    def begin_log(self):
        fd = make_log(LOG_SIZE)
        self.call(SET_LOG_BASE, struct.pack('QQ', LOG_SIZE, 0), fd)
        os.close(fd)
        return self.call(SET_FEATURES, struct.pack('Q', LOG_ALL))

    def check_transfer(self):
        ok = self.call(CHECK_STATE)
        self.sync()
        return ok

    def open_pipe(self, is_load):
        ends = os.pipe()
        self.call(SET_STATE_FD, struct.pack('II', is_load, 0),
                  ends[not is_load])
        os.close(ends[not is_load])
        return open(ends[is_load], 'wb' if is_load else 'rb')

    def save(self):
        """Returns the image."""
        with self.open_pipe(False) as pipe:
            image = pipe.read()
        return self.check_transfer() and image

    def forget_pci(self):
        """A destination's QEMU has none of the function's state."""
        self.config_address, self.table = 0, bytes(len(MSIX_TABLE))

    def has_pci(self):
        return ((self.config_address, self.table, self.configured_slots)
                == (CONFIG_ADDRESS, MSIX_TABLE, {PCI_SLOT}))

    def load(self, image):
        self.forget_pci()
        with self.open_pipe(True) as pipe:
            pipe.write(image)
        return self.check_transfer()
