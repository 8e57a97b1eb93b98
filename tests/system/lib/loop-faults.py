# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Causes one fault after another while the loops of event-loops.at run."""
import sys

sys.dont_write_bytecode = True
import network_faults as network                        # noqa: E402
from commands import stopped, wait_for                  # noqa: E402
from far import metric, pid_of, restart                 # noqa: E402


def count_echoes():
    return metric('h1p1', 'transmit_messages_total', 'tcp')


def wait_for_echoes():
    before = wait_for('echoes', count_echoes)
    wait_for('more echoes', lambda: count_echoes() > before + 100)


for fault in (network.outage(0.5), network.loss(2),
              stopped(pid_of('h2', 'ovs-pvrdmad')),
              network.rules('tcp dport 7500-7755 reject with tcp reset',
                            hook='input')):
    with fault:
        wait_for_echoes()
for host in network.HOSTS:
    restart(host, 'ovs-pvrdmad')
    wait_for_echoes()
