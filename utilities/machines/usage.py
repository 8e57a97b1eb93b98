# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a process and its children take of the processors."""
import contextlib
import dataclasses
import time
from pathlib import Path
from typing import Iterator


@dataclasses.dataclass
class Usage:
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
        usage.load += (ns - old_ns) / 1e9 / seconds
        usage.wake_ups += (n_switches - old_switches) / seconds
