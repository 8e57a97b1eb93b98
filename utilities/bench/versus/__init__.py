# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --versus-tcp: programs over plain TCP and over the device.

    table.py      the rounds and the output
    programs.py   the programs, and how to read their figures
    allreduce.py  a rank of one of them
    beds.py       the sandbox, and the places of the two ends in it
    counters.py   system calls, context switches and processor time"""


class Error(Exception):
    """Something that the user should read."""
