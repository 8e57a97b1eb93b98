#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Black-box test of the agent's port socket, well-behaved and not.

usage: agent-client.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

COMMAND restarts the agent (a shell command, "" to leave those tests out).
Both ports are on one switch and VLAN.  Prints one line a test; exits 0 if
all passed.  Layouts: lib/wire/port-msg.h.
"""
import mmap
import os
import socket
import struct
import sys
import time

sys.dont_write_bytecode = True
from commands import appctl, wait_for  # noqa: E402
from port_client import *       # noqa: E402,F401,F403


def test_connect():
    a, b, qa, qb, ga, gb, ca, cb = pair()
    assert ca[0] == cb[0] and ca[1] == 0 and cb[1] == 1, (ca, cb)
    assert a.bound() == (qa[0], qb[0], ca[0], 1, 0)
    assert b.bound() == (qb[0], qa[0], ca[0], 1, 1)
    da, db = (socket.socket(fileno=os.dup(c[3][1])) for c in (ca, cb))
    da.send(b"x")
    assert db.recv(1) == b"x"
    size = os.fstat(ca[3][0]).st_size
    ma, mb = (mmap.mmap(c[3][0], size) for c in (ca, cb))
    ma[5] = 7
    assert mb[5] == 7
    try:
        os.ftruncate(ca[3][0], 0)
        raise AssertionError("not sealed")
    except PermissionError:
        pass
    a.wish(qa[0], gb, qb[0])
    assert a.bound()[0] == qa[0]
    q2a, q2b = a.qp(), b.qp()   # The same channel again.
    b.wish(q2b[0], ga, q2a[0])
    assert b.answer() == (q2b[0], WAITING)
    a.wish(q2a[0], gb, q2b[0])
    assert b.bound() == (q2b[0], q2a[0], ca[0], 1, 1)
    assert a.bound() == (q2a[0], q2b[0], ca[0], 1, 0)
    b.send(packet(DISCONNECT, struct.pack("=II", qb[0], 0)))
    b.wish(qb[0], ga, qa[0])
    assert b.answer() == (qb[0], WAITING)
    assert a.answer() == (qa[0], WAITING)       # It is called back.
    a.wish(qa[0], gb, qb[0])
    assert b.bound()[0] == qb[0] and a.bound()[0] == qa[0]
    b.close()
    m = a.notice(REVOKE)
    assert struct.unpack_from("=II", m[3]) == (ca[0], 0)


def test_travel():
    """A QP goes on in another session: its peer waits for it, and for no
    other with its number."""
    travels = 1
    a, b, qa, qb, ga, _, ca, _ = pair()
    assert a.bound()[2] == b.bound()[2] == ca[0]
    b.send(packet(DISCONNECT, struct.pack("=II", qb[0], 0), flags=travels))
    assert a.bound() == (qa[0], qb[0], 0, 0, 0)
    b.close()
    m = a.notice(REVOKE)
    assert struct.unpack_from("=II", m[3]) == (ca[0], 0)
    c = Endpoint(Place.port2)
    _, qpn, _, row, _ = c.lease(first=qb[0])
    assert qpn == qb[0]
    # As long as it is on its way nothing is missing.
    a.wish(qa[0], c.gid(), qb[0], flags=travels)
    assert a.answer() == (qa[0], WAITING)
    c.set_qp(row, qpn)
    c.wish(qpn, ga, qa[0])
    assert c.answer() == (qpn, WAITING)
    assert a.silent()
    c.wish(qpn, ga, qa[0], flags=travels)
    new = a.channel()[0]
    assert c.channel()[0] == new
    assert a.bound()[:3] == (qa[0], qb[0], new)
    assert c.bound()[:3] == (qb[0], qa[0], new)


def lanes(port):
    out = appctl("pvrdma/channels", port)
    return [int(line.split(" lanes ")[1].split()[0])
            for line in out.splitlines()]


def test_lanes():
    a, b, qa, qb, ga, gb, ca, cb = pair()
    a.bound(), b.bound()
    for n in 1, 2, 3:
        for e in (a, b) if n & 1 else (b, a):   # Both ask, one is first.
            e.want_lane(ca[0], n)
        la, lb = a.lane(), b.lane()
        assert la[:2] == lb[:2] == (ca[0], n), (la, lb)
        assert a.silent() and b.silent()
        ma, mb = (mmap.mmap(x[2], 4096) for x in (la, lb))
        ma[9] = n
        assert mb[9] == n
        try:
            os.ftruncate(la[2], 0)
            raise AssertionError("not sealed")
        except PermissionError:
            pass
    a.want_lane(ca[0], 4)       # There are no more.
    a.want_lane(ca[0] + 1000, 1)
    assert a.silent() and b.silent()
    assert lanes(Place.port1) == [4], lanes(Place.port1)
    a.want_lane(ca[0], 5)
    assert a.is_closed()
    b.close()
    c = Endpoint(Place.port1)         # Loops have none.
    q, r = c.qp(), c.qp()
    c.wish(q[0], ga, r[0])
    assert c.answer() == (q[0], WAITING)
    c.wish(r[0], ga, q[0])
    ch = c.channel()
    c.bound(), c.bound()
    c.want_lane(ch[0], 1)
    assert c.silent()


def test_lanes_restart():
    if not Place.restart:
        return
    a, b, qa, qb, ga, gb, ca, cb = pair()
    a.bound(), b.bound()
    a.want_lane(ca[0], 1)
    la, lb = a.lane(), b.lane()
    restart()
    for e, q in (a, qa), (b, qb):
        assert e.is_closed()
        e.connect()
        e.hello()
        e.resume(q[2])
    # 'b' did not hear of the lane before the agent died.
    ida = a.resume(la[3])[1]
    idb = b.resume(cb[4])[1]
    assert ida == idb and lanes(Place.port1) == [2], lanes(Place.port1)
    b.want_lane(idb, 1)
    la, lb = a.lane(), b.lane()
    assert la[:2] == lb[:2] == (ida, 2), (la, lb)


def test_no_target():
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    qa, qb = a.qp(), b.qp(ERR)
    gb = b.gid()
    a.wish(qa[0], gb, qb[0])
    assert a.answer() == (qa[0], NO_TARGET)
    a.wish(qa[0], gb, 0x777777)
    assert a.answer() == (qa[0], NO_TARGET)
    a.wish(qa[0], b"\xfe\x80" + bytes(13) + b"\x09", qb[0])
    assert a.answer() == (qa[0], NO_TARGET)
    a.wish(qa[0], gb, qb[0], index=30)
    assert a.answer() == (qa[0], REFUSED)


def test_loop():
    a = Endpoint(Place.port1)
    q, g = a.qp(), a.gid()
    a.wish(q[0], g, q[0])
    c = a.channel()
    assert c[1] == 0 and c[2] == 1
    assert a.bound() == (q[0], q[0], c[0], 1, 0)
    q1, q2 = a.qp(), a.qp()
    a.wish(q1[0], g, q2[0])
    assert a.answer() == (q1[0], WAITING)
    a.wish(q2[0], g, q1[0])
    assert a.bound() == (q1[0], q2[0], c[0], 1, 0)
    assert a.bound() == (q2[0], q1[0], c[0], 1, 1)


def test_lease():
    a = Endpoint(Place.port1)
    _, first, count, row, _ = a.lease(count=1000)
    assert count == 256
    b = Endpoint(Place.port1)
    try:
        b.lease(first=first + 3)
        raise AssertionError("taken twice")
    except OSError as e:
        assert e.errno == 98, e
    a.send(packet(RELEASE, struct.pack("=IIII", QP, first, 0, 0)))
    _, again, _, _, _ = a.lease()
    assert again != first
    for kind in (CQ, MR):
        assert a.lease(kind, count=10)[2] == 10
        a.send(packet(RELEASE, struct.pack("=IIII", kind, 0, 10, 0)))
    for bad in ((0, 0, 1), (QP, 0xffffff, 1), (QP, 1, 1), (QP, 0, 0),
                (9, 0, 1), (QP, 0xfffffe, 2)):
        try:
            a.lease(*bad)
            raise AssertionError(bad)
        except OSError as e:
            assert e.errno == 22, (bad, e)
    got = 0
    try:
        while True:
            got += a.lease(count=256)[2]
    except OSError as e:
        assert e.errno == 12, e
    assert 16000 <= got < 16384, got


def test_malformed():
    good = Endpoint(Place.port1)
    ok = struct.pack("=II", 1, 0)
    bad = [b"x", bytes(16), packet(99), packet(HELLO, xid=1),
           packet(ATTRS), packet(ATTRS, xid=1, size=99),
           packet(CHANNEL, bytes(400)), packet(CONNECT, bytes(39)),
           packet(DISCONNECT, ok), packet(CONNECT, bytes(36)),
           packet(RELEASE, struct.pack("=IIII", QP, 5, 0, 0)),
           packet(RELEASE, struct.pack("=IIII", MR, 0, 5, 0)),
           packet(RELEASE, bytes(16)), os.urandom(2048), os.urandom(3000),
           packet(LEASE, bytes(16), xid=0),
           struct.pack("=IHHII", 16, ATTRS, 0, 1, 5)]
    for b in bad:
        e = Endpoint(Place.port1)
        e.send(b)
        assert e.is_closed(), b[:40]
    e = Endpoint(Place.port1, hello=False)
    e.send(packet(ATTRS, xid=1))
    assert e.is_closed()
    e = Endpoint(Place.port1)
    e.send(packet(ATTRS, xid=1), [0, 1])
    assert e.is_closed()
    e = Endpoint(Place.port1)
    e.send(packet(ATTRS, xid=1), list(range(3)) * 20)
    assert e.is_closed()
    e = Endpoint(Place.port1)
    fd = os.pidfd_open(os.getpid())
    e.send(packet(HELLO, e.hello_body(), 7), [fd])
    assert e.is_closed()
    assert good.gid()


def test_hello_refused():
    for fd, body, want in ((os.pidfd_open(1), {}, 1),
                           (os.open("/dev/null", os.O_RDONLY), {}, 1),
                           (os.pidfd_open(os.getpid()), {"magic": 1}, 71),
                           (os.pidfd_open(os.getpid()),
                            {"low": 90, "high": 99}, 93)):
        e = Endpoint(Place.port1, hello=False)
        m = e.call(HELLO, e.hello_body(**body), [fd])
        assert m[2] == want, (m, want)
        assert e.is_closed()


def test_half_open():
    idle = [Endpoint(Place.port1, hello=False) for _ in range(20)]
    assert Endpoint(Place.port1).gid()
    del idle


def test_flood():
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    a.sock.setblocking(False)
    sent = 0
    for i in range(200000):
        try:
            a.sock.send(packet(ATTRS, xid=i + 1))
            sent += 1
        except BlockingIOError:
            break
    start = time.time()
    assert b.gid()
    assert time.time() - start < 1
    for i in range(sent):
        assert a.recv()[1] == i + 1


def test_pins():
    """All sessions of a port see what each has pinned, while it lives."""
    def slot(of, seen_by):
        """Whose it is, and how many bytes are pinned."""
        return struct.unpack_from("=I4xQ", seen_by.pins, 16 + 16 * of.slot)

    a, b = Endpoint(Place.port1), Endpoint(Place.port1)
    other = Endpoint(Place.port2)
    read, write = os.pipe()
    pid = os.fork()
    if not pid:
        c = Endpoint(Place.port1)
        struct.pack_into("=Q", c.pins, 16 + 16 * c.slot + 8, 1 << 40)
        os.write(write, struct.pack("=II", c.slot, c.id))
        time.sleep(60)
        os._exit(1)
    dead = Endpoint.__new__(Endpoint)
    dead.slot, dead.id = struct.unpack("=II", os.read(read, 8))
    assert len({a.slot, b.slot, dead.slot}) == 3
    assert max(a.slot, b.slot, dead.slot) < struct.unpack_from(
        "=I", a.pins)[0]
    for e in a, b:
        assert slot(a, e) == (a.id, 0) and slot(b, e) == (b.id, 0)
        assert slot(dead, e) == (dead.id, 1 << 40)
    assert slot(other, other) == (other.id, 0)
    assert dead.id not in (slot(e, other)[0] for e in (a, b, dead))
    os.kill(pid, 9)
    os.waitpid(pid, 0)
    wait_for("the slot", lambda: slot(dead, a)[0] == 0)
    new = Endpoint(Place.port1)
    assert new.slot == dead.slot and slot(new, a) == (new.id, 0)


def test_process_end():
    a, b, qa, qb, ga, gb, ca, cb = pair()
    a.bound(), b.bound()
    pid = os.fork()
    if not pid:
        c = Endpoint(Place.port1)
        q = c.qp()
        os.write(2, b"")
        os.kill(os.getpid(), 9)
    os.waitpid(pid, 0)
    assert a.gid() == ga


def test_restart():
    if not Place.restart:
        return
    a, b, qa, qb, ga, gb, ca, cb = pair()
    a.bound(), b.bound()
    mr = a.lease(MR, count=5)[4]
    restart()
    assert a.is_closed() and b.is_closed()
    for e in a, b:
        e.connect()
        e.hello()
    bad = bytearray(qa[2])
    bad[5] ^= 1
    for e, t in ((a, bytes(bad)), (b, qa[2]), (b, ca[4])):
        try:
            e.resume(t)
            raise AssertionError("accepted")
        except OSError as err:
            assert err.errno == 13, err
    r = a.resume(qa[2])
    assert r[:3] == (QP, qa[0], 1), r
    a.set_qp(r[3], qa[0])
    assert a.resume(mr)[:3] == (MR, 0, 5)
    try:
        a.resume(qa[2])
        raise AssertionError("resumed twice")
    except OSError as err:
        assert err.errno == 17, err
    kind, ida, _, _ = a.resume(ca[4])
    assert kind == 0
    a.wish(qa[0], gb, qb[0], channel=ida)
    assert a.silent()
    r = b.resume(qb[2])
    b.set_qp(r[3], qb[0])
    kind, idb, _, _ = b.resume(cb[4])
    assert ida == idb
    b.wish(qb[0], ga, qa[0], channel=idb)
    assert a.silent() and b.silent()
    out = appctl("pvrdma/show")
    assert out.count("memcpy since") == 2, out
    q2a, q2b = a.qp(), b.qp()   # The resumed channel is used again.
    a.wish(q2a[0], gb, q2b[0])
    assert a.answer() == (q2a[0], WAITING)
    b.wish(q2b[0], ga, q2a[0])
    assert a.bound()[2] == ida and b.bound()[2] == ida


if __name__ == "__main__":
    run(globals(), sys.argv)
