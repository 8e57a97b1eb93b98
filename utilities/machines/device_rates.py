# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What VMs cost their host at a given rate of I/O, beside a TCP relay that
sleeps.  The guests and the array are the build tree's tests/bench/paced-*."""
import contextlib
import os
import re
import statistics
import subprocess
from pathlib import Path
from typing import NamedTuple, Sequence

from . import Failure, device_load, fabric, output, usage
from .device_gateway import started
from .device_hca import FAKE
from .switch import Port

PATH = 'rates'                  # Of the sandbox, and the default tests.
PATHS = ('memcpy', 'tcp', 'gateway')
ARRAYS = {'memcpy': '10.0.1.1', 'tcp': '10.0.1.2', 'gateway': fabric.ARRAYS[0]}
DEFAULT_TESTS = ('200/s', '2000/s', '20000/s', '8x200/s', '8x2000/s',
                 '24x200/s')
MAX_VMS = 100
DEPTH = 32

# An array has processors of its own, and does not queue behind all the VMs.
ELSEWHERE = ['nice', '-n', '-15'] * (os.geteuid() == 0)
WARMING_S, ROUND_S = 0.2, 0.6
ROW = '{:<8} {:<22} {:>7} {:>8} {:>6} {:>6} {:>9} {:>7} {:>7}'
HEADING = ROW.format('path', 'work', 'I/Os/s', 'CPU, us', 'ratio', 'cores',
                     'switches', 'median', '99 %')


class Work(NamedTuple):
    n_vms: int
    rate: int                   # Of each VM; 0: one I/O after the other.
    disk_us: int = 100
    writes: bool = False

    def __str__(self) -> str:
        return (f'{self.n_vms}x{self.rate or "max"}/s-{self.disk_us}us'
                + '-write' * self.writes)


class Figures(NamedTuple):
    rate: float                 # Of all VMs.
    cpu_us: float               # This and 'switches' are for one I/O.
    cores: float
    switches: float
    median_us: float
    tail_us: float


def is_named(name: str) -> bool:
    return name.lower() == PATH or '/s' in name.lower()


def parse_work(text: str) -> Work:
    match = re.fullmatch(r'(?:([1-9]\d*)x)?([1-9]\d{0,5}|max)/s'
                         r'(?:-(\d{1,5})us)?(-write)?', text.lower())
    if not match or int(match[1] or 1) > MAX_VMS:
        raise Failure(f'"{text}" is neither a path with rates '
                      f'({", ".join(PATHS)}), nor work such as 2000/s, or '
                      f'8x200/s-500us-write with at most {MAX_VMS} VMs')
    return Work(int(match[1] or 1), int(match[2].replace('max', '0')),
                int(match[3] or 100), bool(match[4]))


def parse(names: Sequence[str]) -> tuple[list[str], list[Work]]:
    """Returns the paths and the work."""
    works = [one for name in names if name not in PATHS
             for one in (DEFAULT_TESTS if name.lower() == PATH else [name])]
    return ([path for path in PATHS if path in names] or list(PATHS),
            [parse_work(one) for one in works])


class Guests(NamedTuple):
    processes: 'list[subprocess.Popen[str]]'
    pids: list[int]             # Of the processes whose cost counts.

    def run(self, work: Work, seconds: float) -> list[list[int]]:
        """Returns the guests' answers."""
        for guest in self.processes:
            print(work.rate, DEPTH if work.rate else 1, int(seconds * 1000),
                  work.disk_us, int(work.writes), file=guest.stdin, flush=True)
        lines = [guest.stdout.readline() for guest in self.processes
                 if guest.stdout]
        if not all(lines):
            raise Failure('a guest has ended')
        return [[int(word) for word in line.split()] for line in lines]

    def measure(self, work: Work) -> Figures:
        self.run(work, WARMING_S)
        before = usage.sum_threads(self.pids)
        counts, medians, tails = zip(*self.run(work, ROUND_S))
        ns, n_switches = (a - b for a, b in zip(usage.sum_threads(self.pids),
                                                before))
        n = sum(counts)
        return Figures(n / ROUND_S, ns / n / 1e3, ns / ROUND_S / 1e9,
                       n_switches / n, statistics.median(medians) / 1e3,
                       statistics.median(tails) / 1e3)


class Site(contextlib.ExitStack):
    """VMs on h1, and an array for each path.  The sandbox is bare."""

    def __init__(self, programs: Path, paths: Sequence[str]) -> None:
        super().__init__()
        self.programs = programs
        self.paths = paths

    def start(self, *command: str) -> 'subprocess.Popen[str]':
        return self.enter_context(started(*command))

    def set_up(self) -> None:
        array = f'{self.programs}/paced-array'
        output('pvrdma-ctl', *'''--wait=hosts switch-add dvs0
               -- switch-add-host dvs0 h1 h2'''.split())
        for n, path in enumerate(PATHS[:2], 1):
            output('pvrdma-ctl', '--wait=hosts', 'port-add', 'dvs0', path,
                   f'host=h{n}', 'ip=' + ARRAYS[path], 'trust=host')
            self.start('on', f'h{n}', *ELSEWHERE, 'pvrdma-run',
                       '--port=' + path, array, ARRAYS[path])
        if 'gateway' in self.paths:
            there = self.enter_context(fabric.start())
            self.start(*there, *ELSEWHERE, 'pvrdma-run', '--port=array', array,
                       ARRAYS['gateway'])
            output('pvrdma-ctl', '--wait=hosts', 'uplink-add', 'dvs0', 'h1',
                   FAKE, '--', 'native-add', 'dvs0', ARRAYS['gateway'],
                   'protocol=nvme')

    def start_relays(self, n: int) -> Guests:
        def start_relay(*port: str) -> tuple[int, str]:
            relay = self.enter_context(subprocess.Popen(
                [*ELSEWHERE * (not port), f'{self.programs}/paced-relay',
                 *port], text=True, stdout=subprocess.PIPE))
            self.callback(relay.kill)
            assert relay.stdout
            return relay.pid, relay.stdout.readline().strip()

        disk = start_relay()[1]
        relays = [start_relay(disk) for _ in range(n)]
        return Guests([self.start(f'{self.programs}/paced-guest', port)
                       for _, port in relays], [pid for pid, _ in relays])

    def start_vms(self, stack: contextlib.ExitStack, path: str,
                  n: int) -> Guests:
        """The cost is that of the devices, the gateways and both agents."""
        ports = [Port(f'vm{i}', i, 'h1') for i in range(1, n + 1)]
        adding = [f'-- port-add dvs0 {port.name} host=h1 ip={port.ip}'
                  for port in ports]
        deleting = [f'-- port-del dvs0 {port.name}' for port in ports]
        output('pvrdma-ctl', '--wait=hosts', *' '.join(adding).split())
        stack.callback(output, 'pvrdma-ctl', '--wait=hosts', '--end-traffic',
                       *' '.join(deleting).split())
        pids = [stack.enter_context(device_load.device(port))
                for port in ports]
        guests = [stack.enter_context(started(
            f'{self.programs}/paced-guest',
            device_load.find_place(port, 'free'), port.ip, ARRAYS[path]))
            for port in ports]
        pids += [Port(gateway['name'], 0, 'h1').state()['sessions'][0]['pid']
                 for port in ports if path == 'gateway'
                 for gateway in port.state()['gateways']]
        pids += [int((device_load.sandbox() / host / 'ovs-pvrdmad.pid')
                     .read_text()) for host in ('h1', 'h2')]
        return Guests(guests, pids)


def report(path: str, work: Work, rounds: Sequence[Figures],
           relay: Sequence[Figures] = ()) -> None:
    median = Figures._make(map(statistics.median, zip(*rounds)))
    ratio = statistics.median(ours.cpu_us / its.cpu_us
                              for ours, its in zip(rounds, relay or rounds))
    print(ROW.format(path, str(work), f'{median.rate:,.0f}',
                     f'{median.cpu_us:.1f}', f'{ratio:.1f}',
                     f'{median.cores:.2f}', f'{median.switches:.1f}',
                     f'{median.median_us:.0f}', f'{median.tail_us:.0f}'),
          flush=True)


def compare(programs: Path, names: Sequence[str], n_rounds: int) -> None:
    """Each round of a path follows one of the relay."""
    paths, works = parse(names)
    print(HEADING, flush=True)
    with Site(programs, paths) as site:
        site.set_up()
        for n_vms in sorted({work.n_vms for work in works}):
            relays = site.start_relays(n_vms)
            for path in paths:
                with contextlib.ExitStack() as stack:
                    vms = site.start_vms(stack, path, n_vms)
                    for work in (x for x in works if x.n_vms == n_vms):
                        theirs, ours = zip(*(
                            (relays.measure(work), vms.measure(work))
                            for _ in range(n_rounds)))
                        if path == paths[0]:
                            report('relay', work, theirs)
                        report(path, work, ours, theirs)
