#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The adapter as a transport, and its probes, under real agents.

usage: hca-transport.py NVME-LOAD TEST...

Runs in a sandbox with the hosts h1 and h2.  Two VMs' devices run freely in
nvme-load, on the fake adapter.
"""
import contextlib
import dataclasses
import os
import re
import signal
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(os.path.dirname(__file__) + '/../../../utilities')
import id_tables                                        # noqa: E402
from commands import attempt, on, run_tests, wait_for  # noqa: E402
from far import restart                                 # noqa: E402
from machines import device_hca, device_load            # noqa: E402

HOSTS = ('h1', 'h2')
PORTS = device_hca.make_ports(device_hca.FAKE)
WHOLE = 'mtu=4096'


def start(work='read-128k-1x8'):
    return device_load.start([sys.argv[1]], device_load.parse_work(work),
                             'adapter', PORTS)


def appctl(host, command):
    return on(host, 'ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/' + command)


def vsctl(words, hosts=HOSTS):
    for host in hosts:
        on(host, 'ovs-vsctl', *words.format(host).split())
    on('h1', 'pvrdma-ctl', 'sync')


def doctor(host='h1'):
    return ' '.join(attempt('on', host, 'pvrdma-ctl', 'doctor').stdout.split())


def wait_metric(name, value):
    for host, peer in HOSTS, HOSTS[::-1]:
        wait_for(f'{name} {value}', lambda: re.search(
            rf'uplink_peer_{name}{{.*host="{peer}"}} {value}$',
            appctl(host, 'metrics'), re.M))


def wait_path(load, path):
    """Both hosts show 'path', and the data take it."""
    def is_taken():
        n = load.count(16, 'compare')['bytes']
        return (n > 4096 if path == 'hca' else not n) and all(
            [qp.get('path') for qp in port.qps() if qp['type'] == 'RC']
            == [path] for port in PORTS)
    wait_for('path ' + path, is_taken)


def n_joins():
    return appctl('h1', 'history').count('from tcp to hca (transport)')


@contextlib.contextmanager
def stopped_agents():
    with contextlib.ExitStack() as stack:
        for host in HOSTS:
            pid = int((device_load.sandbox() / host
                       / 'ovs-pvrdmad.pid').read_text())
            stack.callback(os.kill, pid, signal.SIGCONT)
            os.kill(pid, signal.SIGSTOP)
        yield


def count(load):
    """No I/O needs an agent, a registration or a mapping."""
    with stopped_agents():
        counts = load.count(512, 'compare')
    print(counts, load.totals)
    assert not counts['registrations'] and not counts['mappings']
    return counts


def test_counts():
    with start('read-4k-1x32') as load:
        wait_path(load, 'hca')
        assert 0 < count(load)['sends'] <= 2
        assert load.totals['pinned'] <= 16 << 20
        assert re.search(r'hca since .*\(transport\)', PORTS[1].show())
    with start() as load:
        wait_path(load, 'hca')
        wait_for('the RAM', lambda: load.count(64)['copied'] < 1024)
        counts = count(load)
        assert counts['bytes'] > 128 << 10
        assert counts['copied'] <= 0.02 * (128 << 10)
        assert 'max-pinned=' not in doctor()

        # The lane outlives a lost ACK of the adapter.
        assert load.run(1, 'compare lose-ack')
        counts = count(load)
        assert counts['bytes'] > 128 << 10
    device_hca.choose(PORTS, 'copying')
    with start() as load:
        wait_path(load, 'hca')
        assert count(load)['bytes'] > 128 << 10
        assert load.totals['pinned'] <= 16 << 20
        assert 'options:max-pinned=1G saves' in doctor()


def test_dead_fabric():
    """One stall; then tcp, until a probe passes."""
    with start() as load:
        wait_path(load, 'hca')
        wait_metric('mtu_bytes', 4096)
        load.run(64, 'compare mtu=0')
        wait_metric('unreachable', 1)
        for _ in range(10):     # The next probe is under way.
            assert not load.count(16, 'compare')['bytes']
            time.sleep(0.05)
        assert n_joins() == 1
        assert re.search('uplinks: the last probe did not.*\nverdict: tcp',
                         device_hca.trace(PORTS))
        assert re.search('warn uplink:? up0 to host h1: the last probe',
                         doctor('h2'), re.I)
        load.run(0, WHOLE)
        wait_path(load, 'hca')
        wait_metric('unreachable', 0)


def test_small_mtu():
    """The hosts get jumbo frames, and the switch between them does not."""
    device_hca.put_fake('net/fake/mtu', '1500')
    with start() as load:
        wait_metric('mtu_bytes', 1024)
        load.run(0, 'mtu=1400')
        device_hca.put_fake('net/fake/mtu', '9000')
        wait_for('the warning', lambda: load.run(16, 'compare') and
                 'packets of 4096 bytes are lost' in doctor())
        wait_path(load, 'hca')
        wait_metric('mtu_bytes', 1024)


def read_ids(host):
    return id_tables.read(lambda line: on(host, 'sh', '-c', line), host + 'p1')


def test_full_table():
    with start('read-4k-1x1'):
        assert 'is full' not in appctl('h1', 'ids')
        assert 'lqpn' in attempt('on', 'h1', 'ovs-appctl', 'pvrdma/find-qp',
                                 'vm1').stderr
    with device_load.start([sys.argv[1]],
                           device_load.Work('read', 4096, 260, 1), 'adapter',
                           PORTS):
        wait_for('the mark', lambda: on(
            'h1', *'pvrdma-ctl --bare --columns=port,omitted find Translation '
            'host=h1 omitted>0'.split()).split() == ['h1p1', '4'])
        assert 'is full, and omits 4 QPs' in appctl('h1', 'ids')


def test_readme():
    """Types the README's commands.  The README shortens their output, and only
    the numbers may differ."""
    def shape(text):
        return re.sub(r'0x\w+|\d+|-+', '#', text).split()

    def prints(command, shown):
        words = iter(shape(on('h1', 'sh', '-c', command)))
        return all(word in words for word in shape(shown))

    readme = Path(__file__).parents[3].joinpath('README.rst').read_text()
    steps = re.findall(r'^    # ((?:.*\\\n)*.*)\n((?:    [^#].*\n)*)', readme,
                       re.M)
    assert sum(bool(shown) for _, shown in steps) == 2
    vsctl('del-port h1p1 -- del-port up0', ['h1'])
    for command in (command for command, shown in steps if not shown):
        assert not on('h1', 'sh', '-c', command).strip()
    PORTS[0] = dataclasses.replace(PORTS[0], name='vm1')
    wait_for('the port', lambda: not attempt(
        'on', 'h2', 'ovs-appctl', 'pvrdma/trace', 'h2p1', 'vm1').returncode)
    with start('read-4k-1x1') as load:
        wait_path(load, 'hca')
        for command, shown in steps:
            wait_for(command, lambda: not shown or prints(command, shown))


def test_changes():
    with start('write-128k-1x8') as load:
        wait_path(load, 'hca')
        for host in HOSTS:
            wait_for('the ids', lambda: read_ids(host))
            numbers = re.search(r'shares \w+', appctl(host, 'ids'))[0]
            restart(host, 'ovs-pvrdmad')
            wait_path(load, 'hca')
            wait_for('the ids', lambda: read_ids(host))
            assert numbers in appctl(host, 'ids')
        for host, away, back in (
                ('h2', 'set Interface {}p1 options:hca=off',
                 'set Interface {}p1 options:hca=trusted'),
                ('h1', 'set Interface {}p1 other_config:pvrdma-path=tcp',
                 'clear Interface {}p1 other_config'),
                ('h2', 'set Interface up0 options:address=10.0.0.0/8',
                 'set Interface up0 options:address=192.0.2.0/24')):
            vsctl(away, [host])
            wait_path(load, 'tcp')
            wait_for('the end of the ids', lambda: read_ids(host) == [])
            vsctl(back, [host])
            wait_path(load, 'hca')


def test_policy():
    """A port that demands the adapter gets it, and so does a limited one."""
    vsctl('set Interface {}p1 other_config:pvrdma-path=hca')
    with start() as load:
        assert load.totals['bytes'] > 33 * (128 << 10)
    vsctl('clear Interface {0}p1 other_config -- set Interface {0}p1 '
          'ingress_policing_rate=200000 ingress_policing_burst=1000')
    with start() as load:
        wait_path(load, 'hca')
        assert load.run(64)[0] / 1e9 > 0.5 * 64 * (128 << 13) / 200e6


def test_ipsec():
    device_hca.choose(PORTS, 'no copy')
    on('h2', *'ip xfrm policy add dir out dst 10.1.0.0/24 proto tcp sport 7471'
       ' tmpl proto esp level use'.split())
    restart('h2', 'ovs-pvrdmad')
    wait_for('the warning', lambda: 'IPsec covers the tunnel' in doctor('h2'))
    with start() as load:
        wait_path(load, 'tcp')
        assert not load.totals['bytes']
        vsctl('set Interface up0 options:bypass-ipsec=yes')
        wait_path(load, 'hca')
        assert 'bypass-ipsec' not in doctor('h2')
        vsctl('set Interface up0 options:bypass-ipsec=false')
        wait_path(load, 'tcp')
        assert 'verdict: tcp' in device_hca.trace(PORTS[::-1])


def test_families():
    for name, text in (('gid_attrs/types/2', 'RoCE v2'),
                       ('gids/2', '2001:0db8' + ':0001' * 6)):
        device_hca.put_fake(device_hca.FAKE_PORT + name, text)
    vsctl('set Interface up0 options:address="2001:db8::/32"', ['h2'])
    wait_for('the cause', lambda: re.search(
        'the other an IPv6 address.*options:address', doctor()))
    assert 'verdict: tcp' in device_hca.trace(PORTS)


run_tests(globals(), sys.argv[2:])
