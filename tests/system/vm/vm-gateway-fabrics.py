# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A multipath guest, and an array on two fabrics with a VLAN each.

usage: vm-gateway-fabrics.py TEST...
"""
import contextlib
import fcntl
import os
import signal
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import nvme_array  # noqa: E402
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, stopped, try_ctl, wait_for)
from ctl import warned  # noqa: E402
from far import ended, pid_of, restart  # noqa: E402
from gateway_guest import DISK, MultipathGuest, obstacles  # noqa: E402
from machines import fabric  # noqa: E402
from nvme_array import NETS, PATHS  # noqa: E402

HOSTS = 'h1', 'h2'
VLANS = 100, 200                # The first is the guest's.
LOG = Path(os.environ.setdefault('NVME_ARRAY_LOG', 'array.log'))
GATE = Path(os.environ.setdefault('NVME_ARRAY_GATE', 'array.gate'))
ACCEPT_GATE = Path(os.environ.setdefault('NVME_ARRAY_ACCEPT_GATE',
                                         'accept.gate'))
DEFAULT_MAX_PINNED = 1 << 30

# Longer than the agents take for a step of a handover.
STEP_S = 2


class Guest(MultipathGuest):
    def __init__(self, *paths, options=(), **more):
        super().__init__(*paths, options=[f'vlan={VLANS[0]}', *options],
                         **more)

    def expect_to_stay(self, **wanted):
        time.sleep(STEP_S)
        self.run('status', **wanted)

    def want_source(self, address, uplink, source):
        wait_for('the route', lambda: f'{address}, by uplink {uplink} from '
                 f'{source}' in self.doctor())
        assert f'uplink {uplink} from {source}' in ' '.join(
            self.trace(address).split())
        self.run(f'add to={address} tos=96')
        assert LOG.read_text().splitlines()[-1] == f'from {source} tos 96'


@contextlib.contextmanager
def drained(guest):
    """The guest has moved to h2 under I/O, which has cost no path."""
    guest.start_io()
    wait_for('the use', lambda: f'{guest.port} is in use' in obstacles('h1'))
    guest.qemu.move()
    wait_for('the move', lambda: '"host-drain" hands' in obstacles('h1'))
    guest.expect(losses=0)
    try:
        yield
    finally:
        ctl('--wait=hosts host-undrain h1')
    guest.end_io()


def test_routes():
    routed = '203.0.113.50'
    nvme_array.set_addresses(array.there, 'array', [*PATHS, routed])
    ctl(f'--wait=hosts native-add dvs0 {routed} {VLANS[0]} protocol=nvme')
    with Guest() as guest:
        guest.want_source(PATHS[0], 'fake0', f'{NETS[0]}.1')
        guest.want_source(PATHS[2], 'fake1', f'{NETS[1]}.1')

        assert f'{routed} only as a neighbour' in guest.doctor()
        assert 'no route' in ' '.join(guest.trace(routed).split())
        on('h1', 'ip', 'route', 'add', routed, 'via', f'{NETS[1]}.254')
        guest.want_source(routed, 'fake1', f'{NETS[1]}.1')

        # Another tenant has an array with that address on the second VLAN.
        guest.start_io()
        add = f'native-add dvs0 {routed} {VLANS[1]} protocol=nvme'
        assert '--end-traffic' in try_ctl(add).stderr
        ctl('--wait=hosts --end-traffic ' + add)
        assert 'uplink fake1' not in guest.trace(routed)
        ctl(f'--wait=hosts --may-exist native-add dvs0 {routed} {VLANS[0]} '
            f'wire-vlan={VLANS[1]} --end-traffic')
        guest.want_source(routed, 'fake1', f'{NETS[1]}.1')
        guest.expect(live=4)
        guest.end_io()
    for vlan in VLANS:
        ctl(f'--end-traffic native-del dvs0 {routed} {vlan}')


def test_apart():
    def set_adapter(state):
        fabric.put_fake('infiniband/fake0/ports/1/state', state)

    with Guest(*PATHS) as guest:
        guest.start_io()
        os.kill(guest.gateway_pid(uplink='fake1'), signal.SIGKILL)
        guest.expect(losses=2, live=4)
        set_adapter('1: DOWN')
        guest.expect(losses=4, live=2)
        set_adapter('4: ACTIVE')
        guest.expect(losses=4, live=4, fewest=2)
        guest.end_io()


def test_drain():
    """The guest is slow to return, and both agents restart meanwhile."""
    with Guest(*PATHS) as guest, drained(guest):
        old = [guest.gateway_pid('h1', f'fake{n}') for n in (0, 1)]
        guest.run('retry on=0')
        warned('--wait=hosts host-drain h1')
        guest.expect(live=2)
        for host in HOSTS:
            restart(host, 'ovs-pvrdmad')
        ctl('sync')
        wait_for('the wait', lambda: 'yet to reconnect' in obstacles('h1'))
        assert 'yet to reconnect' in guest.doctor()
        guest.expect_to_stay(live=2)

        guest.run('retry on=1')
        wait_for('the handover', lambda: not obstacles('h1'))
        guest.expect(losses=4, live=4)
        on('', 'link-cut', 'h1')
        try:
            guest.expect(losses=4, live=4, fewest=2)
            wait_for('the old gateways to end', lambda: all(map(ended, old)))
        finally:
            on('', 'link-restore', 'h1')


def test_last_path():
    """One of two subsystems has only the first address."""
    with Guest(PATHS[0], PATHS[2], PATHS[0] + ' nqn=other') as guest, \
            drained(guest):
        ctl('host-drain h1')
        wait_for('the reason', lambda: f'{PATHS[0]} is the last live path'
                 in obstacles('h1'))
        guest.expect_to_stay(losses=1, live=3)
        ctl('--end-traffic host-drain h1')
        wait_for('the handover', lambda: not obstacles('h1'))
        guest.expect(losses=3, live=3, fewest=1)


def test_no_way_back():
    with Guest(*PATHS) as guest, drained(guest):
        on('h2', 'ip', 'route', 'del', f'{NETS[1]}.0/24')
        ctl('host-drain h1')
        wait_for('the reason', lambda: 'has no route to' in obstacles('h1'))
        guest.expect_to_stay(losses=2, live=4)
        on('h2', 'ip', 'route', 'add', f'{NETS[1]}.0/24', 'dev',
           f'fake1.{VLANS[1]}')
        wait_for('the handover', lambda: not obstacles('h1'))
        guest.expect(losses=4, live=4, fewest=2)


def test_room():
    """The large path needs more than half of max-pinned."""
    with Guest(PATHS[0] + ' queues=32', PATHS[2] + ' queues=4',
               options=['max-pinned=32M']) as guest, drained(guest):
        guest.run('lose path=1')
        guest.expect(losses=1, live=2)
        guest.configure('max-pinned=16M')
        ctl('host-drain h1')
        wait_for('the reason', lambda: 'would not fit' in obstacles('h1'))
        guest.expect_to_stay(losses=1, live=2)
        guest.configure('max-pinned=32M')
        wait_for('the handover', lambda: not obstacles('h1'))
        guest.expect(losses=2, live=2, fewest=1)


def test_settle():
    """Runs with the default time, which outlasts two checks of multipathd."""
    with Guest(PATHS[0]) as guest:
        began = time.monotonic()
        guest.run('add to=' + PATHS[2])
        guest.start_io()
        guest.run('retry on=0')
        appctl('pvrdma/replace-gateways', guest.port)
        wait_for('the reason', lambda: 'multipathd' in guest.doctor())
        wait_for('a step', lambda: guest.status()['losses'], pause_s=0.2)
        assert time.monotonic() - began > 10
        guest.end_io()


def test_whole():
    """The VM moves while the array has yet to accept a path's first queue."""
    with Guest(PATHS[0] + ' queues=4', PATHS[2]) as guest:
        def queues(host):
            return [queue['queue'] for one in guest.gateways(host)
                    for queue in one.get('queues', [])
                    if queue['array'] == PATHS[0]]

        guest.start_io()
        guest.run('retry on=0')
        guest.run('lose path=0')
        with ACCEPT_GATE.open('w') as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            guest.run('retry on=1')
            wait_for('the request', lambda: ACCEPT_GATE.stat().st_size)
            ACCEPT_GATE.unlink()
            guest.qemu.move()
        guest.expect(losses=1, live=2)
        assert (sorted(queues('h1')), queues('h2')) == ([0, 1, 2, 3, 4], [])
        guest.end_io()


def test_overlap():
    """The new host's gateways are replaced while a path returns to one."""
    with Guest(PATHS[0], PATHS[2]) as guest, drained(guest):
        with ACCEPT_GATE.open('w') as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            ctl('host-drain h1')
            wait_for('the request', lambda: ACCEPT_GATE.stat().st_size)
            ACCEPT_GATE.unlink()
            appctl('pvrdma/replace-gateways', guest.port, host='h2')
        wait_for('the handover', lambda: not obstacles('h1'))
        guest.expect(losses=3, live=2, fewest=1)


def test_dead_path():
    """A gateway ends during a migration's pause.  Its port goes, or its agent
    is too new to say so."""
    for restarts in False, True:
        with Guest(PATHS[0], PATHS[2] + ' timeout=600') as guest:
            guest.start_io()
            guest.hold_write()
            pid, name = guest.gateway_pid(), guest.gateways()[0]['name']
            if restarts:
                restart('h1', 'ovs-pvrdmad')
                ctl('--wait=hosts sync')
                guest.await_agent()
            with guest.qemu.moving():
                os.kill(pid, signal.SIGKILL)
                wait_for('the end', lambda: restarts
                         or name not in ctl('list Port_Binding'))
            guest.expect(losses=1, live=2)
            guest.end_io()


def test_ok_to_stop():
    with Guest() as guest:
        wait_for('the use', lambda: 'is in use' in obstacles('h1'))
        with guest.qemu.moving():
            for host in HOSTS:
                wait_for('the pause',
                         lambda: 'or migrating' in obstacles(host))
        wait_for('the move', lambda: not obstacles('h1'))
        with stopped(pid_of('h1', 'ovs-pvrdmad')):
            assert 'does not answer' in obstacles('h1')
        wait_for('its return', lambda: not obstacles('h1'))

        with guest.worker_stopped():
            restart('h2', 'ovs-pvrdmad')
            ctl('--wait=hosts sync')
            assert 'just restarted' in obstacles('h2')
            assert 'is in use' in obstacles('h2')
        wait_for('the agent', lambda: 'just restarted' not in obstacles('h2'),
                 pause_s=0.5)


def test_replace():
    with Guest(*PATHS) as guest:
        guest.start_io()
        old = [guest.gateway_pid('h1', f'fake{n}') for n in (0, 1)]
        appctl('pvrdma/replace-gateways', guest.port)
        wait_for('the old gateways to end', lambda: all(map(ended, old)))
        guest.expect(losses=4, live=4, fewest=2)
        guest.end_io()


def test_unheard():
    """The array accepts the first fabric's new queues while the guest's device
    stands still.  The second fabric must stay until the guest has heard so."""
    with Guest(*PATHS) as guest, GATE.open('w') as gate:
        guest.start_io()
        old = [guest.gateway_pid('h1', f'fake{n}') for n in (0, 1)]
        fcntl.flock(gate, fcntl.LOCK_EX)
        appctl('pvrdma/replace-gateways', guest.port)
        wait_for('two Connect commands', lambda: GATE.stat().st_size == 2)
        GATE.unlink()
        with guest.worker_stopped():
            fcntl.flock(gate, fcntl.LOCK_UN)
            time.sleep(STEP_S)
            assert guest.metric('gateway_queues') == 2 * len(PATHS)
        wait_for('the old gateways to end', lambda: all(map(ended, old)))
        guest.expect(losses=4, live=4, fewest=2)
        guest.end_io()


def test_queues():
    """Eight paths of 64 queues, also through a handover."""
    with Guest(*(f'{address} queues=64 queue=128 nqn={nqn}'
                 for address in PATHS for nqn in ('data', 'log')),
               rate=0) as guest:
        assert guest.metric('gateway_queues') == 8 * 65
        idle = guest.metric('pinned_bytes')
        print(f'{idle / 2 ** 20:.0f} MiB are pinned at rest')
        assert idle < DEFAULT_MAX_PINNED / 2
        guest.run('start op=read size=131072 depth=128')
        wait_for('more memory', lambda: guest.metric('pinned_bytes') > idle)
        guest.run('stop')
        wait_for('its return', lambda: guest.metric('pinned_bytes') == idle)
        with drained(guest):
            ctl('host-drain h1')
            wait_for('the handover', lambda: not obstacles('h1'), 200)
            guest.expect(losses=8, live=8, fewest=4)


with nvme_array.two_fabrics(HOSTS, VLANS) as array:
    array.start(DISK)
    nvme_array.admit('dvs0', HOSTS, VLANS[0])
    run_tests(globals(), sys.argv[1:])
