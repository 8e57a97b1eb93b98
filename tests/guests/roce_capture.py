# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""usage: roce_capture.py DEVICE SOURCE FILE

Creates FILE, and captures the RoCEv2 packets from the IPv4 address SOURCE
until FILE is removed.  Checks each ICRC, and prints what it has seen."""
import json
import socket
import sys
import zlib
from pathlib import Path

ALL_PROTOCOLS, SO_RCVBUFFORCE, SOL_PACKET, PACKET_AUXDATA = 3, 33, 263, 8
VARIANT_BYTES = 1, 8, 10, 11, 26, 27, 32

wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
wire.setsockopt(SOL_PACKET, PACKET_AUXDATA, 1)
wire.bind((sys.argv[1], ALL_PROTOCOLS))
wire.settimeout(0.5)
flag = Path(sys.argv[3])
flag.touch()
ids, tags, n_wrong = [], set(), 0
for _ in range(100000):
    try:
        data, extras, *_ = wire.recvmsg(65536, 64)
    except TimeoutError:
        if flag.exists():
            continue
        break
    if data[0] == 0x45 and data[12:16] == socket.inet_aton(sys.argv[2]):
        masked = bytearray(data[:-4])
        for offset in VARIANT_BYTES:
            masked[offset] = 0xff
        n_wrong += (zlib.crc32(b'\xff' * 8 + masked)
                    != int.from_bytes(data[-4:], 'little'))
        ids.append(int.from_bytes(data[4:6], 'big'))
        tags.add(int.from_bytes(extras[0][2][16:18], sys.byteorder))
print(json.dumps({'packets': len(ids), 'wrong': n_wrong, 'last_id': max(ids),
                  'tags': sorted(tags)}))
