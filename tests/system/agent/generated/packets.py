# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Sends real packets through the switches, and is the wire between the hosts.

A dummy port takes frames from "netdev-dummy/receive", and writes those that
leave by it to a file."""
import collections
import contextlib
import os
import struct

import far
import frames
import hosts
from network import appctl, hosts_of, vsctl

MAX_CROSSINGS = 3               # A flood may return over a second wire.


def watched(net):
    return [guest.companion for guest in net.guests] + [
        nic for nics in net.wires for nic in nics]


def capture_of(port):
    return f'{far.rundir(port.bridge.host)}/{port.name}.pcap'


def capturing(net):
    """Returns the commands that must precede send()."""
    return [vsctl(port.bridge.host, f'set Interface {port.name} '
                  f'options:tx_pcap={capture_of(port)}')
            for port in watched(net)]


def remove_captures(net):
    for port in watched(net):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(capture_of(port))


class Capture:
    """The frames that leave by a port from now on."""

    def __init__(self, port):
        self.path = capture_of(port)
        self.offset = os.path.getsize(self.path)

    def take(self):
        with open(self.path, 'rb') as file:
            file.seek(self.offset)
            found = []
            while header := file.read(16):
                found.append(file.read(struct.unpack('4I', header)[2]))
            self.offset = file.tell()
        return found


def inject(arrivals):
    """Gives each frame to its port, and waits until all are forwarded.  Each
    turn of the switch's main loop forwards one frame of each port, and a new
    connection is served in a later turn than the last one."""
    hosts.run(appctl(port.bridge.host,
                     f'netdev-dummy/receive {port.name} {frame.hex()}')
              for port, frame in arrivals)
    queues = collections.Counter(port for port, _ in arrivals)
    for _ in range(max(queues.values())):
        for host in {port.bridge.host for port in queues}:
            hosts.call(host, 'ovs-vswitchd', [['version']])


def send(nets, direction):
    """Sends a packet from one guest of each network, as a new connection.
    Returns for each network the frames that the other guest gets."""
    received = [Capture(net.guests[1 - direction].companion) for net in nets]
    wires = [(Capture(nics[i]), nics[1 - i])
             for net in nets for nics in net.wires for i in range(2)]
    hosts.run(appctl(host, 'dpctl/flush-conntrack') for host in hosts_of(nets))
    arrivals = [(net.guests[direction].companion, frames.encode(
        net.guests[direction], net.guests[1 - direction])) for net in nets]
    for _ in range(1 + MAX_CROSSINGS):
        if arrivals:
            inject(arrivals)
            arrivals = [(other, frame) for capture, other in wires
                        for frame in capture.take()]
    return [capture.take() for capture in received]


def forget(nets):
    hosts.run(command for net in nets for command in net.forgetting())


class Outcome:
    """What became of a network's packets."""

    def __init__(self, net, *received):
        self.directions = list(zip(net.guests[::-1], received))
        self.arrives = all(any(frames.is_taken(one, guest) for one in found)
                           for guest, found in self.directions)

    def describe(self):
        for guest, found in self.directions:
            yield f'{guest.companion.name} gets: ' + ('; '.join(
                f'{frames.decode(one)}, '
                + ('taken' if frames.is_taken(one, guest) else 'not taken')
                for one in found) or 'nothing')


def try_both_ways(nets):
    """Returns an Outcome for each network.  The MAC tables must be empty, and
    are emptied after each packet."""
    received = []
    for direction in range(2):
        received.append(send(nets, direction))
        forget(nets)
    return [Outcome(*one) for one in zip(nets, *received)]
