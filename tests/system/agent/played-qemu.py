#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Plays a QEMU for pvrdma-ctl doctor.

usage: played-qemu.py TRAIT,... QEMU-ARGUMENT...

A trait is "no-TYPE", for a type that this QEMU lacks; "blocker", for the patch
that blocks the migration of each vfio-user device; "patched", for the one that
proposes x-own-migration; or "no-board", for a QEMU that starts only with
"-machine none".
"""
import json
import socket
import struct
import sys
from pathlib import Path

TYPES = ('e1000', 'ivshmem-plain', 'qtest', 'vfio-user-pci',
         'vhost-user-fs-pci', 'vmxnet3')
VERSION, REGION_READ = 1, 9
CONFIG_REGION = 7
REPLY = 1


def call(server, command, payload):
    server.sendall(struct.pack('HHIII', 0, command, 16 + len(payload), 0, 0)
                   + payload)
    _, _, size, flags, _ = struct.unpack('HHIII',
                                         server.recv(16, socket.MSG_WAITALL))
    assert flags == REPLY, flags
    return server.recv(size - 16, socket.MSG_WAITALL)


def create_device(options, traits):
    assert options['driver'] == 'vfio-user-pci'
    Path('socket-path').write_text(options['socket']['path'])
    server = socket.socket(socket.AF_UNIX)
    server.connect(options['socket']['path'])
    proposed = {'x-own-migration': True} if 'patched' in traits else {}
    text = json.dumps({'capabilities': proposed}).encode() + b'\0'
    reply = call(server, VERSION, bytes(4) + text)
    if json.loads(reply[4:-1])['capabilities'].get('x-own-migration'):
        traits.discard('blocker')
    reply = call(server, REGION_READ,
                 struct.pack('QII', 0, CONFIG_REGION, 256))
    assert len(reply) == 16 + 256
    return server


def say(message):
    print(json.dumps(message), end='\r\n', flush=True)


def main(traits, *arguments):
    traits = set(traits.split(','))
    types = [name for name in TYPES if 'no-' + name not in traits]
    values = dict(zip(arguments, arguments[1:]))
    assert '-S' in arguments and values['-qmp'] == 'stdio', arguments
    if 'no-board' in traits and values.get('-machine') != 'none':
        sys.exit('qemu: warning: harmless\nqemu: could not load PC BIOS')
    if '-device' in values and 'vfio-user-pci' not in types:
        sys.exit("qemu: 'vfio-user-pci' is not a valid device model name")
    device = '-device' in values and create_device(
        json.loads(values['-device']), traits)
    results = {
        'qmp_capabilities': {},
        'qom-list-types': [{'name': name} for name in types],
        'query-migrate': {'blocked-reasons': ['vfio-user \x1b[2J cannot']}
        if device and 'blocker' in traits else {}}
    say({'QMP': {'version': {'qemu': {'major': 11, 'minor': 2, 'micro': 1}}}})
    for line in sys.stdin:
        request = json.loads(line)
        if request['execute'] == 'quit':
            return
        say({'event': 'STOP'})
        say({'return': results[request.pop('execute')], **request})


if __name__ == '__main__':
    main(*sys.argv[1:])
