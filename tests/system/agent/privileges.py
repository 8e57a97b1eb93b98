# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What /proc says of the privileges of the agent and of the relay.

usage: privileges.py TEST...

Runs in a sandbox with the hosts h1 and h2.
"""
import contextlib
import os
import socket
import sys

import trust_table
from commands import run_tests, scaled

CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID, SETPCAP = 0, 1, 3, 6, 7, 8
NET_BIND_SERVICE, NET_ADMIN, NET_RAW, SYS_CHROOT = 10, 12, 13, 18
AGENT = {CHOWN, DAC_OVERRIDE, FOWNER, NET_BIND_SERVICE, NET_ADMIN, NET_RAW}
FOR_RELAY = {SETGID, SETUID, SETPCAP, SYS_CHROOT}
N_STREAMS = 40                  # More than the relay has large pipes.


def status_of(pid):
    with open('/proc/%s/status' % pid, encoding='utf-8') as file:
        return {line.partition(':')[0]: line.partition(':')[2].split()
                for line in file}


def capabilities(status, name):
    return {cap for cap in range(64) if int(status[name][0], 16) >> cap & 1}


def check_agent(pid):
    status = status_of(pid)
    assert status['NoNewPrivs'] == ['1'], status
    assert capabilities(status, 'CapEff') <= AGENT, status
    assert capabilities(status, 'CapPrm') <= AGENT | FOR_RELAY, status
    assert capabilities(status, 'CapBnd') <= AGENT | FOR_RELAY, status
    for name in 'CapInh', 'CapAmb':
        assert not capabilities(status, name), status


def check_relay(pid):
    status = status_of(pid)
    assert status['NoNewPrivs'] == ['1'] and status['Seccomp'] == ['2'], status
    assert (int(status['Seccomp_filters'][0])
            > int(status_of('self')['Seccomp_filters'][0])), status
    for name in 'CapEff', 'CapPrm', 'CapBnd', 'CapInh', 'CapAmb':
        assert not capabilities(status, name), status

    # A user namespace that maps only root has no other user to offer.
    with open('/proc/%d/uid_map' % pid, encoding='ascii') as file:
        if file.read().split()[2] != '1':
            assert '0' not in status['Uid'] + status['Gid'], status
            assert not status['Groups'], status


def relayed_pair(port='p1'):
    a, b = far.peer('h1' + port), far.peer('h2' + port)
    qa, qb = verbs_peer.connect(a, b)
    verbs_peer.talk(a, qa, b, qb)
    assert 'tcp (relayed)' in far.path_of('h1')
    return a, qa, b, qb


def distrust():
    for host in 'h1', 'h2':
        far.on(host, 'ovs-vsctl', 'set', 'Interface', host + 'p1',
               'options:trust=none')


def test_status():
    """A restarted agent is confined, too, and uses the relay that runs."""
    distrust()
    first = relayed_pair()
    relay = far.relay_of('h1')
    check_agent(far.pid_of('h1', 'ovs-pvrdmad'))
    check_relay(relay)
    if trust_table.PAGE.exists():       # An installed tree has no manual.
        assert trust_table.check_family(relay) == {'ovs-pvrdma-relay'}
        assert trust_table.check_family(far.pid_of('h1', 'ovs-pvrdmad')) >= {
            'ovs-pvrdmad', 'ovs-pvrdma-tap'}
    with contextlib.suppress(FileNotFoundError):
        assert not os.listdir('/proc/%d/root' % relay)
    far.restart('h1', 'ovs-pvrdmad')
    verbs_peer.talk(*first)
    relayed_pair()
    check_agent(far.pid_of('h1', 'ovs-pvrdmad'))
    assert far.relay_of('h1') == relay


def test_stalled_streams():
    """Streams that hold all large pipes neither stop another stream nor leave
    their bytes to it.  The test is the relay's agent."""
    distrust()
    relayed_pair()
    agent = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    agent.connect(far.rundir('h1') + '/pvrdma-relay.sock')

    def new_stream():
        (a, a_inner), (b, b_inner) = socket.socketpair(), socket.socketpair()
        with a_inner, b_inner:
            socket.send_fds(agent, [b'\0'], [a_inner.fileno(),
                                             b_inner.fileno()])
        a.settimeout(scaled(30))
        b.settimeout(scaled(30))
        return a, b

    def check_stream():
        a, b = new_stream()
        for _ in range(20):
            data = os.urandom(100000)
            a.sendall(data)
            assert b.makefile('rb').read(len(data)) == data

    stalled = [new_stream() for _ in range(N_STREAMS)]
    for a, b in stalled:
        a.setblocking(False)
    for _ in range(8):
        for a, _ in stalled:
            with contextlib.suppress(BlockingIOError):
                a.send(bytes(200000))
        check_stream()
    for a, b in stalled:
        a.close()
        b.close()
    check_stream()


if __name__ == '__main__':
    sys.dont_write_bytecode = True
    import far
    import verbs_peer
    run_tests(globals(), sys.argv[1:])
