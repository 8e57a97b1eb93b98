# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Hosts get new addresses under open connections.

usage: renumber.py TEST...
"""
import os
import shutil
import sys
import time

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, scaled, vsctl, wait_for)
from far import peer  # noqa: E402
from played_vm import IO, Vm  # noqa: E402
from verbs_peer import connect, talk  # noqa: E402

WITHIN_S = 8                    # The database's probes take 10 s.
LACKS = 'this host does not have that address'


class Host:
    def __init__(self, name):
        self.name, self.old, self.new = name, None, '10.1.0.' + name[1:]
        on(name, 'sh', '-c',
           'echo 1 >/proc/sys/net/ipv4/conf/eth0/promote_secondaries')

    def renumber(self, number, *steps):
        self.old, self.new = self.new, f'10.1.0.{number}'
        for step in steps:
            step(self)

    def add(self):
        on(self.name, 'ip', 'addr', 'add', self.new + '/24', 'dev', 'eth0')

    def delete(self):
        on(self.name, 'ip', 'addr', 'del', self.old + '/24', 'dev', 'eth0')

    def configure(self):
        vsctl('--no-wait set Open_vSwitch . external_ids:pvrdma-encap-ip='
              + self.new, host=self.name)

    def is_published(self):
        ctl(f'wait-until Host {self.name} encap_ip={self.new}')

    def is_missed(self):
        wait_for('the problem',
                 lambda: LACKS in appctl('pvrdma/show', host=self.name))

    def is_diagnosed(self):
        self.is_missed()
        assert LACKS in on(self.name, 'pvrdma-ctl', '-t', '1', 'doctor',
                           check=False)

    def has_new_streams(self):
        """h1 dials them from its old address, which is still the primary."""
        wait_for('the new streams', lambda: 'is at ' + self.new in appctl(
            'pvrdma/history', host=self.name))
        ctl('--wait=hosts sync')


def test_renumber():
    """h1 dials the streams.  Ports p1 have direct streams, ports p2 use the
    relay, and ports p3 hold the tunnel."""
    os.environ['PVRDMA_PEER_TIMEOUT'] = '20'
    h1, h2 = Host('h1'), Host('h2')
    for i in 1, 2:
        vsctl(f'set Interface h{i}p2 options:trust=none -- set Interface '
              f'h{i}p3 options:ip=10.9.0.{i} options:trust=host', host=f'h{i}')
    ctl('--wait=hosts sync')
    pairs = []
    for port in 'p1', 'p2':
        a, b = peer('h1' + port), peer('h2' + port)
        qa, qb = connect(a, b)
        pairs.append((a, qa, b, qb))
    program = shutil.which('pvrdma-vm')
    with Vm(program, 'h1p3', '10.9.0.1', 'initiator') as guest, \
            Vm(program, 'h2p3', '10.9.0.2', 'target') as target:
        def converse(_=None):
            start = time.monotonic()
            for pair in pairs:
                talk(*pair, n=10, seconds=WITHIN_S)
            guest.run(f'io n=8 {IO}')
            assert time.monotonic() - start < scaled(WITHIN_S)

        guest.connect(target)
        converse()
        h2.renumber(52, Host.delete, Host.is_diagnosed, Host.add,
                    Host.configure, converse)
        h1.renumber(51, Host.delete, Host.add, Host.configure, converse)
        for host, number in (h2, 62), (h1, 61):
            host.renumber(number, Host.configure, Host.is_published,
                          Host.is_missed, converse, Host.delete, Host.add,
                          converse)
        for host, number in (h2, 72), (h1, 71):
            host.renumber(number, Host.add, Host.configure,
                          Host.has_new_streams, converse, Host.delete,
                          converse)
        assert guest.disk() == target.disk()
    for a, _, b, _ in pairs:
        a.kill()
        b.kill()
    for host in 'h1', 'h2':
        assert LACKS not in appctl('pvrdma/show', host=host)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
