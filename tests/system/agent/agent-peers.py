#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What verbs programs notice of limits, changes and deaths around them.

usage: agent-peers.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

As agent-abuse.py; the programs are tests/programs/verbs-peer.c.
"""
import os
import signal
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
from commands import appctl, vsctl, wait_for  # noqa: E402
from port_client import Place, restart, run, set_options, shown   # noqa: E402
from verbs_peer import (    # noqa: E402
    RETRY_EXC, SUCCESS, Peer, Stream, connect, talk, talk_alike)

ENOMEM = 12
QPS_ERR = 6
PORT_DOWN, PORT_ACTIVE = 1, 4
WITHIN_S = 5                    # Five times the promise, a second.


def agent_pid():
    return int(open(Place.rundir + "/ovs-pvrdmad.pid").read())


def ended(pid):
    try:
        return open("/proc/%d/stat" % pid).read().rsplit(")")[1][1] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def kill_agent():
    pid = agent_pid()
    os.kill(pid, signal.SIGKILL)
    wait_for("the agent's end", lambda: ended(pid))


def is_idle(port):
    return not shown(port)["sessions"]


def fails_within(peer, q, size=4096):
    """What 'peer' sends must fail in time, and its QP with it."""
    end = peer("send", q, 0, size, 1000 * 3 * WITHIN_S)
    assert end["status"] == RETRY_EXC, end
    assert end["ms"] < 1000 * WITHIN_S, end
    assert peer("state", q)["state"] == QPS_ERR


# Several processes on one port.

def test_four_on_four():
    left = [Peer(Place.port1) for _ in range(4)]
    right = [Peer(Place.port2) for _ in range(4)]
    pairs = [(a, b, connect(a, b)) for a in left for b in right]
    problems = []

    def run_pair(a, qa, b, qb):
        try:
            talk(a, qa, b, qb, n=300)
        except Exception as e:
            problems.append(e)
    # Four at a time, no process twice among them.
    for i in range(4):
        threads = [threading.Thread(target=run_pair,
                                    args=(a, qa, b, qb))
                   for a, b, (qa, qb) in pairs
                   if (left.index(a) + right.index(b)) % 4 == i]
        assert len(threads) == 4
        for t in threads:
            t.start()
        for t in threads:
            t.join()
    assert not problems, problems
    assert shown(Place.port1, "ids")["channels"] == 16
    pids = sorted(s["pid"] for s in shown(Place.port1)["sessions"])
    assert pids == sorted(p.pid for p in left), pids
    for p in left + right:
        p.kill()
    wait_for("no leak", lambda: not shown(Place.port1, "ids")["shm_bytes"])


def test_same_numbers():
    """Two ports have the same QP numbers and keys, and nobody mixes them
    up."""
    x, y = Peer(Place.port1), Peer(Place.port2)
    a, b = Peer(Place.port2), Peer(Place.port1)
    talk_alike(((a, x), (b, y)))
    for p in a, b, x, y:
        p.kill()


def hog(peers, kind, n):
    """All take what they can.  Returns how many each got."""
    got = []
    for p in peers:
        answer = p("get", kind, n)
        assert answer["got"] == n or answer["errno"] == ENOMEM, answer
        got.append(answer["got"])
    return got


def limit_processes(kind, most):
    """Four processes together come up against a limit of 'most'."""
    peers = [Peer(Place.port1) for _ in range(4)]

    # A process that takes one does not take all.
    assert hog(peers, kind, 1) == [1] * 4
    got = hog(peers, kind, 1000)
    assert sum(got) + 4 == most, (kind, got)
    assert hog(peers, kind, 1) == [0] * 4

    # What one gives back the next one gets.
    mine = 1 + got[0]
    peers[0]("put", kind, mine)
    wait_for("what was given back",
             lambda: hog(peers[1:2], kind, 1) == [1])
    assert hog(peers[1:2], kind, 1000) == [mine - 1]

    # And what one leaves behind that is killed.
    peers.pop(1).kill()
    wait_for("its end", lambda: len(shown(Place.port1)["sessions"]) == 3)
    assert sum(hog(peers, kind, 1000)) == mine + 1 + got[1]
    assert hog(peers, kind, 1) == [0] * 3
    for p in peers:
        p.kill()
    wait_for("no session", lambda: is_idle(Place.port1))
    ids = shown(Place.port1, "ids")
    assert not (ids["qps_leased"] or ids["cqs_leased"] or ids["mrs_leased"])


def test_limit_processes():
    for kind, most in ("qp", 20), ("cq", 30), ("mr", 40):
        set_options(Place.port1, max_qp=None, max_cq=None, max_mr=None)
        set_options(Place.port1, **{"max_" + kind: most})
        limit_processes(kind, most)


# Deaths.

def test_parent_killed():
    """kill -9 of a parent whose forked child lives on."""
    a, b = Peer(Place.port1), Peer(Place.port2)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    child = b("fork")["pid"]
    talk(a, qa, b, qb)          # The parent goes on.
    try:
        a.start("send", qa, 0, 4096, 60000)
        b.start("wait", qb, 1000, 4096, 60000)
        assert b.answer()["done"] == 1000
        killed = time.monotonic()
        b.kill()
        end = a.answer()
        assert time.monotonic() - killed < WITHIN_S
        assert end["status"] == RETRY_EXC, end
        os.kill(child, 0)
        wait_for("the session's end", lambda: is_idle(Place.port2))
        c = Peer(Place.port2)
        qa, qc = connect(a, c)
        talk(a, qa, c, qc)
        c.kill()
    finally:
        os.kill(child, signal.SIGKILL)
    a.kill()


def test_killed_without_agent():
    a, b, c = Peer(Place.port1), Peer(Place.port2), Peer(Place.port2)
    qa, qb = connect(a, b)
    qa2, qc = connect(a, c)
    talk(a, qa, b, qb)
    talk(a, qa2, c, qc)
    kill_agent()
    talk(a, qa, b, qb)
    b.kill()
    fails_within(a, qa)
    talk(a, qa2, c, qc)         # Nobody else is touched.
    restart()
    talk(a, qa2, c, qc)
    wait_for("the one channel that is left",
             lambda: shown(Place.port1, "ids")["channels"] == 1)
    d = Peer(Place.port2)
    qa, qd = connect(a, d)
    talk(a, qa, d, qd)
    for p in a, c, d:
        p.kill()
    wait_for("no session", lambda: is_idle(Place.port1))


# Changes under traffic.

def start_traffic(a, b):
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    return qa, qb, Stream(a, qa, b, qb)


def fails_at(change, a, qa, b, qb, stream):
    """The QPs fail in time after 'change', and say so."""
    change()
    start = time.monotonic()
    sent, got = stream.end()
    assert time.monotonic() - start < WITHIN_S
    assert sent["status"] != SUCCESS and sent["done"] > 0, (sent, got)
    assert got["status"] != SUCCESS and got["bad"] == 0, (sent, got)
    assert a("state", qa)["state"] == QPS_ERR
    assert b("state", qb)["state"] == QPS_ERR


def test_vlan_changed():
    a, b = Peer(Place.port1), Peer(Place.port2)
    traffic = start_traffic(a, b)
    fails_at(lambda: vsctl("set", "Port", Place.port1, "tag=9"),
             a, traffic[0], b, traffic[1], traffic[2])
    assert "revoked" in appctl("pvrdma/history")
    qa, qb = connect(a, b)
    fails_within(a, qa)         # No path.
    wait_for("the reason", lambda: "VLAN" in appctl("pvrdma/show").upper())
    vsctl("clear", "Port", Place.port1, "tag")
    wait_for("the VLAN", lambda: not shown(Place.port1)["vlan"])
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    a.kill()
    b.kill()


def test_port_removed():
    a, b = Peer(Place.port1), Peer(Place.port2)
    traffic = start_traffic(a, b)
    fails_at(lambda: vsctl("del-port", Place.port1),
             a, traffic[0], b, traffic[1], traffic[2])
    wait_for("PORT_DOWN", lambda: a("port")["state"] == PORT_DOWN)
    assert b("port")["state"] == PORT_ACTIVE
    assert "port %s removed" % Place.port1 in appctl("pvrdma/history")
    vsctl("add-port", "dvs0", Place.port1, "--", "set", "Interface",
          Place.port1, "type=pvrdma")
    wait_for("the port", lambda: os.path.exists(
        "%s/pvrdma/%s/sock" % (Place.rundir, Place.port1)))
    # The process that was there is back by itself.
    wait_for("PORT_ACTIVE", lambda: a("port")["state"] == PORT_ACTIVE)
    for who in a, Peer(Place.port1):
        qa, qb = connect(who, b)
        talk(who, qa, b, qb)
        who.kill()
    b.kill()


def test_duplicate_gid():
    a, b = Peer(Place.port1), Peer(Place.port2)
    qa, qb = connect(a, b)
    mac = shown(Place.port1)["mac"]
    set_options("p3", mac='"%s"' % mac)
    # p3 is on another VLAN, so far: that is no conflict.
    vsctl("clear", "Port", "p3", "tag")
    wait_for("the conflict", lambda: shown("p3")["state"] == "down")
    assert "give one of them another address" in shown("p3")["reason"]
    wait_for("Interface:status", lambda: "another address" in vsctl(
        "get", "Interface", "p3", "status"))
    wait_for("link_state", lambda: "down" in vsctl(
        "get", "Interface", "p3", "link_state"))
    assert Peer("p3")("port")["state"] == PORT_DOWN
    talk(a, qa, b, qb)          # Who was first is not touched.
    vsctl("remove", "Interface", "p3", "options", "mac")
    wait_for("the end of it", lambda: shown("p3")["state"] == "up")
    # Nor by the next agent, whatever the ports' names.
    vsctl("set", "Interface", Place.port1,
          'options:mac="%s"' % shown("p3")["mac"])
    wait_for("p1's end", lambda: shown(Place.port1)["state"] == "down")
    restart()
    wait_for("p3's return", lambda: shown("p3")["state"] == "up")
    assert "port p3 on the same" in shown(Place.port1)["reason"]
    vsctl("remove", "Interface", Place.port1, "options", "mac")
    wait_for("p1's return", lambda: shown(Place.port1)["state"] == "up")
    a.kill()
    b.kill()


def test_companion():
    """A port has its companion's address, also if the agent is back before
    ovs-vswitchd has told it to a new ovsdb-server."""
    vsctl("add-port", "dvs0", "tap1", "--", "set", "Interface", "tap1",
          "type=internal")
    vsctl("set", "Interface", Place.port1, "options:companion=tap1")
    mac = vsctl("get", "Interface", "tap1", "mac_in_use").strip('"')
    wait_for("tap1's MAC", lambda: shown(Place.port1)["mac"] == mac)
    a, b = Peer(Place.port1), Peer(Place.port2)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    kill_agent()
    server = int(open(Place.rundir + "/ovsdb-server.pid").read())
    os.kill(server, signal.SIGKILL)
    wait_for("the server's end", lambda: ended(server))
    subprocess.Popen([Place.rundir + "/ovsdb-server.start"],
                     stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                     stderr=subprocess.DEVNULL)
    restart()
    wait_for("the port", lambda: shown(Place.port1)["state"] == "up")
    assert shown(Place.port1)["mac"] == mac
    talk(a, qa, b, qb)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    a.kill()
    b.kill()


def test_bad_option():
    a, b = Peer(Place.port1), Peer(Place.port2)
    qa, qb = connect(a, b)
    vsctl("set", "Interface", Place.port1, "options:max-qp=0",
          "options:nonsense=1")
    wait_for("config_error", lambda: "config_error" in vsctl(
        "get", "Interface", Place.port1, "status"))
    assert "config_error" in shown(Place.port1)
    talk(a, qa, b, qb)          # The last good options stay in force.
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    vsctl("clear", "Interface", Place.port1, "options")
    wait_for("the end of it", lambda: "config_error" not in vsctl(
        "get", "Interface", Place.port1, "status"))
    a.kill()
    b.kill()


if __name__ == "__main__":
    run(globals(), sys.argv)
