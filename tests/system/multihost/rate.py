# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The rate limit of a port.

usage: rate.py TEST...

A slow machine only makes a transfer longer, so the tests check that it is not
too short.  tests/bench/rate measures how close a port comes to its limit.
"""
import json
import os
import re
import select
import shutil
import signal
import sys
import time

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, scaled, try_ctl, vsctl, wait_for)
from far import FULL, exact_meanwhile, peer, restart  # noqa: E402
from held_sockets import streams_of  # noqa: E402
from played_vm import Vm  # noqa: E402
from verbs_peer import SUCCESS, connect, talk  # noqa: E402

KBIT, MBIT, GBIT = 10 ** 3, 10 ** 6, 10 ** 9
KIB, MIB = 1 << 10, 1 << 20
BURST_S = 0.02


def shown(port, host='h1'):
    return json.loads(appctl('pvrdma/show', port, '--format=json',
                             host=host))[0]


def wait_limit(port, rate, setting='options:max-rate'):
    def is_in_force():
        now = shown(port)
        return (now.get('max_rate_bits_s'), now.get('max_rate_by')) == (
            (rate, setting) if rate else (None, None))
    wait_for(f'{port} at {rate} by {setting}', is_in_force)


def limit(port, rate):
    vsctl(f'set Interface {port} options:max-rate={rate}')
    wait_limit(port, rate)


def metric(name, port):
    return float(re.search(rf'^pvrdma_port_{name}{{.*port="{port}".*}} (.*)$',
                           appctl('pvrdma/metrics'), re.M)[1])


def least_s(size, rate):
    """A sender pays for its last segment after it has sent it."""
    return (size - 64 * KIB) * 8 / rate - BURST_S


def test_settings():
    vsctl('set Interface h1p1 options:max-rate=20Gbit')
    wait_limit('h1p1', 20 * GBIT)
    assert 'limited to 20Gbit/s by options:max-rate' in appctl('pvrdma/show')
    assert metric('rate_limit_bytes_per_second', 'h1p1') == 2.5e9
    vsctl('wait-until Interface h1p1 status:max_rate=20000000000')

    vsctl('set Interface h1p1 ingress_policing_rate=10000000')
    wait_limit('h1p1', 10 * GBIT, 'ingress_policing_rate')
    assert 'warning' not in shown('h1p1')
    vsctl('set Interface h1p1 options:max-rate=500Mbps')
    wait_limit('h1p1', 500 * MBIT)

    # A wrong value keeps the last right one.
    vsctl('set Interface h1p1 options:max-rate=100MB/s')
    wait_for('the refusal', lambda: 'bits a second' in shown('h1p1').get(
        'config_error', ''))
    wait_limit('h1p1', 500 * MBIT)

    vsctl('add-port dvs0 nic -- set Interface nic type=internal '
          'ingress_policing_rate=2000 -- set Interface h1p1 '
          'options:max-rate=none options:companion=nic')
    wait_limit('h1p1', 2 * MBIT, "the companion's ingress_policing_rate")
    vsctl('remove Interface h1p1 options companion -- set Interface h1p1 '
          'ingress_policing_rate=0')
    wait_limit('h1p1', 0)


def test_group():
    ctl('--wait=hosts switch-add-host dvs0 h1 -- '
        'portgroup-add dvs0 slow max-rate=1G -- '
        'port-add dvs0 g1 host=h1 portgroup=slow -- '
        'port-add dvs0 g2 host=h1 portgroup=slow max-rate=2.5Gbps')
    wait_limit('g1', GBIT)
    wait_limit('g2', 2500 * MBIT)
    ctl('--wait=hosts portgroup-set dvs0 slow max-rate=100M')
    wait_limit('g1', 100 * MBIT)

    refused = try_ctl('portgroup-set dvs0 slow max-rate=500')
    assert refused.returncode and 'such as 500M' in refused.stderr, refused
    wait_limit('g1', 100 * MBIT)


def test_paths():
    def trace():
        return appctl('pvrdma/trace', 'h1p2', 'h1p3')

    vsctl('set Interface h1p2 options:direct-group=g -- '
          'set Interface h1p3 options:direct-group=g')
    wait_for('direct copies', lambda: 'direct copies: yes' in trace())
    limit('h1p3', GBIT)
    assert 'direct copies: no; h1p3 has a rate limit' in trace()

    # Other hosts learn from the binding that an HCA is no use.
    def binding():
        return ctl('--bare --columns=options find Port_Binding port=h1p2')

    vsctl('set Interface h1p2 options:hca=trusted')
    wait_for('the trust', lambda: 'hca=trusted' in binding())
    limit('h1p2', GBIT)
    wait_for('the limit', lambda: 'max-rate=1000000000' in binding())
    assert 'hca=trusted' not in binding()

    vsctl('set Interface h1p2 options:ids=native')
    wait_limit('h1p2', 0)
    assert 'max-rate of h1p2 is not in force' in shown('h1p2')['warning']


def test_large_messages():
    """Each takes many ACK time-outs.  h1p1 holds its stream, h1p2 uses the
    relay, and h1p3 uses memcpy."""
    size = MIB if FULL else 256 * KIB
    os.environ['PVRDMA_PEER_SIZE'] = str(size)
    vsctl('set Interface h1p1 options:trust=host -- '
          'set Interface h1p2 options:trust=none')
    pairs = []
    for source, target in ('h1p1', 'h2p1'), ('h1p2', 'h2p2'), ('h1p3', 'h1p1'):
        limit(source, MBIT)
        a, b = peer(source), peer(target)
        pairs.append((a, b, *connect(a, b, size)))
    for a, b, qa, qb in pairs:
        b.start('wait', qb, 1, size, scaled(60) * 1000)
        a.start('send', qa, 1, size, scaled(60) * 1000)

    def is_seen_waiting():
        rows = json.loads(appctl('pvrdma/top', '--interval=200', 'h1p3',
                                 '--format=json'))
        row, = (row for row in rows
                if row['path'] == 'limit' and row['port'] == 'h1p3')
        assert row['max_rate_bits_s'] == MBIT, row
        return row['waited_percent'] or row['max_rate_waited_ms']
    wait_for('the waiting time', is_seen_waiting)
    assert 'h1p3 is limited to 1Mbit/s, and waited' in appctl(
        'pvrdma/top', '--interval=100')

    for a, b, _, _ in pairs:
        sent, got = a.answer(), b.answer()
        assert got == {'done': 1, 'bad': 0, 'status': SUCCESS}, got
        assert sent['status'] == SUCCESS, sent
        assert sent['ms'] / 1000 >= least_s(size, MBIT), sent
        assert metric('rate_limit_wait_seconds_total', a.port) > 0
        assert not metric('retries_total', a.port)
    del os.environ['PVRDMA_PEER_SIZE']
    for a, b, _, _ in pairs:
        a.kill()
        b.kill()


def test_changes():
    """The limit changes under traffic, and outlives the agent."""
    limit('h1p2', 0)
    with exact_meanwhile('h1p2', 'h2p2'):
        for rate in 100 * MBIT, 2 * MBIT, 0, 20 * MBIT:
            limit('h1p2', rate)
        a, b = peer('h1p2'), peer('h2p2')
        qa, qb = connect(a, b)
        restart('h1', 'ovs-pvrdmad')
    start = time.monotonic()
    talk(a, qa, b, qb, n=200, size=4 * KIB)
    assert time.monotonic() - start >= least_s(800 * KIB, 20 * MBIT)
    a.kill()
    b.kill()


def test_vms():
    """The target fetches the guest's writes by READs.  A reload keeps the
    limit."""
    for i in 1, 2:
        vsctl(f'set Interface h{i}p3 options:ip=10.9.0.{i} -- set '
              'Open_vSwitch . external_ids:pvrdma-vm-user='
              + on('h1', 'id', '-u').strip(), host=f'h{i}')
    limit('h1p3', 20 * MBIT)
    ctl('--wait=hosts sync')
    program = shutil.which('pvrdma-vm')
    with Vm(program, 'h1p3', '10.9.0.1', 'initiator') as guest, \
            Vm(program, 'h2p3', '10.9.0.2', 'target') as target:
        guest.connect(target)
        for _ in range(2):
            start = time.monotonic()
            guest.run('io n=16 op=write size=65536 depth=4')
            assert time.monotonic() - start >= least_s(MIB, 20 * MBIT)
            guest.reload()
        assert guest.disk() == target.disk()


def time_stream(source, target, size):
    """Returns the seconds that 'size' bytes take between two sockets."""
    data = os.urandom(size)
    unsent, received = memoryview(data), bytearray()
    start = time.monotonic()
    while len(received) < size:
        assert time.monotonic() - start < scaled(20), len(received)
        readable, writable, _ = select.select(
            [target], [source] if unsent else [], [], 1)
        if writable:
            unsent = unsent[os.write(source.fileno(), unsent[:MIB]):]
        if readable:
            received += os.read(target.fileno(), MIB)
    assert received == data
    return time.monotonic() - start


def test_relay():
    """The test writes to a stopped program's stream itself."""
    for i in 1, 2:
        vsctl(f'set Interface h{i}p1 options:trust=none', host=f'h{i}')
    a, b = peer('h1p1'), peer('h2p1')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    (source,), (target,) = streams_of(a.pid), streams_of(b.pid)
    for each in a, b:
        os.kill(each.pid, signal.SIGSTOP)
        os.waitpid(each.pid, os.WUNTRACED)
    while select.select([source, target], [], [], 0.2)[0]:
        for stream in select.select([source, target], [], [], 0)[0]:
            assert os.read(stream.fileno(), MIB)

    # The cap is a quarter above the limit, and its bucket 128 KiB larger.
    # least_s() leaves out as much as a guest can have earned by receiving.
    limit('h1p1', 4 * MBIT)
    assert time_stream(source, target, 640 * KIB) >= least_s(512 * KIB,
                                                             5 * MBIT)

    # Either transfer would take a minute at the cap.
    time_stream(target, source, 32 * MIB)
    limit('h1p1', 0)
    time_stream(source, target, 32 * MIB)
    a.kill()
    b.kill()


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
