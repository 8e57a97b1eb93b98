# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The array's cable, which can lose and record frames.  One end is a tap on
the sandbox's Ethernet, the other a "stream" netdev of QEMU."""
import contextlib
import fcntl
import os
import random
import socket
import struct
import threading

from machines import array

TUNSETIFF, IFF_TAP_NO_PI = 0x400454ca, 0x1002
PCAP_HEADER = struct.pack('=IHH4I', 0xa1b2c3d4, 2, 4, 0, 0, 65535, 1)
ROCE_PORT = (4791).to_bytes(2, 'big')


def is_roce(frame):
    return (frame[12:14] == b'\x08\x00' and frame[36:38] == ROCE_PORT
            or frame[12:14] == b'\x86\xdd' and frame[56:58] == ROCE_PORT)


class LostResponses:
    """Drops the last response to every seventh READ or atomic operation, and
    the request behind it, once each.  For IPv4 and a path MTU of 1024."""
    READ, FETCH_ADD, RESPONSES, ACK = 0x0c, 0x14, range(0x0d, 0x13), 0x11

    def __init__(self):
        self.requests = set()   # Their last PSNs.
        self.doomed = set()     # Of (is a response, PSN).
        self.n_dropped = 0

    def __call__(self, frame):
        opcode, psn = frame[42], int.from_bytes(frame[51:54], 'big')
        if opcode == self.READ:
            self.note(psn + (int.from_bytes(frame[66:70], 'big') - 1) // 1024)
        elif opcode == self.FETCH_ADD:
            self.note(psn)
        packet = opcode in self.RESPONSES, psn
        if opcode == self.ACK or packet not in self.doomed:
            return False
        self.doomed.remove(packet)
        self.n_dropped += 1
        return True

    def note(self, psn):
        if psn not in self.requests and len(self.requests) % 7 == 6:
            self.doomed |= {(True, psn), (False, psn + 1)}
        self.requests.add(psn)


class Cable:
    def __init__(self, path):
        self.backend = f'stream,server=off,addr.type=unix,addr.path={path}'
        self.drops = None       # Says whether a RoCE packet is lost.
        self.muted = None       # A MAC whose ARP requests are lost.
        self.frames = None      # A list while it records.
        self.link = None
        self.tap = os.open('/dev/net/tun', os.O_RDWR)
        fcntl.ioctl(self.tap, TUNSETIFF,
                    struct.pack('16sH22x', b'cable', IFF_TAP_NO_PI))
        array.plug('cable')
        self.listener = socket.create_server(str(path), family=socket.AF_UNIX)
        for job in self.from_array, self.to_array:
            threading.Thread(target=job, daemon=True).start()

    def passes(self, frame):
        if (frames := self.frames) is not None:
            frames.append(frame)
        if frame[12:14] == b'\x08\x06' and frame[21] == 1:
            return frame[6:12].hex(':') != self.muted
        drops = self.drops
        return not (drops and is_roce(frame) and drops(frame))

    def from_array(self):
        while True:
            self.link = self.listener.accept()[0]
            with contextlib.suppress(OSError), self.link, \
                    self.link.makefile('rb') as stream:
                while header := stream.read(4):
                    frame = stream.read(int.from_bytes(header, 'big'))
                    if self.passes(frame):
                        os.write(self.tap, frame)

    def to_array(self):
        while frame := os.read(self.tap, 65536):
            if self.link and self.passes(frame):
                with contextlib.suppress(OSError):
                    self.link.sendall(len(frame).to_bytes(4, 'big') + frame)

    @contextlib.contextmanager
    def dropping(self, drops):
        self.drops = drops
        try:
            yield
        finally:
            self.drops = None

    def losing(self, share):
        return self.dropping(lambda frame: random.random() < share)

    @contextlib.contextmanager
    def recording(self, path):
        """Yields the list of frames, and then writes it as a pcap file."""
        frames = self.frames = []
        try:
            yield frames
        finally:
            self.frames = None
            path.write_bytes(PCAP_HEADER + b''.join(
                struct.pack('=4I', 0, i, len(frame), len(frame)) + frame
                for i, frame in enumerate(frames)))
