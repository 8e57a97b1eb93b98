# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Whole applications."""
import os
import re
import subprocess
import time
from pathlib import Path

from . import Error, Missing
from .beds import await_text
from .programs import (
    Figures, Run, measure, mpirun, per_message, read_until, started, tcp_ports)

LAMMPS_STEPS = 400
LAMMPS_INPUT = f"""\
lattice fcc 0.85
region cube block 0 8 0 8 0 8
create_box 1 cube
create_atoms 1 box
mass 1 1
velocity all create 1.5 1 loop geom
pair_style lj/cut 2.5
pair_coeff 1 1 1 1
fix integrator all nve
run {LAMMPS_STEPS}
"""

# HPCC reads one value from each line: a matrix of order 1000 in blocks of 80,
# a grid of ranks, and the algorithm's usual variants.
HPCC_INPUT = ('- - HPL.out 8 1 1000 1 80 0 1 {rows} {columns} 16.0 '
              '1 2 1 4 1 2 1 1 1 1 1 1 2 64 0 0 1 8 - 0 0 0 0')

VALKEY_REQUESTS = 50000
FIO_BLOCK = 128 << 10


def scratch(name: str) -> Path:
    return Path(os.environ['PVRDMA_SANDBOX'], name)


def run_whole(run: Run, command: list[str]) -> tuple[str, float, list[float]]:
    """Returns the output, seconds and counts from the start to the exit."""
    start, before = time.monotonic(), run.counters.read()
    with started(command) as (output, wait):
        text = output.read()
        if wait():
            raise Error(text[-1000:].strip() or f'exit status {wait()}')
    return (text, time.monotonic() - start,
            [b - a for a, b in zip(before, run.counters.read())])


def find_number(pattern: str, text: str) -> float:
    if match := re.search(pattern, text):
        return float(match[1])
    raise Error(text[-1000:].strip())


def hpcc(run: Run, n_ranks: int) -> Figures:
    """The figures are for the whole job, which checks its own results."""
    columns = 2 - n_ranks % 2
    values = HPCC_INPUT.format(rows=n_ranks // columns, columns=columns)
    scratch('hpccinf.txt').write_text(values.replace(' ', '\n') + '\n')
    scratch('hpccoutf.txt').write_text('')
    _, seconds, counts = run_whole(run, mpirun(run, 'hpcc', n_ranks=n_ranks))
    if 'Success=1' not in scratch('hpccoutf.txt').read_text():
        raise Error('HPCC reports wrong results')
    return per_message(1, seconds, counts)


def lammps(run: Run, n_ranks: int) -> Figures:
    """The figures are for one time step of 2,048 atoms."""
    scratch('melt').write_text(LAMMPS_INPUT)
    (seconds,), counts = measure(
        run, mpirun(run, *'stdbuf -oL lmp -log none -in melt'.split(),
                    n_ranks=n_ranks), 'Step ', r'Loop time of (\S+)')
    return per_message(LAMMPS_STEPS, seconds, counts)


def valkey(run: Run, n_clients: int) -> Figures:
    """The figures are for one SET of 64 bytes."""
    if b'--rdma' not in subprocess.run(['valkey-benchmark', '--help'],
                                       capture_output=True).stdout:
        raise Missing('this Valkey has no RDMA; build Valkey 9 from its '
                      'source with BUILD_RDMA=yes')
    client, server = run.bed
    port = next(tcp_ports)
    listen = (['--port', 0, '--rdma-bind', server.address, '--rdma-port', port]
              if run.rdma else ['--bind', server.address, '--port', port])
    with started(run.at(server, 'valkey-server', '--save', '', '--dir',
                        scratch('.'), '--protected-mode', 'no',
                        *listen)) as (output, _):
        read_until(output, 'Ready to accept')
        text, _seconds, counts = run_whole(run, run.at(
            client, 'valkey-benchmark', *['--rdma'] * run.rdma, '--csv', '-h',
            server.address, '-p', port, '-t', 'set', '-d', 64, '-c', n_clients,
            '-n', VALKEY_REQUESTS))
    rate = find_number(r'"SET","([\d.]+)', text)
    return per_message(VALKEY_REQUESTS, VALKEY_REQUESTS / rate, counts)


def fio(run: Run) -> Figures:
    """The figures are for one write, by fio's engine "net" or "rdma"."""
    client, server = run.bed
    port = next(tcp_ports)
    both = (f'fio --name=job --ioengine={"rdma" if run.rdma else "net"} '
            f'--thread --iodepth=16 --port={port} --bs={FIO_BLOCK} --size=80g')
    serve = both + ' --listen' * (not run.rdma)
    send = both + ' --verb=write' * run.rdma
    sign = (('ovs-appctl -t ovs-pvrdmad pvrdma/show', f'listens tcp {port}')
            if run.rdma else ('ss -Hltn', f':{port} '))
    with started(run.at(server, *serve.split(), '--rw=read')):
        await_text(server.enter, *sign)
        text, _seconds, counts = run_whole(run, run.at(
            client, *send.split(), '--rw=write', '--runtime=1',
            '--ramp_time=1', f'--hostname={server.address}'))
    n = find_number(r'issued rwts: total=\d+,(\d+)', text)
    seconds = find_number(r'run=(\d+)-', text) / 1000
    return per_message(n, seconds, [count / 2 for count in counts])
