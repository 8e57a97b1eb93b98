# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Starts the daemons of a node that has no agent of its own.  Each replaces
this program, and the kubelet restarts it.  No ovs-vswitchd is needed.

In an upgrade the node's earlier pod still runs, and each waits for its end."""
import contextlib
import fcntl
import os
import time
from pathlib import Path

from . import SCHEMAS, ensure_database, log
from .agent import Agent, assign
from .settings import KEY_FILES, KEYS, Settings, host_name

RUNDIR = Path('/run/openvswitch')
FILE = Path('/var/lib/openvswitch/conf.db')
SCHEMA = SCHEMAS / 'vswitch.ovsschema'
OWNS_FILE = Path('/tmp/owns-database')  # In a volume of this pod.


def load_or_sleep() -> Settings:
    settings = Settings.load()
    if settings.packaged:
        log.info('idle: the node has the package ovs-pvrdma, and its agent')
        os.execlp('sleep', 'sleep', 'infinity')
    return settings


def await_end(daemon: str) -> None:
    """A daemon of Open vSwitch holds a lock on its pidfile until it ends."""
    with contextlib.suppress(FileNotFoundError), \
            open(RUNDIR / f'{daemon}.pid', 'rb') as pidfile:
        fcntl.lockf(pidfile, fcntl.LOCK_SH)


def become(*command: str) -> None:
    os.execlp(command[0], *command, '--pidfile', '-vsyslog:off')


def run_ovsdb() -> None:
    load_or_sleep()
    await_end('ovsdb-server')
    OWNS_FILE.touch()
    ensure_database(FILE, SCHEMA)
    become('ovsdb-server', f'--remote=punix:{RUNDIR}/db.sock', str(FILE))


def run_agent() -> None:
    settings = load_or_sleep()
    await_end('ovs-pvrdmad')
    while not OWNS_FILE.exists():
        time.sleep(0.05)
    keys = [str(KEYS / name) for name in KEY_FILES if (KEYS / name).exists()]
    Agent(RUNDIR, settings.switch).vsctl(
        '--retry', 'init', '--', 'set-ssl' if keys else 'del-ssl', *keys,
        '--', 'set', 'Open_vSwitch', '.', *assign('external_ids', {
            'system-id': host_name(os.environ['NODE_NAME']),
            'kubernetes-node': os.environ['NODE_NAME'],     # For the doctor.
            'pvrdma-direct-streams': settings.direct_streams,
            'pvrdma-encap-ip': settings.address,
            'pvrdma-remote': ','.join(settings.database)}))
    become('ovs-pvrdmad')
