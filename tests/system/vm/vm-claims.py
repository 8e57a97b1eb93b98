# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a claim for a booting VM does to a port that is elsewhere.

usage: vm-claims.py TEST...
"""
import contextlib
import importlib
import json
import sys
import time

sys.dont_write_bytecode = True
from commands import appctl, ctl, run_tests, wait_for  # noqa: E402
from far import kill, restart  # noqa: E402
from sample_qemu import Qemu  # noqa: E402

migration = importlib.import_module('vm-migration')


def claim(host, vm):
    reply = json.loads(appctl('pvrdma/claim', vm.port, host=host))
    return reply['answer'], reply['reason']


def end_guest(vm):
    vm.qemu.source.close()
    vm.kill_guest()
    wait_for('the end', lambda: 'the client is gone' in vm.log())


def wait_ready(host, vm):
    wait_for('the port', lambda: claim(host, vm)[0] == 'ready')
    assert host in migration.hosts_with(vm.port)


@contextlib.contextmanager
def claimed_on_h2():
    with migration.Traveller('initiator', 'h1', 'h2') as vm:
        end_guest(vm)
        wait_ready('h2', vm)
        yield vm


def test_second_copy():
    with migration.traffic() as (guest, _):
        wait_for('the refusal', lambda: claim('h2', guest)[0] == 'refused')
        assert migration.hosts_with(guest.port) == ['h1']
        guest.qemu.move()
        migration.wait_until_on('h2', guest.port)


def test_moving():
    """The claim leaves the port to the saved state, and so its QPs live."""
    with migration.traffic() as (guest, _):
        assert claim('h2', guest)[0] == 'waiting'
        with guest.qemu.moving():
            wait_for('the cause', lambda: 'migrating' in claim('h2', guest)[1])
            ctl('--wait=hosts sync')
            assert not migration.hosts_with(guest.port)


def test_firmware():
    """A VM that has only claimed its port keeps it, and can migrate."""
    with claimed_on_h2() as vm:
        with Qemu(vm.spare.socket) as source:
            source.plug()
            time.sleep(8)       # Longer than a claim lasts without a device.
            wait_for('the refusal', lambda: claim('h1', vm)[0] == 'refused')
            with Qemu(vm.socket) as destination:
                destination.plug()
                assert destination.load(source.save())
                destination.start()
                migration.wait_until_on('h1', vm.port)


def test_ended():
    """The claim ends with its QEMU, although the device stays."""
    with claimed_on_h2() as vm:
        with Qemu(vm.spare.socket) as qemu:
            qemu.plug()
        wait_for('the end', lambda: 'the client is gone' in vm.spare.log())
        wait_for('the port', lambda: claim('h1', vm)[0] == 'ready', 10)


def test_revert():
    """A state that has run before is known as such after the claim."""
    with migration.Traveller('initiator', 'h1', 'h2') as vm:
        with vm.qemu.paused():
            image = vm.qemu.source.save()
        migration.wait_until_on('h1', vm.port)
        end_guest(vm)
        wait_ready('h2', vm)
        with Qemu(vm.spare.socket) as qemu:
            qemu.plug()
            qemu.load(image)
        assert (f'{vm.port}: the VM resumes a state that had run before'
                in appctl('pvrdma/history', host='h2'))


def test_outage():
    with migration.Traveller('initiator', 'h1', 'h2') as vm:
        end_guest(vm)
        with migration.stopped('.', 'pvrdma-db'):
            wait_for('the cause', lambda: "cluster's database can give"
                     in claim('h2', vm)[1])
            assert claim('h2', vm)[0] == 'waiting'
            wait_for('its own', lambda: claim('h1', vm)[0] == 'ready', 1)


def test_living():
    """A false report takes no port."""
    with migration.Traveller('initiator', 'h1', 'h2') as vm:
        ctl('create Host name=h0 overdue=h1')
        assert claim('h2', vm)[0] == 'waiting'
        wait_for('the refusal', lambda: claim('h2', vm)[0] == 'refused')
        ctl('destroy Host h0')

        # A restart of the holder's agent is no death either.
        kill('h1', 'ovs-pvrdmad')
        assert claim('h2', vm)[0] == 'waiting'
        restart('h1', 'ovs-pvrdmad', end=lambda *_: None)
        wait_for('the refusal', lambda: claim('h2', vm)[0] == 'refused')
        assert migration.hosts_with(vm.port) == ['h1']


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
