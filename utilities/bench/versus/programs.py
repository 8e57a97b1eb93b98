# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The programs.  Each function runs one once, over TCP or over the device."""
import contextlib
import itertools
import math
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import IO, Callable, Iterator, NamedTuple

from . import Error
from .beds import TIMEOUT_S, Bed, End, await_text
from .counters import Counters

# For each message: its time and the values of Counters.read().  Where latency
# is the subject, its 99th percentile follows.
Figures = list[float]

SUMMARY = r'(\d+) messages in ([\d.]+) s'
LATENCY = SUMMARY + r'\nmedian ([\d.]+) s, 99th percentile ([\d.]+)'
tcp_ports = itertools.count(20000)


class Run(NamedTuple):
    bed: Bed
    rdma: bool
    counters: Counters
    echo: Path                  # The program pvrdma-echo.

    def at(self, end: End, *words: object) -> list[str]:
        return [*end.enter, *end.launcher(self.rdma), *map(str, words)]


@contextlib.contextmanager
def started(command: list[str]) -> Iterator[tuple[IO[str], Callable[[], int]]]:
    """Yields the output, and a function that waits for the exit status."""
    with subprocess.Popen(['timeout', str(TIMEOUT_S), *command], text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        try:
            assert process.stdout
            yield process.stdout, process.wait
        finally:
            process.terminate()


def read_until(output: IO[str], pattern: str) -> list[float]:
    """Returns the numbers of the first match, which may span lines."""
    seen = ''
    for line in output:
        seen += line
        if match := re.search(pattern, seen, re.MULTILINE):
            return [float(group) for group in match.groups()]
    raise Error(seen[-1000:].strip() or f'no figure in {TIMEOUT_S} s')


def measure(run: Run, command: list[str], begin: str,
            end: str) -> tuple[list[float], list[float]]:
    """Returns the numbers of the line 'end', and the counts since 'begin'."""
    with started(command) as (output, wait):
        read_until(output, begin)
        before = run.counters.read()
        numbers = read_until(output, end)
        counts = [b - a for a, b in zip(before, run.counters.read())]
        rest = output.read()
        if wait():
            raise Error(rest[-1000:].strip() or f'exit status {wait()}')
    return numbers, counts


def per_message(n: float, seconds: float, counts: list[float]) -> Figures:
    if not n:
        raise Error('the program has moved too little to measure')
    return [value / n for value in (seconds * 1e6, *counts)]


def qperf(run: Run, test: str, size: int, polls: bool) -> Figures:
    """Its TCP always blocks."""
    client, server = run.bed
    port = next(tcp_ports)
    words = (['--use_cm', 1, '--cq_poll', int(polls), f'rc_{test}'] if run.rdma
             else [f'tcp_{test}'])
    with started(run.at(server, 'qperf', '-lp', port)):
        await_text(server.enter, 'ss -Hltn', f':{port} ')
        (value,), counts = measure(
            run, run.at(client, 'stdbuf', '-oL', 'qperf', server.address,
                        '-lp', port, '-t', 1, '-uu', '-e', 6, '-m', size,
                        *words), f'_{test}:', r'= +([\d.]+) (?:ns|bytes)')
    if not value:
        raise Error('qperf has moved no message')
    return per_message(value / size if test == 'bw' else 1e9 / value, 1,
                       counts)


@contextlib.contextmanager
def echo_server(run: Run, shape: str,
                n_connections: int) -> Iterator[tuple[IO[str], list[str]]]:
    """Yields the server's output, and the client's command without seconds."""
    client, server = run.bed
    words = (run.echo, shape, 'verbs' if run.rdma else 'tcp', server.address,
             next(tcp_ports), n_connections)
    with started(run.at(server, *words)) as (output, _):
        read_until(output, 'listening')
        yield output, run.at(client, *words)


def measure_latency(run: Run, command: list[str]) -> Figures:
    """The time is the median of the messages that the program has timed."""
    (n, _, median, p99), counts = measure(run, command, 'running', LATENCY)
    return [*per_message(n, median * n, counts), p99 * 1e6]


def echo(run: Run, n_connections: int) -> Figures:
    is_latency = n_connections == 1
    with echo_server(run, 'steady', n_connections) as (_, client):
        (n, seconds, *times), counts = measure(
            run, client + ['1'], 'running', LATENCY if is_latency else SUMMARY)
    return per_message(n, seconds, counts) + [p99 * 1e6 for p99 in times[1:]]


def slow_handler(run: Run, shape: str) -> Figures:
    """Times a message for a second thread, while the handler is slow."""
    with echo_server(run, shape, 2) as (_, client):
        return measure_latency(run, client + ['2'])


def quiet(run: Run, n_idle: int) -> Figures:
    """The counts are the server's own, for a request."""
    with echo_server(run, 'quiet', n_idle + 1) as (output, client):
        us, *_, p99 = measure_latency(run, client + ['2'])
        n, seconds, wake_ups = read_until(
            output, r'(\d+) requests took ([\d.]+) s and (\d+)')
    return [us, *per_message(n, seconds, [math.nan, wake_ups]), p99]


def connect(run: Run, n_connections: int) -> Figures:
    """The figures are for one connection, with its queues and its region."""
    with echo_server(run, 'steady', n_connections) as (_, client):
        (seconds,), counts = measure(run, client + ['0.01'], 'connecting',
                                     r'connected in (\S+)')
    return per_message(n_connections, seconds, counts)


def mpirun(run: Run, *program: str, n_ranks: int = 2) -> list[str]:
    """The ranks alternate between the ends, and use UCX, which polls on TCP
    too.  Open MPI yields where it knows that ranks share a processor, but
    cannot know that of these hosts."""
    client, server = run.bed
    shell = Path(os.environ['PVRDMA_SANDBOX'], 'remote-shell')
    shell.write_text(f'#!/bin/sh\nshift; exec {shlex.join(server.enter)} '
                     'sh -c "$*"\n')
    shell.chmod(0o755)
    settings = {'plm_rsh_agent': str(shell), 'oob_tcp_if_include': 'eth0',
                'pml': 'ucx', 'pml_ucx_tls': 'any', 'pml_ucx_devices': 'any',
                'osc': '^ucx', 'btl': 'self', 'rtc': '^hwloc',
                'mpi_yield_when_idle': str(int(n_ranks > 2))}
    variables = (['UCX_TLS=rc_verbs,ud_verbs,self'] if run.rdma
                 else ['UCX_TLS=tcp,self', 'UCX_NET_DEVICES=eth0'])
    second = client if client.enter == server.enter else server
    first_rank, second_rank = (
        shlex.join([*end.launcher(run.rdma), *program]) for end in run.bed)
    return [*client.enter, 'mpirun', '--allow-run-as-root', '--bind-to',
            'none', '--map-by', 'node', '-np', str(n_ranks), '--host',
            f'{client.address}:{n_ranks},{second.address}:{n_ranks}',
            '--wdir', str(shell.parent),
            *(word for pair in settings.items() for word in ('--mca', *pair)),
            'env', *variables, 'OMP_NUM_THREADS=1', 'sh', '-c',
            'test $((OMPI_COMM_WORLD_RANK % 2)) = 0 && '
            f'exec {first_rank}; exec {second_rank} >/dev/null']


def netpipe(run: Run) -> Figures:
    """NetPIPE reports the best of three trials.  The other rank's greeting may
    interrupt that line."""
    (n, us), counts = measure(
        run, mpirun(run, *'NPopenmpi -l 8 -u 8 -p 0 -o /dev/null'.split()),
        'Now starting', r'(?s)(\d+) times -->.*? Mbps in +([\d.]+) usec')
    return [us, *(count / (6 * n) for count in counts)]


def allreduce(run: Run) -> Figures:
    rank = Path(__file__).with_name('allreduce.py')
    (n, seconds), counts = measure(run, mpirun(run, sys.executable, str(rank)),
                                   'running', SUMMARY)
    return per_message(n, seconds, counts)


def computing(run: Run, exchange: str) -> Figures:
    rank = Path(__file__).with_name('computing.py')
    return measure_latency(run,
                           mpirun(run, sys.executable, str(rank), exchange))


def writers(run: Run, n_connections: int) -> Figures:
    """One thread writes 64 KiB at a time on each connection.  Both programs
    leave out the first second, and the counts include it."""
    client, server = run.bed
    port = next(tcp_ports)
    if run.rdma:
        serve = ('stdbuf -oL ib_write_bw -F --report_gbits -D 4 -f 1 '
                 f'-q {n_connections} -p {port}')
        send, begin = serve, '#bytes'
        end, seconds = r'^ *65536 +\d+ +\S+ +([\d.]+)', 4
    else:
        serve = f'iperf3 -s -p {port}'
        send, begin = ('stdbuf -oL iperf3 -f g -i 0 -l 64K -O 1 -t 2 '
                       f'-P {n_connections} -p {port} -c'), 'Connecting'
        end, seconds = r'SUM.* ([\d.]+) Gbits/sec +receiver', 3
    with started(run.at(server, *serve.split())):
        await_text(server.enter, 'ss -Hltn', f':{port} ')
        (gbits,), counts = measure(
            run, run.at(client, *send.split(), server.address), begin, end)
    return per_message(gbits * 1e9 / 8 / 65536 * seconds, seconds, counts)
