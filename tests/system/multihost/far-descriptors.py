#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Descriptors that traffic between hosts takes of programs.

usage: far-descriptors.py TEST...

As far.py.
"""
import os
import re
import socket
import struct
import sys
import time

sys.dont_write_bytecode = True
from commands import on, run_tests, wait_for  # noqa: E402
from far import endpoint, limit_descriptors, pair, peer, pid_of  # noqa: E402
from held_sockets import streams_of     # noqa: E402
from port_client import LANE, RESOLVED, resolve, skip_to, ud_qp   # noqa: E402
from verbs_peer import connect, talk    # noqa: E402


def leave_none(pid):
    """Lets a process have no descriptor but those that it has."""
    used = {int(fd) for fd in os.listdir("/proc/%d/fd" % pid)}
    limit_descriptors(pid, min(set(range(1024)) - used))


def test_no_descriptors_left():
    """A program that has no descriptor free when its stream is replaced goes
    on when it has."""
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    a("hog")
    on("h1", "ovs-vsctl", "set", "Interface", "h1p1", "options:trust=none")
    time.sleep(1)                       # It is told several times.
    a("unhog")
    talk(a, qa, b, qb)


def neighbours():
    """Returns two programs of one host that talk by tcp, their QPs, and the
    stream between them."""
    on("h1", "ovs-vsctl", "set", "Interface", "h1p1",
       "other_config:pvrdma-path=tcp")
    # The default retries end 40 ms after the agent has tried again.
    os.environ["PVRDMA_PEER_TIMEOUT"] = "18"
    a, b = peer("h1p1"), peer("h1p2")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    stream, = streams_of(a.pid)
    return a, b, qa, qb, stream


def test_no_descriptors_left_nearby():
    """A program that has no descriptor free for a new stream, which is over at
    once since its peer is on the same host, is not given one after the
    other."""
    def waits():
        with open("/proc/%d/status" % pid_of("h1", "ovs-pvrdmad"),
                  encoding="ascii") as status:
            return int(re.search(r"^voluntary.*\t(\d+)$", status.read(),
                                 re.MULTILINE)[1])

    a, b, qa, qb, stream = neighbours()
    a("hog")
    before = waits()
    stream.shutdown(socket.SHUT_RDWR)
    time.sleep(1)
    n = waits() - before
    a("unhog")
    talk(a, qa, b, qb)
    assert n < 500, n


def test_agent_lacks_descriptors():
    """A stream between two programs of a host is over while the agent cannot
    make another one: it does when it can, without being asked."""
    agent = pid_of("h1", "ovs-pvrdmad")
    a, b, qa, qb, stream = neighbours()
    leave_none(agent)
    stream.shutdown(socket.SHUT_RDWR)
    with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as log:
        wait_for("the agent's warning", lambda: "no new stream" in log.read())
    limit_descriptors(agent, 1024)
    talk(a, qa, b, qb)


def count_uninvited(port, host, other_port, other_host):
    """Returns by how many channels of four lanes others may send datagrams to
    one program."""
    b = endpoint(port, host)
    qb, gb = ud_qp(b)[0], b.gid()
    others = []
    while len(others) < 140:
        a = endpoint(other_port, other_host)
        resolve(a, ud_qp(a)[0], gb, qb)
        channel, = struct.unpack_from("=I", skip_to(a, RESOLVED), 28)
        if not channel:
            break
        for n_lanes in 1, 2, 3:
            a.want_lane(channel, n_lanes)
            while a.silent():           # The other end may not be ready.
                a.want_lane(channel, n_lanes)
            skip_to(a, LANE)
        others.append(a)
        while not b.silent(0):
            for fd in b.notices.pop()[4]:
                os.close(fd)
    return len(others)


def test_uninvited():
    """Other hosts' datagrams take some of a program's descriptors, not all,
    whichever host opens the streams."""
    one, two = ("h1p1", "h1"), ("h2p1", "h2")
    got = count_uninvited(*one, *two), count_uninvited(*two, *one)
    assert got == (128, 128), got


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
