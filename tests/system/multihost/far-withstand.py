#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What traffic between hosts withstands.

usage: far-withstand.py TEST...

As far.py.
"""
import contextlib
import ctypes
import errno
import os
import re
import select
import signal
import socket
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, scaled, wait_for  # noqa: E402
from far import (  # noqa: E402
    FULL, channel_of, ended, endpoint, exact_meanwhile, exact_over, kill,
    limit_descriptors, pair, path_of, peer, pid_of, processor_time, relay_of,
    restart, rundir, test_link_cut_for_good, wait_for_traffic)
from held_sockets import sockets_of, streams_of     # noqa: E402
from port_client import lingering       # noqa: E402
from verbs_peer import (                                      # noqa: E402
    RETRY_EXC, SUCCESS, Mix, Peer, Stream, connect, join, talk, talk_alike)

SANDBOX = os.environ["PVRDMA_SANDBOX"]
PASSRIGHTS = 83                         # SO_PASSRIGHTS
SNDBUF = socket.SOL_SOCKET, socket.SO_SNDBUF
LIBC = ctypes.CDLL(None, use_errno=True)
MANY = 50
H2_HOLDS = "host h2 holds port h2p2"


def test_same_numbers():
    """Two ports have the same QP numbers and keys."""
    peers = [peer(port) for port in ("h1p1", "h1p2", "h2p1", "h2p1")]
    x, y, a, b = peers
    talk_alike(((a, x), (b, y)))
    assert path_of("h1").count("tcp since") == 2, path_of("h1")
    for each in peers:
        each.kill()


def test_many_streams():
    """So many at once that they could be taken for strangers."""
    b = endpoint("h2p1", "h2")
    ends = [endpoint("h1p1", "h1") for _ in range(MANY)]
    pairs = [(a, a.qp()[0], b.qp()[0]) for a in ends]
    for a, qa, qb in pairs:
        a.wish(qa, b.gid(), qb)
    agent = pid_of("h2", "ovs-pvrdmad")
    os.kill(agent, signal.SIGSTOP)      # It hears of all in one go.
    gid = ends[0].gid()
    for _, qa, qb in pairs:
        b.wish(qb, gid, qa)
    os.kill(agent, signal.SIGCONT)
    for a in ends:
        assert channel_of(a)
    with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as f:
        assert "no stream" not in f.read()
    for each in b, *ends:
        each.close()


def kill_server(folder):
    """Kills the database server of that folder of the sandbox."""
    with open("%s/%s/pvrdma-db.pid" % (SANDBOX, folder),
              encoding="ascii") as f:
        pid = int(f.read())
    os.kill(pid, signal.SIGKILL)
    wait_for("the server's end", lambda: ended(pid))


def start_server(folder):
    with open("server.restart", "ab") as log:
        subprocess.Popen([os.path.join(SANDBOX, folder, "pvrdma-db.start")],
                         stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def writes(port):
    """Does what a host writes reach the cluster database?"""
    on(port[:2], "ovs-vsctl", "--may-exist", "add-port", "dvs0", port, "--",
       "set", "Interface", port, "type=pvrdma")
    wait_for(port + " in the cluster", lambda: subprocess.run(
        ["pvrdma-ctl", "--timeout=10", "--bare", "--columns=port", "find",
         "Port_Binding", "port=" + port], check=False, capture_output=True,
        text=True).stdout.strip() == port, 60)


def test_own_database_dies():
    """A host's own database server, which has its ports."""
    exact_over(lambda: restart("h1", "ovsdb-server"))
    writes("h1p9")


def test_database_dies():
    """The cluster's database server is killed, and comes back."""
    def event():
        kill_server(".")
        a, b, qa, qb = pair()           # Nobody needs it for this.
        talk(a, qa, b, qb)
        start_server(".")
    exact_over(event)
    writes("h1p9")


def test_database_stays_away():
    """Agents that have something to write wait for it without haste, and do
    not put together meanwhile what they would write."""
    def attempts():
        return sum(int(on(host, "ovs-appctl", "-t", "ovs-pvrdmad",
                          "coverage/read-counter", "txn_" + end))
                   for host in ("h1", "h2") for end in (
                       "incomplete", "try_again", "unchanged", "success"))

    agents = [pid_of(host, "ovs-pvrdmad") for host in ("h1", "h2")]
    kill_server(".")
    for host in "h1", "h2":
        on(host, "ovs-vsctl", "set", "Interface", host + "p1",
           "options:ip=10.9.0." + host[1])
    time.sleep(0.5)
    before = [processor_time(agent) for agent in agents]
    attempts_before = attempts()
    time.sleep(3)
    took = [processor_time(agent) - b for agent, b in zip(agents, before)]
    n = attempts() - attempts_before
    start_server(".")
    assert max(took) < 1, took
    assert n < 5, n
    writes("h1p9")


def test_long_name():
    """An agent that restarts knows hosts again, however long their names."""
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:system-id=" + "h2" * 50)
    wait_for("the new name", lambda: ctl(
        "--bare", "--columns=host", "find", "Port_Binding",
        "port=h2p1").startswith("h2h2"))
    exact_over(lambda: restart("h1", "ovs-pvrdmad"))


def test_leader_dies():
    """The leader of three servers is killed."""
    def event():
        leader = next(h for h in ("h1", "h2", "h3") if "Role: leader" in on(
            h, "pvrdma-cluster", "status"))
        kill_server(leader)
        writes("h1p9")                  # The others go on.
        start_server(leader)
    exact_over(event)
    writes("h2p9")


def test_bursts():
    """Large messages arrive as they were, also if their stream breaks."""
    size = 4000001
    os.environ.update(PVRDMA_PEER_SIZE=str(size), PVRDMA_PEER_TIMEOUT="18")
    a, b = peer("h1p1"), peer("h2p1")
    qa, qb = connect(a, b, size)
    talk(b, qb, a, qa, 9, size)         # Bursts begin after 32 MiB one way.
    [own] = [s for s in sockets_of(a.pid) if s.family == socket.AF_INET]
    os.kill(b.pid, signal.SIGSTOP)
    stream = Stream(a, qa, b, qb, size, seconds=1)
    wait_for("a full socket", lambda: not select.select([], [own], [], 0)[1])
    own.shutdown(socket.SHUT_RDWR)
    os.kill(b.pid, signal.SIGCONT)
    stream.end_exact()


def test_peer_in_error():
    """Who connects again to a QP that failed meanwhile hears of it."""
    os.environ["PVRDMA_PEER_TIMEOUT"] = "14"    # Half a second in all.
    for one, other in ("h1p1", "h2p1"), ("h2p1", "h1p1"):
        a, b = peer(one), peer(other)
        qa, qb = a("qp"), b("qp")
        join(a, qa, b, qb)
        talk(a, qa["qp"], b, qb["qp"])
        b("fail", qb["qp"])
        a("reset", qa["qp"])
        a("connect", qa["qp"], qb["qpn"], qb["gid"])
        sent = a("send", qa["qp"], 1, 8, 20000)
        assert sent["status"] == RETRY_EXC, sent


def test_peer_stops_reading():
    """Slow is not dead: past any retry budget it goes on."""
    a, b, qa, qb = pair()               # A budget of half a second.
    c, d = peer("h2p2"), peer("h1p2")
    qc, qd = connect(c, d)
    mixes = Mix(a, qa, b, qb, seconds=6), Mix(c, qc, d, qd, seconds=6)
    wait_for_traffic(a, c)
    for stopped in b, d:
        os.kill(stopped.pid, signal.SIGSTOP)
    time.sleep(2.5)
    for stopped in b, d:
        os.kill(stopped.pid, signal.SIGCONT)
    for mix in mixes:
        mix.end_exact()


def sockets_at(guest):
    """The sockets that a guest has, as the kernel names them."""
    fds = "/proc/%d/fd/" % guest.pid
    links = {os.readlink(fds + name) for name in os.listdir(fds)}
    return {link for link in links if link.startswith("socket:")}


def relays_time():
    """The processor time of both hosts' relays, in seconds."""
    return sum(processor_time(relay_of(host)) for host in ("h1", "h2"))


@contextlib.contextmanager
def stopped(*guests):
    """They do not run during the body, in which relays have nothing to do but
    to fill what is between them."""
    for guest in guests:
        os.kill(guest.pid, signal.SIGSTOP)
    before, started = relays_time(), time.monotonic()
    yield
    took, lasted = relays_time() - before, time.monotonic() - started
    for guest in guests:
        os.kill(guest.pid, signal.SIGCONT)
    print("relays took %.2f of %.2f s" % (took, lasted))
    assert took < lasted / 4, (took, lasted)


def fill(stream):
    """Sends until nobody takes any more."""
    with contextlib.suppress(TimeoutError):
        stream.settimeout(0.3)
        while True:
            stream.send(bytes(100))


def test_readers_stop_for_long():
    """Streams to those who read nothing for longer than TCP_USER_TIMEOUT stay,
    relayed (h2p1) or not."""
    size, seconds = 65536, 30 if FULL else 8
    on("h2", "sysctl", "-w", "net.ipv4.tcp_rmem=4096 65536 262144")
    set_trust("none")
    pairs = [(peer("h1" + port), peer("h2" + port)) for port in ("p1", "p2")]
    streams = []
    for a, b in pairs:
        qa, qb = connect(a, b, size)
        talk(a, qa, b, qb, size=size)
        streams.append(Stream(a, qa, b, qb, size, seconds=seconds + 2))
    wait_for_traffic(*(a for a, _ in pairs))
    before = [sockets_at(a) for a, _ in pairs]
    with stopped(*(b for _, b in pairs)):
        time.sleep(seconds)
    for stream in streams:
        sent, got = stream.end()
        assert sent["status"] == got["status"] == SUCCESS, (sent, got)
        assert sent["done"] == got["done"] and not got["bad"], (sent, got)
    for (a, _), sockets in zip(pairs, before):
        assert sockets <= sockets_at(a), (sockets, sockets_at(a))
    # A guest that means harm: many small pieces, and the end.
    a, b = pairs[0]
    stream = next(s for s in sockets_of(a.pid)
                  if s.type & 15 == socket.SOCK_STREAM)
    with stopped(a, b):
        fill(stream)
        time.sleep(1)
        stream.shutdown(socket.SHUT_RDWR)
        time.sleep(1)


def test_relays_notice_silence():
    """Endpoints behind relays cannot see that the network is gone."""
    set_trust("none")
    set_trust("none", ("h1p2", "h2p2"))
    test_link_cut_for_good()


def dead_s():
    return int(os.environ["PVRDMA_DEAD_MS"]) / 1000


def say_up(host, daemon):
    """The port was up there when the agent ended."""
    kill(host, daemon)
    row = ctl("--bare", "--columns=_uuid", "find", "Port_Binding",
              "port=h2p2", "host=" + host).strip()
    ctl("set", "Port_Binding", row, "up=true")


def lose_sight():
    """The agents do not hear each other, but both hosts live: nobody takes the
    other's port."""
    on("h2", "ip", "route", "add", "blackhole", "10.1.0.1")
    try:
        wait_for("silence", lambda: "does not answer" in trace("h2p1"))
        time.sleep(1.3 * dead_s())
        assert "it does not answer" in trace("h2p1")
        assert H2_HOLDS in on("h1", "ovs-vsctl", "get", "Interface", "h2p2",
                              "status")
        # Nor keeps it, should an earlier agent have had it.
        restart("h1", "ovs-pvrdmad", say_up)
        wait_for("h1's loss", lambda: H2_HOLDS in path_of("h1"),
                 0.8 * dead_s(), scale=False)
    finally:
        on("h2", "ip", "route", "del", "blackhole", "10.1.0.1")
    wait_for("the connection", lambda: "verdict: tcp" in trace("h2p1"))


def trace(target):
    return on("h1", "ovs-appctl", "pvrdma/trace", "h1p1", target, check=False)


def test_host_goes():
    """All of a host is gone in mid-transfer; another that has a port of its
    takes that over."""
    on("h1", "ovs-vsctl", "add-port", "dvs0", "h2p2", "--", "set",
       "Interface", "h2p2", "type=pvrdma")
    wait_for("h2's claim", lambda: H2_HOLDS in on(
        "h1", "ovs-vsctl", "get", "Interface", "h2p2", "status"))
    lose_sight()
    # Another has an address of its, and no port.
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1", "options:ip=10.9.9.9")
    wait_for("the address", lambda: "10.9.9.9" in on(
        "h2", "ovs-appctl", "pvrdma/show", "h2p1"))
    on("h3", "ovs-vsctl", "set", "Interface", "h3p2", "options:ip=10.9.9.9")
    wait_for("h2's claim", lambda: "port h2p1 of host h2 has gid" in on(
        "h3", "ovs-vsctl", "get", "Interface", "h3p2", "status"))
    a, b, qa, qb = pair()
    with exact_meanwhile("h1p1", "h3p1"):       # Who has no part in it.
        Mix(a, qa, b, qb, seconds=60)
        wait_for_traffic(a)
        subprocess.run(["host-kill", "h2"], check=True)
        sent = a.answer(60)
    assert sent["status"] == RETRY_EXC and not sent["wrong"], sent
    assert b.process.wait(scaled(20)) == -signal.SIGKILL
    wait_for("h2p2 on h1", lambda: "memcpy" in trace("h2p2"))
    wait_for("h3p2", lambda: "verdict: tcp" in trace("10.9.9.9"))
    b = Peer("h2p2", ["on", "h1", "pvrdma-run", "--port", "h2p2", "--"])
    # Who never asked for it has no such time to wait.
    os.environ["PVRDMA_PEER_TIMEOUT"] = "18"    # Eight seconds in all.
    a, started = peer("h3p1"), time.monotonic()
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    assert time.monotonic() - started < dead_s()
    # An agent that never reached it keeps the port, and says why.
    c = peer("h1p1")
    qc, qb = connect(c, b)
    mix = Mix(c, qc, b, qb, seconds=60)
    restart("h1", "ovs-pvrdmad")
    wait_for("the reason", lambda: re.search(
        "h2: it does not answer .ovs-pvrdmad must run", trace("h2p1")))
    time.sleep(1)
    assert "memcpy" in trace("h2p2")
    # Nor does it look for what h3 has had since at h2.
    assert "verdict: tcp" in trace("10.9.9.9") and "h3p2" in trace("10.9.9.9")
    mix.stop()
    mix.end_exact()


# --- What a guest was handed ---

def test_peer_sends_garbage():
    """What is no message ends the channel of who sent it, for good; the next
    one is as good as new."""
    a, b, qa, qb = pair()
    c, d = peer("h2p2"), peer("h1p2")
    qc, qd = connect(c, d)
    mix = Mix(c, qc, d, qd, seconds=60)
    talk(a, qa, b, qb)
    for s in sockets_of(a.pid):
        if s.family == socket.AF_INET:
            s.send(b"\x42" * 64)
    wait_for("the channel's end", lambda: "no message" in on(
        "h2", "ovs-appctl", "pvrdma/history"))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    mix.stop()
    mix.end_exact()


def tries(s, host):
    """What a holder of 's' who means harm gets done: a list of words."""
    done = []
    unspec = (ctypes.c_uint16 * 8)()    # A sockaddr: AF_UNSPEC.
    inet = bytearray(16)
    inet[0:2] = socket.AF_INET.to_bytes(2, sys.byteorder)
    inet[2:8] = (6646).to_bytes(2, "big") + socket.inet_aton(host)
    buffer = (ctypes.c_char * 16).from_buffer(inet)
    anywhere = (ctypes.c_char * 16).from_buffer(
        bytearray(inet[:2] + bytes(14)))
    name = (ctypes.c_char * 16).from_buffer(bytearray(
        socket.AF_UNIX.to_bytes(2, sys.byteorder) + b"\0" + os.urandom(13)))
    if s.family == socket.AF_UNIX and s.type & socket.SOCK_SEQPACKET \
            == socket.SOCK_SEQPACKET:
        return done                     # The port's own, which it opened.
    if s.family == socket.AF_INET:
        s.setblocking(True)             # Its holder's traffic suffers.
    fd = s.fileno()
    if not LIBC.connect(fd, unspec, 16):
        done.append("unspec")
    if not LIBC.bind(fd, anywhere, 16):
        done.append("bind")
    if not LIBC.bind(fd, name, 16):     # A name of the host's.
        done.append("name")
    if not LIBC.listen(fd, 5):
        done.append("listen")
    elif not LIBC.connect(fd, buffer, 16):
        done.append("connect")
    return done


def set_trust(trust, ports=("h1p1", "h2p1")):
    for port in ports:
        on(port[:2], "ovs-vsctl", "set", "Interface", port,
           "options:trust=" + trust)


def holds_tcp(guest):
    return any(s.family == socket.AF_INET for s in sockets_of(guest.pid))


def test_untrusted_holds():
    """connect(AF_UNSPEC), bind and listen on what a guest was handed."""
    database = "10.1.0.254"
    # Who is trusted could: the test sees what it is to see.
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    done = [word for s in sockets_of(a.pid) if s.family == socket.AF_INET
            for word in tries(s, database)]
    assert "unspec" in done and ("listen" in done or "connect" in done), done
    a.kill()
    b.kill()
    set_trust("none")
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    mix = Mix(a, qa, b, qb, seconds=60)
    for each in a, b:
        for s in sockets_of(each.pid):
            assert s.family == socket.AF_UNIX, s
            assert not tries(s, database), s
    with socket.socket(socket.AF_UNIX) as plain:        # See relay.c.
        plain.setsockopt(*SNDBUF, 1 << 20)
        stream, = streams_of(a.pid)
        with stream:
            assert stream.getsockopt(*SNDBUF) >= plain.getsockopt(*SNDBUF)
    for trust in "host", "none":        # It counts for live QPs, too.
        set_trust(trust)
        wait_for("streams for trust=" + trust, lambda trust=trust: all(
            holds_tcp(each) == (trust == "host") for each in (a, b)))
        assert ("tcp (relayed)" in path_of("h1")) == (trust == "none")
    restart("h2", "ovs-pvrdmad")        # Its next agent has handed over none.
    wait_for("the QP's return", lambda: "tcp (relayed)" in path_of("h2"))
    set_trust("host", ["h2p1"])
    wait_for("one other stream", lambda: holds_tcp(b))
    assert not holds_tcp(a)

    def change(host, daemon):
        kill(host, daemon)
        set_trust("none", ["h2p1"])     # Nobody sees it.
    restart("h2", "ovs-pvrdmad", change)
    wait_for("a relay's stream again", lambda: not holds_tcp(b))
    mix.stop()
    mix.end_exact()                     # It did not even notice.
    talk(a, qa, b, qb)


def test_relay_held_up():
    """A guest sends the relay sockets whose last close() takes long."""
    a, b, c, d = (peer(port) for port in ("h1p1", "h2p1", "h1p2", "h2p2"))
    set_trust("none", ("h1p1", "h2p1", "h1p2", "h2p2"))
    (qa, qb), (qc, qd) = connect(a, b), connect(c, d)
    talk(a, qa, b, qb)
    talk(c, qc, d, qd)
    stream, = streams_of(a.pid)
    relay = relay_of("h1")
    try:
        stream.setsockopt(socket.SOL_SOCKET, PASSRIGHTS, 1)
        with contextlib.suppress(PermissionError):
            socket.send_fds(stream, [b"x"], [0])
            raise AssertionError("the relay takes descriptors")
        for s in streams_of(relay):     # As on a kernel that cannot refuse.
            s.setsockopt(socket.SOL_SOCKET, PASSRIGHTS, 1)
    except OSError as e:
        assert e.errno == errno.ENOPROTOOPT, e
    some = [lingering() for _ in range(50)]
    os.kill(relay, signal.SIGSTOP)      # Its close() has to be the last.
    for s, _ in some:
        socket.send_fds(stream, [b"x"], [s.fileno()])
        s.close()
    os.kill(relay, signal.SIGCONT)
    started = time.monotonic()
    talk(c, qc, d, qd)
    took = time.monotonic() - started
    assert took < 5, took


def test_relay_lacks_descriptors():
    """It keeps none that are of no use, and does not spin for want of one."""
    set_trust("none")
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    relay, path = relay_of("h1"), rundir("h1") + "/pvrdma-relay.sock"
    n = len(os.listdir("/proc/%d/fd" % relay))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent:
        agent.connect(path)
        for _ in range(9):
            socket.send_fds(agent, [b"x"], [0])         # Half a pair.
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent:
        wait_for("the relay", lambda: len(os.listdir(
            "/proc/%d/fd" % relay)) == n - 1)           # It has no agent.
        limit_descriptors(relay, 3)
        agent.connect(path)
        before = processor_time(relay)
        time.sleep(1)
        assert processor_time(relay) - before < 0.3
        limit_descriptors(relay, 1024)
        talk(a, qa, b, qb)


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
