# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--exec: a line for a command that has not used its devices.

Middleware that finds no device takes sockets, and its tests pass all the same.
lib/frontend/testing/opened.h has the library's part."""
import contextlib
import ctypes
import os
from pathlib import Path

STDERR = 2


def watch(port_dirs: list[Path]) -> list[Path]:
    """Returns new files, whose time a program sets as it opens a device."""
    marks = [directory / 'opened' for directory in port_dirs]
    for mark in marks:
        mark.touch()
        mark.chmod(0o666)       # The directories above it keep strangers out.
        os.utime(mark, (0, 0))
    return marks


def find_cause() -> str:
    try:
        ctypes.CDLL('libibverbs.so.1')
    except OSError as error:
        return (f'libibverbs is missing ({error}); install the package '
                'libibverbs1, or libibverbs on RHEL and Fedora')
    return ('its tests have not used RDMA; have them select pvrdma0, and keep '
            'LD_PRELOAD and PVRDMA_PORTS in their environment')


def report(marks: list[Path]) -> None:
    """The command may have removed the files, and the reader of standard error
    may have left.  Neither changes the sandbox's status."""
    with contextlib.suppress(OSError):
        if not any(mark.stat().st_mtime_ns for mark in marks):
            os.write(STDERR, os.fsencode(
                'pvrdma-sandbox: the command has opened no device of the '
                f'sandbox: {find_cause()}\n'))
