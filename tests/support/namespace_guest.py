# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A guest's real Ethernet: a network namespace behind a veth.

The namespace has no process.  It lasts as long as its two sockets, which send
and receive UDP with the ports of RoCEv2."""
import array
import concurrent.futures
import contextlib
import ctypes
import fcntl
import os
import select
import socket
import struct
import time
from pathlib import Path

from commands import attempt, output_of, scaled

SOURCE_PORT, ROCE_PORT = 49152, 4791
CLONE_NEWNET = 0x40000000
SIOCETHTOOL, ETHTOOL_STXCSUM = 0x8946, 0x17
ROUND_S = 0.2
SILENT_ROUNDS = 5


def namespace_of(host):
    """Returns a process in the network of a host of the sandbox."""
    return int(Path(os.environ['PVRDMA_SANDBOX'], host, 'netns').read_text())


def ip(*lines, host=''):
    output_of(attempt('ip', '-batch', '-', data='\n'.join(lines), host=host))


class Stack:
    """The other end of its eth0 is 'device' on 'host', and is down.  It has
    one 'address', an ip_interface, and perhaps a default 'router'."""

    def __init__(self, host, device, mac, address, router=None):
        self.ip = str(address.ip)

        # Only the thread that asks enters the new namespace.
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            thread.submit(self.make, host, device, mac, address,
                          router).result()

    def make(self, host, device, mac, address, router):
        is_ipv6 = address.version == 6
        assert not ctypes.CDLL(None).unshare(CLONE_NEWNET)
        settings = Path('/proc/sys/net/ipv6/conf/default')
        (settings / 'disable_ipv6').write_text(str(int(not is_ipv6)))
        (settings / 'accept_dad').write_text('0')
        ip(f'link add eth0 address {mac} up type veth peer name {device} '
           f'netns {namespace_of(host)}',
           f'address add {address} dev eth0' + ' nodad' * is_ipv6,
           *[f'route add default via {router} dev eth0'] * bool(router))
        self.sender, self.receiver = (
            socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET,
                          socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            for _ in range(2))
        self.sender.bind(('', SOURCE_PORT))
        self.receiver.bind(('', ROCE_PORT))

        # The user-space datapath completes no checksum.
        request = array.array('I', [ETHTOOL_STXCSUM, 0])
        fcntl.ioctl(self.sender, SIOCETHTOOL, struct.pack(
            '16sP16x', b'eth0', request.buffer_info()[0]))


def deliveries(ways, awaited):
    """Returns those of 'ways', each (sender, receiver), by which a packet
    arrives.  All are tried until the 'awaited' ones have delivered, or for 20
    s, and then for another second."""
    words = {os.urandom(16): way for way in ways}
    stacks = {receiver.receiver: receiver for _, receiver in ways}
    arrived = set()

    def try_all():
        for word, (sender, receiver) in words.items():
            if (sender, receiver) not in arrived:
                with contextlib.suppress(OSError):      # It has no route.
                    sender.sender.sendto(word, (receiver.ip, ROCE_PORT))
        time.sleep(ROUND_S)
        while ready := select.select(list(stacks), [], [], 0)[0]:
            for one in ready:
                way = words.get(one.recv(64))
                if way and way[1] is stacks[one]:
                    arrived.add(way)

    deadline = time.monotonic() + scaled(20)
    while not arrived >= set(awaited) and time.monotonic() < deadline:
        try_all()
    for _ in range(SILENT_ROUNDS):
        try_all()
    return arrived
