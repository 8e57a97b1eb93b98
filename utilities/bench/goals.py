# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --goals: the headline comparisons, in one table.

Runs pvrdma-bench on one host and between two, and reads the rounds from its
CSV files.  The table is in reStructuredText."""
import csv
import os
import platform
import re
import statistics
import subprocess
import tempfile
from typing import Callable, NamedTuple


class Goal(NamedTuple):
    name: str                   # In the first column of the CSV file.
    title: str
    beside: str                 # What it is compared with.
    aim: str                    # For the ratio; may be empty.


ONE_HOST = [
    Goal('lat8', 'ib_send_lat, 8 B', 'UCX shm', '<= 0.6'),
    Goal('lat64', 'ib_send_lat, 64 B', 'UCX shm', '<= 0.6'),
    Goal('lat8-srq', 'ib_send_lat, 8 B, SRQ', 'UCX shm', '<= 0.6'),
    Goal('lat64-srq', 'ib_send_lat, 64 B, SRQ', 'UCX shm', '<= 0.6'),
    Goal('rate8', 'ib_send_bw, 8 B', 'UCX shm', '>= 3'),
    Goal('rate8-srq', 'ib_send_bw, 8 B, SRQ', 'UCX shm', ''),
    Goal('rate8-qps', 'ib_send_bw, 8 B, 16 QPs', 'UCX shm', ''),
    Goal('bw1m', 'ib_send_bw, 1 MiB', 'UCX shm', '>= 1.2'),
    Goal('ucx-lat8', 'UCX tag_lat, 8 B', 'UCX shm', '<= 1.2'),
    Goal('mpi-lat8', 'MPI ping-pong, 8 B', 'UCX shm', ''),
    Goal('fabric-lat8', 'fi_pingpong, 8 B', 'provider shm', ''),
]

# The test 'default' of tcp.py measures all of these.
TWO_HOSTS = [
    Goal('default-lat8', 'tcp, 8 B, default ports', 'trust=host', '<= 2'),
    Goal('default-bw1m', 'tcp, 1 MiB, default ports', 'UCX tcp', ''),
    Goal('trusted-bw1m', 'tcp, 1 MiB, trust=host', 'UCX tcp', '>= 1'),
]

Judge = Callable[[str, float], str]


def processor() -> str:
    with open('/proc/cpuinfo', encoding='utf-8') as cpuinfo:
        facts = dict(re.findall(r'^(.*?)\s*: (.*)', cpuinfo.read(), re.M))
    if 'model name' not in facts:
        return platform.machine()
    return (f"{facts['model name']} (family {facts.get('cpu family')}, "
            f"model {facts.get('model')})")


def measure(command: list[str]) -> list[list[str]]:
    """Runs pvrdma-bench, which reports its failures.  Returns its CSV rows."""
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, 'figures.csv')
        subprocess.run(command + ['--csv', path], check=False)
        print(flush=True)
        if not os.path.exists(path):
            return []
        with open(path, newline='', encoding='utf-8') as figures:
            return list(csv.reader(figures))


def number(value: float) -> str:
    return f'{value:,.0f}' if value >= 100 else f'{value:.3g}'


def summarize(goal: Goal, rows: list[list[str]], judge: Judge) -> list[str]:
    """Returns the cells of 'goal'; only its title if it has no figures."""
    rounds = [row for row in rows if row[0] == goal.name and row[2].isdigit()]
    pairs = [(float(row[3]), float(row[4])) for row in rounds]
    if not pairs or not all(theirs for _, theirs in pairs):
        return [goal.title]
    ours, theirs = (statistics.median(each) for each in zip(*pairs))
    ratio = statistics.median(a / b for a, b in pairs)
    return [goal.title, f'{number(ours)} {rounds[0][1]}', goal.beside,
            number(theirs), f'{ratio:.2f}', judge(goal.aim, ratio)]


def print_table(head: list[str], body: list[list[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(head, *body)]
    rule = ['=' * width for width in widths]
    for row in [rule, head, rule, *body, rule]:
        print('  '.join(map(str.ljust, row, widths)).rstrip())


def main(command: list[str], judge: Judge) -> bool:
    """'command' runs pvrdma-bench.  Returns whether all was measured."""
    rows = measure(command + ['--tests', ','.join(g.name for g in ONE_HOST)])
    rows += measure(command + ['--tcp', 'namespaces', '--tests', 'default'])
    table = [summarize(goal, rows, judge) for goal in ONE_HOST + TWO_HOSTS]
    failed = [cells[0] for cells in table if len(cells) == 1]

    print(f'{processor()}, Linux {platform.release()}.  Medians of the '
          'rounds, and of their ratios.\n')
    print_table(['work', 'ours', 'beside', 'theirs', 'ratio', 'aim'],
                [cells for cells in table if len(cells) > 1])
    if failed:
        print('\nNot measured (see above): ' + '; '.join(failed))
    return not failed
