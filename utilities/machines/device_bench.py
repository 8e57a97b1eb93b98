# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --device: what an NVMe I/O costs two devices, beside the same
messages by plain TCP or by memcpy."""
import contextlib
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple, Sequence

from . import Failure, device_load, switch, usage
from .device_load import ON_ONE_HOST, PATHS, Load, Work

DEFAULT_PATHS = ('memcpy', 'tcp')
DEFAULT_TESTS = ('read-4k-1x1', 'read-4k-1x32', 'read-4k-32x1',
                 'read-128k-1x8', 'write-128k-1x8', 'idle', 'busy')
ROUND_S = 0.3
SILENCE_S = 1
ROW = '{:<7} {:<15} {:<12} {:>10} {:>8} {:>7} {:>7} {:>11}'


class Figures(NamedTuple):
    rate: float                 # I/Os a second.  The others are for one I/O.
    cpu_us: float
    calls: float                # NaN if they cannot be counted.
    interrupts: float


def measure(load: Load, how: str) -> Figures:
    n = 256
    while (ns := load.run(n)[0]) < ROUND_S * 1e9 / 8:
        n *= 4
    n = int(n * ROUND_S * 1e9 / ns) + 1
    with contextlib.ExitStack() as stack:
        uses = [stack.enter_context(usage.measure(pid)) for pid in load.pids]
        ns, n_interrupts = load.run(n)
    cpu_ns = sum(use.cpu_ns for use in uses) if how == 'free' else ns

    # Counting slows each call, so it has a run of its own.
    n_counted = n // 3 + 1
    n_calls = usage.count_calls(load.pids, lambda: load.run(n_counted))
    return Figures(n * 1e9 / ns, cpu_ns / n / 1e3, n_calls / n_counted,
                   n_interrupts / n)


def compare(program: str, path: str, ports: list[switch.Port], work: Work,
            n_rounds: int) -> None:
    floor = 'memcpy' if path in ON_ONE_HOST else 'tcp'
    # A relay and a bridge are further processes, which nobody steps.
    ways = ['free', *['stepped'] * (path not in ('relay', 'roce')), floor]
    rounds: dict[str, list[Figures]] = {how: [] for how in ways}
    for how in ways * n_rounds:
        with device_load.start([program], work, how, ports) as load:
            rounds[how].append(measure(load, how))
    for how, results in rounds.items():
        median = Figures._make(map(statistics.median, zip(*results)))
        ratio = statistics.median(ours.cpu_us / plain.cpu_us for ours, plain
                                  in zip(results, rounds[floor]))
        print(ROW.format(
            path, str(work), f'plain {how}' if how == floor else how,
            f'{median.rate:,.0f}' if how == 'free' else '',
            f'{median.cpu_us:.2f}', f'{ratio:.2f}',
            f'{median.calls:.2f}'.replace('nan', '?'),
            '' if how == floor else f'{median.interrupts:.2f}').rstrip(),
            flush=True)


def measure_idle(program: str, path: str, ports: list[switch.Port],
                 n_rounds: int) -> None:
    with device_load.start([program], Work('read', 4096, 1, 1), 'free',
                           ports) as load:
        waits_ns = []
        for _ in range(3 * n_rounds):
            time.sleep(SILENCE_S)
            waits_ns.append(load.run(1)[0])
        time.sleep(2 * SILENCE_S)
        with usage.measure(load.pids[0]) as use:
            time.sleep(2 * SILENCE_S)
    print(f'{path:<7} idle: a lone read takes '
          f'{statistics.median(waits_ns) / 1e3:.0f} us; a device wakes '
          f'{use.wake_ups:.0f} times a second, and takes {use.load:.2%} of a '
          'processor', flush=True)


def measure_busy(program: str, path: str, ports: list[switch.Port],
                 n_rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        load = stack.enter_context(device_load.start(
            [program], Work('read', 4096, 1, 1), 'free', ports))
        for cpu in os.sched_getaffinity(0):
            stack.callback(stack.enter_context(subprocess.Popen([
                'setpriv', '--pdeathsig=KILL', 'taskset', '-c', str(cpu), 'sh',
                '-c', 'while :; do :; done'])).kill)
        rate = statistics.median(measure(load, 'free').rate
                                 for _ in range(n_rounds))
    print(f'{path:<7} busy: {rate:,.0f} reads a second at depth 1, beside '
          'computing work on each processor', flush=True)


SPECIAL_TESTS = {'idle': measure_idle, 'busy': measure_busy}


def run(bindir: Path, names: Sequence[str], n_rounds: int) -> int:
    program = str(bindir.parent / 'tests/bench/nvme-load')
    tests = [SPECIAL_TESTS.get(name) or device_load.parse_work(name) for name
             in [name for name in names if name not in PATHS] or DEFAULT_TESTS]
    if not os.path.exists(program):
        raise Failure('the simulated guests are only in a build tree; run '
                      '"./quickstart build", and the pvrdma-bench of '
                      '_build/gcc/utilities')
    if not switch.is_inside():
        print(ROW.format('path', 'work', 'devices', 'I/Os per s', 'CPU, us',
                         'ratio', 'calls', 'interrupts'), flush=True)
        return max(bool(subprocess.call(
            [str(bindir / 'pvrdma-sandbox'), '--hosts=2',
             '--network=namespaces', *['--ethernet'] * (path == 'roce'), '--',
             sys.executable, *sys.argv],
            env={**os.environ, switch.INSIDE: path}))
            for path in [one for one in PATHS if one in names]
            or DEFAULT_PATHS)
    path = os.environ[switch.INSIDE]
    ports = device_load.make_ports(path)
    for test in tests:
        if isinstance(test, Work):
            compare(program, path, ports, test, n_rounds)
        else:
            test(program, path, ports, n_rounds)
    return 0


def main(bindir: Path, names: Sequence[str], n_rounds: int) -> int:
    try:
        return run(bindir, names, n_rounds)
    except Failure as failure:
        print(f'pvrdma-bench: {failure}', file=sys.stderr)
        return 1
