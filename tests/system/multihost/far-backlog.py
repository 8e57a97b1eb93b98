#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A QP is in RTR, and its agent has not read that yet.

An answer "unready" makes a UC QP drop its requests, and spends a retry of an
RC QP.  It must not come for a peer whose CONNECT only waits in its socket.

usage: far-backlog.py near|far...

Runs in a sandbox with the hosts h1 and h2.
"""
import struct
import sys

sys.dont_write_bytecode = True
from commands import run_tests, stopped, wait_for  # noqa: E402
from far import endpoint, pid_of, until  # noqa: E402
from port_client import ANSWER, BOUND, DISCONNECT, packet  # noqa: E402

INIT, RTR = 1, 2
UNREADY = 2                     # PORT_ANSWER_UNREADY
BACKLOG = 100                   # More than one turn of the agent's main loop.


def check_backlog(port, host):
    asker, target = endpoint('h1p1', 'h1'), endpoint(port, host)
    own_qpn, (qpn, row, _) = asker.qp()[0], target.qp(INIT)
    other_qpn = target.qp()[0]
    own_gid, gid = asker.gid(), target.gid()

    def is_unready():
        asker.wish(own_qpn, gid, qpn)
        until(asker, ANSWER)
        return asker.last_flags[ANSWER] & UNREADY

    wait_for('the answer for a peer in INIT', is_unready)

    # A QP of its own keeps late answers to the first one apart.
    own_qpn = asker.qp()[0]
    target.sock.setblocking(False)      # With a time limit, fewer fit.
    with stopped(pid_of(host, 'ovs-pvrdmad')):
        for _ in range(BACKLOG):
            target.send(packet(DISCONNECT, struct.pack('=II', other_qpn, 0)))
        target.set_qp(row, qpn, RTR)
        target.wish(qpn, own_gid, own_qpn)
        asker.wish(own_qpn, gid, qpn)
        if host != 'h1':
            asker.gid()         # Its agent has passed the question on.

    asker.notices.clear()
    while (notice := asker.notice(timeout=20))[0] != BOUND:
        if notice[0] == ANSWER and own_qpn in struct.unpack_from('=I',
                                                                 notice[3]):
            assert not asker.last_flags[ANSWER] & UNREADY


def test_near():
    check_backlog('h1p2', 'h1')


def test_far():
    check_backlog('h2p1', 'h2')


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
