#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Says whether a host of a sandbox can be reached, and how fast.

usage: tcp-probe.py listen PORT READY-FILE
       tcp-probe.py send ADDRESS PORT BYTES TIMEOUT-S

"send" transfers BYTES, gets their sum back, and prints the seconds that it
took; it fails if that takes longer than TIMEOUT-S.
"""
import socket
import sys
import time
import zlib

from commands import scaled


def listen(port, ready):
    server = socket.socket(socket.AF_INET6)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    server.bind(('::', port))
    server.listen(16)
    with open(ready, 'w', encoding='ascii'):
        pass
    while True:
        peer, _ = server.accept()
        peer.settimeout(scaled(60))
        try:
            total = 0
            while True:
                data = peer.recv(65536)
                if not data:
                    break
                total = zlib.crc32(data, total)
            peer.sendall(b'%d' % total)
        except OSError:
            pass
        peer.close()


def send(address, port, n_bytes, timeout_s):
    data = bytes(i * i % 251 for i in range(n_bytes))
    started = time.monotonic()
    with socket.create_connection((address, port), timeout_s) as peer:
        peer.sendall(data)
        peer.shutdown(socket.SHUT_WR)
        answer = peer.recv(64)
    took = time.monotonic() - started
    if answer != b'%d' % zlib.crc32(data) or took > timeout_s:
        return 1
    print('%.3f' % took)
    return 0


def main():
    if sys.argv[1] == 'listen':
        listen(int(sys.argv[2]), sys.argv[3])
        return 1
    try:
        return send(sys.argv[2], int(sys.argv[3]), int(sys.argv[4]),
                    float(sys.argv[5]))
    except OSError as error:
        print('%s: %s' % (sys.argv[2], error), file=sys.stderr)
        return 1


if __name__ == '__main__':
    sys.exit(main())
