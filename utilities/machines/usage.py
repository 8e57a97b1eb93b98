# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a process and its children take of the processors."""
import contextlib
import ctypes
import dataclasses
import functools
import math
import os
import platform
import struct
import sys
import time
from pathlib import Path
from typing import Callable, Iterator, Sequence

from . import Failure, output

PERF_EVENT_OPEN = {'x86_64': 298, 'aarch64': 241}
PERF_TYPE_TRACEPOINT = 2


@dataclasses.dataclass
class Usage:
    cpu_ns: int = 0
    load: float = 0             # Processors.
    wake_ups: float = 0         # In a second.


def read_threads(pid: int) -> dict[str, tuple[int, int]]:
    """Returns each thread's nanoseconds and its voluntary switches."""
    threads = {}
    for task in Path(f'/proc/{pid}/task').iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            status = (task / 'status').read_text()
            threads[task.name] = (
                int((task / 'schedstat').read_text().split()[0]),
                int(status.split('\nvoluntary_ctxt_switches:')[1].split()[0]))
            for child in (task / 'children').read_text().split():
                threads.update(read_threads(int(child)))
    return threads


def sum_threads(pids: Sequence[int]) -> tuple[int, int]:
    """Returns the sums of read_threads().  No thread counts twice."""
    threads = {name: counts for pid in pids
               for name, counts in read_threads(pid).items()}
    return (sum(ns for ns, _ in threads.values()),
            sum(n for _, n in threads.values()))


def find_worker(pid: int) -> int:
    """Returns the newest child of the pvrdma-vm 'pid', which runs the device.
    """
    children = Path(f'/proc/{pid}/task/{pid}/children').read_text()
    return int(children.split()[-1])


@contextlib.contextmanager
def measure(pid: int) -> Iterator[Usage]:
    """Yields a Usage that is filled in at the end of the block."""
    usage = Usage()
    started = time.monotonic()
    before = read_threads(pid)
    yield usage
    after = read_threads(pid)
    seconds = time.monotonic() - started
    for name, (ns, n_switches) in after.items():
        old_ns, old_switches = before.get(name, (0, 0))
        usage.cpu_ns += ns - old_ns
        usage.load += (ns - old_ns) / 1e9 / seconds
        usage.wake_ups += (n_switches - old_switches) / seconds


@functools.cache
def syscall_tracepoint() -> int:
    """Returns its number, or 0 if this user or kernel cannot have it."""
    with contextlib.suppress(Failure):
        return int(output(
            'unshare', '--mount', 'sh', '-ec', 'mount -t tracefs none /mnt; '
            'cat /mnt/events/raw_syscalls/sys_enter/id'))
    return 0


def count_calls(pids: Sequence[int], work: Callable[[], object]) -> float:
    """Returns the system calls of 'pids' and their children during work(), or
    NaN if they cannot be counted."""
    number = PERF_EVENT_OPEN.get(platform.machine())
    if not number or not syscall_tracepoint():
        return math.nan
    attr = struct.pack('IIQ48x', PERF_TYPE_TRACEPOINT, 64,
                       syscall_tracepoint())
    with contextlib.ExitStack() as stack:
        fds = []
        for thread in (one for pid in pids for one in read_threads(pid)):
            fds.append(ctypes.CDLL(None).syscall(number, attr, int(thread), -1,
                                                 -1, ctypes.c_long(0)))
            if fds[-1] < 0:
                return math.nan
            stack.callback(os.close, fds[-1])
        work()
        counts = [os.read(fd, 8) for fd in fds]
    return sum(int.from_bytes(count, sys.byteorder) for count in counts)
