# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Migrations in which QEMU, the guest or a peer does not help.

usage: vm-hard-moves.py TEST...
"""
import contextlib
import importlib
import re
import struct
import sys
import time

sys.dont_write_bytecode = True
from commands import run_tests, wait_for  # noqa: E402
from played_qemu import (GET_FEATURES, LOG_ALL, RESET_DEVICE,  # noqa: E402
                         SET_FEATURES, connect)
from played_vm import IO  # noqa: E402
from sample_qemu import MSIX_TABLE, Qemu  # noqa: E402

migration = importlib.import_module('vm-migration')
logs = migration.logs

PAGE = 4096
MASKED_TABLE = MSIX_TABLE[:-4] + struct.pack('I', 1)    # The last vector.


def traffic():
    return migration.traffic(target_hosts=('h2', 'h1'))


@contextlib.contextmanager
def plain_stop(guest):
    """QEMU holds its lock from the stop on, and so answers no qtest."""
    guest.run('pause')
    guest.qemu.source.stop(answers=False)
    yield
    guest.qemu.source.start()
    guest.run('cont')


def show_table(carrier, table):
    """Answers what the device has asked since the guest changed a vector."""
    carrier.table[:] = table
    carrier.answer_qtest()
    carrier.call(GET_FEATURES)


def test_plain():
    with traffic() as (guest, target):
        qemu = guest.qemu

        # What the device knows may be out of date.
        with plain_stop(guest), logs(guest, 'interrupt vector'):
            assert not qemu.source.save()
        show_table(qemu.source, MASKED_TABLE)
        with plain_stop(guest), logs(guest, 'interrupt vector'):
            assert not qemu.source.save()

        for address in 0x80001234, 0x80005678:
            show_table(qemu.source, MSIX_TABLE)
            with qemu.second_qemu() as destination:
                assert qemu.source.begin_log()
                with plain_stop(guest):
                    destination.address = address   # QEMU migrates that port.
                    image = qemu.source.save()
                    assert MSIX_TABLE in image and destination.load(image)
                    destination.answer_qtest()
                    assert destination.address == address
                    qemu.swap()
            migration.check_paths(guest, target)

            # A stop that QEMU answers too late must not hide the table.
            with plain_stop(guest):
                pass


def test_reboot():
    """The carrier has no driver for a while, and the device goes on."""
    with traffic() as (guest, target):
        qemu = guest.qemu
        assert qemu.source.begin_log()
        qemu.source.stop()
        qemu.source.call(RESET_DEVICE)
        guest.wait_for_io()

        log = qemu.source.begin_log()
        qemu.source.enable()
        assert all(log[addr // PAGE // 8] >> addr // PAGE % 8 & 1
                   for addr in migration.read_ram(guest))
        with qemu.second_qemu(), qemu.paused():
            assert qemu.destination.load(qemu.source.save())
            qemu.swap()
        migration.check_paths(guest, target)


def test_kexec():
    """The carrier stops without a reset, as if the VM did."""
    with migration.pair(target_hosts=('h2', 'h1')) as (guest, target):
        guest.qemu.source.stop()
        guest.connect(target)
        guest.run(f'io n=16 {IO}')
        with logs(guest, 'modprobe virtiofs'):
            assert not guest.qemu.source.save()
        guest.qemu.source.start()
        guest.qemu.move()
        guest.run(f'io n=16 {IO}')


def test_unused():
    """The guest has no drivers, as in firmware."""
    with migration.Traveller('initiator', 'h1', 'h2') as vm:
        vm.qemu.source.close()
        vm.kill_guest()
        wait_for('the end', lambda: 'the client is gone' in vm.log())
        with Qemu(vm.socket) as source, Qemu(vm.spare.socket) as destination:
            source.plug()
            destination.plug()
            image = source.save()
            assert image and destination.load(image)
            destination.start()
            migration.wait_until_on('h2', vm.port)


def bytes_in(guest, size, seconds):
    """Returns what the guest has read in some time, and that time."""
    def n_done():
        return int(re.search(r'done=(\d+)', guest.run('status'))[1])

    start = time.monotonic()
    first = n_done()
    time.sleep(seconds)
    return (n_done() - first) * size, time.monotonic() - start


def check_throttle(guest, is_lifted):
    size, depth = 128 << 10, 4
    log = guest.qemu.source.begin_log()

    def rates():
        return [int(rate) << 20 for rate in
                re.findall(r'slowing them to (\d+) MiB/s', guest.log())]

    def end_pass():
        """No pass is shorter than the one before, as if QEMU had as much to
        copy in each."""
        guest.run(f'io op=read n=48 size={size} depth=48')
        time.sleep(0.2)
        log[:] = bytes(len(log))
        return rates()

    def exceeds_rate():
        n_bytes, seconds = bytes_in(guest, size, 0.3)
        return n_bytes > (rate + (1 << 20)) * seconds + 2 * depth * size

    wait_for('the throttle', end_pass)
    guest.run(f'start op=read n=0 size={size} depth={depth}')
    rate = rates()[-1]
    assert not exceeds_rate()
    guest.wait_for_io()
    if is_lifted:
        guest.run('stop')
        wait_for('the end of the throttle',
                 lambda: end_pass() and 'full rate again' in guest.log())
        guest.run(f'start op=read n=0 size={size} depth={depth}')
    else:
        guest.qemu.source.end_log()
    wait_for('the full rate', exceeds_rate)
    guest.run('stop')


def test_heavy_writes():
    for hosts in ('h1', 'h2'), ('h2', 'h1'):
        with migration.pair(target_hosts=hosts, role='multipath') as (
                guest, target):
            guest.run(f'add to={target.address} queues=7 queue=16')
            check_throttle(guest, is_lifted=hosts[0] == 'h1')


def serves_while_it_waits(guest):
    """Begins a migration while the agent is stopped.  Returns whether the
    device has refused a second QEMU before it gave up on the agent."""
    carrier, start = guest.qemu.source, len(guest.log())
    with migration.stopped('h1', 'ovs-pvrdmad'):
        carrier.send(SET_FEATURES, struct.pack('Q', LOG_ALL))
        time.sleep(0.1)                 # Else one round might see both.
        with connect(guest.socket):
            wait_for('the refusal', lambda: 'second QEMU'
                     in guest.log()[start:])
    has_begun = carrier.receive(SET_FEATURES)
    carrier.end_log()
    return has_begun


def test_slow_agent():
    with traffic() as (guest, _):
        # On a loaded machine the device's 3 s may pass first.
        assert any(serves_while_it_waits(guest) for _ in range(3))
        guest.qemu.move()


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
