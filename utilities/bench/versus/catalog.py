# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The names of the programs, and the words that choose among them."""
import re
from typing import Callable, NamedTuple

from . import Error, apps, programs
from .programs import Figures, Run


class Program(NamedTuple):
    title: str                  # With {} for 'n'.
    run: Callable[[Run, int], Figures]
    needs: dict[str, str]       # Commands, and their packages.
    n: int = 0                  # Connections or ranks.
    counts: range = range(0)    # What may follow the name.
    subject: int = 0            # The figure that the ratio compares.


QPERF = {'qperf': 'qperf'}
MPI = {'mpirun': 'openmpi-bin'}
VALKEY = dict.fromkeys(('valkey-server', 'valkey-benchmark'),
                       'valkey, from its source with BUILD_RDMA=yes')
CONNECTIONS, RANKS = range(1, 501), range(2, 65)

PROGRAMS = {
    'block': Program('qperf 1 B, blocking wait', lambda run, _:
                     programs.qperf(run, 'lat', 1, False), QPERF),
    'poll': Program('qperf 1 B, polling', lambda run, _:
                    programs.qperf(run, 'lat', 1, True), QPERF),
    'stream': Program('qperf stream of 64 KiB', lambda run, _:
                      programs.qperf(run, 'bw', 65536, False), QPERF),
    'epoll': Program('epoll, {} connections', programs.echo, {}, 1,
                     CONNECTIONS),
    'blocks': Program('epoll, a handler blocks', lambda run, _:
                      programs.slow_handler(run, 'blocks'), {}),
    'computes': Program('epoll, a handler computes', lambda run, _:
                        programs.slow_handler(run, 'computes'), {}),
    'quiet': Program('quiet server, {} idle', programs.quiet, {}, 0,
                     range(500), subject=1),
    'connect': Program('set-up, {} connections', programs.connect, {}, 200,
                       CONNECTIONS),
    'mpi': Program('MPI ping-pong 8 B', lambda run, _: programs.netpipe(run),
                   {'NPopenmpi': 'netpipe-openmpi'}),
    'allreduce': Program('MPI allreduce 1 MiB',
                         lambda run, _: programs.allreduce(run), MPI),
    'send': Program('MPI send, peer computes', lambda run, _:
                    programs.computing(run, 'send'), MPI),
    'burst': Program('MPI burst, peer computes', lambda run, _:
                     programs.computing(run, 'burst'), MPI),
    'bulk': Program('bulk data, {} connections', programs.writers,
                    {'ib_write_bw': 'perftest', 'iperf3': 'iperf3'}, 8,
                    range(2, 129)),
    'hpcc': Program('HPCC job, {} ranks', apps.hpcc, {'hpcc': 'hpcc'} | MPI, 4,
                    RANKS),
    'lammps': Program('LAMMPS step, {} ranks', apps.lammps,
                      {'lmp': 'lammps'} | MPI, 8, RANKS),
    'valkey': Program('Valkey SET, {} clients', apps.valkey, VALKEY, 50,
                      CONNECTIONS),
    'fio': Program('fio write of 128 KiB', lambda run, _: apps.fio(run),
                   {'fio': 'fio'}),
}

GROUPS = {
    'default': 'block poll stream epoll epoll4 epoll50 mpi allreduce'.split(),
    'apps': 'hpcc2 hpcc lammps valkey1 valkey fio'.split(),
    'pauses': 'send burst blocks computes quiet quiet200'.split(),
    'connections': [f'epoll{1 << i}' for i in range(7)],
    'ranks': [f'lammps{2 << i}' for i in range(4)],
}


def is_known(word: str) -> bool:
    return word in GROUPS or word.rstrip('0123456789') in PROGRAMS


def look_up(word: str) -> Program:
    name = word.rstrip('0123456789')
    program = PROGRAMS[name]
    count = int(word[len(name):] or program.n)
    if word != name and count not in program.counts:
        raise Error(f'{word}: {name} takes ' + (
            f'a number from {program.counts[0]} to {program.counts[-1]}'
            if program.counts else 'no number'))
    return program._replace(n=count, title=re.sub(
        r'(, 1 \w+)s$', r'\1', program.title.format(count)))


def choose(words: list[str]) -> list[tuple[Program, bool]]:
    """Returns each program once, and whether the user has named it itself."""
    named = {look_up(word).title for word in words if word not in GROUPS}
    chosen = [look_up(name) for word in words or ['default']
              for name in GROUPS.get(word, [word])]
    return list({one.title: (one, one.title in named)
                 for one in chosen}.values())
