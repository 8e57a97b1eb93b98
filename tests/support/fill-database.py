#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Fills a Pvrdma database with hosts and ports that do not exist.

usage: fill-database.py [options] SOCKET

SOCKET is a Unix socket of its server, e.g. that of a sandbox.  Hosts are
called g0, g1, ...; host gN has the ports gNp0, gNp1, ... with one GID each,
all on one of the switches, in turn.  For measuring how servers, agents and
pvrdma-ctl bear it; see Documentation/topics/speed.rst.
"""
import argparse
import ipaddress
import json
import random
import socket
import sys
import time

ROWS_PER_TRANSACTION = 2000


class Server:
    """JSON-RPC over a Unix socket, one transaction at a time."""

    def __init__(self, path):
        self.stream = socket.socket(socket.AF_UNIX)
        self.stream.connect(path)
        self.decoder = json.JSONDecoder()
        self.received = ''
        self.next_id = 0

    def message(self):
        while True:
            try:
                value, end = self.decoder.raw_decode(self.received)
                self.received = self.received[end:].lstrip()
                return value
            except ValueError:
                data = self.stream.recv(1 << 16)
                if not data:
                    raise SystemExit('the server hung up') from None
                self.received += data.decode()

    def call(self, method, params):
        self.next_id += 1
        self.stream.sendall(json.dumps(
            {'method': method, 'params': params,
             'id': self.next_id}).encode())
        while True:
            answer = self.message()
            if answer.get('method') == 'echo':
                self.stream.sendall(json.dumps(
                    {'result': answer['params'], 'error': None,
                     'id': answer['id']}).encode())
            elif answer.get('id') == self.next_id:
                return answer

    def transact(self, operations):
        answer = self.call('transact', ['Pvrdma'] + operations)
        for result in answer['result'] or [answer]:
            if result and result.get('error'):
                raise SystemExit('%s: %s' % (result['error'],
                                             result.get('details')))


def gid(host, port):
    """In its shortest form: agents take no other."""
    return str(ipaddress.IPv6Address(0xfd00 << 112 | host << 16 | port + 1))


def host_rows(number, options, now):
    """Yields (table, row) for a host and its ports."""
    name = 'g%d' % number
    switch = 'sw%d' % (number % options.switches)
    yield 'Host', {'name': name, 'hostname': name, 'encap_port': 7471,
                   'encap_ip': '10.%d.%d.%d' % (number >> 16,
                                                number >> 8 & 255,
                                                number & 255)}
    yield 'Host_Private', {'host': name, 'alive_at': now}
    for port in range(options.ports):
        port_name = '%sp%d' % (name, port)
        yield 'Port', {'switch': switch, 'name': port_name,
                       'namespace': random.getrandbits(63),
                       **({'requested_host': name} if options.defined
                          else {'created_by': name})}
        yield 'Port_Binding', {'switch': switch, 'port': port_name,
                               'host': name, 'vlan': 0, 'up': True,
                               'ids': 'namespace', 'hw_version': 18,
                               'generation': 1, 'claimed_at': now,
                               'mac': '02:00:00:00:00:01',
                               'options': ['map', [['defined', 'true']]
                                           if options.defined else []]}
        yield 'Port_Gid', {'switch': switch, 'vlan': 0, 'host': name,
                           'gid': gid(number, port), 'port': port_name,
                           'type': 'rocev2', 'claimed_at': now}


def all_rows(options):
    now = int(time.time() * 1000)
    for number in range(options.switches):
        hosts = range(number, options.hosts, options.switches)
        yield 'Switch', {'name': 'sw%d' % number, 'hosts': [
            'set', ['g%d' % host for host in hosts if options.defined]]}
    for number in range(options.hosts):
        yield from host_rows(number, options, now)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('--hosts', type=int, default=1000)
    parser.add_argument('--ports', type=int, default=50, help='of each host')
    parser.add_argument('--switches', type=int, default=1)
    parser.add_argument('--defined', action='store_true',
                        help='as by an operator, not by hand')
    parser.add_argument('socket')
    options = parser.parse_args()
    server = Server(options.socket)
    started = time.monotonic()
    batch, n_rows = [], 0
    for table, row in all_rows(options):
        batch.append({'op': 'insert', 'table': table, 'row': row})
        n_rows += 1
        if len(batch) == ROWS_PER_TRANSACTION:
            server.transact(batch)
            batch = []
    if batch:
        server.transact(batch)
    print('%d rows in %.1f s' % (n_rows, time.monotonic() - started))
    return 0


if __name__ == '__main__':
    sys.exit(main())
