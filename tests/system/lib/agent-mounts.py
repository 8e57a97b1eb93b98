#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Verbs programs in containers: namespaces that have a port's directory and
nothing else of the switch.

usage: agent-mounts.py RUNDIR PORT1 PORT2 COMMAND [TEST...]

As agent-peers.py.  The containers are made by ./container.sh, which is the
script in Documentation/howto/containers.rst.
"""
import os
import select
import signal
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import appctl, scaled, wait_for  # noqa: E402
from port_client import Place, restart, run, shown   # noqa: E402
from verbs_peer import SUCCESS, Peer, Stream, connect, talk     # noqa: E402


def container(port):
    return ["sh", "./container.sh", Place.rundir, port]


def contained(port):
    return Peer(port, container(port))


def inside(port, *command):
    return subprocess.run(container(port) + list(command), check=True,
                          capture_output=True, text=True).stdout


def test_container_sees():
    """One device, its port's socket, and none of the rest."""
    assert inside(Place.port1, "ls", Place.rundir) == ""
    assert inside(Place.port1, "ls", "/mnt") == "sock\n"
    out = inside(Place.port1, "ibv_devinfo", "-v")
    assert out.count("hca_id:") == 1 and "PORT_ACTIVE" in out, out
    assert shown(Place.port1)["gids"][0] in out
    links = inside(Place.port1, "cat", "/proc/net/dev")
    assert "lo:" in links and links.count(":") == 1, links


def test_container_talks():
    """Between containers, and between one and a program of the host."""
    a, b, c = contained(Place.port1), contained(Place.port2), Peer(Place.port2)
    for other in b, c:
        qa, q = connect(a, other)
        talk(a, qa, other, q)
    # The agent knows them by the host's numbers.
    pids = [s["pid"] for s in shown(Place.port1)["sessions"]]
    assert os.readlink("/proc/%d/exe" % pids[0]).endswith("verbs-peer"), pids
    for p in a, b, c:
        p.kill()
    wait_for("the sessions' end", lambda: not (
        shown(Place.port1)["sessions"] or shown(Place.port2)["sessions"]))


def test_container_killed():
    a, b = contained(Place.port1), contained(Place.port2)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    b.kill()
    end = a("send", qa, 0, 4096, 15000)
    assert end["status"] != SUCCESS and end["ms"] < 5000, end
    a.kill()


def tables():
    """What the agent has to know again after a restart."""
    ids = {p: shown(p, "ids") for p in (Place.port1, Place.port2)}
    return ([(p, q["qpn"], q["type"], q["state"], q["peer_port"],
              q["peer_qpn"], q["path"])
             for p in (Place.port1, Place.port2) for q in qps(p)],
            [(p, i["qps_leased"], i["cqs_leased"], i["mrs_leased"],
              i["channels"], i["shm_bytes"],
              sorted((le["first"], le["count"]) for le in i["leases"]))
             for p, i in ids.items()])


def qps(port):
    found = [q for s in shown(port)["sessions"] for q in s["qp"]
             if "peer_port" in q]
    return sorted(found, key=lambda q: q["qpn"])


def ended(pid):
    try:
        with open("/proc/%d/status" % pid, encoding="utf-8") as f:
            return "\nState:\tZ" in f.read()
    except (FileNotFoundError, ProcessLookupError):
        return True


def kill_daemon(name):
    pid = int(open("%s/%s.pid" % (Place.rundir, name)).read())
    os.kill(pid, signal.SIGKILL)
    wait_for("its end", lambda: ended(pid))


def start_switch_and_agent():
    p = subprocess.Popen(["sh", Place.rundir + "/ovs-vswitchd.start"],
                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                         stderr=subprocess.DEVNULL, start_new_session=True)
    with open("pids", "a") as f:
        f.write("%d\n" % p.pid)
    restart()                   # It waits for the switch, too.


def test_container_restart():
    """Both daemons die in mid-transfer; the container keeps its mount."""
    a, b = contained(Place.port1), contained(Place.port2)
    qa, qb = connect(a, b)
    qc, qd = connect(a, b)
    talk(a, qa, b, qb)
    before = tables()
    assert len(before[0]) == 4 and before[0][0][6] == "memcpy", before
    stream = Stream(a, qa, b, qb, seconds=6)
    kill_daemon("ovs-pvrdmad")
    kill_daemon("ovs-vswitchd")
    start_switch_and_agent()
    wait_for("the tables", lambda: tables() == before)
    sent, got = stream.end()
    assert sent["status"] == SUCCESS and sent["ms"] >= 6000, sent
    assert got["status"] == SUCCESS and got["bad"] == 0, got
    assert got["done"] == sent["done"] > 0, (sent, got)
    talk(a, qc, b, qd)
    wait_for("Interface:status", lambda: subprocess.run(
        ["ovs-vsctl", "get", "Interface", Place.port1, "status:sessions"],
        capture_output=True, text=True).stdout == '"1"\n')
    a.kill()
    b.kill()


def test_container_new_qps_wait():
    """QPs that want to connect while the agent is away wait, then work."""
    a, b = contained(Place.port1), contained(Place.port2)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    kill_daemon("ovs-pvrdmad")
    kill_daemon("ovs-vswitchd")
    qc, qd = connect(a, b)
    b.start("wait", qd, 100, 4096, scaled(60) * 1000)
    a.start("send", qc, 100, 4096, scaled(60) * 1000)
    assert not select.select([a.process.stdout], [], [], 1)[0], "no wait"
    start_switch_and_agent()
    assert a.answer()["status"] == SUCCESS
    assert b.answer() == {"done": 100, "bad": 0, "status": SUCCESS}
    talk(a, qa, b, qb)
    assert appctl("pvrdma/show").count(" memcpy since ") == 4
    a.kill()
    b.kill()


if __name__ == "__main__":
    run(globals(), sys.argv)
