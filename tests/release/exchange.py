# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Exchanges data between two programs and compares every byte."""
import contextlib
import os
import re
import subprocess
from fractions import Fraction
from typing import NamedTuple

from commands import on, scaled, wait_for
from far import datagrams, ud
from machines.rping import succeeded
from verbs_peer import Mix, Peer, connect, talk
from versions import Version, agent, check_runs, host_of, read


class End(NamedTuple):
    """A port, and the version of the library that its programs load."""
    port: str
    library: Version

    def __repr__(self):
        return '%s library on %s' % (self.library.name, self.port)


def address_of(port):
    """Returns the IP address that the scenarios give to 'port'."""
    return '10.9.%s.%s' % (host_of(port)[1:] or 0, port[-1])


@contextlib.contextmanager
def peers(*ends):
    """Yields a verbs program for each of the ends."""
    with contextlib.ExitStack() as stack:
        started = []
        for end in ends:
            peer = Peer(end.port, end.library.on_port(end.port))
            stack.callback(peer.kill)
            check_runs(peer.pid, end.library, 'libpvrdma-ibverbs')
            started.append(peer)
        yield started


def check_path(end, peer, path):
    """Checks that the agent lists a channel of 'peer' on 'path'."""
    pattern = r'^channel \d+ %s .* pid %d\b' % (path, peer.pid)
    wait_for('a %s channel of the %r' % (path, end), lambda: re.search(
        pattern, agent(host_of(end.port), 'pvrdma/channels'), re.M))


def compare_verbs(one, other, path):
    """SEND, WRITE, READ, atomics and datagrams, in both directions."""
    with peers(one, other) as (a, b):
        qa, qb = connect(a, b)
        talk(a, qa, b, qb, n=100)
        check_path(one, a, path)
        for ends in (a, qa, b, qb), (b, qb, a, qa):
            Mix(*ends, seconds=Fraction(1, 10)).end_exact()
        ua, ub = ud(a), ud(b)
        for src, qs, dst, qd in (a, ua, b, ub), (b, ub, a, ua):
            src('to', qs['qp'], qd['qpn'], qd['gid'])
            datagrams(src, qs['qp'], [(dst, qd['qp'])])


def check_rping(process, log):
    status = process.wait(scaled(100))
    said = read(log).decode()
    assert succeeded(status, said), (status, said)
    assert said.count('ping data: ') == 20, said


def compare_cm(server, client):
    """Connects by rdma_cm; rping compares what it reads and writes."""
    def listens():
        return ' listens ' in agent(host_of(server.port), 'pvrdma/show',
                                    server.port)

    def start(stack, end, log, *words):
        with open(log, 'wb') as out:
            process = subprocess.Popen(
                end.library.on_port(end.port)
                + ['stdbuf', '-oL', 'rping', '-V', '-v', '-C', '20', *words],
                stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        stack.callback(process.wait)
        stack.callback(process.kill)
        return process

    wait_for('the end of the last listener', lambda: not listens())
    with contextlib.ExitStack() as stack:
        serving = start(stack, server, 'rping-server.out', '-s')
        wait_for('rping', lambda: serving.poll() is not None or listens())
        asking = start(stack, client, 'rping-client.out', '-c', '-a',
                       address_of(server.port))
        check_rping(asking, 'rping-client.out')
        check_rping(serving, 'rping-server.out')


def wait_for_path(one, other, verdict):
    """Waits until the agents of both ports give 'verdict' for the pair."""
    for here, there in (one, other), (other, one):
        wait_for('"%s" from %s to %s' % (verdict, here, there),
                 lambda a=here, b=there: 'verdict: ' + verdict in agent(
                     host_of(a), 'pvrdma/trace', a, b))


def path_between(one, other):
    return 'memcpy' if host_of(one.port) == host_of(other.port) else 'tcp'


def compare_all(one, other):
    """Plain verbs, UD and rdma_cm, with each end in each role."""
    print('%r with %r' % (one, other))
    path = path_between(one, other)
    wait_for_path(one.port, other.port, path)
    compare_verbs(one, other, path)
    compare_cm(one, other)
    compare_cm(other, one)


@contextlib.contextmanager
def traffic(*pairs):
    """Keeps each pair of ends busy while the body runs.

    No request may fail, and no byte be lost, doubled or damaged.  Afterwards
    the same processes connect new QPs, which takes a working session."""
    # The retry budget must outlast an agent's restart on a busy machine.
    os.environ['PVRDMA_PEER_TIMEOUT'] = '20'
    with contextlib.ExitStack() as stack:
        stack.callback(os.environ.pop, 'PVRDMA_PEER_TIMEOUT')
        links = []
        for one, other in pairs:
            a, b = stack.enter_context(peers(one, other))
            qa, qb = connect(a, b)
            talk(a, qa, b, qb, n=20)
            links.append((a, qa, b, qb))
        mixes = [Mix(*link, seconds=600) for link in links]
        for link in links:
            # They spin, and the daemons need the processors as well.
            on('', 'renice', '-n', '5', '-p', str(link[0].pid),
                str(link[2].pid))
        yield
        for (one, other), (a, _, b, _) in zip(pairs, links):
            # A new agent lists a channel only if it has accepted the ticket.
            check_path(one, a, path_between(one, other))
            check_path(other, b, path_between(one, other))
        for mix in mixes:
            mix.stop()
        for mix in mixes:
            mix.end_exact()
        for a, qa, b, qb in links:
            talk(a, qa, b, qb, n=20)
            qa, qb = connect(a, b)
            talk(a, qa, b, qb, n=20)
