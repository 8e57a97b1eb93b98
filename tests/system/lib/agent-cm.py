#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Black-box test of what the agent does with connection messages.

usage: agent-cm.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

COMMAND restarts the agent.  Both ports are on one switch and VLAN.  Prints
one line a test; exits 0 if all passed.  Layouts: lib/wire/port-msg-cm.h.
"""
import errno
import os
import signal
import struct
import sys

sys.dont_write_bytecode = True
from port_client import (   # noqa: E402
    Endpoint, Place, packet, restart, run)

LISTEN, CM = 7, 28
GONE = 1
BOUND = 2
SERVICE = 0x01061c06
ANY = 0xffffffff
NOBODY = bytes(16)
CALL = struct.Struct("=16s16s16s16sIIII384s")


class End(Endpoint):
    """A session that takes part."""

    def __init__(self, port, name=None):
        super().__init__(port)
        self.name = name or os.urandom(16)
        self.own_gid = self.gid()

    def listen(self, service=0, on=1):
        """Returns the agent's errno."""
        return self.call(LISTEN, struct.pack("=16sII", self.name, service,
                                             on))[2]

    def say(self, gid, peer=NOBODY, service=0, text=b"", flags=0):
        self.send(packet(CM, CALL.pack(self.own_gid, gid, self.name, peer,
                                       service, 0, len(text), 0, text),
                         flags=flags))

    def hear(self):
        """Returns who says it, its GID, an errno, and what; GONE: nothing."""
        body = self.notice(CM)[3]
        _, gid, name, peer, _, error, size, _, text = CALL.unpack(body)
        assert name == self.name
        return peer, gid, error, text[:size]


def meet():
    """A client and a server that have spoken."""
    a, b = End(Place.port1), End(Place.port2)
    assert b.listen(SERVICE) == 0
    a.say(b.own_gid, service=SERVICE, text=b"hello")
    assert b.hear() == (a.name, a.own_gid, 0, b"hello")
    b.say(a.own_gid, a.name, text=b"here")
    assert a.hear() == (b.name, b.own_gid, 0, b"here")
    return a, b


def test_cm_services():
    a, b = meet()
    other = End(Place.port2)
    assert other.listen(SERVICE) == errno.EADDRINUSE
    assert other.listen(SERVICE + 1) == 0
    assert b.listen(SERVICE, 0) == 0
    a.say(b.own_gid, service=SERVICE)
    assert a.hear()[2] == errno.ECONNREFUSED
    assert other.listen(SERVICE) == 0
    a.say(b.own_gid, service=SERVICE, text=b"now")
    assert other.hear()[3] == b"now"
    # Who asks before the other listens has to wait, not to ask again.
    a.say(b.own_gid, service=SERVICE + 2, text=b"soon")
    assert other.listen(SERVICE + 2) == 0
    assert other.hear()[3] == b"soon"
    # The same between bind and listen, though the number is taken.
    assert other.listen(SERVICE + 3, BOUND) == 0
    assert b.listen(SERVICE + 3) == errno.EADDRINUSE
    a.say(b.own_gid, service=SERVICE + 3, text=b"in vain")
    assert a.hear()[2] == errno.ECONNREFUSED
    a.say(b.own_gid, service=SERVICE + 3, text=b"bound")
    assert other.listen(SERVICE + 3) == 0
    assert other.hear()[3] == b"bound"


def test_cm_any():
    """The catch-all listener gets what no other listener of its port does."""
    a, b = meet()
    vm = End(Place.port2)
    assert vm.listen(ANY) == 0
    assert End(Place.port2).listen(ANY) == errno.EADDRINUSE
    a.say(b.own_gid, service=SERVICE + 1, text=b"other")
    fields = CALL.unpack(vm.notice(CM)[3])
    assert (fields[3], fields[4]) == (a.name, SERVICE + 1)
    a.say(b.own_gid, service=SERVICE, text=b"specific")
    assert b.hear()[3] == b"specific"
    # Not for no service, for an unknown session, or at another port.
    a.say(b.own_gid)
    a.say(b.own_gid, os.urandom(16), service=SERVICE + 1)
    a.say(a.own_gid, service=SERVICE + 1)
    for _ in range(3):
        assert a.hear()[2] in (errno.ECONNREFUSED, errno.ENOBUFS)
    assert vm.silent()
    assert vm.listen(ANY, 0) == 0
    a.say(b.own_gid, service=SERVICE + 1)
    assert a.hear()[2] == errno.ECONNREFUSED


def test_cm_ends():
    """Who has spoken with somebody hears of his end; others do not."""
    a, b = meet()
    stranger = End(Place.port1)
    assert stranger.listen() == 0
    b.close()
    assert a.hear()[:2] == (b.name, b.own_gid)
    assert stranger.silent()


def test_cm_last_words():
    """What a session says before its end arrives, however slow the agent."""
    a, b = meet()
    with open(Place.rundir + "/ovs-pvrdmad.pid") as file:
        agent = int(file.read())
    os.kill(agent, signal.SIGSTOP)
    try:
        b.say(a.own_gid, a.name, text=b"go")
        b.say(a.own_gid, a.name, text=b"away")
        b.close()
    finally:
        os.kill(agent, signal.SIGCONT)
    assert [a.hear()[3] for _ in range(3)] == [b"go", b"away", b""]


def test_cm_itself():
    a = End(Place.port1)
    assert a.listen(SERVICE) == 0
    a.say(a.own_gid, service=SERVICE, text=b"me")
    assert a.hear()[3] == b"me"
    a.say(a.own_gid, a.name, text=b"me")
    assert a.hear()[3] == b"me"
    a.close()
    meet()                              # The agent is there.


def test_cm_names():
    """A name is good at its port alone, and nobody ends another's."""
    a, b = meet()
    assert End(Place.port2, b.name).listen() == errno.EEXIST
    false = End(Place.port1, b.name)    # At another port.
    assert false.listen() == 0
    false.say(a.own_gid, a.name, text=b"I am b", flags=GONE)
    assert a.hear() == (b.name, a.own_gid, 0, b"I am b")   # From there.
    false.close()
    assert a.hear()[:2] == (b.name, a.own_gid)
    b.close()                           # That counts, still.
    assert a.hear()[:2] == (b.name, b.own_gid)
    # By an address of another's.
    c = End(Place.port1)
    c.own_gid = b.own_gid
    c.say(a.own_gid, a.name)
    assert c.hear()[2] == errno.EADDRNOTAVAIL
    assert a.silent()


def test_cm_reads_nothing():
    """Others cannot flood a session that does not read."""
    a, b = meet()
    errors = set()
    for _ in range(6000):
        a.say(b.own_gid, b.name, text=b"x" * 384)
        while not a.silent(0):
            errors.add(a.hear()[2])
    assert errors == {errno.ENOBUFS}, errors
    while not b.silent():
        assert b.hear()[3] == b"x" * 384
    assert b.listen() == 0              # It has its session.


def test_cm_successor():
    """A new agent does not take for gone who is not back yet."""
    a, b = meet()
    restart()
    for e in a, b:
        assert e.is_closed()
    a.connect()
    a.hello()
    assert a.listen() == 0
    a.say(b.own_gid, b.name)
    assert a.hear()[2] == errno.ENOBUFS
    b.connect()
    b.hello()
    assert b.listen(SERVICE) == 0
    a.say(b.own_gid, b.name, text=b"still?")
    assert b.hear()[3] == b"still?"


if __name__ == "__main__":
    run(globals(), sys.argv)
