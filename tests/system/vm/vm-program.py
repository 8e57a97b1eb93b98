#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Plays the neighbours of pvrdma-vm, for vm-program.at.

usage: vm-program.py version SOCKET   prints the device's version register
       vm-program.py ram SOCKET MAPPING BYTE COMMAND...
                                      starts a driver in a file of BYTEs with a
                                      shared, private or no MAPPING, prints
                                      whether the device wrote to it, and runs
                                      COMMAND
       vm-program.py second SOCKET    starts a VM twice; prints what becomes of
                                      the second, and the first one's version
       vm-program.py stop SOCKET KEEPER WORKER
                                      sends SIGTERM while WORKER has not read a
                                      request; prints the reply
       vm-program.py stop_all SOCKET KEEPER WORKER
                                      the same with SIGTERM to both
       vm-program.py vlan SOCKET ID   sends a frame with the VLAN tag ID
       vm-program.py notify SOCKET    prints one message to a service manager
       vm-program.py libvirt          prints QEMU's arguments in stdin's XML
"""
import mmap
import os
import signal
import socket
import struct
import subprocess
import sys
import xml.etree.ElementTree

from commands import process_state, scaled, stopped, wait_for

HEADER = struct.Struct('<HHIII')
VFIO_USER_VERSION = 1
VFIO_USER_DMA_MAP = 2
VFIO_USER_REGION_READ = 9
VFIO_USER_REGION_WRITE = 10
REGISTERS_BAR = 1
CONFIG_REGION = 7
PAGE = 4096
TIMEOUT_S = scaled(60)


def connect(path):
    sock = socket.socket(socket.AF_UNIX)
    sock.settimeout(TIMEOUT_S)
    sock.connect(path)
    return sock


class Client:
    def __init__(self, path):
        self.sock = connect(path)
        self.stream = self.sock.makefile('rb')
        self.call(VFIO_USER_VERSION,
                  struct.pack('<HH', 0, 0) + b'{"capabilities":{}}\0')

    def send(self, command, body, fds=()):
        socket.send_fds(self.sock, [HEADER.pack(
            1, command, HEADER.size + len(body), 0, 0) + body], fds)

    def receive(self):
        _, _, size, _, error = HEADER.unpack(self.stream.read(HEADER.size))
        if error:
            sys.exit(os.strerror(error))
        return self.stream.read(size - HEADER.size)

    def call(self, command, body, fds=()):
        self.send(command, body, fds)
        return self.receive()

    def write(self, region, offset, value):
        self.call(VFIO_USER_REGION_WRITE,
                  struct.pack('<QIII', offset, region, 4, value))

    def ask_version(self):
        self.send(VFIO_USER_REGION_READ,
                  struct.pack('<QII', 0, REGISTERS_BAR, 4))

    def print_version(self):
        print(struct.unpack('<I', self.receive()[-4:])[0], flush=True)


def version(path):
    client = Client(path)
    client.ask_version()
    client.print_version()


def ram(path, mapping, byte, *command):
    content = bytes([int(byte)]) * PAGE
    with open('ram', 'w+b', buffering=0) as file:
        file.write(content)
        flags = {'shared': mmap.MAP_SHARED, 'private': mmap.MAP_PRIVATE}
        with (mmap.mmap(file.fileno(), PAGE, flags[mapping])
              if mapping in flags else mmap.mmap(-1, PAGE)):
            client = Client(path)
            client.call(VFIO_USER_DMA_MAP,
                        struct.pack('<IIQQQ', 32, 3, 0, PAGE, PAGE),
                        [file.fileno()])
        client.write(CONFIG_REGION, 4, 6)       # Bus Master Enable.
        client.write(REGISTERS_BAR, 4, PAGE)    # The shared region's address.
        client.write(REGISTERS_BAR, 8, 0)
        written = os.pread(file.fileno(), PAGE, 0) != content
        print('written' if written else 'untouched', flush=True)
    if command:
        subprocess.run(command, check=True)


def is_open(sock):
    sock.setblocking(False)
    try:
        return bool(sock.recv(1))
    except BlockingIOError:
        return True


def intrude(path):
    nic = connect(path + '.net')
    assert not nic.recv(1)
    with connect(path):                 # A silent one delays no other.
        version(path)


def second(path):
    nic = connect(path + '.net')
    client = Client(path)
    print(subprocess.run([sys.executable, __file__, 'intrude', path],
                         stderr=subprocess.PIPE, text=True).stderr, end='')
    client.ask_version()
    client.print_version()
    assert is_open(nic)

    # The VM's own vmxnet3 may connect again.
    nic.close()
    nic = connect(path + '.net')
    for _ in range(2):
        client.ask_version()
        client.receive()
    assert is_open(nic)


def vlan(path, vlan_id):
    client = Client(path)
    with connect(path + '.net') as nic:
        nic.sendall(struct.pack('>I12xHH44x', 60, 0x8100, int(vlan_id)))
        for _ in range(3):              # To accept, to read, and to have read.
            client.ask_version()
            client.receive()


def stop(path, keeper, worker, *others):
    """QEMU aborts at the end of its connection."""
    client = Client(path)
    client.ask_version()
    client.receive()
    with stopped(int(keeper), int(worker)):
        client.ask_version()
        for pid in keeper, *others:
            os.kill(int(pid), signal.SIGTERM)
    client.receive()
    wait_for('the end', lambda: process_state(int(keeper)) == 'Z')
    client.ask_version()
    client.receive()


def notify(path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.settimeout(TIMEOUT_S)
        sock.bind(path)
        for _ in range(10):
            text = sock.recv(100).decode()
            print(text, flush=True)
            if text == 'READY=1':
                break


def libvirt():
    for element in xml.etree.ElementTree.parse(sys.stdin).iter(
            '{http://libvirt.org/schemas/domain/qemu/1.0}arg'):
        print(element.get('value'))


if __name__ == '__main__':
    {'version': version, 'ram': ram, 'second': second, 'intrude': intrude,
     'vlan': vlan, 'stop': stop, 'notify': notify,
     'libvirt': libvirt}[sys.argv[1]](*sys.argv[2:])
