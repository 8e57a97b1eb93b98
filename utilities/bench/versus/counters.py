# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Counters of perf_event_open(2) over this process and its later children."""
import ctypes
import math
import os
import platform
import struct
import subprocess

CALL_NUMBERS = {'x86_64': 298, 'aarch64': 241}
SOFTWARE, TRACEPOINT = 1, 2
TASK_CLOCK, CONTEXT_SWITCHES = 1, 3
INHERIT = 2
CLOEXEC = 8


def open_event(kind: int, config: int) -> int:
    """Returns a descriptor, or -1."""
    attr = struct.pack('IIQ24xQ16x', kind, 64, config, INHERIT)
    return int(ctypes.CDLL(None).syscall(
        CALL_NUMBERS.get(platform.machine(), -1), attr, 0, -1, -1,
        ctypes.c_ulong(CLOEXEC)))


def open_system_calls() -> int:
    """Mounts tracefs for itself, if the host has not."""
    text = subprocess.run(
        ['unshare', '--mount', 'sh', '-c', 'mount -t tracefs none $0; '
         'cat $0/events/raw_syscalls/sys_enter/id', '/sys/kernel/tracing'],
        capture_output=True, check=False).stdout
    return open_event(TRACEPOINT, int(text)) if text else -1


class Counters:
    def __init__(self) -> None:
        self.fds = [open_event(SOFTWARE, TASK_CLOCK), open_system_calls(),
                    open_event(SOFTWARE, CONTEXT_SWITCHES)]

    def read(self) -> list[float]:
        """Returns microseconds, calls and switches; NaN for what this user may
        not count."""
        ns, *others = (struct.unpack('Q', os.read(fd, 8))[0] if fd >= 0
                       else math.nan for fd in self.fds)
        return [ns / 1000, *others]
