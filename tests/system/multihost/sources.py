# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The source address of the connections between hosts.

usage: sources.py TEST...
"""
import sys

sys.dont_write_bytecode = True
import network_faults as net  # noqa: E402
from commands import appctl, attempt, ctl, vsctl, wait_for  # noqa: E402
from far import peer, run_tests  # noqa: E402
from streams import configure  # noqa: E402
from verbs_peer import connect, talk  # noqa: E402

PORTS = 'tcp dport { 7471, 7472, 7500-7755 }'


def move(n, address):
    configure(f'h{n}', f'encap-ip={address}')
    ctl(f'wait-until Host h{n} encap_ip={address}')
    ctl('--wait=hosts sync')


def expect_source(address):
    """A direct stream, the tunnel and the doctor all get through."""
    for port, kind in ('h1p1', 'direct'), ('h1p2', 'relayed'):
        a, b = peer(port), peer('h2p1')
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        wait_for(kind, lambda: f'{kind}, {address}:'
                 in appctl('pvrdma/show', port))
        a.kill()
        b.kill()
    text = attempt('pvrdma-ctl', 'doctor', host='h1').stdout
    assert text.count('at 10.5.0.2: reachable') == 2, text


def test_routed():
    """The addresses are on the loopback devices, and firewalls demand them."""
    for n in 1, 2:
        net.sh(f'h{n}', f"""ip address add 10.5.0.{n}/32 dev lo
                            ip route add 10.5.0.{3 - n} via 10.1.0.{3 - n}""")
        move(n, f'10.5.0.{n}')
    vsctl('set Interface h1p2 options:trust=none')
    with net.rules(f'{PORTS} ip saddr != 10.5.0.0/24 drop'):
        expect_source('10.5.0.1')


def test_nat():
    """Follows test_routed().  h1 first lacks its public address.  Then h1 has
    that address, but its network passes only the private one."""
    net.sh('h2', 'ip route add 10.6.0.1 via 10.1.0.1')
    with net.rules('ip saddr 10.6.0.1 drop', hosts=['h2']):
        move(1, '10.6.0.1')
        expect_source('10.1.0.1')
        net.sh('h1', 'ip address add 10.6.0.1/32 dev lo')
        wait_for('the new address', lambda: 'this host is at 10.6.0.1'
                 in appctl('pvrdma/history'))
        expect_source('10.1.0.1')
    assert "from the route's address" in appctl('pvrdma/history')


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
