# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Sockets that other processes hold."""
import ctypes
import os
import re
import socket

PIDFD_OPEN, PIDFD_GETFD = 434, 438      # The same on all machines.
LIBC = ctypes.CDLL(None, use_errno=True)


def sockets_of(pid):
    """Duplicates of the sockets that a process holds."""
    pidfd = LIBC.syscall(PIDFD_OPEN, pid, 0)
    assert pidfd >= 0, os.strerror(ctypes.get_errno())
    found = []
    for name in os.listdir("/proc/%d/fd" % pid):
        try:
            target = os.readlink("/proc/%d/fd/%s" % (pid, name))
        except OSError:
            continue
        if re.match(r"socket:", target):
            fd = LIBC.syscall(PIDFD_GETFD, pidfd, int(name), 0)
            assert fd >= 0, os.strerror(ctypes.get_errno())
            found.append(socket.socket(fileno=fd))
    os.close(pidfd)
    assert found
    return found


def streams_of(pid):
    """The same, of those that are Unix streams."""
    return [s for s in sockets_of(pid) if s.family == socket.AF_UNIX
            and s.type & 15 == socket.SOCK_STREAM]
