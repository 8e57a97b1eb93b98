# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --device: what an NVMe I/O costs two devices, beside the same
messages by plain TCP or by memcpy."""
import contextlib
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple, Sequence

from . import Failure, device_gateway, device_hca, device_load, device_rates
from . import device_roce, switch, usage
from .device_load import ON_ONE_HOST, PATHS, Load, Work

DEFAULT_PATHS = ('memcpy', 'tcp')
DEFAULT_TESTS = ('read-4k-1x1', 'read-4k-1x32', 'read-4k-32x1',
                 'read-8k-1x4-100us', 'write-8k-1x32', 'write-16k-1x32',
                 'read-128k-1x8', 'read-128k-4x8-fresh', 'write-128k-1x8',
                 'idle', 'busy')
WITH_TAPS = (device_roce.PATH, device_gateway.PATH)
ROUND_S = 0.3
SILENCE_S = 1
FRESH_BYTES = 400 << 20         # Of the guest's 512 MiB.
ROW = '{:<7} {:<19} {:<12} {:>10} {:>8} {:>7} {:>7} {:>11}'


class Figures(NamedTuple):
    rate: float                 # I/Os a second.  The others are for one I/O.
    cpu_us: float
    calls: float                # NaN if they cannot be counted.
    interrupts: float


def count_cpu_ns(how: str, ns: int, uses: list[usage.Usage]) -> float:
    """A run of 'ns' has had the 'uses'."""
    return (sum(use.cpu_ns for use in uses) if how == 'free'
            else 2 * ns if how == 'pair' else ns)


def measure(load: Load, how: str) -> Figures:
    n = 256
    while (ns := load.run(n)[0]) < ROUND_S * 1e9 / 8:
        n *= 4
    n = int(n * ROUND_S * 1e9 / ns) + 1
    before = load.totals
    with contextlib.ExitStack() as stack:
        uses = [stack.enter_context(usage.measure(pid)) for pid in load.pids]
        ns, n_interrupts = load.run(n)
    cpu_ns = count_cpu_ns(how, ns, uses)
    if how == 'adapter':        # The guests' calls are in the same process.
        cpu_ns = load.totals['cpu_ns'] - before['cpu_ns']
        return Figures(n * 1e9 / ns, cpu_ns / n / 1e3, float('nan'),
                       n_interrupts / n)

    # Counting slows each call, so it has a run of its own.
    n_counted = n // 3 + 1
    n_calls = usage.count_calls(load.pids, lambda: load.run(n_counted))
    return Figures(n * 1e9 / ns, cpu_ns / n / 1e3, n_calls / n_counted,
                   n_interrupts / n)


def measure_once(load: Load, how: str, work: Work) -> Figures:
    """Pages are fresh only once, so no run counts the calls."""
    n = FRESH_BYTES // work.size
    with contextlib.ExitStack() as stack:
        uses = [stack.enter_context(usage.measure(pid)) for pid in load.pids]
        ns, n_interrupts = load.run(n)
    return Figures(n * 1e9 / ns, count_cpu_ns(how, ns, uses) / n / 1e3,
                   float('nan'), n_interrupts / n)


def report(path: str, work: Work, rounds: dict[str, list[Figures]]) -> None:
    """The ratios are to the last way of 'rounds'."""
    for way, results in rounds.items():
        is_plain = way in PATHS or 'tap' in way
        median = Figures._make(map(statistics.median, zip(*results)))
        ratio = statistics.median(ours.cpu_us / last.cpu_us for ours, last
                                  in zip(results, [*rounds.values()][-1]))
        print(ROW.format(
            path, str(work), f'plain {way}' if way in PATHS else way,
            '' if is_plain or way == 'stepped' else f'{median.rate:,.0f}',
            f'{median.cpu_us:.2f}', f'{ratio:.2f}',
            f'{median.calls:.2f}'.replace('nan', '?'),
            '' if is_plain or path == device_gateway.PATH
            else f'{median.interrupts:.2f}').rstrip(), flush=True)


def compare(program: str, path: str, ports: list[switch.Port], work: Work,
            n_rounds: int) -> None:
    floor = 'memcpy' if path in ON_ONE_HOST else 'tcp'
    # A relay and a bridge are further processes, which nobody steps.
    inside = ['pair'] * (len(os.sched_getaffinity(0)) > 1) \
        + ['stepped'] * (not work.disk_us)
    ways = ['free', *inside * (path not in ('relay', 'roce')), floor]
    rounds: dict[str, list[Figures]] = {how: [] for how in ways}
    for how in ways * n_rounds:
        with device_load.start([program], work, how, ports) as load:
            rounds[how].append(measure_once(load, how, work) if work.is_fresh
                               else measure(load, how))
    report(path, work, rounds)


def compare_hca(program: str, device: str, works: list[Work],
                n_rounds: int) -> None:
    ports = device_hca.make_ports(device)
    how = 'adapter' if device == device_hca.FAKE else 'free'
    for work in works:
        rounds: dict[str, list[Figures]] = {way: [] for way in device_hca.WAYS}
        for way in [*rounds] * n_rounds:
            device_hca.choose(ports, way)
            with device_load.start([program], work, how, ports) as load:
                if (way, how) == ('no copy', 'free'):
                    device_hca.wait_pinned(load, work)
                rounds[way].append(measure(load, how))
                device_hca.check(ports, way)
        report('hca', work, rounds)


def compare_roce(program: str, works: list[Work], n_rounds: int) -> None:
    ports = device_roce.make_ports()
    for work in works:
        rounds: dict[str, list[Figures]] = {}
        for name, way in [*device_roce.WAYS.items()] * n_rounds:
            with device_roce.start(program, work, way, ports) as load:
                rounds.setdefault(name, []).append(measure(load, way.how))
        report('roce', work, rounds)


def compare_gateway(programs: Path, works: list[Work], n_rounds: int) -> None:
    for work in works:
        device_gateway.check_work(work)
    with device_gateway.Site(programs) as site:
        site.set_up()
        for work in works:
            rounds: dict[str, list[Figures]] = {}
            for way in device_gateway.WAYS * n_rounds:
                with site.start(way, work) as load:
                    rounds.setdefault(way, []).append(measure(load, 'free'))
            report(device_gateway.PATH, work, rounds)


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


def run_in_sandbox(bindir: Path, path: str) -> int:
    """A real adapter's addresses are in this network namespace."""
    network = 'loopback' if path.startswith('hca=') else 'namespaces'
    with tempfile.TemporaryDirectory() as sysfs:
        env = {**os.environ, switch.INSIDE: path}
        if path in ('hca', device_gateway.PATH, device_rates.PATH):
            env.update(PVRDMA_SYSFS=sysfs, PVRDMA_FABRIC=sysfs + '/fabric')
        return subprocess.call(
            [str(bindir / 'pvrdma-sandbox'), '--hosts=2',
             f'--network={network}', *['--ethernet'] * (path == 'roce'),
             *['--bare'] * (path == device_rates.PATH),
             *['--trust=vm-user'] * (path in (*WITH_TAPS, device_rates.PATH)),
             '--', sys.executable, *sys.argv], env=env)


def check_path(path: str, names: Sequence[str]) -> None:
    device = path.partition('=')[2]
    if set(names) & set(SPECIAL_TESTS):
        raise Failure(f'path {path.partition("=")[0]} has no tests "idle" and '
                      '"busy"; run those with another path')
    if any(re.search(r'\dus|fresh', name.lower()) for name in names):
        raise Failure(f'path {path.partition("=")[0]} has no disk and no '
                      'fresh pages; run such work with another path')
    if '=' in path and not Path('/sys/class/infiniband', device,
                                'ports').exists():
        raise Failure(f'there is no RDMA device "{device}"; "rdma link" lists '
                      'the devices, and "hca" alone takes a simulated one')


def check_built(bindir: Path) -> None:
    if not (bindir.parent / 'tests/bench/nvme-load').exists():
        raise Failure('the simulated guests are only in a build tree; run '
                      '"./quickstart build", and the pvrdma-bench of '
                      '_build/gcc/utilities')


def run_rates(bindir: Path, names: Sequence[str], n_rounds: int) -> int:
    device_rates.parse(names)
    check_built(bindir)
    if not switch.is_inside():
        return int(bool(run_in_sandbox(bindir, device_rates.PATH)))
    device_rates.compare(bindir.parent / 'tests/bench', names, n_rounds)
    return 0


def run(bindir: Path, names: Sequence[str], n_rounds: int) -> int:
    if any(map(device_rates.is_named, names)):
        return run_rates(bindir, names, n_rounds)
    program = str(bindir.parent / 'tests/bench/nvme-load')
    paths = [one for one in PATHS if one in names] \
        + [name for name in names if name.startswith('hca=')]
    defaults: Sequence[str] = DEFAULT_TESTS
    if os.environ.get(switch.INSIDE) == device_gateway.PATH:
        defaults = device_gateway.DEFAULT_TESTS
    elif os.environ.get(switch.INSIDE, '').startswith(('hca', *WITH_TAPS)):
        defaults = [name for name in defaults if name.count('-') == 2]
    tests = [SPECIAL_TESTS.get(name) or device_load.parse_work(name) for name
             in [name for name in names if name not in paths] or defaults]
    for path in paths:
        if path.startswith(('hca', *WITH_TAPS)):
            check_path(path, names)
    check_built(bindir)
    if not switch.is_inside():
        print(ROW.format('path', 'work', 'devices', 'I/Os per s', 'CPU, us',
                         'ratio', 'calls', 'interrupts'), flush=True)
        return max(bool(run_in_sandbox(bindir, path))
                   for path in paths or DEFAULT_PATHS)
    path = os.environ[switch.INSIDE]
    works = [test for test in tests if isinstance(test, Work)]
    if path == device_gateway.PATH:
        compare_gateway(bindir.parent / 'tests', works, n_rounds)
        return 0
    if path == device_roce.PATH:
        compare_roce(program, works, n_rounds)
        return 0
    if path.startswith('hca'):
        compare_hca(program, path.partition('=')[2] or device_hca.FAKE, works,
                    n_rounds)
        return 0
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
