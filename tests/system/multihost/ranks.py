# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Jobs whose ranks all talk to all, on ports without options.

usage: ranks.py TEST...
"""
import itertools
import json
import os
import sys

sys.dont_write_bytecode = True
from commands import appctl, ctl, run_tests, vsctl  # noqa: E402
from far import FULL, peer  # noqa: E402
from verbs_peer import Mix, connect, talk  # noqa: E402

GIB = 1 << 30
N_RANKS = 128 if FULL else 48
SIZE = 400                      # More than fits into a ring's slots.


def usage():
    return json.loads(appctl('pvrdma/ids', 'h1p1', '--format=json'))[0]


def all_to_all(ports):
    os.environ['PVRDMA_PEER_SIZE'] = str(SIZE)
    ranks = [peer(port) for port in ports]
    pairs = [(a, b, *connect(a, b, SIZE))
             for a, b in itertools.combinations(ranks, 2)]
    for a, b, qa, qb in pairs:
        talk(a, qa, b, qb, n=1, size=SIZE)
    del os.environ['PVRDMA_PEER_SIZE']
    print(usage())
    return ranks


def test_one_port():
    ranks = all_to_all(['h1p1'] * N_RANKS)
    before = usage()

    # A further pair has small pools, and those carry the largest segments.
    a, b = peer('h1p1'), peer('h1p1')
    qa, qb = connect(a, b, 65536)
    talk(a, qa, b, qb, size=65536)
    Mix(a, qa, b, qb, size=50000, seconds=1).end_exact()

    n_channels = 128 * 129 // 2
    each = usage()['shm_bytes'] - before['shm_bytes']
    assert (before['shm_bytes'] + (n_channels - before['channels']) * each
            <= before['max_shm'] <= 4 * GIB)
    assert n_channels <= before['max_channels']
    for rank in *ranks, a, b:
        rank.kill()


def test_two_hosts():
    all_to_all(['h1p1', 'h2p1'] * (N_RANKS // 2))


if __name__ == '__main__':
    os.environ.update(PVRDMA_PEER_PAUSE_US='50', PVRDMA_PEER_TIMEOUT='20')
    for host in 'h1', 'h2':
        vsctl(f'clear Interface {host}p1 options', host=host)
    ctl('--wait=hosts sync')
    run_tests(globals(), sys.argv[1:])
