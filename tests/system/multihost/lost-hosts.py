# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""When requests to a host that does not answer fail, and what is recorded.

usage: lost-hosts.py TEST...
"""
import contextlib
import os
import re
import sys
import time

sys.dont_write_bytecode = True
import network_faults as net  # noqa: E402
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, scaled, stopped, vsctl, wait_for)
from far import kill, metric, peer, pid_of, restart  # noqa: E402
from verbs_peer import (  # noqa: E402
    RETRY_EXC, SUCCESS, Mix, connect, join, talk)

# The promise is 10 s and a budget of 0.5 s.  TCP's keepalive would take 19 s.
LIMIT_S = 14
PATIENCE_S = 11
FAILED = 'failed_qps_total', 'status="RETRY_EXC_ERR"'


def talking(port='h1p1', other='h2p1'):
    a, b = peer(port), peer(other)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 10)
    return a, qa, b, qb


def post(a, qa):
    a.start('send', qa, 1, 4096, scaled(90) * 1000)


def expect_failure(a, cause, least_s=4, most_s=LIMIT_S):
    sent = a.answer(100)
    assert sent['status'] == RETRY_EXC, sent
    assert least_s <= sent['ms'] / 1000 <= scaled(most_s), sent
    expect_record(a, cause)


def expect_record(a, cause):
    line = (rf'{a.port} qp 0x\w+ of pid {a.pid} \(verbs-peer\) to h.p1 qp '
            rf'0x\w+ of host h. has failed with RETRY_EXC_ERR: .*({cause})')
    wait_for(line, lambda: re.search(line, appctl('pvrdma/history',
                                                  host=a.port[:2])), 10)


def test_dead_host():
    """Requests at each stage: not yet connected, sent, and taken by TCP."""
    vsctl('set Interface h1p2 options:fail-fast=Yes')
    sent, taken, hasty = talking(), talking(), talking('h1p2')
    late, its_peer = peer('h1p1'), peer('h2p1')
    qps = late('qp'), its_peer('qp')
    with stopped(taken[2].pid):
        post(*taken[:2])
        time.sleep(0.3)                 # For a delayed ACK.
        with net.cut():
            join(late, qps[0], its_peer, qps[1])
            for a, qa in sent[:2], hasty[:2], (late, qps[0]['qp']):
                post(a, qa)
            expect_failure(hasty[0], 'delivers nothing', 0.5, 3)
            expect_failure(sent[0], 'delivers nothing|does not answer')
            expect_failure(taken[0], "the peer's host does not answer")
            expect_failure(late, 'host h2 does not answer')

    # The same programs go on as soon as the link is back.
    a, _, b, _ = sent
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 10)
    assert (metric('h1p1', *FAILED), metric('h1p2', *FAILED)) == (3, 1)


def test_proxy():
    with net.proxy():
        a, qa, _, _ = talking()
        assert f':{net.PROXY_PORT} ' in on('h1', 'ss', '-Htn')
        with net.cut():
            post(a, qa)
            expect_failure(a, "the peer's host does not answer")


def test_half_alive():
    """h2 has a stopped agent and a running program.  h3 has no agent and a
    stopped program.  Neither fails a request, nor a new connection to h3."""
    mix = Mix(*talking(), seconds=scaled(100))
    a, qa, b, _ = talking(other='h3p1')
    late, its_peer = peer('h1p1'), peer('h3p1')
    qps = late('qp'), its_peer('qp')
    kill('h3', 'ovs-pvrdmad')
    with stopped(pid_of('h2', 'ovs-pvrdmad'), b.pid):
        join(late, qps[0], its_peer, qps[1])
        post(a, qa)
        post(late, qps[0]['qp'])
        time.sleep(PATIENCE_S)
        wait_for('the loss of h2', lambda: 'host h2 does not answer, so'
                 in appctl('pvrdma/history'))
        mix.stop()
    mix.end_exact()
    restart('h3', 'ovs-pvrdmad', lambda *_: None)
    assert a.answer()['status'] == late.answer()['status'] == SUCCESS


def test_verdict():
    """h1 has never talked to h2, and would wait for half a minute."""
    a, b = peer('h1p1'), peer('h2p1')
    qa, qb = a('qp'), b('qp')
    with net.cut():
        wait_for('the verdict', lambda: 'dead/h2' in ctl(
            '--columns=features list Host'))
        join(a, qa, b, qb)
        post(a, qa['qp'])
        expect_failure(a, 'host h2 is dead', 0, 6)


def test_no_stream():
    """The agents reach each other, and nothing else passes."""
    a, qa, _, _ = talking()
    with net.rules('tcp dport != { 7472, 6647 } meta length > 300 drop',
                   hosts=['h2']):
        post(a, qa)
        expect_failure(a, 'no other could be made', most_s=40)
    with net.rules('tcp dport { 7471, 7500-7755 } drop'):
        ends = peer('h1p1'), peer('h2p1')
        post(ends[1], connect(*ends)[1])
        expect_failure(ends[1], 'no stream reaches', 1, 40)


def test_black_hole():
    """Only the agent that does not dial loses its large packets."""
    def has_small_segments():
        return re.search(r' mss:5\d\d ', net.sh(
            'h2', 'ss -Htni state established sport = :7471'))

    os.environ['PVRDMA_PEER_TIMEOUT'] = '19'
    net.sh('h2', 'ip link set eth0 gso_max_segs 1; '
                 'ovs-vsctl set Interface h2p1 options:trust=none')
    with net.rules('ip saddr 10.1.0.2 meta length > 900 drop', hosts=['h1']):
        a, b = peer('h1p1'), peer('h2p1')
        qa, qb = connect(a, b)
        talk(b, qb, a, qa, seconds=60)
        assert has_small_segments()
    wait_for('full segments', lambda: not has_small_segments())
    talk(b, qb, a, qa)


def test_late_target():
    """A new agent does not yet know the QPs of a stopped program."""
    a, b, c = peer('h1p1'), peer('h2p1'), peer('h2p2')
    senders = [(one, one('qp'), b('qp')) for one in (a, c)]
    for _, near, far in senders:
        b('connect', far['qp'], near['qpn'], near['gid'])
        b('recv', far['qp'], 1, 4096)
    with stopped(b.pid):
        restart('h2', 'ovs-pvrdmad')
        for one, near, far in senders:
            one('connect', near['qp'], far['qpn'], far['gid'])
            post(one, near['qp'])
        time.sleep(2.5)                         # Several retry budgets.
    assert a.answer()['status'] == c.answer()['status'] == SUCCESS


def test_late_database():
    """A new agent does not yet know the other hosts' ports."""
    a, b = peer('h1p1'), peer('h2p1')
    qa, qb = a('qp'), b('qp')
    with net.rules('tcp sport { 6646, 6647 } drop', hosts=['h2']):
        restart('h2', 'ovs-pvrdmad')
        for one, near, far in (a, qa, qb), (b, qb, qa):
            one('connect', near['qp'], far['qpn'], far['gid'])
            one('recv', near['qp'], 1, 4096)
        post(b, qb['qp'])
        time.sleep(1.5)
    assert b.answer()['status'] == SUCCESS


def test_early_answer():
    """The peer has left RESET when the request is posted.  The agent's older
    answer must not fail a QP that has no retries."""
    os.environ.update(PVRDMA_PEER_RETRIES='0', PVRDMA_PEER_TIMEOUT='22')
    a, _, b, _ = talking()
    del os.environ['PVRDMA_PEER_RETRIES']
    qa, qb = a('qp'), b('qp')
    with contextlib.ExitStack() as stack:
        with stopped(pid_of('h2', 'ovs-pvrdmad')):
            a('connect', qa['qp'], qb['qpn'], qb['gid'])
            wait_for('the question', lambda: 'is asked for it'
                     in appctl('pvrdma/show'))
            stack.enter_context(stopped(pid_of('h1', 'ovs-pvrdmad')))
        appctl('pvrdma/show', host='h2')        # It has answered by now.
        b('connect', qb['qp'], qa['qpn'], qa['gid'])
        b('recv', qb['qp'], 1, 4096)
        post(a, qa['qp'])
        time.sleep(0.2)                         # For the request.
    assert a.answer()['status'] == SUCCESS


def test_records():
    """All failures are counted, also those of a program that has ended or had
    no agent.  A port's lines are limited, and leave room for other ports."""
    def fail(a, qps):
        for qa in qps:
            assert a('send', qa, 1, 8, 20000)['status'] == RETRY_EXC

    def orphans(port, n):
        a, b = peer(port), peer('h2p1')
        qps = [connect(a, b) for _ in range(n)]
        for qa, qb in qps:
            talk(a, qa, b, qb, 1)
            b('fail', qb)
        return a, [qa for qa, _ in qps]

    os.environ['PVRDMA_PEER_TIMEOUT'] = '10'
    first, qps = orphans('h1p1', 1)
    restart('h1', 'ovs-pvrdmad', lambda *who: (kill(*who), fail(first, qps)))
    wait_for('the count', lambda: metric('h1p1', *FAILED) == 1)
    ctl('--wait=hosts sync')

    for port, n in [('h1p1', 8)] * 6 + [('h1p2', 1)]:
        a, qps = orphans(port, n)
        with stopped(pid_of('h1', 'ovs-pvrdmad')):
            fail(a, qps)
            a.kill()
    expect_record(a, 'RESET or ERR')
    assert metric('h1p1', *FAILED) == 49
    with open('logs/h1-ovs-pvrdmad.log') as log:
        assert 32 < log.read().count('has failed with') < 48


if __name__ == '__main__':
    os.environ['PVRDMA_PEER_PAUSE_US'] = '2000'
    ctl('--wait=hosts sync')
    run_tests(globals(), sys.argv[1:])
