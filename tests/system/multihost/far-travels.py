#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""One end of a live QP pair goes on in another process, and on another host.

usage: far-travels.py TEST...

Runs in a sandbox with the hosts h1 and h2.  What travels is
tests/programs/verbs-traveller.c; its peers are ordinary verbs programs, or
travellers as well.
"""
import os
import re
import signal
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import on, run_tests, scaled, wait_for  # noqa: E402
from far import (  # noqa: E402
    channel_of, endpoint, move_port, path_of, peer, pid_of, rundir,
    wait_for_traffic, wait_until_free)
from port_client import DISCONNECT, packet                       # noqa: E402
from verbs_peer import (                                         # noqa: E402
    SUCCESS, Mix, Peer, check_prefix, connect)

SECONDS = scaled(100)           # At most.
TRAVELS = 1                     # PORT_DISCONNECT_TRAVELS


class Traveller(Peer):
    """Lives on 'host', for now."""

    def __init__(self, port, host):
        self.host, self.n_outstanding = host, 0
        self.file = os.path.abspath("luggage-%d" % id(self))
        super().__init__(port, [])

    def run(self, _):
        super().run(["on", self.host, os.environ["PVRDMA_TRAVELLER"],
                     "%s/pvrdma/%s" % (rundir(self.host), self.port)])

    def freeze(self):
        went = self("freeze", self.file)
        self.process.wait(scaled(20))
        self.n_outstanding += went["outstanding"]

    def thaw(self, host):
        self.host = host
        self.process.stdin.close()
        self.process.stdout.close()
        self.run(None)
        self("thaw", self.file)
        os.unlink(self.file)


class Both:
    """What tests/programs/mix.h has, both ways at once."""

    def __init__(self, a, b, size=4096, seconds=SECONDS):
        self.ends, self.size = (a, b), size
        connect(a, b, size)
        targets = [e("target", 0) for e in self.ends]
        for e, target in zip(self.ends, reversed(targets)):
            e.start("both", 0, size, seconds * 1000, target["addr"],
                    target["rkey"])

    def stop(self):
        for e in self.ends:
            e.start("enough")

    def end_exact(self):
        ends = [e.answer() for e in self.ends]
        for e, it, other in zip(self.ends, ends, reversed(ends)):
            held = e("verify", 0, other["writes"], self.size)
            print(it, held)
            assert it["status"] == SUCCESS and not it["bad"], it
            assert it["done"] == other["sends"] > 0, ends
            assert not it["wrong"] and not held["bad"], (it, held)
            assert held["counter"] == other["adds"] > 0, (held, ends)

    def end_failed(self):
        """Each end's requests failed past the retry budget, as Mix has it."""
        ends = [e.answer(90) for e in self.ends]
        for e, it, other in zip(self.ends, ends, reversed(ends)):
            assert not it["wrong"] and not it["bad"], it
            check_prefix(e, 0, self.size, other, it["done"],
                         e("verify", 0, 0, self.size)["counter"])


def n_pairs(path):
    """How many QPs of h1's other ports are on that path to h2p1?"""
    return len(re.findall(r"\(h2p1\) +%s.* since" % (path or "(memcpy|tcp)"),
                          path_of("h1")))


def test_travels():
    """To another process, to another host, there to another process, and
    back; all the time with what was sent and is not acknowledged yet."""
    os.environ["PVRDMA_PEER_TIMEOUT"] = "18"
    a, other = peer("h1p1"), Traveller("h1p2", "h1")
    moving = takes, both = Traveller("h2p1", "h2"), Traveller("h2p1", "h2")
    qa, qt = connect(a, takes)
    traffic = Mix(a, qa, takes, qt, seconds=SECONDS), Both(other, both)
    started = time.monotonic()
    for host, path in ("h2", "tcp"), ("h1", "memcpy"), ("h1", "memcpy"), \
            ("h2", "tcp"):
        wait_for("both pairs", lambda: n_pairs("") == 2)
        source = takes.host
        for each in moving:
            each.freeze()
        if host != source:
            move_port("h2p1", source, host)
        wait_for("h2p1 on " + host, lambda: on(
            host, "ovs-appctl", "pvrdma/show", "h2p1", check=False))
        if host == source:              # And its peer, on another occasion.
            other.freeze()
            other.thaw("h1")
        for each in moving:
            each.thaw(host)
        wait_for("path " + path, lambda path=path: n_pairs(path) == 2)
    print("moved within %.1f s" % (time.monotonic() - started))
    for each in traffic:
        each.stop()
    for each in traffic:
        each.end_exact()
    assert other.n_outstanding and both.n_outstanding
    for each in a, other, *moving:
        each.kill()


def test_link_cut_for_good():
    """While both ends of a QP pair have requests under way."""
    for host in "h1", "h2":
        on(host, "ovs-vsctl", "set", "Interface", host + "p1",
           "options:fail-fast=true")
    both = Both(Traveller("h1p1", "h1"), Traveller("h2p1", "h2"))
    wait_for_traffic(*both.ends)
    subprocess.run(["link-cut", "h2"], check=True)
    both.end_failed()
    subprocess.run(["link-restore", "h2"], check=True)


def bound_endpoints(port, host):
    """An endpoint of h1p1, and one of 'port' with its QP, bound to it."""
    a, b = endpoint("h1p1", "h1"), endpoint(port, host)
    (qa, _, _), (qb, _, _) = a.qp(), b.qp()
    a.wish(qa, b.gid(), qb)
    b.wish(qb, a.gid(), qa)
    assert channel_of(a) and channel_of(b)
    return a, b, qb


def leave(b, qb):
    """The QP is to go on elsewhere."""
    b.send(packet(DISCONNECT, struct.pack("=II", qb, 0), flags=TRAVELS))
    b.close()


def loses_port_at_once(port, host, late):
    """A QP of 'port' goes on elsewhere, and its port is gone, before the agent
    of the host 'late' hears of either."""
    a, b, qb = bound_endpoints(port, host)
    agent = pid_of(late, "ovs-pvrdmad")
    os.kill(agent, signal.SIGSTOP)
    try:
        leave(b, qb)
        on(host, "ovs-vsctl", "--no-wait", "del-port", port)
        if host != late:
            wait_until_free(port, host, sync=False)
    finally:
        os.kill(agent, signal.SIGCONT)
    assert channel_of(a) == 0           # It waits.
    a.close()


def test_port_goes_at_once():
    loses_port_at_once("h1p2", "h1", "h1")
    loses_port_at_once("h2p1", "h2", "h1")


def test_agents_stay_connected():
    """Agents do not hang up while there is a channel, but then they do."""
    a, b, qb = bound_endpoints("h2p1", "h2")
    time.sleep(3 * int(os.environ["PVRDMA_WANTED_MS"]) / 1000)
    leave(b, qb)
    assert channel_of(a) == 0           # It was told, and waits.
    a.close()
    for host, other in ("h1", "h2"), ("h2", "h1"):
        wait_for("the end of the connection",
                 lambda host=host, other=other:
                 "host " + other not in path_of(host))
    assert "h2 is not reached, and no traffic goes there" in on(
        "h1", "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/history")


def reset_while_deaf(encap_port):
    """A binding of QPs of h1p1 and h2p1, whose sessions have another one: the
    first host's agent does not hear that the second host's QP is reset.
    Returns the first host's endpoint, and its QP."""
    a, b, _ = bound_endpoints("h2p1", "h2")
    (qa, _, _), (qb, row, _) = a.qp(), b.qp()
    a.wish(qa, b.gid(), qb)
    b.wish(qb, a.gid(), qa)
    assert channel_of(a) and channel_of(b)
    agent = pid_of("h1", "ovs-pvrdmad")
    os.kill(agent, signal.SIGSTOP)
    try:
        on("h2", "ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".",
           "external_ids:pvrdma-encap-port=%d" % encap_port)
        wait_for("silence", lambda: "host h1 not reached" in path_of("h2"))
        b.set_qp(row, qb, 0)            # RESET
        b.send(packet(DISCONNECT, struct.pack("=II", qb, 0)))
        wait_for("its end", lambda: path_of("h2").count(" since ") == 1)
    finally:
        os.kill(agent, signal.SIGCONT)
    return a, b, qa


def test_unbind_is_lost():
    """A QP is reset while the agents cannot hear each other."""
    for host in "h1", "h2":             # Their agents wait for nobody now.
        wait_for("its age", lambda host=host: os.stat(
            rundir(host) + "/ovs-pvrdmad.pid").st_mtime < time.time() - 11)
    a, b, qa = reset_while_deaf(7511)
    wait_for("its end", lambda: re.search(r"qp 0x%x .*unbound" % qa,
                                          path_of("h1")), 10)
    a.close()
    b.close()


def test_binding_is_lost():
    """The first host's agent never hears that the second one has bound."""
    a, b, _ = bound_endpoints("h2p1", "h2")     # They have a channel.
    (qa, _, _), (qb, _, _) = a.qp(), b.qp()
    a.wish(qa, b.gid(), qb)
    gid = a.gid()
    agent = pid_of("h1", "ovs-pvrdmad")
    os.kill(agent, signal.SIGSTOP)
    b.wish(qb, gid, qa)
    # The wish, which is longer than a probe, lies there and is read below.
    wait_for("the wish", lambda: re.search(r"^\d{3,} ", on(
        "h1", "ss", "-Htn", "state", "established", "dst", "10.1.0.2"), re.M))
    on("h2", "ip", "route", "add", "blackhole", "10.1.0.1")
    try:
        os.kill(agent, signal.SIGCONT)
        assert channel_of(b)
        on("h2", "ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".",
           "external_ids:pvrdma-encap-port=7491")   # It connects anew.
        wait_for("silence", lambda: "host h2 not reached" in path_of("h1"))
    finally:
        on("h2", "ip", "route", "del", "blackhole", "10.1.0.1")
    assert channel_of(a)
    a.close()
    b.close()


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
