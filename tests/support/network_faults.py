# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Faults of the network between the hosts h1 and h2 of a sandbox.

Each fault is a context manager, and lasts as long as its block.
"""
import asyncio
import contextlib
import fcntl
import os
import random
import socket
import struct
import subprocess
import sys
import threading

from commands import attempt, on, output_of, scaled

HOSTS = 'h1', 'h2'
TUNSETIFF, IFF_TUN_WITHOUT_INFO = 0x400454ca, 0x1001
SO_ORIGINAL_DST = 80
PROXY_PORT = 15001
HELPER_S = 600


def sh(host, script):
    return on(host, 'sh', '-ec', script)


def socket_of(host):
    """Returns a TCP socket of that host's network."""
    ours, theirs = socket.socketpair()
    subprocess.run(['on', host, sys.executable, '-c', 'from socket import *; '
                    's = socket(); send_fds(socket(fileno=0), [b"x"], '
                    '[s.fileno()])'], stdin=theirs, check=True)
    sock = socket.socket(fileno=socket.recv_fds(ours, 1, 1)[1][0])
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                    struct.pack('ii', 1, 0))
    sock.settimeout(scaled(20))
    return sock


class PlainTcp(threading.Thread):
    """Sends blocks both ways between the hosts, and compares them."""

    def __init__(self):
        super().__init__(daemon=True)
        near, server = map(socket_of, HOSTS)
        server.bind(('10.1.0.2', 0))
        server.listen()
        near.connect(server.getsockname())
        self.ends = near, server.accept()[0]
        self.enough = threading.Event()
        self.is_exact = False
        for end in self.ends:
            end.settimeout(scaled(120))
        self.start()

    def exchange(self):
        for source, target in self.ends, reversed(self.ends):
            block = random.randbytes(4096)
            source.sendall(block)
            assert target.makefile('rb').read(len(block)) == block

    def run(self):
        while not self.enough.wait(0.05):
            self.exchange()
        self.exchange()
        self.is_exact = True

    def end_exact(self):
        self.enough.set()
        self.join()
        assert self.is_exact, 'plain TCP does not survive this fault either'


@contextlib.contextmanager
def rules(*lines, hosts=HOSTS, kind='filter', hook='prerouting'):
    table = f'table ip {kind}_{hook}'
    text = '\n'.join((f'{table} {{', 'chain c {',
                      f'type {kind} hook {hook} priority 0', *lines, '}', '}'))
    for host in hosts:
        output_of(attempt('nft', '-f', '-', host=host, data=text + '\n'))
    yield
    for host in hosts:
        on(host, 'nft', f'delete {table}')


@contextlib.contextmanager
def cut():
    on('', 'link-cut', 'h2')
    try:
        yield
    finally:
        on('', 'link-restore', 'h2')


@contextlib.contextmanager
def outage(seconds):
    """The link is back when the block begins."""
    sh('', f'link-cut h2; sleep {seconds}; link-restore h2')
    yield


@contextlib.contextmanager
def mtu(size):
    """Both hosts know of it, and send no large batches of segments."""
    old = sh('h1', 'ip link show eth0').split(' mtu ')[1].split()[0]
    for host in HOSTS:
        sh(host, f'ip link set eth0 mtu {size} gso_max_segs 4')
    yield
    for host in HOSTS:
        sh(host, f'ip link set eth0 mtu {old} gso_max_segs 65535')


@contextlib.contextmanager
def full_port(rate, buffer):
    """The switch's port to h2 drops what its buffer does not hold."""
    with mtu(1500):
        sh('fabric', f'tc qdisc replace dev v-h2 root tbf rate {rate} '
                     f'burst 32k limit {buffer}')
        try:
            yield
            assert '(dropped 0,' not in sh('fabric',
                                           'tc -s qdisc show dev v-h2')
        finally:
            on('', 'link-restore', 'h2')


def loss(percent):
    return rules(f'iif eth0 numgen random mod 100 < {percent} drop')


@contextlib.contextmanager
def helper(host, *arguments):
    """Runs one of the programs below."""
    with subprocess.Popen(['on', host, sys.executable, '-B', __file__,
                           *arguments], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline()
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def delay(seconds):
    """Delays what h1 receives from h2.  Not every kernel has netem."""
    with helper('h2', 'delay', str(seconds)):
        sh('h2', """ip link set delay up mtu 1500
                    ip route add 10.1.0.1 dev delay src 10.1.0.2
                    ip route add 10.244.1.2 dev delay""")
        yield


@contextlib.contextmanager
def proxy():
    """A transparent proxy on h1 acknowledges all that h1 sends to h2."""
    with helper('h1', 'proxy'), rules(
            'ip daddr 10.1.0.2 meta l4proto tcp meta mark 0 '
            f'dnat to 10.1.0.1:{PROXY_PORT}',
            hosts=['h1'], kind='nat', hook='output'):
        yield


async def start_delay(seconds):
    def hold_packet():
        packet = os.read(tun, 1 << 16)
        if packet[0] >> 4 == 4:
            loop.call_later(float(seconds), raw.sendto, packet,
                            (socket.inet_ntoa(packet[16:20]), 0))

    tun = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF,
                struct.pack('16sH22x', b'delay', IFF_TUN_WITHOUT_INFO))
    raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b'eth0')
    loop = asyncio.get_running_loop()
    loop.add_reader(tun, hold_packet)


async def start_proxy():
    async def copy(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)

    async def serve(reader, writer):
        port, = struct.unpack('!2xH12x', writer.get_extra_info(
            'socket').getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, 16))
        sock = socket.socket()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, 1)
        sock.setblocking(False)
        with contextlib.closing(writer), contextlib.suppress(OSError):
            await asyncio.get_running_loop().sock_connect(sock,
                                                          ('10.1.0.2', port))
            far_reader, far_writer = await asyncio.open_connection(sock=sock)
            await asyncio.gather(copy(reader, far_writer),
                                 copy(far_reader, writer))

    await asyncio.start_server(serve, '10.1.0.1', PROXY_PORT)


async def main(name, *arguments):
    start = {'delay': start_delay, 'proxy': start_proxy}[name]
    await start(*arguments)
    print('ready', flush=True)
    await asyncio.sleep(scaled(HELPER_S))


if __name__ == '__main__':
    asyncio.run(main(*sys.argv[1:]))
