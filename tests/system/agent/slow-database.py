#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Restarts the switch, with a database that answers later than the agent.

A new switch writes "down" into the status of a port, and "up" once the agent
has answered.  Here the first write is still on its way at that time.

Runs in a sandbox with the port p1, and leaves it without a switch.
"""
import os
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, process_state, scaled, vsctl, wait_for)

RUNDIR = Path(os.environ['OVS_RUNDIR'])
LOG = Path('slow-switch.log').absolute()


def forward(source, sink, may_write=None):
    """Holds up everything from the first transaction until 'may_write'."""
    while data := source.recv(65536):
        if may_write and b'"transact"' in data:
            may_write.wait(scaled(60))
        sink.sendall(data)


def start_switch(may_write):
    """Returns a switch that reaches the database by forward()."""
    listener = socket.create_server(str(RUNDIR / 'slow.sock'),
                                    family=socket.AF_UNIX)
    listener.settimeout(scaled(60))
    script = (RUNDIR / 'ovs-vswitchd.start').read_text()
    process = subprocess.Popen(
        ['sh', '-c', script.replace('/db.sock', '/slow.sock'), 'sh',
         f'--log-file={LOG}'], stdin=subprocess.DEVNULL)
    with open('pids', 'a', encoding='ascii') as pids:
        print(process.pid, file=pids)   # For pv_stop of pair.sh.

    switch, _ = listener.accept()
    database = socket.socket(socket.AF_UNIX)
    database.connect(str(RUNDIR / 'db.sock'))
    for args in (switch, database, may_write), (database, switch):
        threading.Thread(target=forward, args=args, daemon=True).start()
    return process


def wait_until_up():
    wait_for('p1 to be up in the database', lambda: vsctl(
        '--if-exists get Interface p1 status:state link_state error'
    ).split() == ['up', 'up', '[]'])


def main():
    wait_until_up()
    pid = int((RUNDIR / 'ovs-vswitchd.pid').read_text())
    os.kill(pid, signal.SIGTERM)
    wait_for('the end of the switch', lambda: process_state(pid) == 'Z')

    may_write = threading.Event()
    switch = start_switch(may_write)
    wait_for('the agent', lambda: 'connected to the agent' in LOG.read_text())
    # The switch writes the status before it answers its next command.
    appctl('version', daemon='ovs-vswitchd')
    may_write.set()
    # The switch logs its version when the database has done the first write.
    wait_for('the first write', lambda: '(Open vSwitch)' in LOG.read_text())
    wait_until_up()
    switch.terminate()
    switch.wait(scaled(60))


if __name__ == '__main__':
    main()
