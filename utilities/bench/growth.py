# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --growth: operations at their usual size, and at ten and a
hundred times that.

As a program, in a sandbox, it runs one scene: growth.py BUILD SCENE SIZE.
Each line of its output has the microseconds of a unit of work, how often that
ran, and a title."""
import os
import pathlib
import statistics
import subprocess
import sys
import time
from typing import Callable, NamedTuple

FACTORS = 1, 10, 100
MAX_RATIO = 2
TIMEOUT_S = 900
N_TIMES = 5                     # Of a command that leaves things as they were.
N_HOSTS = 96
SOURCE = pathlib.Path(__file__).resolve().parents[2]


class Error(Exception):
    """A failure that the user should read."""


def run(*command: object, statuses: tuple[int, ...] = (0,)) -> str:
    done = subprocess.run([str(word) for word in command], check=False,
                          capture_output=True, text=True, timeout=TIMEOUT_S)
    if done.returncode not in statuses:
        raise Error(f'{command[0]} ended with {done.returncode}: '
                    f'{done.stderr[-500:].strip()}')
    return done.stdout


def report(title: str, seconds: list[float], units: int = 1) -> None:
    print(statistics.median(seconds) * 1e6 / units, len(seconds), title)


# The scenes.

def in_library(build: pathlib.Path, scene: str, size: int) -> None:
    run('ovs-vsctl', 'set', 'Interface', 'p2', 'options:ip=10.9.0.2')
    print(run('pvrdma-run', '--port', 'p1', '--port', 'p2', '--',
              build / 'tests/bench/growth-scenes', scene, size), end='')


def in_vm(build: pathlib.Path, _: str, size: int) -> None:
    print(run(build / 'tests/bench/vm-path', '-1', '-i', size, 'objects', 200,
              8), end='')


def agent_seconds(*command: str) -> float:
    """The processor time that a command costs h1's agent, until it rests."""
    pid = pathlib.Path(os.environ['PVRDMA_SANDBOX'], 'h1/ovs-pvrdmad.pid')
    stat = pathlib.Path('/proc', pid.read_text().strip(), 'schedstat')

    def used() -> float:
        return int(stat.read_text().split()[0]) / 1e9

    start = used()
    run(*command)
    for _ in range(50):
        last = used()
        time.sleep(0.2)
        if used() - last < 0.002:
            break
    return used() - start


def define(words: str) -> float:
    return agent_seconds('pvrdma-ctl', f'--timeout={TIMEOUT_S}',
                         '--wait=hosts', *words.split())


def beside_ports(_: pathlib.Path, __: str, size: int) -> None:
    define('switch-add s -- switch-add-host s h1 h2 -- portgroup-add s g -- '
           'port-add s member host=h1 portgroup=g')
    report('agent: make them; a port', [define(' -- '.join(
        f'port-add s p{i} host=h1' for i in range(size)))], size)
    for title, words in (
            ('one more port', 'port-add s here{0} host=h1'),
            ('one less', 'port-del s here{0}'),
            ("another host's port", 'port-add s there{0} host=h2'),
            ("a group's change", 'portgroup-set s g vlan=1{0}'),
            ("a host's change", 'set Host h2 external_ids:rack={0}'),
            ('one more switch', 'switch-add t{0} -- switch-add-host t{0} h1')):
        report('agent: ' + title,
               [define(words.format(i)) for i in range(N_TIMES)])
    control = pathlib.Path(os.environ['PVRDMA_SANDBOX'], 'h1')
    for name in 'show', 'metrics':
        time_command(f'pvrdma/{name}; a port', size, 'ovs-appctl', '-t',
                     next(control.glob('ovs-pvrdmad.*.ctl')), 'pvrdma/' + name)


def time_command(title: str, units: int, *command: object,
                 n_times: int = N_TIMES) -> None:
    seconds = []
    for _ in range(n_times):
        start = time.monotonic()
        run(*command, statuses=(0, 1) if 'status' in command else (0,))
        seconds.append(time.monotonic() - start)
    report(title, seconds, units)


def time_listings(unit: str, size: int) -> None:
    for name in 'status', 'show', 'port-list', 'export':
        time_command(f'{name}; a {unit}', size, 'pvrdma-ctl', name)


def in_cluster(_: pathlib.Path, __: str, size: int) -> None:
    size -= size % N_HOSTS
    run(sys.executable, SOURCE / 'tests/support/fill-database.py', '--hosts',
        N_HOSTS, '--ports', size // N_HOSTS, '--defined',
        os.environ['PVRDMA_DB'].removeprefix('unix:'))
    time_listings('port', size)


def of_switches(_: pathlib.Path, __: str, size: int) -> None:
    file = pathlib.Path(os.environ['PVRDMA_SANDBOX'], 'switches')
    file.write_text('pvrdma-definition 1\n' + ''.join(
        f'switch s{i}\n    host g\n    portgroup g\n    port p{i} host=g\n'
        for i in range(size)))
    time_command('apply; a switch', size, 'pvrdma-ctl', 'apply', file,
                 n_times=1)
    time_listings('switch', size)


class Scene(NamedTuple):
    what: str                   # That grows.
    size: int                   # The usual one.
    run: Callable[[pathlib.Path, str, int], None] = in_library
    sandbox: tuple[str, ...] = ()


CLUSTER = '--hosts', '2', '--bare'
SCENES = {
    'connections': Scene('connections', 80),
    'qps': Scene('pairs of QPs', 100),
    'peers': Scene('peers on a CQ', 2),
    'destinations': Scene('destinations', 100),
    'members': Scene('members', 10),
    'regions': Scene('regions', 1000),
    'heap': Scene('pages of heap', 150),
    'region': Scene('MiB', 10),
    'file': Scene('MiB of /dev/shm', 1),
    'vm': Scene("a VM's QPs", 15, in_vm),
    'ports': Scene("a host's ports", 30, beside_ports, CLUSTER),
    'cluster': Scene(f'ports of {N_HOSTS} hosts', 105, in_cluster, CLUSTER),
    'switches': Scene('switches', 100, of_switches, CLUSTER),
}


# The table.

def measure(here: pathlib.Path, name: str,
            rounds: int) -> dict[str, list[float]]:
    """Returns the median microseconds at each size, by title."""
    scene = SCENES[name]
    found: dict[str, list[list[float]]] = {}
    for _ in range(rounds):
        for i, factor in enumerate(FACTORS):
            for line in run(here / 'pvrdma-sandbox', *scene.sandbox, '--',
                            sys.executable, '-B', __file__, here.parent, name,
                            scene.size * factor).splitlines():
                us, _, title = line.split(maxsplit=2)
                found.setdefault(title, [[], [], []])[i].append(float(us))
    return {title: [statistics.median(us) for us in sizes]
            for title, sizes in found.items()}


def main(here: pathlib.Path, names: list[str], rounds: int) -> int:
    """Prints the table.  'here' has the programs of a build tree."""
    for name in names:
        if name not in SCENES:
            raise Error(f'no test "{name}"; there are {" ".join(SCENES)}')
    if not (here.parent / 'tests/bench/growth-scenes').exists():
        raise Error('tests/bench/growth-scenes is only in the build tree')
    print(f'{"microseconds":38} {"usual":>9} {"x10":>9} {"x100":>9}  ratio')
    for name in names or SCENES:
        print(f'{SCENES[name].size} {SCENES[name].what}', flush=True)
        for title, us in measure(here, name, rounds).items():
            ratio = max(us[1] / us[0], us[2] / us[1])
            print(f'  {title:36}', *(f'{one:9.2f}' for one in us),
                  f'{ratio:6.1f}' + ('  MISSED' if ratio > MAX_RATIO else ''))
    print('A ratio is the larger of the two steps; the goal is at most '
          f'{MAX_RATIO}.')
    return 0


if __name__ == '__main__':
    try:
        SCENES[sys.argv[2]].run(pathlib.Path(sys.argv[1]), sys.argv[2],
                                int(sys.argv[3]))
    except Error as error:
        sys.exit(str(error))
