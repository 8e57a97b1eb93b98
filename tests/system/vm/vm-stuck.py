# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Played VMs on hosts whose played QEMU blocks migration.

usage: vm-stuck.py TEST...

The played VMs have no blocker themselves, so they can leave any host.
tests/vms/blockers.py has a real QEMU.
"""
import importlib
import json
import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    TIMEOUT, appctl, attempt, ctl, run_tests, try_ctl, wait_for)
from far import restart, stop  # noqa: E402
from played_qemu import Mover  # noqa: E402
from played_vm import Vm  # noqa: E402
from prometheus import find  # noqa: E402

migration = importlib.import_module('vm-migration')
PLAYED = Path(__file__).parents[1] / 'agent/played-qemu.py'
BLOCKED, DOUBTFUL = 'can neither migrate nor be saved', 'may block'
INSTALL, RESTART = 'on that host', 'shut the VM down and start it again'


def program(host):
    return migration.SANDBOX / host / 'qemu'


def install(host, traits):
    """Replaces the file as dpkg does.  It counts its runs."""
    new = program(host).with_suffix('.new')
    new.write_text(f'#!/bin/sh\necho >>"$0.runs"; cd "${{0%/*}}"\nexec '
                   f'"{sys.executable}" -S "{PLAYED}" {traits} "$@"\n')
    new.chmod(0o755)
    is_first = not program(host).exists()
    new.replace(program(host))
    if is_first:
        with open(migration.SANDBOX / host / 'env', 'a') as env:
            print(f'export PVRDMA_QEMU={program(host)}', file=env)
        restart(host, 'ovs-pvrdmad')


def n_runs(host):
    return len(program(host).with_suffix('.runs').read_text())


def findings(*command, host='h3', check='qemu'):
    done = attempt('pvrdma-ctl', TIMEOUT, *command, '--format=json', host=host)
    found = json.loads(done.stdout)
    assert done.returncode == any(one['status'] == 'fail' for one in found)
    return [f'{one["status"]} {one["message"]}; {one.get("remedy")}'
            for one in found if one['check'] == check]


def told(start):
    """Returns the line of "status" with that start, or ''."""
    return next((line for line in findings('status')
                 if line.split(maxsplit=1)[1].startswith(start)), '')


def wait_for_host(host, blocks):
    ctl(f'wait-until Host {host} qemu_blocks={str(blocks).lower()}')


def wait_for_destination(guest, host):
    """A real QEMU takes longer to start than the database to hear of it."""
    wait_for('the verdict', lambda: 'blocked' in ctl(
        f'--columns=qemu find Port_Binding port={guest.port} host={host}'))
    ctl('--wait=hosts sync')


def allow(guest, host):
    return attempt('pvrdma-ctl', 'allow-stuck', guest.port, host=host)


def want_refused(guest):
    """Before the copy, and for a VM that has stopped without one."""
    qemu = guest.qemu
    with qemu.second_qemu():
        wait_for_destination(guest, 'h2')
        with migration.logs(guest, f'"pvrdma-ctl allow-stuck {guest.port}"'):
            assert not qemu.source.begin_log()
        qemu.source.end_log()
        with migration.logs(guest, 'waits on host h2'), qemu.paused():
            assert not qemu.source.save()
        assert not told(guest.port)
    wait_for('the end of that QEMU', lambda: 'blocked' not in ctl(
        '--columns=qemu list Port_Binding'))
    ctl('--wait=hosts sync')


def test_refused():
    install('h1', 'all')
    install('h2', 'blocker')
    wait_for_host('h2', True)
    line, = findings('status')
    assert line.startswith('warn h2 has a QEMU') and INSTALL in line, line
    doctor = 'doctor', f'--qemu={program("h2")}'
    assert findings(*doctor, host='h2')[0].startswith('warn')

    with migration.traffic(target_hosts=('h3', 'h1')) as (guest, target):
        assert findings(*doctor, host='h2')[0].startswith('fail')
        before = n_runs('h1'), n_runs('h2')
        want_refused(guest)
        migration.check_paths(guest, target)

        # That host keeps no VM from being saved, or from going elsewhere.
        guest.qemu.snapshot()
        target.qemu.move()
        migration.check_paths(guest, target)

        assert 'has no VM on this host' in allow(guest, 'h2').stderr
        assert not allow(guest, 'h1').returncode
        guest.qemu.move()
        migration.check_paths(guest, target)
        assert BLOCKED in wait_for('its line', lambda: told(guest.port))

        # The permission has served once.
        guest.qemu.move()
        migration.check_paths(guest, target)
        want_refused(guest)
        assert (n_runs('h1'), n_runs('h2')) == before


def test_named():
    def want_named(*remedy):
        wait_for('its device', lambda: find('h2', 'port_stuck', guest.port)
                 == [1])
        ctl('--wait=hosts sync')
        for text in (told(f'{guest.port} on h2'),
                     try_ctl('host-ok-to-stop h2').stderr):
            assert BLOCKED in text and RESTART in text, text
            assert (INSTALL in text) == (INSTALL in remedy), text

    install('h2', 'blocker')
    with migration.Traveller('initiator', 'h2', 'h1') as guest:
        want_named(INSTALL)
        assert told(guest.port).startswith('fail')
        line, = findings('doctor', host='h2', check='vm')
        assert f'{guest.port}: the VM {BLOCKED}' in line, line
        assert BLOCKED in appctl('pvrdma/history', host='h2')

        # Nothing but a new QEMU process helps.
        install('h2', 'blocker,patched')
        wait_for_host('h2', False)
        for event in (guest.reload, guest.crash,
                      lambda: restart('h2', 'ovs-pvrdmad')):
            event()
            want_named()
        guest.kill_guest()
        guest.boot('initiator')
        wait_for('the end', lambda: not findings('status'))
        assert find('h2', 'port_stuck', guest.port) == [0]

        # A later QEMU does not change a running VM.
        install('h2', 'blocker')
        wait_for_host('h2', True)
        assert not told(guest.port)


def test_one_host():
    """The verdict does not keep a VM from a save that its QEMU permits."""
    install('h2', 'blocker')
    migration.add_by_hand('h2', 'h2p1', 'ip=10.9.1.1')
    with Vm(shutil.which('pvrdma-vm'), 'h2p1', '10.9.1.1', 'initiator') as vm:
        assert wait_for('its line', lambda: told(vm.port)).startswith('warn')
        assert Mover(vm.run, vm.socket, None).snapshot()


def test_trials():
    def log():
        return Path('logs/h2-ovs-pvrdmad.log').read_text()

    # The trial is repeated, although QEMU's file stays as it is.
    traits = program('h2').with_suffix('.traits')
    traits.write_text('no-board')
    install('h2', '$(cat "$0.traits")')
    wait_for('the failure', lambda: 'is unknown: ' in log())
    assert 'PC BIOS' in log() and not findings('status')
    traits.write_text('blocker')
    wait_for_host('h2', True)

    # A VM that starts just after an upgrade gets the new QEMU's verdict.
    for traits, n_stuck in ('all', 0), ('blocker', 1):
        install('h2', traits)
        with migration.Traveller('initiator', 'h2', 'h1') as guest:
            wait_for_host('h2', bool(n_stuck))
            assert find('h2', 'port_stuck', guest.port) == [n_stuck]


def test_unseen():
    """An agent of release 0.9.0 has kept no verdict."""
    def end(host, daemon):
        stop(host, daemon)
        path = migration.SANDBOX / host / f'pvrdma/.{guest.port}.json'
        memory = json.loads(path.read_text())
        del memory['qemu']
        path.write_text(json.dumps(memory))

    install('h2', 'blocker')
    with migration.Traveller('initiator', 'h2', 'h1') as guest:
        wait_for('its line', lambda: told(guest.port))
        restart('h2', 'ovs-pvrdmad', end)
        wait_for('the doubt', lambda: DOUBTFUL in told(guest.port))
        assert told(guest.port).startswith('warn')
        assert 'info migrate' in try_ctl('host-ok-to-stop h2').stderr
        assert find('h2', 'port_stuck', guest.port) == [1]


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
