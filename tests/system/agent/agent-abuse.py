#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent must withstand on a port socket.

usage: agent-abuse.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

COMMAND restarts the agent.  Both ports are on one switch and VLAN, and a
third port is called p3.  Prints one line a test; exits 0 if all passed.
"""
import json
import os
import select
import signal
import socket
import struct
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import appctl, scaled, wait_for  # noqa: E402
from port_client import (   # noqa: E402
    ANSWER, ATTRS, CHANNEL, CQ, ERR, HELLO, LEASE, MR, QP, RELEASE, RTR,
    Endpoint, Place, fails, lingering, packet, pair, restart, run, set_options,
    shown)

EPERM, ENOMEM, EACCES, EEXIST, EINVAL, EUSERS = 1, 12, 13, 17, 22, 87
ENETUNREACH = 101


def release(e, kind, first=0, count=0):
    e.send(packet(RELEASE, struct.pack("=IIII", kind, first, count, 0)))


def flipped(ticket, i):
    bad = bytearray(ticket)
    bad[i] ^= 1 << i % 8
    return bytes(bad)


# Tickets.

def test_ticket_forged():
    a, b, qa, qb, ga, gb, ca, cb = pair()
    before = shown(Place.port1)["tickets_refused"]
    n = 0
    for ticket in qa[2], a.lease(MR, count=7)[4], ca[4]:
        for i in range(len(ticket)):
            fails(EACCES, a.resume, flipped(ticket, i))
            n += 1
    for _ in range(10):
        fails(EACCES, a.resume, os.urandom(256))
    assert shown(Place.port1)["tickets_refused"] == before + n + 10
    # It is still a good session.
    assert a.gid() == ga


def test_ticket_foreign():
    a, b, qa, qb, ga, gb, ca, cb = pair()
    before = [shown(p)["tickets_refused"] for p in (Place.port1, Place.port2)]
    fails(EACCES, b.resume, qa[2])      # Another port's.
    fails(EACCES, b.resume, ca[4])
    fresh, busy = Endpoint(Place.port1), Endpoint(Place.port1)
    busy.qp()
    for ticket in qa[2], ca[4]:
        fails(EEXIST, fresh.resume, ticket)     # One who lives has it.
        fails(EACCES, busy.resume, ticket)      # Another session's.
    after = [shown(p)["tickets_refused"] for p in (Place.port1, Place.port2)]
    assert after == [before[0] + 4, before[1] + 2], (before, after)
    stranger = Endpoint(Place.port2)
    fails(EACCES, stranger.resume, qa[2])
    stranger.close()
    a.close()
    wait_for("the session's end",
             lambda: len(shown(Place.port1)["sessions"]) == 2)
    assert fresh.resume(qa[2])[:3] == (QP, qa[0], 1)    # The heir.


def resumable():
    """A pair with all kinds of leases, and the tickets of its first end."""
    a, b, qa, qb, ga, gb, ca, cb = pair()
    block = a.lease(count=40)
    mrs = [a.lease(MR, count=50) for _ in range(2)]
    cqs = a.lease(CQ, count=20)
    return a, b, ca[4], cb[4], qa[2], block, mrs, cqs


def come_back(*endpoints):
    for e in endpoints:
        assert e.is_closed()
        e.notices.clear()
        e.connect()
        e.hello()


def test_ticket_replayed():
    a, b, ca, cb, qa, block, mrs, cqs = resumable()
    restart()
    come_back(a, b)
    tickets = [qa, block[4], mrs[0][4], mrs[1][4], cqs[4], ca]
    for ticket in tickets:
        a.resume(ticket)
    for ticket in tickets:
        fails(EEXIST, a.resume, ticket)
    ids = shown(Place.port1, "ids")
    assert ids["qps_leased"] == 41, ids
    assert ids["mrs_leased"] == 100 and ids["cqs_leased"] == 20, ids
    assert ids["channels"] == 1, ids
    assert shown(Place.port1)["tickets_refused"] == len(tickets)
    # Nor once it was given back.
    release(a, MR, count=100)
    fails(EEXIST, a.resume, mrs[0][4])
    a.close()
    b.close()


def test_ticket_over_limit():
    a, b, ca, cb, qa, block, mrs, cqs = resumable()
    c = Endpoint(Place.port2)   # A second channel of the first port.
    q1, q2, g1, g2 = a.qp(), c.qp(), a.gid(), c.gid()
    a.wish(q1[0], g2, q2[0])
    c.wish(q2[0], g1, q1[0])
    while True:
        m = a.notice()
        if m[0] == CHANNEL:
            ca2 = m[3][32 + 64:]
            break
    set_options(Place.port1, max_qp=40, max_mr=99, max_cq=19, max_channels=1)
    restart()
    come_back(a)
    a.resume(block[4])
    a.resume(mrs[0][4])
    a.resume(ca)
    for ticket in qa, mrs[1][4], cqs[4], ca2:
        fails(ENOMEM, a.resume, ticket)
    assert shown(Place.port1)["tickets_refused"] == 4
    ids = shown(Place.port1, "ids")
    assert (ids["qps_leased"], ids["mrs_leased"], ids["cqs_leased"],
            ids["channels"]) == (40, 50, 0, 1), ids
    # What was refused was not used up.
    set_options(Place.port1, max_qp=None, max_mr=None, max_cq=None,
                max_channels=None)
    for ticket in mrs[1][4], cqs[4], ca2:
        a.resume(ticket)
    # The session's counters page has rows for 40 QPs, a new one's for more.
    fails(ENOMEM, a.resume, qa)
    a.close()
    wait_for("the session's end", lambda: not shown(Place.port1)["sessions"])
    a.connect()
    a.hello()
    a.resume(qa)


def test_ticket_within_port():
    """The second end of a channel within one port costs nothing more."""
    set_options(Place.port1, max_channels=1)
    ends = Endpoint(Place.port1), Endpoint(Place.port1)
    tickets = [m[1][32 + 64:] for m in connect(*ends)]
    restart()
    come_back(*ends)
    for e, ticket in zip(ends, tickets):
        e.resume(ticket)
    assert shown(Place.port1, "ids")["channels"] == 1
    set_options(Place.port1, max_channels=None)


def test_ticket_vlan_changed():
    a, b, ca, cb, qa, block, mrs, cqs = resumable()
    subprocess.run(["ovs-vsctl", "set", "Port", Place.port1, "tag=7"],
                   check=True)
    restart()
    come_back(a)
    a.resume(qa)
    fails(ENETUNREACH, a.resume, ca)
    subprocess.run(["ovs-vsctl", "clear", "Port", Place.port1, "tag"],
                   check=True)
    wait_for("the VLAN", lambda: shown(Place.port1)["vlan"] == 0)
    a.resume(ca)


def test_ticket_port_moved():
    """A port on another bridge has its programs yet, and they their
    tickets."""
    a, b, ca, cb, qa, block, mrs, cqs = resumable()
    subprocess.run(["ovs-vsctl", "add-br", "dvs9", "--", "set", "Bridge",
                    "dvs9", "datapath_type=dummy", "--", "del-port",
                    Place.port1, "--", "add-port", "dvs9", Place.port1, "--",
                    "set", "Interface", Place.port1, "type=pvrdma"],
                   check=True)
    wait_for("the move", lambda: shown(Place.port1)["bridge"] == "dvs9")
    restart()
    come_back(a)
    a.resume(qa)


# Limits over all sessions of a port.

def test_limit_sessions():
    set_options(Place.port1, max_sessions=3)
    some = [Endpoint(Place.port1) for _ in range(3)]
    late = Endpoint(Place.port1, hello=False)
    fd = os.pidfd_open(os.getpid())
    assert late.call(HELLO, late.hello_body(), [fd])[2] == EUSERS
    assert late.is_closed()
    assert shown(Place.port1)["refused"] >= 1
    some.pop().close()
    wait_for("the session's end",
             lambda: len(shown(Place.port1)["sessions"]) == 2)
    some.append(Endpoint(Place.port1))
    set_options(Place.port1, max_sessions=None)


def take_all(e, kind, count=1):
    got = 0
    try:
        while True:
            got += e.lease(kind, count=count)[2]
    except OSError as error:
        assert error.errno == ENOMEM, error
    return got


def test_limit_objects():
    limits = {QP: "qps", CQ: "cqs", MR: "mrs"}
    set_options(Place.port1, max_qp=100, max_cq=50, max_mr=70)
    for kind, most in ((QP, 100), (CQ, 50), (MR, 70)):
        some = [Endpoint(Place.port1) for _ in range(4)]
        used = limits[kind] + "_leased"
        # Who asks for a great deal is not given all there is.
        first = some[0].lease(kind, count=256)
        assert 1 <= first[2] <= most // 4, first
        got = [e.lease(kind)[2] for e in some]
        assert got == [1] * 4, got
        got = first[2] + 4 + sum(take_all(e, kind, 7) for e in some)
        assert got == most, (kind, got)
        for e in some:
            fails(ENOMEM, e.lease, kind)
        assert shown(Place.port1, "ids")[used] == most
        # What one gives back another gets, by release or by its end.
        release(some[0], kind, first[1], first[2])
        assert take_all(some[1], kind) == first[2]
        some.pop(2).close()
        wait_for("the session's end",
                 lambda: len(shown(Place.port1)["sessions"]) == 3)
        assert take_all(some[0], kind) >= 1
        fails(ENOMEM, some[1].lease, kind)
        for e in some:
            e.close()
        wait_for("no leak", lambda: not shown(Place.port1, "ids")[used])
    set_options(Place.port1, max_qp=None, max_cq=None, max_mr=None)


def connect(a, b):
    """Connects a new QP of each, of two sessions that have no channel yet;
    returns CHANNEL or ANSWER, and what that says, of either end."""
    (qa, _, _), (qb, _, _) = a.qp(), b.qp()
    ga, gb = a.gid(), b.gid()
    a.wish(qa, gb, qb)
    a.answer()
    b.wish(qb, ga, qa)
    got = a.notice(), b.notice()
    if got[0][0] == CHANNEL:
        a.bound(), b.bound()
    return [(m[0], m[3]) for m in got]


def test_limit_channels():
    one = shown(Place.port1, "ids")
    assert one["channels"] == 0 and one["shm_bytes"] == 0, one
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    assert [m[0] for m in connect(a, b)] == [CHANNEL] * 2
    size = shown(Place.port1, "ids")["shm_bytes"]
    small = size - 2 * ((1 << 20) - (1 << 17))  # The lanes of a crowded port.
    for option in {"max_channels": 2}, {"max_shm": size + small}:
        set_options(Place.port1, **option)
        c, d = Endpoint(Place.port1), Endpoint(Place.port1)
        assert [m[0] for m in connect(c, b)] == [CHANNEL] * 2
        refused = connect(d, b)
        assert [m[0] for m in refused] == [ANSWER] * 2, refused
        assert b"no room for another channel" in refused[0][1]
        assert shown(Place.port1, "ids")["channels"] == 2
        used = shown(Place.port1, "ids")["shm_bytes"]
        c.close()               # Makes room: the two that wait get it.
        while d.notice(timeout=10)[0] != CHANNEL:
            pass                # Refused once more, before 'c' was gone.
        wait_for("no leak",
                 lambda: shown(Place.port1, "ids")["shm_bytes"] == used)
        d.close()
        b.notices.clear()
        wait_for("the channel's end",
                 lambda: shown(Place.port1, "ids")["channels"] == 1)
        while select.select([b.sock], [], [], 0.1)[0]:
            b.recv()
        set_options(Place.port1, **{name: None for name in option})
    a.close()
    wait_for("no leak", lambda: not shown(Place.port1, "ids")["shm_bytes"])


# Fairness.

NOTHING = packet(RELEASE, struct.pack("=IIII", MR, 0, 0, 0))


def fill(e):
    """Sends calls that need no answer until the socket is full."""
    e.sock.setblocking(False)
    n = 0
    try:
        while True:
            e.sock.send(NOTHING)
            n += 1
    except BlockingIOError:
        return n


def test_flood_calls():
    """The agent is stopped meanwhile, so that both have calls waiting."""
    for port in Place.port1, Place.port2:
        set_options(port, calls_per_second=4000000)
    agent = int(open(Place.rundir + "/ovs-pvrdmad.pid").read())
    flooding = [Endpoint(Place.port1) for _ in range(40)]
    victims = [Endpoint(Place.port2) for _ in range(2)]
    before = shown(Place.port2)
    os.kill(agent, signal.SIGSTOP)
    try:
        n_flood = sum(fill(e) for e in flooding)
        n_victim = sum(fill(e) for e in victims)
    finally:
        os.kill(agent, signal.SIGCONT)
    assert n_flood > 5 * n_victim > 500, (n_flood, n_victim)
    wait_for("the victim's calls",
             lambda: shown(Place.port2)["calls"] - before["calls"]
             >= n_victim)
    after = shown(Place.port2)
    served = after["calls"] - before["calls"]
    overtaken = after["calls_overtaken"] - before["calls_overtaken"]
    assert served == n_victim, (served, n_victim)
    # At least half were its own; and there was something to overtake it.
    assert n_victim // 2 <= overtaken <= served, (overtaken, served)


def test_flood_processes():
    """Processes that flood and connect all the while."""
    for port in Place.port1, Place.port2:
        set_options(port, calls_per_second=4000000)
    pids = []
    for i in range(4):
        pid = os.fork()
        if not pid:
            signal.alarm(scaled(60))
            while True:
                e = Endpoint(Place.port1, hello=False)
                try:
                    if i % 2:
                        e.hello()
                        for _ in range(2000):
                            e.sock.send(NOTHING)
                except (OSError, AssertionError):
                    pass
                e.close()
        pids.append(pid)
    try:
        b = Endpoint(Place.port2)
        flood = shown(Place.port1)
        before = shown(Place.port2)
        for _ in range(300):
            assert b.call(ATTRS)[0] == ATTRS
        after = shown(Place.port2)
        n_flood = shown(Place.port1)["calls"] - flood["calls"]
    finally:
        for pid in pids:
            os.kill(pid, 9)
            os.waitpid(pid, 0)
    served = after["calls"] - before["calls"]
    overtaken = after["calls_overtaken"] - before["calls_overtaken"]
    assert served == 300 and n_flood > 300, (served, n_flood)
    assert overtaken <= served, (overtaken, served)


def test_flood_budget():
    """calls-per-second holds, and is the flooding port's own affair."""
    set_options(Place.port1, calls_per_second=500)
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    # A socket takes some 280; what the budget lets through meanwhile is less.
    wait_for("calls to wait", lambda: fill(a) < 100)
    first = shown(Place.port1)["calls"]
    for _ in range(300):        # The other port feels nothing of it.
        assert b.call(ATTRS)[0] == ATTRS
    start = os.times().elapsed
    wait_for("the budget", lambda: (fill(a), os.times().elapsed)[1]
             > start + 1)
    seconds = os.times().elapsed - start
    n = shown(Place.port1)["calls"] - first
    assert n < 500 * (seconds + 5) + 200, (n, seconds)
    set_options(Place.port1, calls_per_second=None)


# Sessions that do not read, or say half of it.

def test_unread():
    """Who does not read is not read, and takes no memory meanwhile."""
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    a.sock.setblocking(False)
    n = 0
    try:
        for n in range(100000):
            a.sock.send(packet(ATTRS, xid=n + 1))
    except BlockingIOError:
        pass
    assert 0 < n < 100000, n
    for _ in range(100):
        assert b.call(ATTRS)[0] == ATTRS
    for i in range(n):
        assert a.recv()[1] == i + 1     # Nothing was lost.
    assert a.call(ATTRS)[0] == ATTRS


def test_unread_notices():
    """A peer that changes again and again ends no session that waits for it.
    """
    a, b, c = Endpoint(Place.port1), Endpoint(Place.port2), Endpoint("p3")
    qpn, row, _ = b.qp()
    gid = b.gid()
    _, first, count, _, _ = a.lease(count=256)
    for i in range(count):      # All are answered whenever that QP changes.
        a.wish(first + i, gid, qpn)
        a.answer()
    for n in range(24):
        b.set_qp(row, qpn, ERR if n % 2 == 0 else RTR)
        set_options("p3", max_qp=100 + n)
    assert a.call(ATTRS)[0] == b.call(ATTRS)[0] == c.call(ATTRS)[0] == ATTRS
    assert len(a.notices) == 24 * count
    set_options("p3", max_qp=None)


def test_history():
    """The last 100 changes of paths are kept, and why they came."""
    for _ in range(40):
        a, b, qa, qb, ga, gb, ca, cb = pair()
        a.close()
        b.notice()
        b.close()
        wait_for("their end", lambda: not (shown(Place.port1)["sessions"]
                                           or shown(Place.port2)["sessions"]))
    entries = json.loads(appctl("pvrdma/history", "--format=json"))
    assert len(entries) == 100, len(entries)
    assert len(appctl("pvrdma/history").splitlines()) == 100
    text = " ".join(e["text"] for e in entries[-3:])
    assert "memcpy" in text and "the peer's session ended" in text, text
    times = [e["when_ms"] for e in entries]
    assert times == sorted(times)


def test_halves():
    """Messages cut off anywhere, and descriptors too many or too few."""
    good = Endpoint(Place.port2)
    fd = os.pidfd_open(os.getpid())
    e = Endpoint(Place.port1, hello=False)
    hello = packet(HELLO, e.hello_body(), 1)
    before = shown(Place.port1)["violations"]
    n = 0
    for size in range(1, len(hello)):
        e = Endpoint(Place.port1, hello=False)
        e.send(hello[:size], [fd])
        assert e.is_closed(), size
        n += 1
    e = Endpoint(Place.port1, hello=False)
    assert e.call(HELLO, e.hello_body(), [])[2] == 0    # As in valgrind.
    for fds in ((fd, fd), (fd,) * 4, (fd,) * 5, (fd,) * 100):
        e = Endpoint(Place.port1, hello=False)
        e.send(hello, fds)
        assert e.is_closed(), fds
        n += 1
    lease = packet(LEASE, struct.pack("=IIII", QP, 0, 1, 0), 1)
    for size in range(1, len(lease)):
        e = Endpoint(Place.port1)
        e.send(lease[:size])
        assert e.is_closed(), size
        n += 1
    # A descriptor of the wrong kind is an answer's matter.
    for path in "/dev/null", "/proc/self/fdinfo", "/dev/zero":
        wrong = os.open(path, os.O_RDONLY)
        e = Endpoint(Place.port1, hello=False)
        assert e.call(HELLO, e.hello_body(), [wrong])[2] == EPERM
        assert e.is_closed()
        os.close(wrong)
    left, right = socket.socketpair()
    e = Endpoint(Place.port1, hello=False)
    assert e.call(HELLO, e.hello_body(), [left.fileno()])[2] == EPERM
    assert shown(Place.port1)["violations"] == before + n
    assert good.call(ATTRS)[0] == ATTRS


def test_descriptors_stay():
    """The agent keeps none of the descriptors that others sent."""
    agent = open(Place.rundir + "/ovs-pvrdmad.pid").read().strip()
    wait_for("the sessions' end", lambda: not shown(Place.port1)["sessions"])
    n_fds = len(os.listdir("/proc/%s/fd" % agent))
    test_halves()
    test_ticket_foreign()
    wait_for("the descriptors", lambda: (
        len(os.listdir("/proc/%s/fd" % agent)) <= n_fds))
    assert appctl("pvrdma/show")


def test_lingering():
    """Sockets whose last close() takes long: as the one descriptor of HELLO,
    beside it, too many to be received, and in a message that nobody reads."""
    agent = int(open(Place.rundir + "/ovs-pvrdmad.pid").read())
    good = Endpoint(Place.port2)
    readers = []
    for n in 1, 2, 30:
        e = Endpoint(Place.port1, hello=False)
        some = [lingering() for _ in range(2 * n)]
        readers += [reader for _, reader in some]
        os.kill(agent, signal.SIGSTOP)  # Its close() has to be the last.
        try:
            for half in some[:n], some[n:]:
                e.send(packet(HELLO, e.hello_body(), 1),
                       [s.fileno() for s, _ in half])
            for s, _ in some:
                s.close()
        finally:
            os.kill(agent, signal.SIGCONT)
        assert good.call(ATTRS)[0] == ATTRS
        assert e.is_closed()
        assert good.call(ATTRS)[0] == ATTRS


def streams():
    """Duplicates of doorbells, and of streams between guests of one host."""
    for end in pair()[6:]:
        with socket.socket(fileno=os.dup(end[3][1])) as s:
            yield s
    subprocess.run(["ovs-vsctl", "set", "Interface", Place.port1,
                    "other_config:pvrdma-path=tcp"], check=True)
    set_options(Place.port1)            # Until the agent knows.
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    qa, qb = a.qp()[0], b.qp()[0]
    a.wish(qa, b.gid(), qb)
    a.answer()
    b.wish(qb, a.gid(), qa)
    for e in a, b:
        fds = e.notice(CHANNEL)[4]
        assert len(fds) == 1, fds
        with socket.socket(fileno=os.dup(fds[0])) as s:
            yield s


def test_no_rights():
    """Nobody can send descriptors on what guests get."""
    for s in streams():
        fails(EPERM, socket.send_fds, s, [b"x"], [0])


def test_no_names():
    """Nobody can give it a name, which would be one of the host's."""
    for s in streams():
        fails(EINVAL, s.bind, b"\0pvrdma-" + os.urandom(8).hex().encode())


if __name__ == "__main__":
    run(globals(), sys.argv)
