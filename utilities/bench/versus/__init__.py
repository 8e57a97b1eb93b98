# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --versus-tcp: programs over plain TCP and over the device.

    table.py      the rounds and the output
    catalog.py    the programs' names, and the user's choice
    programs.py   small programs, and how to read their figures
    allreduce.py  a rank of one of them
    computing.py  a rank of two others
    apps.py       whole applications
    beds.py       the sandbox, and the places of the two ends in it
    link.py       a rate and a round trip between the hosts
    delay.py      the process that makes that round trip
    counters.py   system calls, context switches and processor time"""


class Error(Exception):
    """Something that the user should read."""


class Missing(Error):
    """A program that is not installed, or lacks a feature."""
