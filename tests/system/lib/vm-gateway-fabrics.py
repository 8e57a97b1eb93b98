# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A multipath guest, and an array on two fabrics with a VLAN each.

usage: vm-gateway-fabrics.py TEST...
"""
import contextlib
import fcntl
import json
import os
import signal
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import nvme_array  # noqa: E402
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, try_ctl, wait_for)
from ctl import warned  # noqa: E402
from far import ended, restart  # noqa: E402
from gateway_guest import DISK, GatewayGuest  # noqa: E402
from machines import fabric  # noqa: E402
from nvme_array import NETS, PATHS  # noqa: E402
from vm_nvme import fields  # noqa: E402

HOSTS = 'h1', 'h2'
VLANS = 100, 200                # The first is the guest's.
LOG = Path(os.environ.setdefault('NVME_ARRAY_LOG', 'array.log'))
GATE = Path(os.environ.setdefault('NVME_ARRAY_GATE', 'array.gate'))
DEFAULT_MAX_PINNED = 1 << 30

# Longer than the agents take for a step of a handover.
STEP_S = 2


class Guest(GatewayGuest):
    def __init__(self, *paths):
        """Each of 'paths' has the words for the guest's command "add"."""
        super().__init__('multipath', f'vlan={VLANS[0]}')
        for words in paths:
            self.run('add to=' + words)

    def start_io(self):
        self.run('io n=8 size=131072')
        self.run('start size=16384 depth=8')

    def status(self):
        return fields(self.run('status'))

    def wait_for_io(self):
        first = self.status()['done']
        wait_for('I/O', lambda: self.status()['done'] > first + 16)

    def expect(self, **wanted):
        with contextlib.suppress(AssertionError):
            wait_for('it', lambda: wanted.items() <= self.status().items())
        self.wait_for_io()
        self.run('status', **wanted)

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


def obstacles(host):
    done = try_ctl('--format=json', 'host-ok-to-stop', host)
    assert done.returncode == bool(done.stderr), done
    assert done.returncode or json.loads(done.stdout) is not None
    return done.stderr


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
        ctl(f'--wait=hosts native-add dvs0 {routed} {VLANS[1]} protocol=nvme')
        assert 'uplink fake1' not in guest.trace(routed)
        ctl(f'--wait=hosts --may-exist native-add dvs0 {routed} {VLANS[0]} '
            f'wire-vlan={VLANS[1]}')
        guest.want_source(routed, 'fake1', f'{NETS[1]}.1')
        guest.expect(live=4)
        guest.end_io()
    for vlan in VLANS:
        ctl(f'native-del dvs0 {routed} {vlan}')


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
                 for address in PATHS for nqn in ('data', 'log'))) as guest:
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
