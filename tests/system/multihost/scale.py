# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Agents that are behind, and agents that have nothing to do.

usage: scale.py TEST...

Runs in a bare sandbox with two hosts and keys.  A port's limit of calls makes
a small job wait in the agents as a large one does.
"""
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, run_tests, scaled, stopped, wait_for)
from far import metric, pid_of, relay_of  # noqa: E402
from jobs import Job, Program, address_of, counter      # noqa: E402
from jobs import define, slow_agents                    # noqa: E402

PORTS = 'h1p1', 'h2p1'


def total(name):
    return sum(metric(port, name) for port in PORTS)


def set_ports(settings):
    ctl('--wait=hosts' + ''.join(f' -- port-set dvs0 {port} {settings}'
                                 for port in PORTS))


def check_start(job):
    n_calls, n_relayed = total('calls_total'), counter('far_stream_relayed')
    job.connect()
    n_failed = job.run_round()
    n_calls = (total('calls_total') - n_calls) / job.n_qps
    n_relayed = counter('far_stream_relayed') - n_relayed
    print(f'{job.n_qps} QPs: {n_failed} failed, {n_relayed} were ever '
          f'relayed, {n_calls:.1f} calls for each')
    assert not n_failed and n_calls <= 4 and n_relayed <= job.n_qps / 100


def check_idle_streams(job):
    """Other connections cost no visits of the job's channels."""
    def is_cheap():
        before = counter('far_channel_visit')
        for _ in range(5):
            initiator(1)
        return counter('far_channel_visit') - before < job.n_qps

    with Program('h2p2', 'scale-queues'), \
            Program('h1p2', 'scale-queues', address_of('h2p2')) as initiator:
        # A change in the database visits all once.
        assert any(is_cheap() for _ in range(10))


def test_job():
    define(*PORTS, 'h1p2', 'h2p2')
    with Job(PORTS, 12) as job:
        set_ports('calls-per-second=80')
        check_start(job)
        check_idle_streams(job)


def test_datagrams():
    define(*PORTS)
    with Job(PORTS, 12, 'ud') as job:
        set_ports('calls-per-second=80')
        check_start(job)


def test_peer_ends():
    """One host's ranks end while most pairs wait for their streams."""
    define(*PORTS)
    with Job(PORTS, 12) as job:
        set_ports('calls-per-second=80')
        job.connect()
        wait_for('the first stream', lambda: counter('far_stream_all'))
        job.ranks, others = job.ranks[:12], job.ranks[12:]
        for rank in others:
            os.kill(rank.pid, signal.SIGKILL)
        job.start_round()
        set_ports('calls-per-second=20000')
        assert sum(rank.answer(20)['failed'] for rank in job.ranks) == 144


def test_idle_connections():
    """Each end says once in 16 s that its connections stand."""
    def child_faults():
        stat = Path(f'/proc/{pid_of("h1", "ovs-pvrdmad")}/stat').read_text()
        return int(stat.rpartition(')')[2].split()[8])

    define(*PORTS)
    with Program('h2p1', 'scale-queues'), \
            Program('h1p1', 'scale-queues', address_of('h2p1')) as initiator:
        initiator(1)
        initiator(699)
        before, end = counter('peer_message_sent'), time.monotonic() + 19

        # A child writes so long a listing.
        n_faults = child_faults()
        assert len(json.loads(appctl('pvrdma/qps', '--format=json'))) == 700
        assert appctl('pvrdma/show').count(' RC RTS ') == 700
        assert child_faults() > n_faults

        time.sleep(max(0, end - time.monotonic()))
        assert counter('peer_message_sent') - before <= 20
        assert initiator(0)['queues'] == 700


def test_work():
    """Counts what connections cost the links between agents."""
    def cost(name, *batches):
        before = counter(name)
        for n_connections in batches:
            initiator(n_connections)
        return (counter(name) - before) / sum(batches)

    define(*PORTS)
    with Program('h2p1', 'scale-queues'), \
            Program('h1p1', 'scale-queues', address_of('h2p1')) as initiator:
        initiator(1)

        # REQ, REP, RTU, two wishes, bind and bound.
        assert min(cost('peer_message_sent', 1) for _ in range(20)) <= 7
        assert cost('peer_link_write', 200) < 5

        # Each of these commands takes a round or more.
        def count_visits():
            counts = [counter('peer_visit', ['h1']) for _ in range(20)]
            return counts[-1] - counts[0]
        assert any(count_visits() < 10 for _ in range(10))


def test_idle_hosts():
    """PVRDMA_WANTED_MS is 2000, and the two agents' times end apart."""
    def has_peer():
        return any('peer_host' in appctl('pvrdma/show', '--format=json',
                                         host=host) for host in ('h1', 'h2'))

    define(*PORTS)
    with Program('h2p1', 'scale-queues'), \
            Program('h1p1', 'scale-queues', address_of('h2p1')) as initiator:
        initiator(1)
        time.sleep(1)
    wait_for('both agents to hang up', lambda: not has_peer(), 20)
    n_links = appctl('pvrdma/history').count('is reached')
    time.sleep(scaled(3))
    assert appctl('pvrdma/history').count('is reached') == n_links


def test_slow_handshake():
    """An agent that takes seconds for a handshake is dialed only once, and
    QPs, datagrams and rdma_cm wait for it."""
    define(*PORTS)
    with Job(PORTS, 1) as rc, Job(PORTS, 1, 'ud') as ud, \
            Program('h2p1', 'scale-queues'), \
            Program('h1p1', 'scale-queues', address_of('h2p1')) as initiator:
        with stopped(pid_of('h2', 'ovs-pvrdmad')):
            initiator.start(1)
            for job in rc, ud:
                job.connect()
            ud.ranks[0].start('round')
            wait_for('the late dial', lambda: 'h2 not reached' in appctl(
                'pvrdma/history', host='h1'))
            time.sleep(2)
            assert counter('peer_dial', ['h1']) == 1
        ud.ranks[1].start('round')
        assert not ud.end_round() and not rc.run_round()
        assert initiator.answer()['queues'] == 1


def test_large_job():
    define(*PORTS)
    with Job(PORTS, 64) as job, slow_agents(0.25):
        check_start(job)


def test_large_replacement():
    """The last of the streams waits for longer than an outage may last."""
    define(*PORTS, settings='max-rate=100G')
    with Job(PORTS, 40) as job:
        job.connect()
        assert not job.run_round()
        relay = relay_of('h1')
        with slow_agents(0.05):
            started = time.monotonic()
            os.kill(relay, signal.SIGKILL)
            assert not job.run_round()
        print(f'replaced in {time.monotonic() - started:.0f} s')


ALL_TO_ALL = """
from mpi4py import MPI
world = MPI.COMM_WORLD
ranks, me = range(world.size), world.rank
for n in 1, 1000:
    sent = b''.join(b'%3d>%3d,' % (me, rank) * n for rank in ranks)
    got = bytearray(len(sent))
    world.Alltoall([sent, MPI.BYTE], [got, MPI.BYTE])
    assert got == b''.join(b'%3d>%3d,' % (rank, me) * n for rank in ranks)
n_right = world.reduce(1)
if not me:
    print(n_right, 'ranks are right')
"""


def test_mpi():
    """32 + 32 ranks of Open MPI.  The script "remote" stands for ssh."""
    define(*PORTS)
    Path('all.py').write_text(ALL_TO_ALL)
    Path('remote').write_text(
        f'#!/bin/sh\nshift; PATH="{os.environ["PATH"]}" '
        'exec on h2 unshare -u sh -c "hostname h2; $*"\n')
    Path('remote').chmod(0o755)
    done = subprocess.run([
        'on', 'h1', 'unshare', '-u', 'sh', '-c', """hostname h1
        exec mpirun --allow-run-as-root --host 10.1.0.1:32,10.1.0.2:32 \\
            --bind-to none --mca mpi_yield_when_idle 1 \\
            --mca plm_rsh_agent "$PWD/remote" --mca osc ^ucx --mca pml ucx \\
            --mca btl self -x UCX_TLS=rc_verbs,ud_verbs,self,sysv \\
            sh -c 'exec pvrdma-run --port $(hostname)p1 -- \\
                /usr/bin/python3 -m mpi4py all.py'"""],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
        timeout=scaled(350), check=False)
    assert not done.returncode and '64 ranks are right' in done.stdout, done
    n_ends = counter('far_stream_all')
    print(f'{n_ends} ends of streams, {counter("far_stream_relayed")} relayed')
    assert n_ends >= 2 * 32 * 32


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
