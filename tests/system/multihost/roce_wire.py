# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Frames for roce.py, and the two places where it sends and sees them."""
import socket
import struct
import sys
import zlib

from commands import scaled

BROADCAST = b'\xff' * 6
REQUEST, REPLY = 1, 2
GSI_QKEY = 0x80010000
TIMEOUT_S = scaled(60)


def mac_of(address):
    """The MAC that a played guest assumes."""
    return b'\x52\x54\0\0\0' + socket.inet_aton(address)[3:]


def arp(operation, sender, target, mac=None):
    mac = mac or mac_of(sender)
    to = mac_of(target) if operation == REPLY else None
    return ((to or BROADCAST) + mac
            + struct.pack('!HHHBBH', 0x806, 1, 0x800, 6, 4, operation)
            + mac + socket.inet_aton(sender)
            + (to or bytes(6)) + socket.inet_aton(target) + bytes(18))


def datagram(source, target, payload, qkey=GSI_QKEY, source_qpn=1):
    """Returns a RoCEv2 packet to QP 1."""
    def headers(tos, ttl, ip_sum, udp_sum, reserved):
        return struct.pack(
            '!BBHHHBBH4s4s4HBBHB3s3I', 0x45, tos, 52 + len(payload), 0, 0x4000,
            ttl, 17, ip_sum, *map(socket.inet_aton, (source, target)),
            49152, 4791, 32 + len(payload), udp_sum,
            0x64, 0, 0xffff, reserved, b'\0\0\1', 0, qkey, source_qpn)

    ip_sum = -sum(struct.unpack('!10H', headers(0, 64, 0, 0, 0)[:20])) % 0xffff
    icrc = zlib.crc32(b'\xff' * 8 + headers(255, 255, 0xffff, 0xffff, 255)
                      + payload)
    return (mac_of(target) + mac_of(source) + b'\x08\0'
            + headers(0, 64, ip_sum, 0, 0) + payload + struct.pack('<I', icrc))


def ip6(address):
    return socket.inet_pton(socket.AF_INET6, address)


def icmp6(mac, source, target, message, to=None):
    """Returns a frame with the ND or MLD 'message', whose checksum is 0."""
    addresses = ip6(source) + ip6(target)
    total = int.from_bytes(addresses + message, 'big') + len(message) + 58
    options = b'' if message[0] in (135, 136) else b'\x3a\0\5\2\0\0\1\0'
    return ((to or b'\x33\x33' + addresses[-4:]) + mac
            + struct.pack('!HIHBB', 0x86dd, 6 << 28, len(options + message),
                          *((0, 1) if options else (58, 255)))
            + addresses + options + message[:2]
            + struct.pack('!H', -total % 0xffff) + message[4:])


class Link:
    def until(self, wanted):
        """Returns the frames that come before 'wanted'."""
        frames = []
        while (frame := self.receive()) != wanted:
            frames.append(frame)
            assert len(frames) < 1000
        return frames


class Wire(Link):
    """The far end of the cable of h1.  It sees only IPv4 and ARP."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        self.socket.bind(('e-h1', 3))
        self.socket.settimeout(TIMEOUT_S)

    def send(self, *frames):
        for frame in frames:
            self.socket.send(frame)

    def receive(self):
        return next(frame for _ in range(20)
                    if (frame := self.socket.recv(9000))[12] == 8)


class WholeWire(Wire):
    """It sees all frames, and keeps the VLAN tag of the last in 'tci'."""
    SOL_PACKET, PACKET_AUXDATA = 263, 8

    def __init__(self):
        super().__init__()
        self.socket.setsockopt(self.SOL_PACKET, self.PACKET_AUXDATA, 1)
        self.tci = None

    def receive(self):
        frame, extras, *_ = self.socket.recvmsg(9000, 64)
        self.tci = int.from_bytes(extras[0][2][16:18], sys.byteorder)
        return frame

    def packet(self):
        """Returns the next RoCEv2 packet over IPv4."""
        return next(frame for _ in range(1000)
                    if (frame := self.receive())[12:14] == b'\x08\0'
                    and frame[36:38] == (4791).to_bytes(2, 'big'))


class Nic(Link):
    """The vmxnet3 of the played 'vm'."""

    def __init__(self, vm):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(vm.port + '.sock.net')
        self.socket.settimeout(TIMEOUT_S)
        self.stream = self.socket.makefile('rb')

    def send(self, *frames):
        for frame in frames:
            self.socket.sendall(len(frame).to_bytes(4, 'big') + frame)

    def receive(self):
        return self.stream.read(int.from_bytes(self.stream.read(4), 'big'))
