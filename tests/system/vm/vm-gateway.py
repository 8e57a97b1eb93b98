# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""NVMe gateways, with vm-nvme as the guest and nvme-array as the array.

usage: vm-gateway.py TEST...
"""
import contextlib
import json
import os
import re
import signal
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import id_tables  # noqa: E402
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, stopped, vsctl, wait_for)
from ctl import refused, warned  # noqa: E402
from far import ended, pid_of, restart, stop  # noqa: E402
from gateway_guest import DISK, GatewayGuest  # noqa: E402
from machines import fabric  # noqa: E402
from nvme_array import Array  # noqa: E402
from played_vm import IO  # noqa: E402
from trust_table import check_family  # noqa: E402

ARRAY, SECOND = fabric.ARRAYS
CONNECT = 'connect to=' + ARRAY
WHOLE_DISK = 'n=4 size=131072'
CONSUMER_REJECT, BAD_FORMAT, BAD_QUEUE_SIZE, NO_RESOURCES = 28, 2, 4, 6


class Guest(GatewayGuest):
    def __init__(self, *options):
        super().__init__('initiator', *options)

    def start_io(self):
        self.run(f'io op=write {WHOLE_DISK}')
        self.run(f'start n=0 {IO}')
        self.wait_for_io()

    def want_cut(self):
        answer = self.attempt('wait')
        assert answer['error'] in ('disconnected', 'completion'), answer
        assert not answer['bad']

    def reconnect(self):
        """One attempt does, and all acknowledged writes are there."""
        self.run(CONNECT)
        self.run(f'io op=read {WHOLE_DISK}', checked=1024)


def test_settings():
    add = 'native-add dvs0 192.0.2.60'
    refused(add + ' protocol=nvme protocol=any', 'twice')
    for word in ('proto=nfs', 'protocol=nfs', 'options:protocol=nvme',
                 'type=nvme', 'gateway=nvme', 'nvme-of', 'NVMe'):
        warned(f'--may-exist {add} {word}', 'needs protocol=nvme')
        assert word in ctl('native-list')
    for word in 'Protocol=NVMe', 'proto=nvme-of', 'protocol=any':
        warned(f'--may-exist {add} {word}')
        line, = re.findall('native.*192.0.2.60.*', ctl('export'))
        assert ('protocol=nvme' in line) == ('any' not in word), line
    refused(f'--may-exist {add} wire-vlan=5', 'add protocol=nvme')
    refused(f'--may-exist {add} protocol=nvme wire-vlan=4096', 'to 4095')
    warned(add + ' protocol=nvme 7 "the array"')
    assert re.search('7 +::ffff:192.0.2.60 +the array +nvme',
                     ctl('native-list').replace('"', ''))

    text = ctl('export')
    ctl('apply -', data=text.replace(' protocol=nvme', ''))
    assert 'protocol' not in ctl('native-list')
    refused('apply -', 'only NVMe', data=text.replace('=nvme', '=iser'))
    ctl('apply -', data=text.replace('=nvme', '=NVMe'))
    assert ctl('export') == text
    warned(f'--may-exist {add} 7 wire-vlan=200')
    with_vlan = ctl('export')
    assert 'wire-vlan=200' in with_vlan and 'wire-vlan' in ctl('native-list')
    for one in text, with_vlan:
        ctl('apply -', data=one)
        assert ctl('export') == one
    ctl('--end-traffic native-del dvs0 192.0.2.60 '
        '-- native-del dvs0 192.0.2.60 7')


def test_other_ways():
    """The prices of native mode and of path roce are named."""
    ctl('--wait=hosts port-add dvs0 mover host=h1,h2 -- port-add dvs0 fixed '
        'host=h1 -- native-add dvs0 192.0.2.60')
    assert 'be migrated' in appctl('pvrdma/trace', 'fixed', '192.0.2.60')
    warned('port-set dvs0 mover ids=native', 'cannot be migrated')
    warned('port-set dvs0 fixed ids=native')

    vsctl('--no-wait add-port dvs0 fake -- add-port dvs0 up '
          '-- set Interface up type=roce')
    wait_for('the NIC', lambda: '"fake"' in appctl('pvrdma/health'))
    for driver in 'bnxt_en', 'mlx5_core':
        fabric.put_fake('infiniband/fake0/device/uevent', 'DRIVER=' + driver)
        said = on('h1', 'pvrdma-ctl', 'doctor', check=False)
        assert ('keeps UDP port 4791' in said) == ('mlx5' in driver), said


def test_data():
    with Guest() as guest:
        definitions = ctl('export')
        assert 'verdict: gateway' in guest.trace() and not guest.gateways()
        guest.run(CONNECT)
        guest.run(f'io op=write {WHOLE_DISK}')
        for words in ('size=4096 skew=1024', 'size=131072 skew=512',
                      'size=8192 invalidate=local', 'size=512 depth=8'):
            guest.run('io op=mix n=64 ' + words, done=64)
        assert guest.disk() == DISK.read_bytes()

        assert f'queue 1 to {ARRAY} port 4420 from {fabric.SOURCE}\n' \
            in appctl('pvrdma/show', guest.port)
        assert f'may reach the array {ARRAY}' in guest.doctor()
        assert guest.metric('gateway_queues') == 2
        assert guest.metric('pinned_bytes') > 1 << 20
        assert ctl('export') == definitions
        ids = wait_for('the ids', lambda: id_tables.read(
            lambda line: on('h1', *line.split()), guest.port))
        assert {(qp['hca_qpn'], qp['peer_hca_qpn'], qp['peer']) for qp in ids
                } == {(qp['qpn'], qp['peer_qpn'], ARRAY) for qp in json.loads(
                    on('', *array.there, 'ovs-appctl', 'pvrdma/qps', 'adapter',
                       '--format=json'))}

        assert check_family(guest.gateway_pid()) == {'ovs-pvrdma-nvme'}


def test_refusals():
    with Guest() as guest:
        for words, status, text in (
                ('port=4421', 0, 'does not listen'),
                ('queue=256', BAD_QUEUE_SIZE, 'reason 28 (invalid size'),
                ('queue=5000', BAD_QUEUE_SIZE, 'more than 4096'),
                ('queue=1', BAD_FORMAT, 'is not NVMe')):
            guest.run(f'{CONNECT} {words}', error='rejected',
                      code=CONSUMER_REJECT, status=status)
            guest.wait_failure(text)
        assert guest.metric('gateway_failures_total') == 4
        assert 'is not NVMe' in guest.doctor()

        refused(f'port-set dvs0 {guest.gateways()[0]["name"]} max-rate=1M',
                'takes its settings from port ' + guest.port)

        # Nobody else gets to the gateway.
        name = guest.gateways()[0]['name']
        ctl('--wait=hosts port-add dvs0 other host=h1')
        assert 'peer not allowed' in appctl('pvrdma/trace', 'other', name)

        ctl(f'native-add dvs0 {ARRAY} 7 protocol=nvme')
        for settings, text in (('vlan=7', 'no address of the array'),
                               ('path=tcp', 'its path is pinned'),
                               ('hca=off', 'it has hca=off')):
            guest.configure(settings)
            assert text in guest.trace() and text in guest.doctor()
            guest.run(CONNECT, error='rejected')


def test_policy():
    with Guest(f'peers={ARRAY}') as guest:
        guest.run('connect to=' + SECOND, error='rejected')
        guest.run(CONNECT)
        for change, back in (
                (f'port-set dvs0 {guest.port} peers={SECOND}',
                 f'port-set dvs0 {guest.port} peers={ARRAY}'),
                (f'port-set dvs0 {guest.port} path=tcp',
                 f'port-unset dvs0 {guest.port} path'),
                ('switch-set dvs0 path=tcp', 'switch-set dvs0 path=auto'),
                (f'port-set dvs0 {guest.port} hca=off',
                 f'port-unset dvs0 {guest.port} hca'),
                ('uplink-del dvs0 h1 fake0', 'uplink-add dvs0 h1 fake0'),
                (f'native-del dvs0 {ARRAY}',
                 f'native-add dvs0 {ARRAY} protocol=nvme'),
                (f'port-set dvs0 {guest.port} vlan=9',
                 f'port-set dvs0 {guest.port} vlan=0')):
            guest.start_io()
            wait_for('the rows', lambda: guest.port in ctl('list Live_Path')
                     and guest.port + '-nvme' in ctl('list Host_Private'))
            warned('--wait=hosts --end-traffic ' + change, guest.port)
            guest.want_cut()
            guest.run(CONNECT, error='rejected')
            ctl('--wait=hosts --end-traffic ' + back)
            wait_for('the way', lambda: 'verdict: gateway' in guest.trace())
            guest.reconnect()


def test_limits():
    with Guest('max-pinned=1M', 'max-rate=16M') as guest:
        guest.run(CONNECT, error='rejected', status=NO_RESOURCES)
        guest.wait_failure('max-pinned')
        guest.configure('max-pinned=3M')
        guest.run(CONNECT)
        assert guest.metric('pinned_bytes') <= 3 << 20
        for operation in 'write', 'read':
            started = time.monotonic()
            guest.run(f'io op={operation} n=16 size=131072')
            assert time.monotonic() - started > 0.8, operation
        assert guest.disk() == DISK.read_bytes()


def test_survives():
    with Guest(f'peers={ARRAY}') as guest:
        guest.run(CONNECT)
        guest.start_io()
        old, name = guest.gateway_pid(), guest.gateways()[0]['name']
        for event in (lambda: restart('h1', 'ovs-pvrdmad'), guest.reload,
                      guest.qemu.move, guest.qemu.move, guest.qemu.move,
                      lambda: restart('h2', 'ovs-pvrdmad'),
                      lambda: guest.configure('host=h2'),
                      lambda: restart('h1', 'ovs-pvrdmad', stop)):
            event()
            ctl('sync')
            guest.wait_for_io()
        guest.end_io()
        assert f'gateway {name} on host h1' in appctl('pvrdma/show', host='h2')
        assert 'still uses its gateway on host h1' in guest.doctor()

        guest.run('disconnect')
        guest.reconnect()
        assert len(guest.gateways()[0]['queues']) == 2
        wait_for('the old gateway to end', lambda: ended(old)
                 and name not in ctl('list Port_Binding'))


def test_faults():
    def set_uplink(is_up):
        fabric.set_adapter(is_up)
        wait_for('the uplink',
                 lambda: ('verdict: gateway' in guest.trace()) == is_up)

    def kill_gateway():
        os.kill(guest.gateway_pid(), signal.SIGKILL)

    with Guest() as guest:
        guest.run(CONNECT)
        for fault, mend in ((kill_gateway, lambda: None),
                            (array.kill, lambda: array.start(DISK)),
                            (lambda: set_uplink(False),
                             lambda: set_uplink(True)),
                            (guest.crash, lambda: None),
                            (lambda: (guest.qemu.move(), kill_gateway()),
                             lambda: None)):
            guest.start_io()
            fault()
            guest.want_cut()
            mend()
            guest.reconnect()


def test_late_write():
    """Writes wait for a gateway that stands still.  The guest gives them up,
    and writes other data through its new host's gateway."""
    with Guest() as guest:
        guest.run(CONNECT)
        old = guest.gateway_pid()
        guest.qemu.move()
        guest.run(f'io op=write {WHOLE_DISK}')
        with stopped(pid_of('h1', 'ovs-pvrdmad'), old):
            guest.run('io op=write n=8 size=4096 timeout=2', error='timeout')
            guest.run('reset')
            guest.run(CONNECT)
            guest.run(f'io op=write {WHOLE_DISK}')

            # Its agent cannot tell it that the guest has left.
            os.kill(old, signal.SIGCONT)
            time.sleep(1)
        wait_for('the old gateway to end', lambda: ended(old))
        assert guest.disk() == DISK.read_bytes()


def test_many():
    array.start()
    with contextlib.ExitStack() as stack:
        guests = [stack.enter_context(Guest()) for _ in range(20)]
        for line in CONNECT, 'start op=write n=2000 size=16384', 'wait':
            for guest in guests:
                guest.send(line)
            if line == 'wait':
                restart('h1', 'ovs-pvrdmad')
            for guest in guests:
                guest.answer()
        wait_for('the gateways', lambda: appctl('pvrdma/show', check=False)
                 .count('    queue ') == 40)


with fabric.start() as words:
    array = Array(words)
    try:
        array.start(DISK)
        ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2 '
            '-- uplink-add dvs0 h1 fake0 -- uplink-add dvs0 h2 fake0 '
            f'-- native-add dvs0 {ARRAY} protocol=nvme '
            f'-- native-add dvs0 {SECOND} protocol=nvme')
        run_tests(globals(), sys.argv[1:])
    finally:
        array.kill()
