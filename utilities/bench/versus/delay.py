# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Makes two taps, and passes each frame to the other one after a delay.

usage: delay.py TAP TAP SECONDS

It stands in for netem, which many kernels lack, and ends with its input."""
import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, TUNSETOFFLOAD = 0x400454ca, 0x400454d0
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x2, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2
MAX_FRAME = 66 << 10


def open_tap(name: str) -> int:
    """With the offloads, a frame holds up to 64 KiB of TCP's data."""
    fd = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack(
        '16sH22x', name.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    return fd


def main() -> None:
    try:
        one, other = map(open_tap, sys.argv[1:3])
    except OSError as error:
        sys.exit(f'pvrdma-bench: /dev/net/tun: {error.strerror}')
    delay_s = float(sys.argv[3])
    queue: collections.deque[tuple[float, int, bytes]] = collections.deque()
    print('ready', flush=True)
    sys.stdin.readline()        # Until both taps are up.
    while True:
        timeout = max(queue[0][0] - time.monotonic(), 0) if queue else None
        for fd in select.select([0, one, other], [], [], timeout)[0]:
            if not fd:
                return
            queue.append((time.monotonic() + delay_s, one + other - fd,
                          os.read(fd, MAX_FRAME)))
        while queue and queue[0][0] <= time.monotonic():
            os.write(*queue.popleft()[1:])


main()
