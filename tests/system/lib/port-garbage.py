#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Sends garbage to a port socket: a guest that has gone mad.

usage: port-garbage.py SOCKET N

N sessions, each with a few packets: random bytes, headers with a true size
and a random body, a HELLO that is nearly right, descriptors nobody asked for,
packets of no bytes and of the largest size.  The seed is fixed, so that what
broke something once breaks it again.  Sending may fail at any time: that the
agent closes the session is what we hope for.
"""
import array
import os
import random
import socket
import struct
import sys

HEADER = struct.Struct('=IHHII')        # size, type, flags, xid, status
MAGIC = 0x50565244
TYPES = list(range(0, 40)) + [255, 65535]


def random_packet(rng):
    kind = rng.randrange(6)
    if kind == 0:
        return rng.randbytes(rng.randrange(0, 400))
    if kind == 1:
        return b''
    if kind == 2:
        return rng.randbytes(rng.choice((4096, 65536, 150000)))
    body = rng.randbytes(rng.randrange(0, 600))
    size = HEADER.size + len(body)
    if kind == 3:
        size = rng.choice((0, 1, size - 1, size + 1, 2**31, 2**32 - 1))
    return HEADER.pack(size, rng.choice(TYPES), rng.choice((0, 1)),
                       rng.choice((0, 1, 2**32 - 1)),
                       rng.choice((0, 0, 5))) + body


def hello(rng):
    body = struct.pack('=IHH16s', MAGIC, rng.choice((0, 1, 9)),
                       rng.choice((0, 1, 9)), rng.randbytes(16))
    return HEADER.pack(HEADER.size + len(body), 1, 0, 1, 0) + body


def session(path, rng):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as sock:
        sock.settimeout(2)
        try:
            sock.connect(path)
            for _ in range(rng.randrange(0, 6)):
                packet = hello(rng) if rng.random() < .3 \
                    else random_packet(rng)
                fds = []
                if rng.random() < .5:
                    fds = [os.pidfd_open(os.getpid())] if rng.random() < .5 \
                        else [0] * rng.randrange(1, 20)
                rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS,
                           array.array('i', fds))] if fds else []
                try:
                    sock.sendmsg([packet], rights)
                finally:
                    for fd in fds:
                        if fd:
                            os.close(fd)
        except (BrokenPipeError, ConnectionError, socket.timeout):
            return 1
        except OSError:
            return 1
    return 0


def main():
    path, n_sessions = sys.argv[1], int(sys.argv[2])
    rng = random.Random(4791)
    n_closed = sum(session(path, rng) for _ in range(n_sessions))
    print('%d of %d sessions were closed while we sent'
          % (n_closed, n_sessions))


if __name__ == '__main__':
    main()
