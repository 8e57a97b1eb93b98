# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests in which a guest is migrated, saved and restored."""
import contextlib
import os
import socket
import struct
import threading

import connections
import ram
import storage
from bed import DEFAULT, GUEST_PORTS, expect_path
from machines import Failure, migration, output, wait_for, workloads
from played_qemu import SET_LOG_BASE, connect, make_log
from runner import Skip, case, want


@contextlib.contextmanager
def traveller(bed, doorbells=None):
    """Yields guest c, without a QEMU, whose port may be on h1 too."""
    guest = bed.unbooted('c', doorbells)
    port = GUEST_PORTS['c']
    migration.allow(port, 'h1')
    try:
        yield guest
        bed.after_test()
    finally:
        output('on', 'h1', 'ovs-vsctl', 'del-port', port.name)
        output('pvrdma-ctl', '--wait=hosts', 'port-unset', 'dvs0', port.name,
               'host', '--end-traffic')


def boot(bed, guest, *options):
    """Returns guest a, when both run."""
    guest.start_qemu(guest.device_arguments('--migratable', *options))
    target, = bed.guests('a')
    guest.wait_ready()
    return target


def want_unnoticed(guest):
    text = guest.run('dmesg')
    want('nvme' not in text and 'pvrdma' not in text,
         f'the guest noticed:\n{text}')


@contextlib.contextmanager
def unbroken_traffic(target, guest):
    """NVMe and rping compare their data during the block, and keep their
    connections."""
    rping = f'rping -V -S 60000 -a {target.port.ip}'
    workloads.serve_disk(target)

    # An emulated machine may stand for longer than NVMe's default of 5 s.
    workloads.connect_disk(guest, target, 'keep_alive_tmo=60')
    server = connections.serve(target, rping + ' -s')
    client = guest.start(rping + ' -c')
    guest.run('dmesg -c >/dev/null')
    traffic = workloads.Traffic(target, guest)

    def n_sent():
        return [qp['tx_messages'] for qp in guest.port.qps()
                if qp['type'] == 'RC']

    def check():
        before = n_sent()
        wait_for('NVMe and rping', lambda: sum(
            new > old + 10 for new, old in zip(n_sent(), before)) >= 2)
        expect_path(guest.port, target.port)

    wait_for('rping', lambda: len(n_sent()) == 3)
    yield check
    want(client.is_running(), 'rping has ended')
    guest.run('kill $(pidof rping)')
    want('DISCONNECT' in server.result()[1], 'rping missed the end')
    traffic.finish()
    want_unnoticed(guest)
    workloads.disconnect_disk(guest)


def other_host(guest):
    return 'h1' if guest.port.host == 'h2' else 'h2'


def destination(guest, host=None):
    return migration.destination(guest, host or other_host(guest))


def copy_and_compare(guest, twin):
    """Returns the pages that differ after a migration, as ram.compare() does.
    Only the device writes to CQs and to rping's sink, and it does so after
    QEMU has copied them."""
    def has_made_two_passes():
        info = guest.ask('query-migrate')
        return (info.get('ram', {}).get('dirty-sync-count', 0) > 2
                or info['status'] not in ('setup', 'active'))

    of_kvm = ram.find_kvm_records(guest)
    migration.begin(guest, migration.receive(twin), 32)
    wait_for('two passes over the RAM', has_made_two_passes)
    guest.ask('migrate-set-parameters', **{'max-bandwidth': 1 << 30})
    migration.finish(guest)
    migration.reach(twin, 'completed')
    return ram.compare(guest, twin, of_kvm)


def move_and_compare(bed, guest):
    """Moves 'guest' to the other host, where its RAM must be the same."""
    with destination(guest) as twin:
        pages, excused = copy_and_compare(guest, twin)
        bed.notes += excused
        want(not pages, '\n'.join([f'{len(pages)} pages of RAM differ:',
                                   *pages[:20]]))
        guest.ask('quit')
        guest.qemu.wait()
        migration.take_over(guest, twin)


class LogThief:
    """Stands between QEMU and a device's vhost-user socket.  While it
    'steals', the device writes to a log that QEMU never reads."""

    def __init__(self, guest):
        self.steals = False
        path = guest.path('vfio.vhu')
        hidden = path.rename(guest.path('robbed'))
        listener = socket.create_server(str(path), family=socket.AF_UNIX)
        threading.Thread(target=self.relay, args=(listener, path, hidden),
                         daemon=True).start()

    def relay(self, listener, path, hidden):
        """Serves the first QEMU.  Later ones find the device's own socket."""
        with listener:
            qemu = listener.accept()[0]
        hidden.rename(path)
        with qemu, connect(str(path)) as device:
            device.settimeout(None)
            threading.Thread(target=self.copy, args=(device, qemu),
                             daemon=True).start()
            self.copy(qemu, device)
            device.shutdown(socket.SHUT_RDWR)

    def copy(self, source, target):
        with contextlib.suppress(OSError, struct.error):
            while True:
                header, fds, _, _ = socket.recv_fds(source, 12, 8)
                request, _, size = struct.unpack('III', header)
                if request == SET_LOG_BASE and fds and self.steals:
                    fds.append(make_log(os.fstat(fds[0]).st_size))
                    os.close(fds.pop(0))
                socket.send_fds(target, [header + source.recv(size)], fds)
                for fd in fds:
                    os.close(fd)


def count_unlogged_pages(guest, check):
    """The image carries what peers write after the stop.  That can be all the
    pages which the log should have had, so one copy may show nothing."""
    for _ in range(5):
        with destination(guest) as twin:
            n = len(copy_and_compare(guest, twin)[0])
        guest.ask('cont')
        check()
        if n:
            return n
    raise Failure('no page differs without the dirty log')


@case('move', "a guest moves to its peer's host and back under traffic")
def move_and_back(bed):
    with traveller(bed) as guest:
        thief = LogThief(guest)
        target = boot(bed, guest)
        with unbroken_traffic(target, guest) as check:
            thief.steals = True
            n = count_unlogged_pages(guest, check)
            bed.notes.append(f'{n} pages differ without the dirty log')
            thief.steals = False
            for _ in range(2):
                move_and_compare(bed, guest)
                check()


@case('move-signal', 'a guest moves between a signal and mapped doorbells')
def move_signal(bed):
    def signals():
        return 'wakes by signal' in guest.port.show()

    with traveller(bed, DEFAULT) as guest:
        target = boot(bed, guest)
        if signals():
            with unbroken_traffic(target, guest) as check:
                for setting in 'mapped', 'auto':
                    output('on', other_host(guest), 'ovs-vsctl', 'set',
                           'Interface', guest.port.name,
                           'options:doorbells=' + setting)
                    output('pvrdma-ctl', '--wait=hosts', 'sync')
                    move_and_compare(bed, guest)
                    check()
                    want(signals() == (setting == 'auto'), guest.port.show())
            return
    raise Skip('this QEMU offers no signal')


@case('move-often', '50 moves under traffic, in another slot')
def move_often(bed):
    with traveller(bed) as guest:
        target = boot(bed, guest, '--slot', '9')
        with unbroken_traffic(target, guest) as check:
            for _ in range(50):
                migration.move(guest, other_host(guest))
                check()
        guest.ask('system_reset')
        guest.wait_ready()
        migration.move(guest, other_host(guest))
        storage.nvme(target, guest)


def want_refused(guest, words, interfere=lambda twin: None):
    """The migration fails with 'words', and the VM runs on."""
    with destination(guest) as twin:
        try:
            migration.begin(guest, migration.receive(twin))
            interfere(twin)
            text = str(migration.finish(guest))
        except Failure as failure:
            text = f'{failure}\n{twin.last_words()}'
    want(words in text, f'no "{words}" in: {text}')
    wait_for('the VM', lambda: guest.ask('query-status')['running'])


@case('move-fails', 'migrations that are cancelled, fail or are refused')
def move_fails(bed):
    def kill(twin):
        migration.reach(guest, 'pre-switchover')
        twin.kill_qemu()

    def set_post_copy(state):
        guest.ask('migrate-set-capabilities', capabilities=[
            {'capability': 'postcopy-ram', 'state': state}])

    with traveller(bed) as guest:
        target = boot(bed, guest)
        with unbroken_traffic(target, guest) as check:
            for status, speed in ('active', 1), ('pre-switchover', 1024):
                with destination(guest) as twin:
                    migration.begin(guest, migration.receive(twin), speed)
                    migration.reach(guest, status)
                    guest.ask('migrate_cancel')
                    migration.reach(guest, 'cancelled')
                check()
            want_refused(guest, 'has failed', kill)
            check()

            output('on', 'h1', 'ovs-vsctl', 'set', 'Interface',
                   guest.port.name, 'options:max-qp=8')
            want_refused(guest, 'options:max-qp')
            migration.allow(guest.port, 'h1')
            check()

            set_post_copy(True)
            want_refused(guest, 'ostcopy')
            set_post_copy(False)
            guest.run('rmmod virtiofs')
            want_refused(guest, 'modprobe virtiofs')
            guest.run('modprobe virtiofs')
            check()
            migration.move(guest, 'h1')
            check()


@case('move-iommu', 'a guest with a virtual IOMMU is refused')
def move_iommu(bed):
    with traveller(bed) as guest:
        guest.start_qemu(['-machine', 'q35', '-device',
                          'intel-iommu,caching-mode=on']
                         + guest.device_arguments('--migratable'),
                         'intel_iommu=on')
        target, = bed.guests('a')
        guest.wait_ready()
        with storage.disk(target, guest):
            want_refused(guest, 'virtual IOMMU')
            workloads.write_and_compare(guest, target, 1)


@case('move-fixed', 'a guest whose device is on a fixed bus moves')
def move_fixed(bed):
    with traveller(bed) as guest:
        target = boot(bed, guest, '--fixed-bus')
        with unbroken_traffic(target, guest) as check:
            move_and_compare(bed, guest)
            guest.ask('cont')
            check()


@case('move-connecting', 'a guest moves while it connects and listens')
def move_connecting(bed):
    with traveller(bed) as guest:
        target = boot(bed, guest)
        jobs = []
        for server, client in (target, guest), (guest, target):
            rping = f'rping -V -C 2 -a {server.port.ip}'
            connections.serve(server, rping + ' -s -P')
            client.run('rm -f /tmp/stop')
            jobs.append(client.start(
                f'while test ! -e /tmp/stop; do {rping} -c -v '
                '| grep rdma-ping-1: >/dev/null; echo ok; done'))
        for _ in range(10):
            migration.move(guest, other_host(guest))
        for job in jobs:
            job.guest.run('touch /tmp/stop')
        for job in jobs:
            want(job.wait().count('ok') > 1, 'too few connections')
        target.run('kill $(pidof rping)')


def move_under(target, guest, kind):
    """A ping-pong does not repeat a datagram, so that one takes a rest."""
    program = f'ibv_{kind}_pingpong'

    def signal(name):
        for one in target, guest:
            one.run(f'kill -{name} $(pidof {program})')

    def wait_for_messages():
        def n_sent():
            return sum(qp['tx_messages'] for qp in guest.port.qps())

        goal = n_sent() + 200
        wait_for(program, lambda: n_sent() > goal)

    jobs = workloads.start_pair(target, guest,
                                program + ' -g {gid} -e -s 1000 -n 100000000')
    for _ in range(2):
        wait_for_messages()
        if kind == 'ud':
            signal('STOP')
        migration.move(guest, other_host(guest))
        output('pvrdma-ctl', '--wait=hosts', 'sync')
        signal('CONT')
    wait_for_messages()
    for job in jobs:
        job.guest.attempt(f'kill $(pidof {program})')
        job.result()


@case('move-programs', 'SRQs, datagrams and events, with other doorbells')
def move_programs(bed):
    for doorbells in 'polled', 'trapped':
        with traveller(bed, doorbells) as guest:
            target = boot(bed, guest)
            for kind in 'srq', 'ud':
                move_under(target, guest, kind)


@case('restore', 'a saved guest is restored late, and again')
def restore(bed):
    with traveller(bed) as guest:
        target = boot(bed, guest)
        file = guest.path('saved')
        workloads.serve_disk(target)
        workloads.connect_disk(guest, target)
        guest.ask('stop')
        migration.begin(guest, f'file:{file}')
        migration.finish(guest)
        for host in 'h2', 'h1':
            guest.stop()
            wait_for('the target to give up', lambda: not any(
                qp['type'] == 'RC' for qp in target.port.qps()))
            with destination(guest, host) as twin:
                migration.receive(twin, f'file:{file}')
                migration.take_over(guest, twin)
            guest.wait_until('dmesg | grep -q "Successfully reconnected"')
            with destination(guest) as twin:
                migration.receive(twin, f'file:{file}')
                wait_for('the second copy to fail', twin.qemu.poll)
                want('in use' in twin.log('device'), twin.last_words())
            workloads.write_and_compare(guest, target, 1)
        workloads.disconnect_disk(guest)
        file.unlink()
