# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Direct streams between ports without options, and the causes of a relay.

usage: streams.py TEST...
"""
import contextlib
import json
import os
import socket
import sys
import time

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, scaled, stopped, vsctl, wait_for)
from far import (  # noqa: E402
    datagrams, metric, peer, restart, rundir, ud, until, wait_for_traffic)
from held_sockets import sockets_of  # noqa: E402
from network_faults import rules, socket_of  # noqa: E402
from port_client import CHANNEL, HELLO, Endpoint, Place, packet  # noqa: E402
from verbs_peer import Mix, Peer, connect, talk  # noqa: E402

HOSTS = 'h1', 'h2'
PORTS = range(7500, 7756)
SO_NETNS_COOKIE = 71
TCP_ESTABLISHED = 1
SOCKET, HELLO_SOCKETS = 45, 16


def configure(host, setting):
    vsctl(f'set Open_vSwitch . external_ids:pvrdma-{setting}', host=host)


def tcp_of(end):
    return [one for one in sockets_of(end.pid)
            if one.family in (socket.AF_INET, socket.AF_INET6)]


def is_established(sock):
    return sock.getsockopt(socket.SOL_TCP, socket.TCP_INFO,
                           1)[0] == TCP_ESTABLISHED


def shown(host):
    return appctl('pvrdma/show', host=host)


def n_relayed():
    return sum(int(appctl('coverage/read-counter', 'far_stream_relayed',
                          host=host)) for host in HOSTS)


def await_direct(*ends):
    wait_for('direct streams', lambda: all(
        'tcp since' in (text := shown(end.port[:2])) and 'relay' not in text
        for end in ends))
    for end in ends:
        wait_for('the socket', lambda: any(map(is_established, tcp_of(end))))


def await_relay(cause, *ends):
    for host in HOSTS:
        wait_for(f'"{cause}" on {host}', lambda: cause in shown(host))
    wait_for('no TCP socket', lambda: not any(map(tcp_of, ends)))


@contextlib.contextmanager
def traffic(a, b):
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    mix = Mix(a, qa, b, qb, seconds=scaled(150))
    for end in a, b:
        os.setpriority(os.PRIO_PROCESS, end.pid, 5)     # They spin.
    wait_for_traffic(a)
    yield a, b
    mix.stop()
    mix.end_exact()
    a.kill()
    b.kill()


def processes():
    return peer('h1p1'), peer('h2p1')


def pod(n):
    """A program in a network of its own, which its host routes."""
    host, port = f'h{n}', f'h{n}p1'
    vsctl(f'set Interface {port} options:ip=10.244.{n}.2', host=host)
    wait_for('the address', lambda: f'10.244.{n}.2' in shown(host))
    end = Peer(port, ['on', host, 'unshare', '--net', 'pvrdma-run', '--port',
                      port, '--'])
    on(host, 'sh', '-ec', f"""
        ip link add pod up type veth peer eth0 netns {end.pid}
        ip address add 10.244.{n}.1/24 dev pod
        ip route add 10.244.{3 - n}.0/24 via 10.1.0.{3 - n}
        echo 1 >/proc/sys/net/ipv4/ip_forward
        nsenter --net --target={end.pid} sh -ec '
            ip link set lo up; ip link set eth0 up
            ip address add 10.244.{n}.2/24 dev eth0
            ip route add default via 10.244.{n}.1' """)
    wait_for('the address on the other host', lambda: 'verdict: tcp' in appctl(
        'pvrdma/trace', f'h{3 - n}p1', f'10.244.{n}.2', host=f'h{3 - n}'))
    return end


def beside(end):
    """Another program in the pod of 'end'."""
    return Peer(end.port, ['on', end.port[:2], 'nsenter', '--net',
                           f'--target={end.pid}', 'pvrdma-run', '--port',
                           end.port, '--'])


def relay_finding(host):
    return [one for one in json.loads(attempt(
        'pvrdma-ctl', 'doctor', '--format=json', host=host).stdout)
        if one['check'] == 'relay']


def network_of(end):
    """The kernel's name for the network of a socket that 'end' would make."""
    return on(end.port[:2], 'nsenter', '--net', f'--target={end.pid}',
              sys.executable, '-c', 'import socket; print(socket.socket()'
              f'.getsockopt(1, {SO_NETNS_COOKIE}, 8).hex())').strip()


def test_pods():
    """Their sockets are their own, and outlast both agents."""
    with traffic(pod(1), pod(2)) as ends:
        held = [sock for end in ends for sock in tcp_of(end)]
        assert [sock.getsockopt(socket.SOL_SOCKET, SO_NETNS_COOKIE, 8).hex()
                for sock in held] == [network_of(end) for end in ends]
        assert held[0].getpeername() == held[1].getsockname()
        assert held[1].getsockname()[1] in PORTS and not n_relayed()
        for host in HOSTS:
            restart(host, 'ovs-pvrdmad')
        ctl('--wait=hosts sync')
        await_direct(*ends)
        assert all(map(is_established, held)) and not n_relayed()
        assert 'direct, %s:%d to' % held[0].getsockname() in shown('h1')

        held[0].shutdown(socket.SHUT_RDWR)
        await_direct(*ends)


def test_revoked():
    """A program that keeps its socket, and reads no notice, is cut off."""
    a, b = processes()
    ua, ub = ud(a), ud(b)
    b('to', ub['qp'], ua['qpn'], ua['gid'])
    datagrams(b, ub['qp'], [(a, ua['qp'])])
    held = tcp_of(a) + tcp_of(b)
    assert list(map(is_established, held)) == [True, True] and not n_relayed()
    wait_for('no listener', lambda: not on(
        'h2', 'ss', '-Htln', f'sport >= {PORTS[0]} and sport <= {PORTS[-1]}'))
    with stopped(a.pid, b.pid):
        vsctl('set Port h1p1 tag=7')
        wait_for('the end', lambda: not any(map(is_established, held)))
    a.kill()
    b.kill()
    vsctl('clear Port h1p1 tag')
    wait_for('the path', lambda: 'verdict: tcp' in appctl(
        'pvrdma/trace', 'h2p1', 'h1p1', host='h2'))


def test_settings():
    """A live pair follows each setting, at either end."""
    with traffic(*processes()) as ends:
        for host, row, column, key, value, cause in (
                ('h1', 'Interface h1p1', 'options', 'trust', 'none',
                 'trust=none'),
                ('h2', 'Interface h2p1', 'options', 'max-rate', '5G',
                 'has a rate limit'),
                ('h2', 'Open_vSwitch .', 'external_ids',
                 'pvrdma-direct-streams', 'Off', 'direct-streams=false')):
            held, = tcp_of(ends[0])
            vsctl(f'set {row} {column}:{key}={value}', host=host)
            await_relay(cause, *ends)
            assert not is_established(held)
            vsctl(f'remove {row} {column} {key}', host=host)
            await_direct(*ends)

        configure('h2', 'stream-ports=80-90')
        wait_for('the refusal', lambda: 'from 1024 up' in shown('h2'))
        await_relay('relay to', *ends)
        configure('h2', 'stream-ports=9000:9001')
        await_direct(*ends)
        assert tcp_of(ends[0])[0].getpeername() == ('10.1.0.2', 9000)


def test_ipsec():
    """The level "use" lets the packets pass without keys."""
    def policy(verb, selector):
        on('h2', 'sh', '-c', f'ip xfrm policy {verb} dir out {selector}'
           + ' tmpl proto esp level use' * (verb == 'add'))

    tunnel = 'dst 10.1.0.0/24 proto tcp sport 7471'
    for other in 'dst 10.2.0.1', 'dst 10.1.0.1 proto udp', tunnel:
        policy('add', other)
    restart('h2', 'ovs-pvrdmad')
    ctl('--wait=hosts sync')
    with traffic(*processes()) as ends:
        assert n_relayed() == 2
        await_relay('IPsec policy covers', *ends)
        policy('delete', tunnel)
        await_direct(*ends)
        policy('add', tunnel)
        await_relay('IPsec policy covers', *ends)
        configure('h2', 'direct-streams=true')
        await_direct(*ends)


def n_connects(end):
    with open(f'/proc/{end.pid}/net/snmp') as file:
        names, values = (line.split() for line in file if line[:4] == 'Tcp:')
    return int(values[names.index('ActiveOpens')])


def test_firewall():
    """The QPs' retry budget is a tenth of the time that an attempt takes."""
    os.environ['PVRDMA_PEER_TIMEOUT'] = '12'
    a, b = pod(1), pod(2)
    on('h2', *'ip route add blackhole 10.244.2.2'.split())
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    await_relay('cannot reach each other', a, b)
    finding, = relay_finding('h1')
    assert finding['status'] == 'warn' and '7500-7755' in finding['remedy']

    # Only retries dial, and the pair has one in four seconds.
    before, start = n_connects(a), time.monotonic()
    others = [beside(b) for _ in range(4)]
    for later in others:
        qa, ql = connect(a, later)
        talk(a, qa, later, ql)
    assert n_connects(a) - before <= 1 + (time.monotonic() - start) / 4

    on('h2', *'ip route replace unreachable 10.244.2.2'.split())
    wait_for('the route', lambda: 'no route' in str(relay_finding('h1')))
    on('h2', *'ip route del 10.244.2.2'.split())
    for host in HOSTS:
        appctl('pvrdma/retry-streams', host=host)
    await_direct(a, b, later)
    talk(a, qa, later, ql)


def test_large_packets():
    """A direct stream that would hang is never used, whichever way loses."""
    for way in 'dport', 'sport':
        wait_for('no channel', lambda: 'stream' not in shown('h1'))
        appctl('pvrdma/retry-streams')
        before = metric('h1p1', 'replaced_streams_total')
        with rules(f'tcp {way} 7500-7755 meta length > 1200 drop'), \
                traffic(*processes()) as ends:
            await_relay('MTU', *ends)
            assert metric('h1p1', 'replaced_streams_total') == before


# --- Endpoints that this file plays.  h1 dials, and h2 listens. ---

class Played(Endpoint):
    def __init__(self, host):
        Place.rundir = rundir(host)
        super().__init__(f'{host}p1')

    def send(self, data, fds=()):
        if data[4] == HELLO:
            data = packet(HELLO, data[16:], self.xid, flags=HELLO_SOCKETS)
        super().send(data, fds)

    def give(self, make):
        """Answers the next SOCKET with the result of make()."""
        request = until(self, SOCKET)[3]
        sock = make()
        self.send(packet(SOCKET, request), [sock.fileno()])
        return sock

    def family(self):
        return socket.socket(fileno=until(self, CHANNEL)[4][0]).family


@contextlib.contextmanager
def played_pair():
    appctl('pvrdma/retry-streams')
    a, b = map(Played, HOSTS)
    qa, qb = a.qp()[0], b.qp()[0]
    a.wish(qa, b.gid(), qb)
    b.wish(qb, a.gid(), qa)
    yield a, b
    a.close()
    b.close()


def listener(address):
    sock = socket_of('h2')
    sock.bind(address)
    sock.listen()
    return sock


def connected(sock, server):
    sock.connect(server.getsockname())
    return sock


def test_wrong_sockets():
    with played_pair() as (a, b):
        b.give(lambda: socket.socket(type=socket.SOCK_DGRAM))
        assert b.is_closed()

    # These would make the peer connect to a service of a host.
    for address in (('10.1.0.2', 5432), ('10.1.0.2', PORTS.stop),
                    ('127.0.0.1', PORTS[0])):
        server = listener(address)
        with played_pair() as (a, b):
            b.give(lambda: server)
            assert a.family() == socket.AF_UNIX and SOCKET not in a.last_flags

    # The ticket goes to no other place than the peer's.
    for port, address in ((PORTS[3], ('10.1.0.2', PORTS[4])),
                          (PORTS[5], ('127.0.0.1', PORTS[5]))):
        server, other = listener(('10.1.0.2', port)), listener(address)
        with played_pair() as (a, b):
            b.give(lambda: server)
            a.give(lambda: connected(socket_of('h2'), other)).close()
            assert a.family() == socket.AF_UNIX
            with contextlib.suppress(ConnectionError):
                assert not other.accept()[0].recv(1)

    # An endpoint never answers, and another session does.
    server, third = listener(('10.1.0.2', PORTS[6])), Played('h2')
    with played_pair() as (a, b):
        third.send(packet(SOCKET, until(b, SOCKET)[3]), [server.fileno()])
        assert a.family() == socket.AF_UNIX and SOCKET not in a.last_flags
        assert 'stopped or slow' in shown('h1')


def test_strangers():
    """Neither a wrong ticket nor a wrong proof makes a stream."""
    server = listener(('10.1.0.2', PORTS[1]))
    stranger, dialer = socket_of('h1'), socket_of('h1')
    silent = [socket_of('h1') for _ in range(10)]   # One more than may wait.
    with played_pair() as (a, b):
        b.give(lambda: server)
        connected(stranger, server).send(bytes(32))
        b.give(lambda: server.accept()[0])
        assert stranger.recv(32) == b''
        for caller in silent:
            connected(caller, server)
            b.give(lambda: server.accept()[0]).close()
        assert silent[0].recv(32) == b''
        a.give(lambda: connected(dialer, server))
        b.give(lambda: server.accept()[0])
        assert a.family() == b.family() == socket.AF_INET

    # A caller hangs up; then a ticket is shown twice.
    server, dialer = listener(('10.1.0.2', PORTS[7])), socket_of('h1')
    callers = [socket_of('h1') for _ in range(3)]
    with played_pair() as (a, b):
        b.give(lambda: server)
        a.give(lambda: connected(dialer, server))
        held = server.accept()[0]
        ticket = held.recv(32)
        for caller, data, size in zip(callers, (b'x', ticket, ticket),
                                      (0, 32, 0)):
            connected(caller, server).send(data)
            if data != ticket:
                caller.shutdown(socket.SHUT_WR)
            b.give(lambda: server.accept()[0]).close()
            assert len(caller.recv(32)) == size

    server, dialer = listener(('10.1.0.2', PORTS[2])), socket_of('h1')
    with played_pair() as (a, b):
        b.give(lambda: server)
        a.give(lambda: connected(dialer, server))
        impostor = server.accept()[0]
        impostor.send(impostor.recv(32))
        assert a.family() == socket.AF_UNIX and not is_established(dialer)
        assert 'cannot reach each other' in shown('h1')


if __name__ == '__main__':
    ctl('--wait=hosts sync')
    run_tests(globals(), sys.argv[1:])
