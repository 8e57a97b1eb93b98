# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the maker and the test of tests/system/vm/released-vm share."""
import struct

from sample_qemu import BAR_REGS, REGION_READ, Qemu

PORT_ID = '5a3b1e0c9d7f2468'    # Which a device stores from 0.9.0 on.
PORT = 'p1'

HEADER_SIZE = 24
QP, SAVED, IMAGE, PAGE_OF_RAM = 6, 15, 16, 17   # Kinds of records.

# The sample 'running' has received the first bytes of each of these.
N_RECEIVED = 10
READ_VERSION = Qemu.message(REGION_READ, struct.pack('QII', 0, BAR_REGS, 4))
FRAME = struct.pack('>I', 60) + b'\x77' * 60


def records(saved):
    """Yields kind, key and the payload's place for each record."""
    at = HEADER_SIZE
    while at < len(saved):
        kind, size, key = struct.unpack_from('IIQ', saved, at)
        yield kind, key, slice(at + 16, at + 16 + size)
        at += 16 + (size + 7) // 8 * 8


def payloads(saved):
    return {(kind, key): saved[place] for kind, key, place in records(saved)}


def edit(saved, wanted, change):
    """Passes the payload of the last record of a kind through 'change', and
    corrects the checksum.  IMAGE's second record is the port's id."""
    place = [place for kind, key, place in records(saved)
             if kind == wanted and (kind != IMAGE or not key)][-1]
    body = (saved[HEADER_SIZE:place.start] + change(saved[place])
            + saved[place.stop:])
    total = len(body)
    for word, in struct.iter_unpack('Q', body):
        total = (total ^ word) * 0x9e3779b97f4a7c15 % 2**64
        total ^= total >> 32
    return saved[:16] + struct.pack('Q', total) + body


def state_version(image):
    return struct.unpack_from('I', payloads(image)[SAVED, 0], 4)[0]
