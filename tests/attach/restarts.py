# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The way of howto/high-availability.rst, with QEMUs that have no guest."""
import contextlib
import json
import time

from commands import stopped
from definitions import ATTACH
from far import pid_of
from machines import wait_for
from runner import case, want
from sessions import DEAD_S

START = 'virsh start --paused vm'


def has_port(host):
    return json.loads(host.sh('ovs-appctl -t ovs-pvrdmad pvrdma/show '
                              '--format=json vm'))[0]['state'] == 'up'


def start(host):
    host.sh(START)
    want(has_port(host), f'the VM runs on {host.name} without its port')


@contextlib.contextmanager
def claim_timeout(host, seconds):
    host.set_in_hook('claim_timeout', seconds)
    try:
        yield
    finally:
        host.set_in_hook('claim_timeout', 90)


@case('restart', 'libvirt - a VM restarts on another host', after='join')
def restart(bed):
    h1, h2 = bed.h1, bed.h2
    with h1.domain('vm'), contextlib.ExitStack() as stack:
        stack.callback(h1.attempt, 'virsh destroy vm; pvrdma-ctl '
                       '--end-traffic --wait=hosts port-del dvs0 vm')
        stack.callback(h2.attempt, 'virsh -q "destroy vm; undefine vm"')
        h1.sh(ATTACH + 'vm; pvrdma-ctl --wait=hosts sync')
        h2.define(h1.xml('vm'))
        start(h2)
        time.sleep(2.5)         # An unused port is given up after 2 s.
        h1.refuses(START, 'port vm is refused', 'in use on host')
        want(has_port(h2) and not h1.has_device('vm'), 'the copy has stayed')

        # The start has less time than a verdict takes, unless h1 has begun
        # to time the silence by itself.
        with stopped(pid_of('h2', 'ovs-pvrdmad')):
            with claim_timeout(h1, 0.1):
                h1.refuses(START, 'has not come to this host', 'power that')
            wait_for('the report', lambda: h1.sh(
                'pvrdma-ctl --bare --columns=overdue list Host').strip(),
                pause_s=0.5)
            time.sleep(DEAD_S)
            with claim_timeout(h1, DEAD_S / 2):
                start(h1)
        wait_for('the old host to give way', lambda: not has_port(h2))
