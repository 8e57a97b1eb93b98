# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Who gets a port or an address that its first host gives up.

usage: claims.py claims

The sandbox has three hosts.  h1 claims first, then h3, then h2.
"""
import os
import signal
import sys

sys.dont_write_bytecode = True
from commands import ctl, run_tests, vsctl, wait_for  # noqa: E402
from far import beat, pid_of  # noqa: E402

GID = 'gid=\'"::ffff:10.9.0.9"\''


def hosts(table, match):
    return ctl(f'--bare --columns=host find {table} {match}').split()


def check_order(ports, table, match, loss):
    """The second in line succeeds, even if later hosts are quicker."""
    def get_first():
        return hosts(table, match + ' claim=\'""\'')

    def claim(host):
        vsctl(f'add-port dvs0 {ports[host]} -- set Interface {ports[host]} '
              'type=pvrdma options:ip=10.9.0.9', host=host)
        wait_for('the claim', lambda: host in hosts(table, match))

    def leave(host):
        vsctl(f'del-port {ports[host]}', host=host)
        wait_for('the withdrawal', lambda: host not in hosts(table, match))

    for host in 'h1', 'h3', 'h2':
        claim(host)
        ctl('--wait=hosts sync')
    vsctl(f'set Interface {ports["h1"]} options:protocol=rocev1', host='h1')
    wait_for('the new rows', lambda: hosts('Port_Gid', GID + ' type=rocev1'))
    assert get_first() == ['h1']

    slow = pid_of('h3', 'ovs-pvrdmad')
    os.kill(slow, signal.SIGSTOP)
    try:
        leave('h1')
        beat('h2')
        assert get_first() == []
        claim('h1')
        assert get_first() == []
    finally:
        os.kill(slow, signal.SIGCONT)
    wait_for('the second', lambda: get_first() == ['h3'])
    wait_for("the third's reason", lambda: loss in vsctl(
        f'get Interface {ports["h2"]} status', host='h2'))

    leave('h3')
    wait_for('the third', lambda: get_first() == ['h2'])
    leave('h1')
    leave('h2')


def test_claims():
    check_order({'h1': 'same', 'h3': 'same', 'h2': 'same'},
                'Port_Binding', 'port=same', 'host h3 holds port same')
    check_order({'h1': 'first', 'h3': 'second', 'h2': 'third'},
                'Port_Gid', GID, 'port second of host h3 has gid')


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
