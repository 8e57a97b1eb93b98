# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The frames that guests send, and which ones a guest's stack would take."""
import ipaddress
import struct

from network import ROCE_PORT, SOURCE_PORT, TTL

PAYLOAD = bytes(range(64))
UDP = 17
TYPES = {4: b'\x08\x00', 6: b'\x86\xdd'}
VLAN_TYPE = b'\x81\x00'


def checksum(data):
    return 0xffff - int.from_bytes(data, 'big') % 0xffff


def encode(sender, receiver):
    addresses = sender.address.packed + receiver.address.packed
    size = 8 + len(PAYLOAD)
    udp = struct.pack('!3H', SOURCE_PORT, ROCE_PORT, size)
    udp += struct.pack('!H', checksum(
        addresses + struct.pack('!2H', UDP, size) + udp + PAYLOAD)) + PAYLOAD
    if sender.address.version == 4:
        ip = struct.pack('!2B3H2B', 0x45, 0, 20 + size, 0, 0, TTL, UDP)
        ip += struct.pack('!H', checksum(ip + addresses))
    else:
        ip = struct.pack('!IH2B', 6 << 28, size, UDP, TTL)
    macs = (sender.next_hop(receiver) + sender.mac).replace(':', '')
    tag = VLAN_TYPE + struct.pack('!H', sender.tag) if sender.tag else b''
    return (bytes.fromhex(macs) + tag + TYPES[sender.address.version] + ip
            + addresses + udp)


def decode(frame):
    """Returns the fields that decide whether a guest takes 'frame'."""
    fields = {'mac': frame[:6].hex(':'), 'tags': []}
    rest = frame[12:]
    while rest[:2] == VLAN_TYPE:
        fields['tags'].append(int.from_bytes(rest[2:4], 'big') & 0xfff)
        rest = rest[4:]
    protocol, address, udp = ((rest[11:12], rest[18:22], rest[22:])
                              if rest[:2] == TYPES[4]
                              else (rest[8:9], rest[26:42], rest[42:]))
    if rest[:2] in TYPES.values() and protocol == bytes([UDP]) and udp:
        fields.update(address=str(ipaddress.ip_address(address)),
                      port=int.from_bytes(udp[2:4], 'big'),
                      is_whole=udp[8:] == PAYLOAD)
    return fields


def is_taken(frame, guest):
    return decode(frame) == {
        'mac': guest.mac, 'tags': [guest.tag] if guest.tag else [],
        'address': str(guest.address.ip), 'port': ROCE_PORT, 'is_whole': True}
