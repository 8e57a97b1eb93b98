# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The direct group that pvrdma-bench --direct measures in, and its buffers.

As a program, it runs its arguments, a command of perftest, with a buffer that
takes direct copies."""
import fcntl
import os
import subprocess
import sys
import time

WAIT_S = 10
MEMFD_SIZE = 1 << 30            # Only the pages that are used take memory.

# Runs its arguments after it has put both ports of a sandbox into a group.
JOIN = ['sh', '-c', 'ovs-vsctl set Interface p1 options:direct-group=bench '
        '-- set Interface p2 options:direct-group=bench && exec "$@"', 'sh']

# Runs its arguments by main().
ON_MEMFD = [sys.executable, '-B', __file__]


class Error(Exception):
    """A failure that the user should read."""


def await_group() -> None:
    """Returns when the agent allows direct copies between p1 and p2."""
    deadline = time.monotonic() + WAIT_S
    while True:
        trace = subprocess.run(['ovs-appctl', 'pvrdma/trace', 'p1', 'p2'],
                               check=False, capture_output=True, text=True,
                               timeout=WAIT_S)
        if '\ndirect copies: yes' in trace.stdout:
            return
        if time.monotonic() > deadline:
            raise Error('p1 and p2 make no direct copies: give both the same '
                        'options:direct-group, or run outside this sandbox')
        time.sleep(0.1)


def main() -> None:
    memfd = os.memfd_create('buffer', os.MFD_ALLOW_SEALING)
    os.ftruncate(memfd, MEMFD_SIZE)
    fcntl.fcntl(memfd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK)
    os.execvp(sys.argv[1], [*sys.argv[1:], f'--mmap=/proc/self/fd/{memfd}'])


if __name__ == '__main__':
    main()
