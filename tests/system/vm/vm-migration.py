# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Migrations of pvrdma-vm, with vm-nvme and played_qemu.py as QEMU and guest.

usage: vm-migration.py TEST...
"""
import contextlib
import itertools
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import unittest.mock
from pathlib import Path

sys.dont_write_bytecode = True
import id_tables  # noqa: E402
from commands import appctl, ctl, on, run_tests, wait_for  # noqa: E402
from ctl import definitions, refused, warned  # noqa: E402
from far import kill, restart  # noqa: E402
from played_qemu import RESET_DEVICE, Carrier, Mover    # noqa: E402
from played_vm import IO, Vm, exact     # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
HOSTS = sorted(path.name for path in SANDBOX.glob('h[0-9]'))
NUMBERS = itertools.count(1)
PAGE = 4096
STATE_QP, STATE_SAVED, STATE_PAGE = 6, 15, 17


def state(host, port):
    return json.loads(appctl('pvrdma/show', '--format=json', port, host=host,
                             check=False) or '[{}]')[0]


def hosts_with(port):
    return [host for host in HOSTS if state(host, port).get('state') == 'up']


def wait_until_on(host, port):
    wait_for(f'{port} on {host} alone', lambda: hosts_with(port) == [host])


def add_by_hand(host, port, *options):
    on(host, 'ovs-vsctl', '--may-exist', 'add-port', 'dvs0', port, '--', 'set',
       'Interface', port, 'type=pvrdma',
       *('options:' + option for option in options))
    ctl('--wait=hosts sync')


class Traveller(Vm):
    """A guest on 'first', and a device on 'second', on a new port."""

    def __init__(self, role, first, second, *options, by_hand=False):
        number = next(NUMBERS)
        port, address = f'vm{number}', f'10.9.0.{number}'
        options = [f'ip={address}', *options]
        self.hosts = {f'{port}-{host}.sock': host for host in (first, second)}
        if by_hand:
            add_by_hand(first, port, *options)
            ctl(f'--wait=hosts port-set dvs0 {port} host={first},{second}')
            add_by_hand(second, port, *options)
        else:
            ctl('--may-exist', 'switch-add-host', 'dvs0', *HOSTS)
            ctl('--wait=hosts', 'port-add', 'dvs0', port,
                f'host={first},{second}', *options)
        ctl('--wait=hosts sync')
        program = shutil.which('pvrdma-vm')
        self.spare = Vm(program, port, address, None, host=second)
        super().__init__(program, port, address, role, host=first)
        self.qemu = Mover(self.run, self.socket, self.spare.socket)

    def __exit__(self, *exception):
        with self.spare:
            super().__exit__(*exception)

    def host(self):
        return self.hosts[self.qemu.paths[0]]

    def paths(self):
        return {qp.get('path', '').removesuffix(' (relayed)')
                for session in state(self.host(), self.port)['sessions']
                for qp in session['qp'] if qp['type'] == 'RC'}


@contextlib.contextmanager
def pair(*options, target_hosts=('h2', 'h3'), by_hand=False, role='initiator'):
    with Traveller('target', *target_hosts, *options,
                   by_hand=by_hand) as target, \
            Traveller(role, 'h1', 'h2', *options, by_hand=by_hand) as guest:
        yield guest, target


@contextlib.contextmanager
def traffic(*options, **keywords):
    with pair(*options, **keywords) as (guest, target), exact(guest, target):
        yield guest, target


def check_paths(guest, target, far='tcp'):
    path = 'memcpy' if guest.host() == target.host() else far
    for vm in guest, target:
        wait_until_on(vm.host(), vm.port)
        wait_for(path, lambda: vm.paths() == {path})
    guest.wait_for_io()


@contextlib.contextmanager
def logs(vm, text):
    start = len(vm.log())
    yield
    assert text in vm.log()[start:], (text, vm.log()[start:])


def test_signal():
    """Doorbells that signal outlast a reload and a crash, and a VM moves
    between the two kinds."""
    def wakes_by(how):
        wait_for(how, lambda: re.search(f'wakes by ({how})\n', appctl(
            'pvrdma/show', guest.port, host=guest.host())))
        guest.wait_for_io()

    def move(setting):
        ctl(f'--wait=hosts port-set dvs0 {guest.port} doorbells={setting}')
        guest.qemu.move()

    with unittest.mock.patch.dict(os.environ, PVRDMA_TEST_SIGNALS='yes'), \
            pair() as (guest, target):
        with exact(guest, target):
            wakes_by('signal')
            guest.reload()
            wakes_by('signal')
            move('mapped')
            wakes_by('page fault|polling')
            move('auto')
            wakes_by('signal')
        guest.crash()
        guest.run('reset')
        with exact(guest, target):
            wakes_by('signal')


def test_move():
    with traffic() as (guest, target):
        for vm in guest, guest, target, guest, target, guest, guest:
            with vm.qemu.moving():
                assert not hosts_with(vm.port)
            check_paths(guest, target)
        for host in 'h1', 'h2':
            assert (f'port {guest.port} moved from host h1 to host h2'
                    in appctl('pvrdma/history', host=host, check=False))
        text = ctl('show')
        assert f'port {guest.port}: up on h2' in text, text
        assert 'moved from h1' in text, text

        # Neither a restart nor a drain takes the port from its VM.
        ctl('--wait=hosts set Host h2 drain=true')
        for host in 'h1', 'h2':
            restart(host, 'ovs-pvrdmad')
        check_paths(guest, target)
        ctl('--wait=hosts set Host h2 drain=false')
        warned(f'--wait=hosts port-set dvs0 {guest.port} host=h2')
        check_paths(guest, target)


def test_both_ends():
    with traffic(target_hosts=('h2', 'h1')) as (guest, target):
        for first, second in [(guest, target), (target, guest)] * 2:
            with first.qemu.moving(), second.qemu.moving():
                pass
            check_paths(guest, target)


def test_peer_ends():
    """A QP that is destroyed during the move is not waited for."""
    for host in 'h2', 'h3':
        with pair(target_hosts=(host, 'h1')) as (guest, target):
            guest.connect(target)
            with guest.qemu.moving():
                target.kill_guest()
                wait_for('the end', lambda: not target.paths())
            wait_for('the answer', lambda: 'no-target' in appctl(
                'pvrdma/show', guest.port, host='h2', check=False))


def test_connecting():
    """The request is made while its listener moves."""
    with pair() as (guest, target):
        for _ in range(2):
            with target.qemu.moving():
                guest.send('connect to=' + target.address)
                wait_for('a QP', guest.paths)
            guest.answer()
            guest.run(f'io n=16 {IO}')
            guest.run('disconnect')


def records(saved):
    """Yields kind, key and the payload's place for each record."""
    at = 24
    while at < len(saved):
        kind, size, key = struct.unpack_from('IIQ', saved, at)
        yield kind, key, slice(at + 16, at + 16 + size)
        at += 16 + (size + 7) // 8 * 8


def ram_file(vm):
    return next(fd for fd in Path(f'/proc/{vm.guest.pid}/fd').iterdir()
                if 'guest-ram' in os.readlink(fd))


def read_ram(vm):
    """Returns the pages by their bus addresses, as vm-ram.c has those."""
    data = ram_file(vm).read_bytes()
    bank = 8 << 20
    guard = (len(data) - 2 * bank) // 3
    return {base + at: data[start + at:start + at + PAGE]
            for base, start in ((1 << 20, guard), (1 << 32, 2 * guard + bank))
            for at in range(0, bank, PAGE)}


def check_pages(guest, target, is_live):
    """The guest stands while the target answers its reads, so all that changes
    in its RAM is the device's doing, or a direct peer's."""
    qemu = guest.qemu.source
    guest.run('io op=write n=8 size=16384')
    target.run('pause')
    guest.run('start op=read n=8 size=16384 depth=8')
    guest.run('status')
    guest.run('pause')
    log = qemu.begin_log() if is_live else qemu.stop()
    before = read_ram(guest)

    def changed():
        return {addr for addr, page in read_ram(guest).items()
                if page != before[addr]}

    target.run('cont')
    wait_for('the data', lambda: len(changed()) >= 32)
    if is_live:
        qemu.stop()
    image = qemu.save()
    after = read_ram(guest)
    carried = {key: image[place] for kind, key, place in records(image)
               if kind == STATE_PAGE}
    logged = {addr for addr in after
              if log and log[addr // PAGE // 8] >> addr // PAGE % 8 & 1}
    assert changed() <= logged | set(carried)
    assert all(after[addr] == page for addr, page in carried.items())
    assert 32 <= len(logged if is_live else carried) < 100
    qemu.start()
    guest.run('cont')
    guest.run('wait')


def test_pages():
    for host, *options in ['h2'], ['h1'], ['h1', 'direct-group=g']:
        with pair(*options, target_hosts=(host, 'h3'),
                  by_hand=True) as (guest, target):
            guest.connect(target)
            for is_live in True, False:
                check_pages(guest, target, is_live)


def has_ids(guest, target):
    """The rows of the VM's former host must be gone."""
    ids = id_tables.read(lambda line: on(guest.host(), 'sh', '-c', line),
                         guest.port)
    return ids == [] if guest.host() == target.host() else ids


def test_hca():
    """For a machine with rxe0, which becomes each host's uplink."""
    for host in HOSTS:
        on(host, 'ovs-vsctl', *'add-port dvs0 up0 -- set Interface up0 '
           'type=hca options:device=rxe0 -- set Open_vSwitch . '
           'external_ids:pvrdma-vm-user=root'.split())
    with pair(target_hosts=('h2', 'h1')) as (guest, target):
        with exact(guest, target):
            check_paths(guest, target, 'hca')
            assert guest.qemu.source.begin_log()
            guest.wait_for_io()
            assert guest.paths() == {'hca'}
            guest.qemu.source.end_log()
            for _ in range(2):
                check_paths(guest, target, 'hca')
                guest.qemu.move()
                wait_for('the ids', lambda: has_ids(guest, target))
            check_paths(guest, target, 'hca')
        guest.connect(target)
        for is_live in True, False:
            wait_for('hca', lambda: guest.paths() == {'hca'})
            check_pages(guest, target, is_live)


def test_cancel():
    with traffic() as (guest, target):
        qemu = guest.qemu
        with logs(guest, 'cancelled'):
            assert qemu.source.begin_log()
            qemu.source.end_log()
        for n_steps in range(4):
            with qemu.second_qemu() as destination:
                assert qemu.source.begin_log()
                with qemu.paused():
                    image = n_steps and qemu.source.save()
                    assert n_steps < 2 or destination.load(image)
                    assert n_steps < 3 or destination.save()
            check_paths(guest, target)

        # The guest's driver leaves the carrier.
        qemu.source.stop()
        qemu.source.call(RESET_DEVICE)
        guest.wait_for_io()
        with logs(guest, 'modprobe virtiofs'):
            assert not qemu.source.save()
        qemu.source.start()
        qemu.move()


def seal(saved):
    """Returns 'saved' with the checksum of records.c."""
    total = len(saved) - 24
    for word, in struct.iter_unpack('Q', saved[24:]):
        total = (total ^ word) * 0x9e3779b97f4a7c15 % 2**64
        total ^= total >> 32
    return saved[:16] + struct.pack('Q', total) + saved[24:]


def edit(saved, wanted, change):
    """Passes the payload of the last record of a kind through 'change'."""
    place = [place for kind, _, place in records(saved) if kind == wanted][-1]
    return seal(saved[:place.start] + change(saved[place])
                + saved[place.stop:])


def test_bad_images():
    with traffic() as (guest, target):
        with target.qemu.paused():
            foreign = target.qemu.source.save()
        with guest.qemu.moving() as image:
            assert seal(image) == image
            for bad, text in (
                    (b'', 'damaged'), (image[:-8], 'damaged'),
                    (os.urandom(5001), 'damaged'),
                    (image[:999] + bytes([~image[999] & 255]) + image[1000:],
                     'damaged'),
                    (image[:4] + b'\x63' + image[5:], 'another version'),
                    (foreign, 'another port'),
                    (edit(image, STATE_SAVED, lambda inner: edit(
                        inner, STATE_QP, lambda qp: bytes(len(qp)))),
                     'damaged')):
                with logs(guest.spare, text):
                    assert not guest.qemu.destination.load(bad)
        check_paths(guest, target)


def test_replaced():
    """A device that was replaced has not seen all writes."""
    with pair() as (guest, target):
        qemu = guest.qemu
        assert qemu.source.begin_log()
        guest.crash()
        with qemu.paused(), logs(guest, 'was replaced'):
            assert not qemu.source.save()
        with exact(guest, target):
            with qemu.paused(), logs(guest, 'was replaced'):
                guest.reload()
                assert not qemu.source.save()
            assert qemu.source.begin_log()
            guest.reload('being migrated')
            with qemu.moving():
                guest.reload('being migrated')
            guest.spare.reload()
            qemu.move()


def check_refused(guest, text, during=contextlib.nullcontext):
    with guest.qemu.second_qemu() as destination, guest.qemu.paused():
        image = guest.qemu.source.save()
        with during(), logs(guest.spare, text):
            assert image and not destination.load(image)
    wait_for('its port', lambda: state('h1', guest.port)['state'] == 'up')
    guest.wait_for_io()


@contextlib.contextmanager
def data_port_taken(host):
    def get(key):
        return on(host, 'ovs-vsctl', '--if-exists', 'get', 'Open_vSwitch', '.',
                  f'external_ids:pvrdma-encap-{key}').strip('"\n')

    def move_to(number, is_taken):
        on(host, 'ovs-vsctl', 'set', 'Open_vSwitch', '.',
           f'external_ids:pvrdma-encap-port={number}')
        wait_for('the listener', lambda: is_taken == (
            'cannot listen' in appctl('pvrdma/show', host=host)))

    old = get('port') or 7471
    script = ('import socket, sys; s = socket.create_server((sys.argv[1], 0));'
              'print(s.getsockname()[1], flush=True); sys.stdin.read()')
    with subprocess.Popen(
            ['on', host, sys.executable, '-c', script, get('ip')],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE) as rival:
        move_to(int(rival.stdout.readline()), True)
        yield
        move_to(old, False)


def test_destinations():
    with traffic(by_hand=True) as (guest, target):
        for option in ('max-qp=8', 'max-cq=8', 'max-mr=8', 'hw-version=14',
                       'doorbells=trapped', 'ip=10.9.0.99'):
            key = option.split('=')[0]
            with guest.qemu.paused():   # Else the source would refuse.
                image = guest.qemu.source.save()
                add_by_hand('h2', guest.port, option)
                with guest.qemu.second_qemu() as destination, \
                        logs(guest.spare, 'options:' + key):
                    assert image and not destination.load(image)
            guest.wait_for_io()
            on('h2', 'ovs-vsctl', 'remove', 'Interface', guest.port,
               'options', key)
            ctl('--wait=hosts sync')
        add_by_hand('h2', guest.port, 'ip=' + guest.address)
        for hosts in 'h1,h3', 'h1':
            ctl(f'--wait=hosts port-set dvs0 {guest.port} host={hosts}')
            check_refused(guest, 'name both hosts')
        ctl(f'--wait=hosts port-set dvs0 {guest.port} host=*')
        guest.qemu.move()
        check_paths(guest, target)


def test_unfit():
    with traffic(target_hosts=('h3', 'h1')) as (guest, _), \
            data_port_taken('h2'):
        check_refused(guest, 'cannot listen for other hosts')


@contextlib.contextmanager
def stopped(host, daemon):
    pid = int((SANDBOX / host / f'{daemon}.pid').read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_outages():
    with traffic(target_hosts=('h3', 'h2')) as (guest, target):
        qemu = guest.qemu
        for daemon, text in ((('.', 'pvrdma-db'), 'database'),
                             (('h1', 'ovs-pvrdmad'), 'agent')):
            with stopped(*daemon), qemu.paused(), logs(guest, text):
                assert not qemu.source.save()
            check_paths(guest, target)
        check_refused(guest, 'agent', lambda: stopped('h2', 'ovs-pvrdmad'))

        # After the load there is no way back.
        with qemu.second_qemu(), contextlib.ExitStack() as outage:
            with qemu.paused():
                assert qemu.destination.load(qemu.source.save())
                outage.enter_context(stopped('.', 'pvrdma-db'))
                qemu.swap()
            restart('h1', 'ovs-pvrdmad')
            wait_for('its port', lambda: state('h1', guest.port))
            assert not hosts_with(guest.port)
        check_paths(guest, target)

        with qemu.moving():
            wait_for('the release', lambda: 'down on h2' in ctl('show'))
            kill('h2', 'ovs-pvrdmad')
        guest.wait_for_io()
        restart('h2', 'ovs-pvrdmad', end=lambda *_: None)
        check_paths(guest, target)


def test_in_place():
    """A port with one host, whose device is idle between two QEMUs."""
    with traffic() as (guest, target):
        ctl(f'--end-traffic --wait=hosts port-set dvs0 {guest.port} host=h1')
        guest.qemu.restore()
        check_paths(guest, target)


def test_restore():
    with pair() as (guest, target):
        qemu = guest.qemu
        guest.connect(target)
        guest.run(f'io n=16 {IO}')

        # The VM has run since it was saved.
        with qemu.second_qemu(), logs(guest.spare, 'QPs fail'), qemu.paused():
            image, ram = qemu.source.save(), ram_file(guest).read_bytes()
            qemu.source.start()
            wait_until_on('h1', guest.port)
            qemu.source.stop()
            assert qemu.source.save()
            with open(ram_file(guest), 'r+b') as file:
                file.write(ram)
            assert qemu.destination.load(image)
            qemu.swap()
        wait_until_on('h2', guest.port)
        guest.run(f'io n=1 {IO}', fails=True)
        guest.run('disconnect')
        guest.connect(target)
        guest.run(f'io n=16 {IO}')

        # Two copies run.  They share their RAM, so the guest stays paused.
        guest.run('pause')
        with qemu.second_qemu() as second:
            qemu.source.stop()
            image = qemu.source.save()
            assert second.load(image)
            qemu.source.start()
            wait_until_on('h2', guest.port)
            second.start()
            wait_for('the reason', lambda: 'in use on host h2'
                     in state('h1', guest.port)['reason'])
            ctl('--wait=hosts sync')
            assert hosts_with(guest.port) == ['h2']
        with qemu.second_qemu() as second, logs(guest, 'in use'):
            assert not second.load(image)


def test_race():
    """Two copies ask the database for the port at the same time."""
    def n_ups():
        return sum(appctl('pvrdma/history', host=host, check=False)
                   .count(f'{guest.port} up') for host in HOSTS)

    with Traveller('initiator', 'h1', 'h2') as guest:
        qemu = guest.qemu
        guest.run('pause')
        with qemu.second_qemu() as second:
            qemu.source.stop()
            assert second.load(qemu.source.save())
            ctl('--wait=hosts sync')
            before = n_ups()
            with stopped('.', 'pvrdma-db'):
                for host, copy in ('h2', second), ('h1', qemu.source):
                    copy.start()
                    wait_for('the request', lambda: 'has arrived'
                             in state(host, guest.port)['reason'])
            wait_for('a winner', lambda: hosts_with(guest.port))
            ctl('--wait=hosts sync')
            assert len(hosts_with(guest.port)) == 1 and n_ups() == before + 1
            turns = ctl('--bare --columns=options find Port_Binding port='
                        + guest.port)
            assert turns.count('turn=4') == 1 and 'turn=5' not in turns, turns


def test_cold_start():
    """The port follows a VM that is started elsewhere, too."""
    with pair() as (guest, target):
        guest.kill_guest()
        guest.spare.boot('initiator')
        wait_until_on('h2', guest.port)
        with exact(guest.spare, target):
            carrier = Carrier(guest.spare.socket)
            assert carrier.maps_log(4096, 0)
            assert not (carrier.maps_log(4097, 0) or carrier.maps_log(1, 4096)
                        or carrier.maps_log(4096, 0, seals=0))
            carrier.vhost.send(b'\xff' * 12)
            wait_for('a complaint', lambda: 'malformed' in guest.spare.log())


def test_lists():
    refused('port-add dvs0 a host=*', 'names no host')
    ctl('switch-add-host', 'dvs0', *HOSTS)
    refused('port-add dvs0 a host=,', 'names no host')
    warned('port-add dvs0 a host=h2,h9', 'host h9 was not added')
    for value, exported, hosts in (
            ('h2,h1', 'h2,h1', 'h1 h2'), (' h2, h3 ,h2', 'h2,h3', 'h2 h3'),
            ('*', 'h2,*', 'h1 h2 h3'), ('h2,', 'h2', 'h2')):
        warned(f'--wait=hosts port-set dvs0 a "host={value}"')
        assert [host for host in HOSTS if state(host, 'a')] == hosts.split()
        assert hosts_with('a') == ['h2']
        assert ctl('get Port a requested_host') == 'h2\n'
        text = definitions()
        assert f'port a host={exported}\n' in text.replace('"', ''), text
        ctl('apply -', data=text)
        assert definitions() == text
    ctl('--wait=hosts port-set dvs0 a host=h2,h1')
    assert 'a stands by' in on('h1', 'pvrdma-ctl', 'doctor')
    assert re.search(r'_port_standby{.*"a".*} 1',
                     appctl('pvrdma/metrics', check=False))
    ctl('port-unset dvs0 a host')
    assert ctl('get Port a requested_host hosts') == '[]\n[]\n'


def test_intruder():
    """A host that is not listed says that the VM has arrived there."""
    with traffic(target_hosts=('h2', 'h1')) as (guest, target):
        add_by_hand('h3', guest.port, 'ip=' + guest.address)
        row = ctl('--bare --columns=_uuid find Port_Binding host=h3 port='
                  + guest.port).strip()
        with stopped('h3', 'ovs-pvrdmad'):
            ctl(f'set Port_Binding {row} up=true options:turn=100 '
                'options:wanted=true')
            guest.qemu.move()
            guest.wait_for_io()
            assert 'h3, which is not among its hosts' in ctl('show')

        # Nor does it get the address, whatever time it writes.
        on('h3', 'ovs-vsctl', 'del-port', guest.port)
        add_by_hand('h3', 'thief', 'ip=' + guest.address)
        for row in ctl('--bare --columns=_uuid find Port_Gid '
                       'port=thief').split():
            ctl(f'--wait=hosts set Port_Gid {row} claimed_at=1')
        assert not hosts_with('thief')
        check_paths(guest, target)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
