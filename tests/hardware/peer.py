# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A plain end on another host.

The tested host sends a line of JSON for each method of an end, and gets a line
back.  The serving host takes one connection, from the address that its user
named, and runs only the programs of ends.py, against that host.
"""
import json
import socket

from commands import scaled
from device import Unusable
from ends import PROGRAMS, SECONDS, Failure

CONTROL_PORT = 18751
WAIT_S = scaled(1800)           # For the tested host, and between requests.
MAX_LINE = 65536


class Lines:
    def __init__(self, connection):
        self.connection = connection
        self.file = connection.makefile('rb')

    def send(self, **members):
        self.connection.sendall(json.dumps(members).encode() + b'\n')

    def receive(self):
        """Raises OSError or ValueError."""
        message = json.loads(self.file.readline(MAX_LINE))
        if not isinstance(message, dict):
            raise ValueError('not an object')
        return message


class Remote:
    """The end on the host at 'address', which runs serve()."""

    def __init__(self, address, device):
        self.address = address
        try:
            self.lines = Lines(socket.create_connection(
                (address, CONTROL_PORT), scaled(10), (device.address, 0)))
            hello = self.lines.receive()
            self.has_atomics = bool(hello['has_atomics'])
            self.description = str(hello['description'])
        except (OSError, ValueError, KeyError) as error:
            raise Unusable(
                '%s: no peer answers at TCP port %d (%s); start '
                '"tests/hardware/run --serve DEVICE %s" there'
                % (address, CONTROL_PORT, error, device.address)) from error
        self.lines.connection.settimeout(2 * SECONDS)

    def call(self, method, **members):
        try:
            self.lines.send(method=method, **members)
            failure = self.lines.receive().get('failure')
        except (OSError, ValueError) as error:
            failure = 'no answer: %s' % error
        if failure:
            raise Failure('%s: %s' % (self.address, failure))

    def start(self, program, server=None):
        self.call('start', program=program, server=server)

    def finish(self):
        self.call('finish')

    def stop(self):
        self.call('stop')


def handle(end, request, addresses):
    method, program = request.get('method'), str(request.get('program'))
    server = request.get('server')
    if method == 'start' and program in PROGRAMS:
        if server and server not in addresses:
            raise Failure('%s was not named to --serve; add it there' % server)
        end.stop()
        end.start(program, server)
    elif method == 'finish' and end.process:
        end.finish()
        print('%s: ok' % end.program, flush=True)
    elif method == 'stop':
        end.stop()
    else:
        raise Failure('unknown request; run the same version on both hosts')


def accept(device, addresses):
    try:
        with socket.create_server((device.address, CONTROL_PORT)) as listener:
            print('Waiting for "tests/hardware/run DEVICE %s" on %s.'
                  % (device.address, addresses[0]), flush=True)
            listener.settimeout(WAIT_S)
            while True:
                connection, (address, _) = listener.accept()
                if address in addresses:
                    return connection
                print('Refused %s.' % address, flush=True)
                connection.close()
    except OSError as error:
        raise Unusable('%s, TCP port %d: %s; end an earlier --serve, and '
                       'start this one again'
                       % (device.address, CONTROL_PORT, error)) from error


def serve(end, device, addresses):
    """Is the plain 'end' for one run of the host with these 'addresses'."""
    with accept(device, addresses) as connection:
        connection.settimeout(WAIT_S)
        lines = Lines(connection)
        try:
            lines.send(has_atomics=device.has_atomics, description='; '.join(
                value for _, value in device.describe()))
            while True:
                try:
                    handle(end, lines.receive(), addresses)
                    lines.send()
                except Failure as failure:
                    lines.send(failure=str(failure))
        except (OSError, ValueError):
            print('The run has ended.')
        finally:
            end.stop()
