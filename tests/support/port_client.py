# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An endpoint's side of a port socket, for black-box tests of the agent.

Layouts: lib/wire/port-msg.h.  What a test program needs is in Endpoint,
pair() and run().
"""
import array
import json
import mmap
import os
import select
import socket
import struct
import subprocess
import time

from commands import appctl, run_tests, scaled, vsctl, wait_for

HELLO, ATTRS, LEASE, RESUME = 1, 2, 3, 4
RELEASE, CONNECT, DISCONNECT = 16, 17, 18
CHANNEL, BOUND, ANSWER, REVOKE, CHANGED = 32, 33, 34, 35, 36
WANT_LANE, LANE = 24, 40
RESOLVE, RESOLVED, PEER_GIDS, RATE = 19, 37, 38, 44
VERSION = 4
WAITING, NO_TARGET, REFUSED = 1, 2, 3
MAGIC = 0x50565244
QP, CQ, MR = 1, 2, 3
RTR, ERR = 2, 6
PINS_SIZE = 1 << 20         # lib/wire/pins.h: 16 bytes, and 16 a slot.


def packet(kind, body=b"", xid=0, size=None, flags=0):
    size = 16 + len(body) if size is None else size
    return struct.pack("=IHHII", size, kind, flags, xid, 0) + body


class Closed(Exception):
    pass


class Place:
    """Where to: run() fills it."""
    rundir = port1 = port2 = restart = None


class Endpoint:
    def __init__(self, port, hello=True):
        self.path = "%s/pvrdma/%s/sock" % (Place.rundir, port)
        self.connect()
        self.xid = 0
        self.notices = []
        self.last_flags = {}    # Of the last header of each type.
        self.skip_gids = True   # Tests of RC do not look at these.
        if hello:
            self.hello()

    def connect(self):
        for _ in range(scaled(100)):
            self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            try:
                self.sock.connect(self.path)
                break
            except OSError:
                time.sleep(0.05)
        self.sock.settimeout(scaled(5))

    def send(self, data, fds=()):
        anc = [(socket.SOL_SOCKET, socket.SCM_RIGHTS,
                array.array("i", fds))] if fds else []
        self.sock.sendmsg([data], anc)

    def recv(self, timeout=5):
        while True:
            m = self.recv_any(timeout)
            if not self.skips(m):
                return m

    def skips(self, m):
        if m[0] == RATE:
            for fd in m[4]:
                os.close(fd)
        return m[0] == RATE or (m[0] == PEER_GIDS and self.skip_gids)

    def recv_any(self, timeout):
        self.sock.settimeout(scaled(timeout))
        try:
            data, anc, _, _ = self.sock.recvmsg(4096, 256)
        except ConnectionResetError:
            raise Closed()
        if not data:
            raise Closed()
        fds = array.array("i")
        for level, kind, d in anc:
            fds.frombytes(d[:len(d) - len(d) % 4])
        size, kind, flags, xid, status = struct.unpack_from("=IHHII", data)
        self.last_flags[kind] = flags
        assert size == len(data)
        return kind, xid, status, data[16:], list(fds)

    def call(self, kind, body=b"", fds=()):
        self.xid += 1
        self.send(packet(kind, body, self.xid), fds)
        while True:
            m = self.recv()
            if m[1] == self.xid:
                return m
            self.notices.append(m)

    def notice(self, want=None, timeout=5):
        m = self.notices.pop(0) if self.notices else self.recv(timeout)
        assert m[1] == 0, m
        assert want is None or m[0] == want, "got %d not %d" % (m[0], want)
        return m

    def silent(self, seconds=0.15):
        while (not self.notices
               and select.select([self.sock], [], [], seconds)[0]):
            m = self.recv_any(5)
            if not self.skips(m):
                self.notices.append(m)
        return not self.notices

    def hello_body(self, magic=MAGIC, low=VERSION, high=VERSION):
        return struct.pack("=IHH16s", magic, low, high, b"agent-client")

    def hello(self):
        fd = os.pidfd_open(os.getpid())
        m = self.call(HELLO, self.hello_body(), [fd])
        os.close(fd)
        assert m[2] == 0, os.strerror(m[2])
        (_, _, self.slot, self.id, self.rows, self.ns) = struct.unpack(
            "=IHHIIQ", m[3])
        self.page = mmap.mmap(m[4][0], 0)
        self.pins = mmap.mmap(m[4][1], PINS_SIZE)
        for fd in m[4]:
            os.close(fd)

    def gid(self, i=0):
        m = self.call(ATTRS)
        # hdr is cut off: names 128, mac 6, vlan 2, guid 8, then 4 + 40.
        off = 128 + 6 + 2 + 8 + 4 + 4 * 10
        return m[3][off + 24 * i:off + 24 * i + 16]

    def lease(self, kind=QP, first=0, count=1):
        m = self.call(LEASE, struct.pack("=IIII", kind, first, count, 0))
        if m[2]:
            raise OSError(m[2], os.strerror(m[2]))
        return struct.unpack_from("=IIII", m[3]) + (m[3][16:],)

    def resume(self, ticket):
        m = self.call(RESUME, ticket)
        if m[2]:
            raise OSError(m[2], os.strerror(m[2]))
        return struct.unpack_from("=IIII", m[3])

    def set_qp(self, row, qpn, state=RTR, kind=2):
        struct.pack_into("=I", self.page, 4096 + 64 * row,
                         qpn | state << 24 | kind << 28)

    def wish(self, qpn, gid, peer, channel=0, index=0, kind=2, flags=0):
        self.send(packet(CONNECT, struct.pack("=II16sIB3xI", qpn, peer, gid,
                                              index, kind, channel),
                         flags=flags))

    def answer(self):
        m = self.notice(ANSWER)
        return struct.unpack_from("=II", m[3])

    def channel(self):
        m = self.notice(CHANNEL)
        assert len(m[4]) == 2       # No pidfd: it opens the peer's files.
        c, path, side, loop = struct.unpack_from("=IBBB", m[3])
        return c, side, loop, m[4], m[3][32 + 64:]

    def want_lane(self, channel, n_lanes):
        self.send(packet(WANT_LANE, struct.pack("=II", channel, n_lanes)))

    def lane(self):
        m = self.notice(LANE)
        assert len(m[4]) == 1
        c, lane, size = struct.unpack_from("=IIQ", m[3])
        assert os.fstat(m[4][0]).st_size == size
        return c, lane, m[4][0], m[3][24:]

    def bound(self):
        return struct.unpack_from("=IIIBB", self.notice(BOUND)[3])

    def qp(self, state=RTR):
        _, qpn, _, row, ticket = self.lease()
        self.set_qp(row, qpn, state)
        return qpn, row, ticket

    def is_closed(self):
        try:
            while True:
                self.recv(2)
        except Closed:
            return True
        except (socket.timeout, TimeoutError):
            return False

    def close(self):
        self.sock.close()


def pair():
    a, b = Endpoint(Place.port1), Endpoint(Place.port2)
    qa, qb = a.qp(), b.qp()
    ga, gb = a.gid(), b.gid()
    a.wish(qa[0], gb, qb[0])
    assert a.answer() == (qa[0], WAITING)
    b.wish(qb[0], ga, qa[0])
    ca, cb = a.channel(), b.channel()
    return a, b, qa, qb, ga, gb, ca, cb


# Datagrams.

def ud_qp(e, state=RTR):
    _, qpn, _, row, ticket = e.lease()
    e.set_qp(row, qpn, state, kind=4)
    return qpn, row, ticket


def resolve(e, qpn, gid, peer, channel=0, index=0):
    e.send(packet(RESOLVE, struct.pack("=II16sII", qpn, peer, gid, index,
                                       channel)))


def skip_to(e, kind):
    """Returns what the next notice of that kind says."""
    while True:
        m = e.notice()
        for fd in m[4]:
            os.close(fd)
        if m[0] == kind:
            return m[3]


def restart():
    """Kills the agent and starts another."""
    subprocess.run(Place.restart, shell=True, check=True,
                   stdout=subprocess.DEVNULL)


def shown(port, command="show"):
    """What the agent shows of a port."""
    return json.loads(appctl("pvrdma/" + command, port, "--format=json"))[0]


def set_options(port, **options):
    """Sets options of a port ("-" for "_"), or removes those that are None,
    and waits until the agent knows.  Needs a port p3."""
    args = []
    for name, value in options.items():
        name = name.replace("_", "-")
        args += (["--", "remove", "Interface", port, "options", name]
                 if value is None else
                 ["--", "set", "Interface", port,
                  "options:%s=%s" % (name, value)])
    # Another port's VLAN, in the same transaction, shows when it is in force.
    set_options.n += 1
    vsctl(*args[1:], "--", "set", "Port", "p3", "tag=%d" % set_options.n)
    wait_for("the port's options",
             lambda: shown("p3")["vlan"] == set_options.n)


set_options.n = 0


def lingering():
    """A TCP socket whose last close() takes ten minutes, as long as the other
    one that is returned lives and reads nothing."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        s = socket.create_connection(server.getsockname())
        reader = server.accept()[0]
    s.setblocking(False)
    try:
        while True:
            s.send(bytes(65536))
    except BlockingIOError:
        pass
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                 struct.pack("ii", 1, 600))
    return s, reader


def fails(error, func, *args, **kwargs):
    """func(...) must raise OSError with 'error'."""
    try:
        func(*args, **kwargs)
    except OSError as e:
        assert e.errno == error, "%s, not %s" % (e, os.strerror(error))
    else:
        raise AssertionError("no error, not " + os.strerror(error))


def run(tests, argv):
    """Runs those of the functions 'tests' (a module's globals) called test_*
    that are named in argv[5:], or all; argv[1:5] are the run directory, two
    ports and the command that restarts the agent."""
    Place.rundir, Place.port1, Place.port2, Place.restart = argv[1:5]
    run_tests(tests, sorted(argv[5:] or [name[5:] for name in tests
                                         if name.startswith("test_")]))
