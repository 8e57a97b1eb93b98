# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cluster database is replaced by an empty one while agents restart.

usage: refill.py refill
"""
import os
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, try_ctl, wait_for)
from far import FULL, ended, exact_meanwhile, restart, stop  # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
LEAST_REFILL_S = 30


def stop_database():
    pid = int((SANDBOX / 'pvrdma-db.pid').read_text())
    on('', 'ovs-appctl', '-t', SANDBOX / 'pvrdma-db.ctl', 'exit')
    wait_for("the server's end", lambda: ended(pid))


def start_empty_database():
    with open(SANDBOX / 'pvrdma.db', 'r+b') as file:
        file.readline()
        file.readline()         # The first record is the schema.
        file.truncate()
    with open('db.restart', 'ab') as log:
        subprocess.Popen([SANDBOX / 'pvrdma-db.start'], stdout=log,
                         stderr=log, stdin=subprocess.DEVNULL)
    wait_for('the server', lambda: not try_ctl(
        'init ptcp:6646:10.1.0.254').returncode)


def is_waiting():
    return 'database is new' in appctl('pvrdma/trace', 'h1p1', '10.99.0.1')


def test_refill():
    def while_both_are_away(host, daemon):
        stop(host, daemon)
        stop_database()
        start_empty_database()

    def while_h2_is_away(host, daemon):
        stop(host, daemon)
        for end in while_both_are_away, stop:
            restart('h1', daemon, end)
            ctl('wait-until Host h1')
            ctl('sync')
            assert is_waiting()
        if FULL:
            time.sleep(LEAST_REFILL_S + 2)
            assert is_waiting()

    with exact_meanwhile(seconds=150):
        restart('h2', 'ovs-pvrdmad', while_h2_is_away)
        ctl('wait-until Host h2')
        ctl('sync')
    if FULL:
        wait_for('the end of the refill', lambda: not is_waiting())


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
