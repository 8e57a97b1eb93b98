# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The limits of the files that an operator gives.

Documentation/ref/limits.rst has them in a table."""
import os
import stat
from typing import NamedTuple


class Limit(NamedTuple):
    size: int
    text: str                   # The size as the manual has it.
    remedy: str

    def refusal(self) -> str:
        return f'it is larger than {self.text}; {self.remedy}'


DEFAULTS = Limit(64 << 10, '64 KiB', 'name a file with the one line '
                 'PVRDMA_CLUSTER="SERVER... OPTIONS"')
KEY = Limit(1 << 20, '1 MiB', 'give a key or certificate in PEM format')
SCHEMA = Limit(1 << 20, '1 MiB', 'name a pvrdma.ovsschema, or the output of '
               '"ovsdb-client backup"')
ROWS = Limit(1 << 30, '1 GiB', 'run "ovsdb-tool compact" on it, or leave the '
             'option out and apply the exported file')


def read(path: str, limit: Limit) -> bytes:
    """Raises ValueError for a file above the limit, also an endless one."""
    with open(path, 'rb') as file:
        data = file.read(limit.size + 1)
    if len(data) > limit.size:
        raise ValueError(limit.refusal())
    return data


def check(path: str, limit: Limit) -> None:
    """The same for a file that other programs read, and more than once."""
    status = os.stat(path)
    if not stat.S_ISREG(status.st_mode):
        raise ValueError(f'it is not a regular file; {limit.remedy}')
    if status.st_size > limit.size:
        raise ValueError(limit.refusal())
