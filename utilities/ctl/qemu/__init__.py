# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds Debian's QEMU with the patches that let a VM on a port migrate.

    command.py    qemu-build, which pvrdma-ctl hands over
      host.py       what this host's apt and dpkg know; when a rebuild is due
      build.py      the package, from Debian's source, in a root of its own
    patches/      the series, under QEMU's licence
    debian/       the package's control files

This module has the names that all others use, and reads the series."""
import hashlib
from pathlib import Path

from attach import Error

PACKAGE = 'ovs-pvrdma-qemu'
STOCK = 'qemu-system-x86'       # Debian's package with PROGRAM.
PROGRAM = 'usr/bin/qemu-system-x86_64'
PATCHES = Path(__file__).with_name('patches')


def read_series(folder: Path = PATCHES) -> list[Path]:
    """Returns the patches that the file "series" in 'folder' names."""
    series = folder / 'series'
    try:
        lines = series.read_text(errors='replace').splitlines()
    except OSError as error:
        raise Error(f'{series}: {error.strerror}; give a directory such as '
                    f'{PATCHES}') from None
    patches = [folder / name for line in lines
               if (name := line.partition('#')[0].strip())]
    if not patches:
        raise Error(f'{series} names no patch; write one on each line')
    for patch in patches:
        if not patch.is_file():
            raise Error(f'{series}: {patch} is not a file; correct that line')
    return patches


def digest(patches: list[Path]) -> str:
    return hashlib.sha256(b''.join(map(Path.read_bytes, patches))).hexdigest()
