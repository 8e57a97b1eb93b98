# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Simulated guests that do NVMe's I/O on real devices, in a sandbox with the
hosts h1 and h2.  The guests are the build tree's tests/bench/nvme-load."""
import contextlib
import os
import re
import subprocess
from pathlib import Path
from typing import Callable, Iterator, NamedTuple, Sequence

from . import Failure, output, spawn, wait_for
from .switch import Port

PATHS = ('memcpy', 'direct', 'tcp', 'relay', 'roce', 'kernel-roce', 'hca',
         'gateway')
ON_ONE_HOST = ('memcpy', 'direct')
PORT_OPTIONS = {'direct': ['direct-group=bench'], 'relay': ['trust=none']}
MAX_BYTES = 64 << 20            # Under way; the guests map each page.


class Work(NamedTuple):
    operation: str
    size: int                   # Bytes.
    queues: int
    depth: int
    disk_us: int = 0            # The target's mean time for an I/O.
    is_fresh: bool = False      # The device has never touched an I/O's pages.

    def __str__(self) -> str:
        return (f'{self.operation}-{self.size >> 10}k-{self.queues}x'
                f'{self.depth}' + f'-{self.disk_us}us' * bool(self.disk_us)
                + '-fresh' * self.is_fresh)

    def arguments(self) -> list[str]:
        """Returns those of nvme-load."""
        return [*[f'--disk={self.disk_us}'] * bool(self.disk_us),
                *['--fresh'] * self.is_fresh, *map(str, self[:4])]


def parse_work(text: str) -> Work:
    match = re.fullmatch(r'(read|write)[-:](\d+)(k|kb|kib)?[-:](\d+)x(\d+)'
                         r'(?:[-:](\d{1,5})us)?([-:]fresh)?', text.lower())
    if not match:
        raise Failure(f'"{text}" is neither a path ({", ".join(PATHS)}), nor '
                      '"idle", nor work such as read-4k-32x1, which has 32 '
                      'queues of depth 1, or read-8k-1x4-100us-fresh')
    work = Work(match[1], int(match[2]) << (10 if match[3] else 0),
                int(match[4]), int(match[5]), int(match[6] or 0),
                bool(match[7]))
    n = work.queues * work.depth
    if (work.size % 4096 or not 0 < work.size <= 512 << 10
            or not 0 < n <= 1024 or work.queues > 256
            or n * work.size > MAX_BYTES):
        raise Failure(f'"{text}" is out of range; give a multiple of 4k up to '
                      '512k, at most 256 queues, and from 1 to 1024 I/Os with '
                      f'at most {MAX_BYTES >> 20} MiB in all')
    return work


def sandbox() -> Path:
    return Path(os.environ['PVRDMA_SANDBOX'])


def make_ports(path: str) -> list[Port]:
    """Returns the initiator's port and the target's.  For roce the hosts leave
    their cluster, so that each port is a native endpoint to the other."""
    ports = [Port('h1p1', 1, 'h1'), Port('h1p2', 2, 'h1')
             if path in ON_ONE_HOST else Port('h2p1', 2, 'h2')]
    for port in ports:
        if path == 'roce':
            port.tool('ovs-vsctl', *'''remove Open_vSwitch . external_ids
                pvrdma-remote -- set Bridge dvs0 other_config:pvrdma-native=any
                -- add-port dvs0 up -- set Interface up type=roce
                options:mtu=4200'''.split())
        port.configure(*PORT_OPTIONS.get(path, []))
        # The machine's own choice may pace, which a veth pair does not need.
        port.tool('sysctl', 'net.ipv4.tcp_congestion_control=reno')
    if path in ('tcp', 'relay'):
        output('pvrdma-ctl', 'sync')
    return ports


class Load:
    """A running nvme-load.  'pids' are the processes whose cost counts."""

    def __init__(self, process: 'subprocess.Popen[str]') -> None:
        self.process = process
        self.pids = [process.pid]
        self.totals: dict[str, int] = {}        # Of the fake adapter.

    def run(self, n: int, options: str = '') -> tuple[int, int]:
        """Does 'n' I/Os.  Returns their nanoseconds and their interrupts."""
        assert self.process.stdin and self.process.stdout
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), f'{n} {options}\n'.encode())
        words = self.process.stdout.readline().split()
        if not words:
            raise Failure(f'nvme-load ended with status {self.process.wait()}')
        self.totals = {key: int(value) for key, value
                       in (word.split('=') for word in words[2:])}
        return int(words[0]), int(words[1])

    def count(self, n: int, options: str = '') -> dict[str, float]:
        """Does 'n' I/Os.  Returns what each adds to 'totals'."""
        self.run(0)
        before = self.totals
        self.run(n, options)
        return {key: (self.totals[key] - before[key]) / n for key in before}


@contextlib.contextmanager
def device(port: Port, *options: str) -> Iterator[int]:
    """Yields the pid of a pvrdma-vm, whose files are PORT.* in the sandbox."""
    log = sandbox() / f'{port.name}.device'
    log.write_text('')
    process = spawn(port.on_host('pvrdma-vm', f'--port={port.name}',
                                 f'--socket={log.with_suffix(".sock")}',
                                 *options), log)
    try:
        wait_for('the device', lambda: 'ready at' in log.read_text()
                 or process.poll() is not None)
        if process.returncode is not None:
            raise Failure(f'pvrdma-vm has ended: {log.read_text()}')
        yield process.pid
    finally:
        process.terminate()
        process.wait()


def find_place(port: Port, how: str) -> str:
    if how == 'free':
        return f'{sandbox()}/{port.name}.sock'
    if how in ('stepped', 'pair', 'adapter'):
        return f'{sandbox()}/{port.host}/pvrdma/{port.name}'
    pid = (sandbox() / port.host / 'netns').read_text().strip()
    return f'/proc/{pid}/ns/net'


@contextlib.contextmanager
def start(command: Sequence[str], work: Work, how: str, ports: list[Port],
          *device_options: str,
          prepare: Callable[[Port], None] = lambda _: None) -> Iterator[Load]:
    """Yields a load that has compared its first data.  'command' runs
    nvme-load, and 'how' is as for that program.  Each pvrdma-vm's port is
    given to 'prepare' first."""
    places = [find_place(port, how) for port in ports]
    wait_for('the last devices to leave',
             lambda: not any(port.state()['sessions'] for port in ports))
    with contextlib.ExitStack() as stack:
        pids = [stack.enter_context(device(port, *device_options))
                for port in ports if how == 'free']
        for port in ports if pids else []:
            prepare(port)
        load = Load(stack.enter_context(subprocess.Popen(
            [*command, *work.arguments(), how, *places], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)))
        load.pids = pids or load.pids
        load.run(4 * work.queues * work.depth, 'compare')
        yield load
