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
from typing import Iterable, Iterator, NamedTuple

from . import Error, Missing, beds, catalog, link
from .catalog import Program
from .counters import Counters
from .programs import Figures, Run

LOADS = ('idle', 'busy')
TITLES = {'host': 'One host', 'hosts': 'Two hosts',
          'pods': 'Pods of two hosts', 'idle': 'idle',
          'busy': 'beside computing work'}
COLUMNS = ('time, us', 'processor, us', 'system calls', 'switches',
           'p99, us')
QUIET = ("A quiet server's counts are its own, for a request, and its ratio "
         'is that of\nthe processor times.\n')


class Choice(NamedTuple):
    programs: list[tuple[Program, bool]]        # As catalog.choose().
    places: list[str]
    loads: list[str]
    link: link.Link


def choose(words: list[str], names: Iterable[str]) -> list[str]:
    return [name for name in names if name in words] or list(names)


def parse(words: list[str]) -> Choice:
    for word in words:
        if not (catalog.is_known(word) or link.is_setting(word)
                or word in beds.NAMES + LOADS):
            raise Error('with --versus-tcp there are ' + ' '.join([
                *catalog.PROGRAMS, *catalog.GROUPS, *beds.NAMES, *LOADS,
                'rate=RATE', 'rtt=TIME']))
    wire = link.parse(list(filter(link.is_setting, words)))
    if any(wire) and 'host' in words:
        raise Error('one host has no link: leave out host, or rate and rtt')
    return Choice(catalog.choose(list(filter(catalog.is_known, words))),
                  choose(words, beds.NAMES[1:] if any(wire) else beds.NAMES),
                  choose(words, LOADS), wire)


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
            f'{value / 1e6:.3g}M' if value >= 1e6 else
            f'{value:.{2 if value < 10 else 1 if value < 1000 else 0}f}')


def compare(program: Program, run: Run, n_rounds: int) -> str:
    tcp, ours = map(medians, zip(*(
        [program.run(run._replace(rdma=rdma), program.n)
         for rdma in (False, True)]
        for _ in range(n_rounds))))
    return f'{tcp[program.subject] / ours[program.subject]:6.2f}' + ''.join(
        f' {cell(a):>7} {cell(b):>6}' for a, b in zip(tcp, ours))


def print_rows(choice: Choice, run: Run, n_rounds: int) -> bool:
    """Returns False if a program has failed, or was named and is missing."""
    ok = True
    for program, is_named in choice.programs:
        try:
            for name, package in (program.needs | {'ss': 'iproute2'}).items():
                if not shutil.which(name):
                    raise Missing(f'{name} is missing; install the package '
                                  f'{package}')
            text = compare(program, run, n_rounds)
        except Missing as error:
            text, ok = f'left out: {error}', ok and not is_named
        except Error as error:
            text, ok = f'failed: {error}', False
        print(f'  {program.title:25}{text}', flush=True)
    return ok


def print_table(bindir: Path, echo: Path, choice: Choice, n_rounds: int,
                loops: list[int]) -> bool:
    counters = Counters()       # After the loops, which are not to count.
    ok = True
    with contextlib.ExitStack() as stack:
        places = stack.enter_context(beds.make(bindir))
        link.apply(stack, choice.link)
        print(f"Medians of {n_rounds} rounds, for each message.  The ratio is "
              "TCP's time by the device's.\nThe counts include both ends and "
              'all daemons' + ('; they need root' * (-1 in counters.fds))
              + '.\n' + QUIET * any(one.subject for one, _ in choice.programs)
              + '\n' + ' ' * 33 + ''.join(f'{one:>15}' for one in COLUMNS)
              + f'\n{"ratio":>33}' + f'{"TCP":>8}{"device":>7}' * len(COLUMNS))
        for load, place in itertools.product(choice.loads, choice.places):
            for pid in loops if load == 'busy' else []:
                os.kill(pid, signal.SIGCONT)
            print(f'{TITLES[place]}, {TITLES[load]}{choice.link.describe()}')
            ok &= print_rows(choice, Run(places[place], False, counters, echo),
                             n_rounds)
        print(f'\nEnds of streams between hosts: {beds.count_streams("all")}, '
              f'of which relayed: {beds.count_streams("relayed")}.')
    return ok


def main(bindir: Path, echo: Path, words: list[str], n_rounds: int) -> int:
    """'words' choose the programs, the places, the loads and the link."""
    try:
        choice = parse(words)
    except Error as error:
        print(f'pvrdma-bench: --tests: {error}', file=sys.stderr)
        return 2
    try:
        if len(beds.CPUS) < 2:
            raise Error('two processors are needed')
        with busy_loops() as loops:
            return int(not print_table(bindir, echo, choice, n_rounds, loops))
    except Error as error:
        print(f'pvrdma-bench: {error}', file=sys.stderr)
        return 1
