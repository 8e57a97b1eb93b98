#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Policy changes the path of QPs in use: nothing is lost or doubled.

usage: path-changes.py COMMAND

In a sandbox of one host with the ports p1 and p2.  COMMAND restarts the
agent.
"""
import json
import sys

sys.dont_write_bytecode = True
from commands import appctl, on, vsctl, wait_for    # noqa: E402
from verbs_peer import Mix, Peer, connect, talk     # noqa: E402

PIN = "other_config:pvrdma-path=tcp"
UNPIN = "other_config", "pvrdma-path"


def qps():
    ports = json.loads(appctl("pvrdma/qps", "--format=json"))
    return [qp for qp in ports if qp.get("peer_qpn")]


def channels():
    return json.loads(appctl("pvrdma/channels", "--format=json"))


def wait_for_path(path, n):
    """All 'n' QPs are on 'path', and there is no other channel."""
    wait_for("%d QPs on %s" % (n, path), lambda: (
        [qp["path"] for qp in qps()] == n * [path]
        and {c["path"] for c in channels()} == {path}), 20)


def main():
    a, b = Peer("p1"), Peer("p2")
    pairs = [connect(a, b) for _ in range(3)]
    qa, qb = pairs[0]
    talk(a, qa, b, qb)
    wait_for_path("memcpy", 6)
    mix = Mix(a, qa, b, qb, seconds=5)
    for _ in range(3):
        vsctl("set", "Interface", "p1", PIN)
        wait_for_path("tcp", 6)
        vsctl("remove", "Interface", "p1", *UNPIN)
        wait_for_path("memcpy", 6)
    vsctl("set", "Bridge", "dvs0", PIN)
    wait_for_path("tcp", 6)
    shown = appctl("pvrdma/show")
    assert "tcp since" in shown and "pinned" in shown, shown
    # There and back before anybody could follow; and by a new agent.
    vsctl("remove", "Bridge", "dvs0", *UNPIN)
    vsctl("set", "Bridge", "dvs0", PIN)
    vsctl("remove", "Bridge", "dvs0", *UNPIN)
    wait_for_path("memcpy", 6)
    on("", "sh", "-c", sys.argv[1])
    wait_for_path("memcpy", 6)
    vsctl("set", "Interface", "p2", PIN)
    wait_for_path("tcp", 6)
    mix.end_exact()
    for qa, qb in pairs:
        talk(a, qa, b, qb)              # Also those that only waited.
    vsctl("remove", "Interface", "p2", *UNPIN)
    wait_for_path("memcpy", 6)
    for qa, qb in pairs:
        talk(a, qa, b, qb)
    history = appctl("pvrdma/history")
    assert "from memcpy to tcp" in history, history
    assert "from tcp to memcpy" in history, history
    a.kill()
    b.kill()


if __name__ == "__main__":
    main()
