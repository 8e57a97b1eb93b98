#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""QPs across hosts that are reset as soon as they are bound.

usage: far-reset.py TEST...

Runs in a sandbox with the hosts h1 and h2.  What is sent one way arrives,
though the end that only receives has nothing to ask its agent for.
"""
import random
import re
import sys
import time

sys.dont_write_bytecode = True
from commands import on, run_tests, wait_for  # noqa: E402
from far import FULL, path_of, peer  # noqa: E402
from verbs_peer import SUCCESS, connect, talk                   # noqa: E402

N, SIZE = 10, 64                # Messages, and their size.


def name(me, mine, its):
    me("connect", mine["qp"], its["qpn"], its["gid"])


def arrives(a, qa, b, qb, meanwhile=lambda: None):
    """What a sends reaches b, which did nothing but to wait for it."""
    b("recv", qb["qp"], N, SIZE)
    a.start("send", qa["qp"], N, SIZE, 5000)
    b.start("wait", qb["qp"], N, SIZE, 5000)
    meanwhile()
    ends = a.answer(), b.answer()
    if not all(end["done"] == N and end["status"] == SUCCESS for end in ends):
        for host in "h1", "h2":
            print(host, path_of(host),
                  on(host, "ovs-appctl", "-t", "ovs-pvrdmad",
                     "pvrdma/history"))
        raise AssertionError(ends)


def talking():
    """Two processes that have a channel."""
    a, b = peer("h1p1"), peer("h2p1")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    return a, b


def hold(host, what="add"):
    """What 'host' says to the other one arrives when it is let go of."""
    on(host, "ip", "route", what, "blackhole",
       "10.1.0.1" if host == "h2" else "10.1.0.2")


def let_go(host):
    hold(host, "del")


def shows(host, qp, words):
    """Waits until the agent of 'host' says 'words' behind the QP's number."""
    wait_for("%s on %s" % (words, host), lambda: re.search(
        r"^ +qp 0x%x RC %s" % (qp["qpn"], words), path_of(host), re.M))


def connect_twice(a, b, order):
    """Returns a QP of each that was connected, and then reset and connected
    again in the 'order' of their hosts, while h2 was not heard."""
    qa, qb = a("qp"), b("qp")
    ends = {"h1": (a, qa, qb), "h2": (b, qb, qa)}
    name(b, qb, qa)
    shows("h2", qb, ".*no-target")
    hold("h2")
    name(a, qa, qb)
    shows("h2", qb, ".*tcp")
    for host in order:
        me, mine, its = ends[host]
        me("reset", mine["qp"])
        shows(host, mine, "RESET$")
        name(me, mine, its)
        shows(host, mine, ".*waiting")
    return qa, qb


def test_bound_is_late():
    """The first host's agent, which binds, hears that the second one has bound
    when both QPs are reset and connected again."""
    a, b = talking()
    qa, qb = connect_twice(a, b, ("h1", "h2"))
    let_go("h2")
    arrives(b, qb, a, qa)


def test_bind_is_late():
    """The second host's QP has connected again when the first host asks to
    bind its former wish.  What it sends at once must not strand the receiver,
    which has yet to hear of that wish's end."""
    a, b = talking()
    qa, qb = connect_twice(a, b, ("h2", "h1"))
    shows("h2", qb, ".*waiting")
    arrives(b, qb, a, qa, lambda: let_go("h2"))


def test_one_end():
    """Its peer, which has received nothing yet, goes on with it, on another
    host or on the same one."""
    for port in "h2p1", "h1p2":
        a, b = peer("h1p1"), peer(port)
        qa, qb = a("qp"), b("qp")
        name(a, qa, qb)
        name(b, qb, qa)
        shows("h1", qa, ".*(tcp|memcpy) since")
        a("reset", qa["qp"])
        shows("h1", qa, "RESET$")
        name(a, qa, qb)
        arrives(a, qa, b, qb)
        a.kill()
        b.kill()


def test_at_random():
    """Whatever crosses on the way."""
    a, b = talking()
    seed = time.time_ns()
    print("seed", seed)
    gaps = random.Random(seed)
    qa, qb = a("qp"), b("qp")
    ends = [(a, qa, qb), (b, qb, qa)]
    for i in range(200 if FULL else 20):
        host = gaps.choice(("h1", "h2"))
        steps = [(what, end) for what in ("reset", "connect") * 2
                 for end in gaps.sample(ends, 2)]
        first, last = sorted(gaps.sample(range(1, len(steps) + 1), 2))
        for n, (what, (me, mine, its)) in enumerate(steps, 1):
            if n == first:
                hold(host)
            time.sleep(gaps.uniform(0, 0.005))
            if what == "reset":
                me("reset", mine["qp"])
            else:
                name(me, mine, its)
            if n == last:
                let_go(host)
        arrives(*((a, qa, b, qb) if i % 2 else (b, qb, a, qa)))


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
