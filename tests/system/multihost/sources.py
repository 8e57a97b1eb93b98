# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The source address of the connections between hosts.

usage: sources.py TEST...
"""
import os
import sys

sys.dont_write_bytecode = True
import network_faults as net  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, ctl, run_tests, vsctl, wait_for)
from far import peer, restart  # noqa: E402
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


def test_ipsec():
    """Follows test_nat(), so h1 has fallen back to 10.1.0.1.  The level "use"
    stands for a policy with keys."""
    def add_policy(host, selector, level='required'):
        net.sh(host, f'ip xfrm policy update dir out {selector} '
                     f'tmpl proto esp level {level}')

    def in_clear():
        return net.sh('h1', 'ss -Htn state established src 10.1.0.1 '
                            'dport = :7471')

    def doctor():
        return attempt('pvrdma-ctl', 'doctor', host='h1').stdout

    os.environ['PVRDMA_PEER_TIMEOUT'] = '22'
    with net.rules('ip saddr 10.6.0.1 drop', hosts=['h2']):
        a, b = peer('h1p2'), peer('h2p1')
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        assert in_clear()

        # The listener ends the stream, and takes no other from that source.
        add_policy('h2', 'src 10.5.0.2 dst 10.6.0.1 proto tcp sport 7471',
                   'use')
        wait_for('the refusal', lambda: "not the stream's source 10.1.0.1"
                 in appctl('pvrdma/show', host='h2'))
        net.sh('h2', 'ip xfrm policy flush')
        talk(a, qa, b, qb)

    # The dialer waits for keys, also after its next probes.
    selector = 'src 10.6.0.1 dst 10.5.0.2 proto tcp dport 7471'
    add_policy('h1', selector)
    wait_for('the end of the stream', lambda: not in_clear())
    restart('h2', 'ovs-pvrdmad')
    wait_for('the cause', lambda: 'IPsec has keys' in appctl('pvrdma/show'))
    assert not in_clear()
    add_policy('h1', selector, 'use')
    talk(a, qa, b, qb)
    assert 'relayed, 10.6.0.1:' in appctl('pvrdma/show')
    assert 'may be in clear' in doctor()
    esp = 'tmpl proto esp'
    for is_sure, *policies in (
            (False, f'if_id 42 {esp}'), (False, f'mark 42 {esp}'),
            (False, 'tmpl proto ah'),
            (False, f'priority 2 {esp}', 'src 10.6.0.1 priority 1'),
            (True, f'priority 2 {esp}', 'src 10.6.0.1 priority 3'),
            (True, esp, f'mark 42 {esp}')):
        net.sh('h1', 'ip xfrm policy flush')
        for policy in policies:
            start = '' if policy.startswith('src') else selector
            net.sh('h1', f'ip xfrm policy add dir out {start} {policy}')
        verdict = 'selected' if is_sure else 'unknown'
        assert f'"ipsec":"{verdict}"' in appctl('pvrdma/show', '--format=json')
    assert 'a policy selects the relayed stream to host h2' in doctor()

    # A policy for another source is reported, and one for the route's is used.
    net.sh('h1', 'ip xfrm policy flush')
    add_policy('h1', selector.replace('10.6.0.1', '10.7.0.1'))
    assert 'no policy selects the relayed stream' in doctor()
    add_policy('h1', selector.replace('10.6.0.1', '10.1.0.1'), 'use')
    wait_for('a stream', lambda: 'relayed, 10.1.0.1:' in appctl('pvrdma/show'))
    talk(a, qa, b, qb)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
