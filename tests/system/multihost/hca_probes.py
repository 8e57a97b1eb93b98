# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The part of a played endpoint that answers probes of the uplinks.

Agents offload no QP before the endpoints have proved the fabric over a channel
of path tcp, and both endpoints must answer while a test waits for one of them.
So a thread stands between each endpoint and its agent.
"""
import contextlib
import os
import select
import socket
import struct
import threading

from port_client import BOUND, CHANNEL, REVOKE, packet

TRANSPORT = 46
OPEN, CONNECT, _, MADE, PROVED, CARRIES = range(1, 7)
CARRY, PASSIVE = 1, 2
HEADER = 16


def read(sock):
    data, fds, _, _ = socket.recv_fds(sock, 65536, 8)
    if not data:
        raise ConnectionResetError
    return data, fds


def drop(fds):
    for fd in fds:
        os.close(fd)


def forward(sock, data, fds):
    socket.send_fds(sock, [data], fds)
    drop(fds)


class Prober:
    """Reports success for each attempt.  The test reads 'outside', and hears
    of a channel only when a QP is bound to it."""

    def __init__(self, agent):
        self.agent = agent
        self.agent.settimeout(None)
        self.outside, self.inside = socket.socketpair(
            type=socket.SOCK_SEQPACKET)
        self.unused = {}        # CHANNEL and its descriptors, by the number.
        self.goals = {}         # Of the attempts, by channel and lane.
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        with self.agent, self.inside, contextlib.suppress(ConnectionError):
            while True:
                ready, _, _ = select.select([self.agent, self.inside], [], [])
                if self.agent in ready:
                    self.take(*read(self.agent))
                else:
                    forward(self.agent, *read(self.inside))
        for _, fds in self.unused.values():
            drop(fds)

    def take(self, data, fds):
        kind, = struct.unpack_from('=H', data, 4)
        first, _, third = struct.unpack_from('=3I', data + bytes(12), HEADER)
        if kind == TRANSPORT:
            self.answer(data[HEADER:])
        elif kind == CHANNEL:
            self.unused[first] = data, fds
        elif kind == REVOKE and first in self.unused:
            drop(self.unused.pop(first)[1])
        else:
            if kind == BOUND and third in self.unused:
                forward(self.inside, *self.unused.pop(third))
            forward(self.inside, data, fds)

    def answer(self, body):
        channel, lane, op, flags = struct.unpack_from('=I4xBBH', body)
        if op == OPEN:
            self.goals[channel, lane] = CARRIES if flags & CARRY else PROVED
            self.say(body, MADE)
        if op == CONNECT or (op == OPEN and flags & PASSIVE):
            self.say(body, self.goals[channel, lane])

    def say(self, about, op):
        body = bytearray(about)
        body[9] = op
        struct.pack_into('=3I', body, 116, 0x11, 0, 1)      # QPs and PSN.
        self.agent.send(packet(TRANSPORT, bytes(body)))
