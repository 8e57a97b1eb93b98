#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Plays the neighbours of pvrdma-vm, for vm-program.at.

usage: vm-program.py version SOCKET   prints the device's version register
       vm-program.py notify SOCKET    prints one message to a service manager
       vm-program.py libvirt          prints QEMU's arguments in stdin's XML
"""
import socket
import struct
import sys
import xml.etree.ElementTree

HEADER = struct.Struct('<HHIII')
VFIO_USER_VERSION = 1
VFIO_USER_REGION_READ = 9
REGISTERS_BAR = 1
TIMEOUT_S = 60


def call(stream, command, body):
    stream.write(HEADER.pack(1, command, HEADER.size + len(body), 0, 0) + body)
    stream.flush()
    _, _, size, _, error = HEADER.unpack(stream.read(HEADER.size))
    assert not error, error
    return stream.read(size - HEADER.size)


def version(path):
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(TIMEOUT_S)
        sock.connect(path)
        stream = sock.makefile('rwb')
        call(stream, VFIO_USER_VERSION,
             struct.pack('<HH', 0, 0) + b'{"capabilities":{}}\0')
        reply = call(stream, VFIO_USER_REGION_READ,
                     struct.pack('<QII', 0, REGISTERS_BAR, 4))
        print(struct.unpack('<I', reply[-4:])[0])


def notify(path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.settimeout(TIMEOUT_S)
        sock.bind(path)
        print(sock.recv(100).decode())


def libvirt():
    for element in xml.etree.ElementTree.parse(sys.stdin).iter(
            '{http://libvirt.org/schemas/domain/qemu/1.0}arg'):
        print(element.get('value'))


if __name__ == '__main__':
    {'version': version, 'notify': notify,
     'libvirt': libvirt}[sys.argv[1]](*sys.argv[2:])
