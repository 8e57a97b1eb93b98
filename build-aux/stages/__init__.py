# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs the stages of tests/stages.ini, for quickstart.

    __main__    chooses the stages, and has "make -j" run them
    step        the recipe of one stage: waits for processors, and runs it
    kinds       how each kind of stage runs, and leaves its results
    sandbox     the kinds that run the Autotest suite
    job         a running stage's commands, log and results
    schedule    which stage may start
    table       the table, and its rules

The processes of a run share only the run's directory.  Each stage leaves these
files there, behind its name: .started, .status (the exit status), .results
(for count-tests), .cases (their times) and .time (its own)."""
import os
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BUILD = SOURCE / '_build'
COUNT_TESTS = SOURCE / 'build-aux/count-tests'

# Begins the reason of the one skip that CI allows a feature's case.
# count-tests and tests/allowed-skips have it too.
BLOCKED = 'QEMU blocks migration - '


class Error(Exception):
    """A fault of the table or of the call, with its remedy."""


def count_processors() -> int:
    text = os.environ.get('JOBS') or str(len(os.sched_getaffinity(0)))
    if not text.isdecimal() or not int(text):
        raise Error(f'JOBS: "{text}" is not a number of processors; give one '
                    'such as 2, or unset it')
    return int(text)


def is_ci() -> bool:
    """Returns whether .ci/run or the workflow has started this run."""
    return os.environ.get('PVRDMA_CI') == 'yes'


def is_full() -> bool:
    return os.environ.get('PVRDMA_FULL') == 'yes'
