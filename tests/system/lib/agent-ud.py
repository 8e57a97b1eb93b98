#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Black-box test of what the agent does for unreliable datagrams.

usage: agent-ud.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

COMMAND restarts the agent.  Both ports are on one switch and VLAN.  Prints
one line a test; exits 0 if all passed.  Layouts: lib/wire/port-msg.h.
"""
import errno
import os
import re
import select
import struct
import sys

sys.dont_write_bytecode = True
from commands import appctl  # noqa: E402
from port_client import (   # noqa: E402
    ATTRS, CHANNEL, DISCONNECT, ERR, PEER_GIDS, RESOLVED, REVOKE, Endpoint,
    Place, packet, resolve, restart, run, shown, skip_to, ud_qp)

ATTACH, DETACH, MEMBERS = 5, 6, 39
BROKEN, STREAM = 25, 41
MCAST = 0xffffff


def endpoint(port):
    e = Endpoint(port)
    e.skip_gids = False
    return e


def resolved(e, qpn, gid, peer):
    m = e.notice(RESOLVED)
    got = struct.unpack_from("=II16sIIB3x", m[3])
    assert got[:4] == (qpn, peer, gid, 0), got
    return got[4], got[5]


def broken(e, channel, error, generation=0):
    e.send(packet(BROKEN, struct.pack("=IIII", channel, generation, error,
                                      0)))


def peer_gids(e):
    m = e.notice(PEER_GIDS)
    c, n = struct.unpack_from("=II", m[3])
    return c, [m[3][8 + 16 * i:24 + 16 * i] for i in range(n)]


def group(i):
    return b"\xff\x0e" + bytes(12) + struct.pack(">H", i)


def join(e, qpn, gid, kind=ATTACH):
    return e.call(kind, struct.pack("=II16s", qpn, 0, gid))[2]


def members(e, gid):
    e.skip_gids = True
    while True:
        m = e.notice()
        if m[0] == MEMBERS:
            break
        assert m[0] in (CHANNEL, REVOKE), m
    got, n = struct.unpack_from("=16sI", m[3])
    assert got == gid
    return list(struct.unpack_from("=%dI" % n, m[3], 24))


def test_mcast():
    a, b, c = (Endpoint(Place.port1), Endpoint(Place.port2),
               Endpoint(Place.port2))
    qa, qb, qc = ud_qp(a), ud_qp(b), ud_qp(c)
    g = group(1)
    resolve(a, qa[0], g, MCAST)
    assert members(a, g) == []
    assert join(b, qb[0], g) == 0
    ab = members(a, g)
    assert len(ab) == 1
    assert join(b, qb[0], group(2)) == 0        # Another group.
    assert join(b, ud_qp(b)[0], g) == 0         # Another QP of a member.
    assert a.silent()
    assert join(c, qc[0], g) == 0
    abc = members(a, g)
    assert len(abc) == 2 and ab[0] in abc
    resolve(b, qb[0], g, MCAST)         # Members send, too.
    assert len(members(b, g)) == 2
    out = appctl("pvrdma/show", Place.port1)
    assert "group, members in 2 processes" in out, out
    assert join(b, qb[0], g, DETACH) == 0
    assert a.silent()
    assert join(b, qb[0], g, DETACH) == 0
    assert members(a, g) == [x for x in abc if x not in ab]
    assert join(b, qb[0], g, DETACH) == 22
    c.close()
    c2 = Endpoint(Place.port2)
    qc2 = ud_qp(c2)
    assert members(a, g) == []
    assert join(a, qa[0], g) == 0       # A loop.
    assert len(members(a, g)) == 1
    assert join(a, qa[0], a.gid()) == 22
    # Groups that were once sent to do not count for ever.
    for i in range(600):
        resolve(c2, qc2[0], group(5000 + i), MCAST)
        assert members(c2, group(5000 + i)) == []
        c2.send(packet(DISCONNECT, struct.pack("=II", qc2[0], 0)))
    assert join(c2, qc2[0], group(5000)) == 0
    # Limits: of groups, with the one that is there, then of QPs in them.
    n = 0
    while join(b, qb[0], group(1000 + n)) == 0:
        n += 1
    assert n == 2 * 256 - 2, n
    n = 0
    while join(a, qa[0], g) == 0:
        n += 1
    assert n == 1024 - 1, n
    for i in range(600):        # What failed counts for neither.
        assert join(a, qa[0], group(3000 + i)) == 12
    assert join(a, qa[0], g, DETACH) == 0
    assert join(a, qa[0], group(4000)) == 0
    b.send(packet(ATTACH, struct.pack("=II16s", qb[0] + 1000, 0, g), 99))
    assert b.is_closed()


def test_mcast_kept():
    """A sender is told of members, whatever else its process sends to."""
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    qa, q2, qb = ud_qp(a)[0], ud_qp(a)[0], ud_qp(b)[0]
    g, gb = group(1), b.gid()
    resolve(a, qa, g, MCAST)
    assert members(a, g) == []
    for i in range(4096):       # As many as are remembered.
        resolve(a, qa, gb, 0x100000 + i)
        skip_to(a, RESOLVED)
    resolve(a, q2, g, MCAST)
    assert members(a, g) == []
    a.send(packet(DISCONNECT, struct.pack("=II", q2, 0)))
    assert a.gid()              # It has been read.
    assert join(b, qb, g) == 0
    assert len(members(a, g)) == 1


def processor_s():
    """Returns the processor time that the agent has taken."""
    with open(Place.rundir + "/ovs-pvrdmad.pid") as f:
        stat = open("/proc/%s/stat" % f.read().strip()).read()
    return (sum(int(x) for x in stat.rpartition(")")[2].split()[11:13])
            / os.sysconf("SC_CLK_TCK"))


def test_mcast_many():
    """Who joins a large group does not keep the agent from others."""
    g, ends = group(1), []
    for _ in range(250):
        e = Endpoint(Place.port1)
        ends.append((e, ud_qp(e)[0]))
        resolve(e, ends[-1][1], g, MCAST)
    before = processor_s()
    for i, (e, qpn) in enumerate(ends):
        assert join(e, qpn, g) == 0
        for fd in (fd for m in e.notices for fd in m[4]):
            os.close(fd)
        e.notices.clear()
        for other, _ in ends if i % 25 == 0 else ():
            while select.select([other.sock], [], [], 0)[0]:
                other.sock.recv(4096)   # Without what came along.
    took = processor_s() - before
    assert took < 3, took


def test_ud():
    a, b = endpoint(Place.port1), endpoint(Place.port2)
    qa, qb, rc, err = ud_qp(a), ud_qp(b), b.qp(), ud_qp(b, ERR)
    ga, gb = a.gid(), b.gid()
    for peer in 0x777777, rc[0], err[0]:
        resolve(a, qa[0], gb, peer)
        assert resolved(a, qa[0], gb, peer) == (0, 0)
    nowhere = b"\xfe\x80" + bytes(13) + b"\x09"
    resolve(a, qa[0], nowhere, qb[0])
    assert resolved(a, qa[0], nowhere, qb[0]) == (0, 0)
    assert b.silent()           # Nothing was made for that.

    resolve(a, qa[0], gb, qb[0])
    ca, cb = a.channel(), b.channel()
    assert ca[0] == cb[0] and (ca[1], cb[1]) == (0, 1)
    assert peer_gids(a) == (ca[0], [gb]) and peer_gids(b) == (ca[0], [ga])
    assert resolved(a, qa[0], gb, qb[0]) == (ca[0], 0)
    assert b.silent()
    resolve(b, qb[0], ga, qa[0])
    assert resolved(b, qb[0], ga, qa[0]) == (ca[0], 1)
    resolve(a, qa[0], ga, qa[0])        # A loop.
    loop = a.channel()
    assert loop[2] == 1 and peer_gids(a) == (loop[0], [ga])
    assert resolved(a, qa[0], ga, qa[0]) == (loop[0], 0)
    out = appctl("pvrdma/show")
    assert re.search(r"qp 0x%x \(%s\)  memcpy since \d+ s: same host\n" % (
        qb[0], Place.port2), out), out
    assert re.search(r"qp 0x%x \(\?\)  no-target since \d+ s: the peer has no "
                     "such UD QP" % rc[0], out), out
    for first in range(0x100000, 0x121000, 64):     # More than are remembered.
        for qpn in range(first, first + 64):
            resolve(a, qa[0], gb, qpn)
        for qpn in range(first, first + 64):
            assert resolved(a, qa[0], gb, qpn) == (0, 0)
    n = appctl("pvrdma/show", "--format=json").count("no-target")
    assert n == 131072, n
    a.send(packet(DISCONNECT, struct.pack("=II", qa[0], 0)))
    b.close()
    assert struct.unpack_from("=I", a.notice(REVOKE)[3])[0] == ca[0]
    resolve(a, qa[0], gb, qb[0])
    assert resolved(a, qa[0], gb, qb[0]) == (0, 0)
    for qpn, peer, index in ((qa[0] + 1, 5, 0), (qa[0], 1 << 24, 0),
                             (qa[0], 5, 256)):
        resolve(a, qpn, gb, peer, index=index)
        assert a.is_closed()
        a = endpoint(Place.port1)
        qa = ud_qp(a)
    a.wish(qa[0], gb, 5, kind=4)        # UD QPs have no peer.
    assert a.is_closed()


def test_limits():
    """PORT2 has three channels: two for UD that others want."""
    b = endpoint(Place.port2)
    qb, gb = ud_qp(b), b.gid()
    ends = [endpoint(Place.port1) for _ in range(3)]
    got = []
    for e in ends:
        q = ud_qp(e)
        resolve(e, q[0], gb, qb[0])
        m = e.notice()
        while m[0] != RESOLVED:
            m = e.notice()
        got.append(struct.unpack_from("=I", m[3], 28)[0])
    assert got[0] and got[1] and not got[2], got
    # Nor does another port's wish alone make one of them grow.
    ends[0].want_lane(got[0], 1)
    assert ends[0].silent()
    b.want_lane(got[0], 1)
    ends[0].lane()
    # Its own QPs have the third.
    a, rc, b.skip_gids = ends[2], ends[2].qp(), True
    a.skip_gids = True
    rb, ga = b.qp(), a.gid()
    a.wish(rc[0], gb, rb[0])
    a.answer()
    b.wish(rb[0], ga, rc[0])
    a.channel()
    assert a.bound()[0] == rc[0]


def test_uninvited():
    """Others' datagrams take some of a process's descriptors, not all; its own
    take what they need."""
    b = Endpoint(Place.port2)
    qb, gb = ud_qp(b), b.gid()
    ends = []
    for i in range(257):
        a = Endpoint("p3" if i % 2 else Place.port1)
        q = ud_qp(a)
        resolve(a, q[0], gb, qb[0])
        ends.append((a, q[0], skip_to(a, RESOLVED)[28:32]))
        if any(ends[-1][2]):
            skip_to(b, CHANNEL)
    assert [i for i, end in enumerate(ends) if not any(end[2])] == [256]
    a, q, c = ends[0]
    c, = struct.unpack("=I", c)
    a.want_lane(c, 1)
    assert a.silent()
    resolve(b, qb[0], a.gid(), q)       # Now it wants that one, too.
    skip_to(b, RESOLVED)
    a.want_lane(c, 1)
    a.lane()


def test_unread():
    """Sessions that never read get no more channels, long before the agent
    runs out of descriptors."""
    with open(Place.rundir + "/ovs-pvrdmad.pid") as f:
        agent = "/proc/%s/fd" % f.read().strip()
    silent = [Endpoint(Place.port2) for _ in range(16)]
    qpns, gid = [ud_qp(e)[0] for e in silent], silent[0].gid()
    good = Endpoint(Place.port2)
    before = len(os.listdir(agent))
    for _ in range(200):
        a = Endpoint(Place.port2)       # Another port's may not do that.
        q, _, _ = ud_qp(a)
        for qpn in qpns:
            resolve(a, q, gid, qpn)
        for _ in qpns:
            skip_to(a, RESOLVED)
        a.close()
    assert before + 1000 < len(os.listdir(agent)) < before + 1100
    assert not shown(Place.port2)["violations"]
    a = Endpoint(Place.port2)
    resolve(a, ud_qp(a)[0], gid, ud_qp(good)[0])
    assert any(skip_to(a, RESOLVED)[28:32])


def test_stopped():
    """Another port's programs cannot fill the queue of one that is stopped."""
    a, b, c = [Endpoint(p) for p in (Place.port1, Place.port2, Place.port2)]
    qa, q2, qb, qc = [ud_qp(e)[0] for e in (a, a, b, c)]
    g, gb = group(1), b.gid()
    resolve(b, qb, g, MCAST)
    assert members(b, g) == []
    for _ in range(1200):               # It reads nothing from now on.
        resolve(a, qa, gb, qb)
        channel, = struct.unpack_from("=I", skip_to(a, RESOLVED), 28)
        broken(a, channel, errno.EMFILE)
    for _ in range(2500):
        assert join(a, q2, g) == 0
        a.notices.clear()
        assert join(a, q2, g, DETACH) == 0
    assert shown(Place.port2)["violations"] == 0
    assert join(a, q2, g) == 0          # What it hears when it reads again.
    while b.gid():
        told = [m[3] for m in b.notices if m[0] == MEMBERS]
        if told and struct.unpack_from("=I", told[-1], 16) == (1,):
            break
    resolve(a, qa, gb, qb)
    assert any(skip_to(a, RESOLVED)[28:32])


def test_stopped_stream():
    """Nor with new streams, of which it gets one when it reads again."""
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    qa, qb = ud_qp(a)[0], ud_qp(b)[0]
    resolve(a, qa, b.gid(), qb)
    channel, = struct.unpack_from("=I", skip_to(a, RESOLVED), 28)
    n = 0
    while n < 2000:
        broken(a, channel, errno.ECONNRESET, n)
        a.gid()                         # It has been read.
        if not a.notices:
            break
        for fd in a.notices.pop()[4]:
            os.close(fd)
        n += 1
    assert 100 < n < 1000, n
    assert shown(Place.port2)["violations"] == 0
    for i in range(1, n + 2):
        assert struct.unpack_from("=II", skip_to(b, STREAM)) == (channel, i)
    assert struct.unpack_from("=II", skip_to(a, STREAM)) == (channel, n + 1)


def test_ud_restart():
    a, b = endpoint(Place.port1), endpoint(Place.port2)
    qa, qb = ud_qp(a), ud_qp(b)
    ga, gb = a.gid(), b.gid()
    resolve(a, qa[0], gb, qb[0])
    ca, cb = a.channel(), b.channel()
    peer_gids(a)
    resolved(a, qa[0], gb, qb[0])
    restart()
    for e, q in (a, qa), (b, qb):
        assert e.is_closed()
        e.connect()
        e.hello()
        row = e.resume(q[2])[3]
        e.set_qp(row, q[0], kind=4)
    ida = a.resume(ca[4])[1]
    resolve(a, qa[0], gb, qb[0], channel=ida)
    assert a.silent()
    assert b.resume(cb[4])[1] == ida
    assert peer_gids(a) == (ida, [gb]) and peer_gids(b) == (ida, [ga])
    resolve(a, qa[0], gb, qb[0], channel=ida + 1)       # No such: asks.
    assert resolved(a, qa[0], gb, qb[0]) == (ida, 0)
    assert a.silent() and b.silent()


if __name__ == "__main__":
    run(globals(), sys.argv)
