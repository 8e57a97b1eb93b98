# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""One table of network faults, for each kind of stream.

usage: networks.py KIND

The QPs have perftest's retry budget, half a second.  A plain TCP connection
beside them shows that the fault is one that TCP survives.
"""
import contextlib
import json
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
import network_faults as net  # noqa: E402
from commands import appctl, ctl, scaled, vsctl, wait_for  # noqa: E402
from far import FULL, metric, peer  # noqa: E402
from streams import beside, pod, relay_finding  # noqa: E402
from verbs_peer import Mix, connect  # noqa: E402

N_PAIRS = 8
SIZE = 16384

# The ports' options:trust, and the name in pvrdma/show.
KINDS = {'direct': ('', 'direct'), 'pods': ('', 'direct'),
         'relayed': ('none', 'relayed'), 'tunnel': ('host', 'tunnel')}


def streams(host='h1'):
    port, = json.loads(appctl('pvrdma/show', f'{host}p1', '--format=json',
                              host=host))
    return [stream for session in port['sessions']
            for stream in session.get('streams', ())]


def await_kind(kind):
    wait_for(f'{kind} streams', lambda: all(
        [(one['kind'], one['being_replaced']) for one in streams(host)]
        == [(kind, False)] * N_PAIRS for host in net.HOSTS), 90)


@contextlib.contextmanager
def congestion():
    before = metric('h1p1', 'tcp_retransmissions_total')
    with net.full_port('50mbit', '48k'):
        yield
    assert metric('h1p1', 'tcp_retransmissions_total') > before
    assert any(one['retransmissions'] for one in streams())


@contextlib.contextmanager
def delay():
    with net.delay(0.1):
        yield
        assert max(one['rtt_us'] for one in streams()) > 50000


def match_stream(stream):
    """The source port is not enough, since other connections may have it."""
    return 'ip saddr {} tcp sport {} ip daddr {} tcp dport {}'.format(
        *stream['address'].split(':'), *stream['peer_address'].split(':'))


@contextlib.contextmanager
def forget_streams(verdict):
    """A firewall has lost its state, and admits only new connections."""
    before = metric('h1p1', 'replaced_streams_total')
    with net.rules(*(f'{match_stream(one)} {verdict}' for one in streams()),
                   hosts=['h2']):
        yield
    assert metric('h1p1', 'replaced_streams_total') > before


@contextlib.contextmanager
def defeat_direct(match, cause):
    """The doctor learns the cause from a retry, which replaces no stream."""
    is_direct = streams()[0]['kind'] == 'direct'
    with net.rules(f'{match} drop'):
        yield
        if is_direct:
            await_kind('relayed')
            before = metric('h1p1', 'replaced_streams_total')
            for host in net.HOSTS:
                wait_for(cause, lambda: cause in str(relay_finding(host)))
            assert metric('h1p1', 'relayed_qps') == N_PAIRS
            assert metric('h1p1', 'replaced_streams_total') == before


# Each fault, and the seconds of traffic under it.  The last requests complete
# while the fault lasts.
FAULTS = {
    'congestion': (congestion, 6),
    'loss': (lambda: net.loss(3), 2),
    'delay': (delay, 2),
    'smaller MTU': (lambda: net.mtu(1280), 0.5),
    'short outage': (lambda: net.outage(0.7), 0),
    'long outage': (lambda: net.outage(3.8), 0),
    'large packets are lost': (lambda: defeat_direct(
        'tcp sport 7500-7755 meta length > 1200', 'MTU'), 0.5),
    'firewall resets': (lambda: forget_streams('reject with tcp reset'), 0.5),
    'firewall forgets': (lambda: forget_streams('drop'), 0.5),
    'firewall closes ports': (lambda: defeat_direct(
        'tcp dport 7500-7755', 'firewall drops'), 0.5),
}
SHORT_RUN = 'loss', 'short outage', 'firewall resets'


def start_pairs(kind):
    if kind == 'pods':
        ends = [(pod(1), pod(2))]
        ends += [tuple(map(beside, ends[0])) for _ in range(N_PAIRS - 1)]
    else:
        ends = [(peer('h1p1'), peer('h2p1')) for _ in range(N_PAIRS)]
    for a, b in ends:
        qa, qb = connect(a, b, SIZE)
        yield a, qa, b, qb


def survive(pairs, fault, seconds):
    control = net.PlainTcp()
    mixes = [Mix(*pair, SIZE, scaled(150)) for pair in pairs]
    with fault():
        time.sleep(seconds)
        for mix in mixes:
            mix.a.start('enough')
        control.end_exact()
        with ThreadPoolExecutor(N_PAIRS) as pool:
            list(pool.map(Mix.end_exact, mixes))


def main(kind):
    trust, name = KINDS[kind]
    os.environ['PVRDMA_PEER_PAUSE_US'] = '20000'
    for host in net.HOSTS if trust else ():
        vsctl(f'set Interface {host}p1 options:trust={trust}', host=host)
    ctl('--wait=hosts sync')
    pairs = list(start_pairs(kind))
    await_kind(name)
    assert re.search(rf'stream \d+\.0 to h2p1 of h2: {name}, 10\.\S+ to '
                     r'10\.\S+\.2:7\d{3}, rtt [\d.]+ ms, \d+ retransmissions',
                     appctl('pvrdma/show'))
    for title in FAULTS if FULL else SHORT_RUN:
        fault, seconds = FAULTS[title]
        print(time.strftime('%T'), title, flush=True)
        survive(pairs, fault, seconds)
        await_kind(name)
        appctl('pvrdma/retry-streams')  # The next fault begins a new back-off.


if __name__ == '__main__':
    main(*sys.argv[1:])
