# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs each program over TCP and over the device in turn, and prints both."""
import contextlib
import itertools
import math
import os
import shutil
import signal
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Iterable, Iterator

from . import Error, beds
from .counters import Counters
from .programs import PROGRAMS, Figures, Program, Run

LOADS = ('idle', 'busy')
TITLES = {'host': 'One host', 'hosts': 'Two hosts',
          'pods': 'Pods of two hosts', 'idle': 'idle',
          'busy': 'beside computing work'}
COLUMNS = ('time, us', 'processor, us', 'system calls', 'switches')


def choose(words: list[str], names: Iterable[str]) -> list[str]:
    return [name for name in names if name in words] or list(names)


@contextlib.contextmanager
def busy_loops() -> Iterator[list[int]]:
    """Yields the pid of a stopped loop on each processor.  The loops are in
    the programs' scheduling group, as a thread of theirs would be."""
    with contextlib.ExitStack() as stack:
        pids = []
        for cpu in beds.CPUS:
            loop = stack.enter_context(subprocess.Popen([
                'setpriv', '--pdeathsig=KILL', 'taskset', '-c', str(cpu), 'sh',
                '-c', 'kill -STOP $$; while :; do :; done']))
            stack.callback(loop.kill)
            os.waitpid(loop.pid, os.WUNTRACED)
            pids.append(loop.pid)
        yield pids


def medians(rounds: Iterable[Figures]) -> Figures:
    return [statistics.median(column) for column in zip(*rounds)]


def cell(value: float) -> str:
    return ('-' if math.isnan(value) else
            f'{value:.{2 if value < 10 else 1 if value < 1000 else 0}f}')


def compare(program: Program, run: Run, n_rounds: int) -> str:
    tcp, ours = map(medians, zip(*(
        [program.run(run._replace(rdma=rdma)) for rdma in (False, True)]
        for _ in range(n_rounds))))
    return f'{tcp[0] / ours[0]:6.2f}' + ''.join(
        f' {cell(a):>7} {cell(b):>6}' for a, b in zip(tcp, ours))


def print_rows(words: list[str], run: Run, n_rounds: int) -> bool:
    """Returns False if a program has failed, or was named and is missing."""
    ok = True
    for name in choose(words, PROGRAMS):
        program = PROGRAMS[name]
        try:
            if shutil.which(program.needs[0]):
                text = compare(program, run, n_rounds)
            else:
                text = f'left out: install the package {program.needs[1]}'
                ok = ok and name not in words
        except Error as error:
            text, ok = f'failed: {error}', False
        print(f'  {program.title:25}{text}', flush=True)
    return ok


def print_table(bindir: Path, echo: Path, words: list[str], n_rounds: int,
                loops: list[int]) -> bool:
    counters = Counters()       # After the loops, which are not to count.
    ok = True
    with beds.make(bindir) as places:
        print(f"Medians of {n_rounds} rounds, for each message.  The ratio is "
              "TCP's time by the device's.\nThe counts include both ends and "
              'all daemons' + ('; they need root' * (-1 in counters.fds))
              + '.\n\n' + ' ' * 33 + ''.join(f'{one:>15}' for one in COLUMNS)
              + f'\n{"ratio":>33}' + f'{"TCP":>8}{"device":>7}' * len(COLUMNS))
        for load, place in itertools.product(choose(words, LOADS),
                                             choose(words, places)):
            for pid in loops if load == 'busy' else []:
                os.kill(pid, signal.SIGCONT)
            print(f'{TITLES[place]}, {TITLES[load]}')
            ok &= print_rows(words, Run(places[place], False, counters, echo),
                             n_rounds)
        print(f'\nEnds of streams between hosts: {beds.count_streams("all")}, '
              f'of which relayed: {beds.count_streams("relayed")}.')
    return ok


def main(bindir: Path, echo: Path, words: list[str], n_rounds: int) -> int:
    """'words' choose among the programs, the places and the loads."""
    known = [*PROGRAMS, *beds.NAMES, *LOADS]
    if not set(words) <= set(known):
        print(f'pvrdma-bench: --tests: with --versus-tcp there are '
              f'{" ".join(known)}', file=sys.stderr)
        return 2
    try:
        if len(beds.CPUS) < 2:
            raise Error('two processors are needed')
        with busy_loops() as loops:
            return int(not print_table(bindir, echo, words, n_rounds, loops))
    except Error as error:
        print(f'pvrdma-bench: {error}', file=sys.stderr)
        return 1
