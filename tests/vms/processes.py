# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each process of a guest's host is stopped, and killed, under NVMe traffic.

"Failures of Processes" in pvrdma-vm(8) has what the guest must see.  The tests
"crash" and "agent" kill the worker and the agent."""
import contextlib
import os
import signal
from pathlib import Path

import moves
import storage
from bed import MAY_MOUNT, end_daemon, expect_path, need_namespaces, sandbox
from commands import process_state, stopped
from machines import migration, output, spawn, wait_for, workloads
from runner import case, want

DAEMONS = 'ovs-pvrdmad', 'ovs-vswitchd', 'ovsdb-server'


def family(pid):
    """Returns the pids of 'pid' and its descendants, by their names."""
    found = {}
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        found[Path(f'/proc/{pid}/comm').read_text().strip()] = pid
        children = Path(f'/proc/{pid}/task/{pid}/children').read_text()
        for child in children.split():
            found.update(family(int(child)))
    return found


def daemon_pid(guest, name):
    return int((sandbox() / guest.port.host / f'{name}.pid').read_text())


def relay_pid(guest):
    """The relay is no child of the agent, but is in its host's network."""
    return int(output('pgrep', '--ns', str(daemon_pid(guest, 'ovs-pvrdmad')),
                      '--nslist', 'net', '^ovs-pvrdma-rela'))


@case('relay', 'a guest with trust=none outlives its relay', before='nfs')
def relay(bed):
    need_namespaces()
    target, guest = bed.guests('ac')
    guest.port.configure('trust=none')
    try:
        with storage.disk(target, guest, 'keep_alive_tmo=60'):
            guest.run('dmesg -c >/dev/null')
            traffic = workloads.Traffic(target, guest)
            expect_path(guest.port, target.port, ' (relayed)')
            with stopped(relay_pid(guest)):     # The guest itself goes on.
                guest.run('ibv_devinfo')
            os.kill(relay_pid(guest), signal.SIGKILL)
            traffic.finish()
            moves.want_unnoticed(guest)
    finally:
        guest.port.tool('ovs-vsctl', 'remove', 'Interface', guest.port.name,
                        'options', 'trust')


def stop_each(guest, check):
    own = family(guest.device.pid)
    for name, pid in own.items():
        want(name in Path(f'/proc/{pid}/cmdline').read_text(), name)
        if name != 'pvrdma-vm':
            os.kill(pid, signal.SIGSTOP)
            check()
            wait_for(f'{name} to go on or to be replaced',
                     lambda pid=pid: process_state(pid) != 'T')
    for pid in guest.device.pid, *(daemon_pid(guest, one) for one in DAEMONS):
        with stopped(pid):
            check()


def wait_reported(port, name):
    wait_for(f'the report of {name}',
             lambda: f'{name} has died' in port.show())
    for command, text in (
            ('pvrdma-ctl -t 240 doctor --qemu=false', f'{name} has died'),
            ('ovs-appctl -t ovs-pvrdmad pvrdma/metrics', f'"{name}"}} 1')):
        said = port.tool('sh', '-c', command + ' || :')
        want(text in said, said)


def kill_each(bed, guest, check):
    for name in DAEMONS[1:]:
        script = end_daemon(guest.port, name, signal.SIGKILL)
        check()
        spawn([str(script)], bed.directory / f'restarted-{name}.err')
    own = family(guest.device.pid)
    for name in ('pvrdma-wake', 'pvrdma-watchdog', 'pvrdma-inspect',
                 'pvrdma-vm'):
        if name in own:
            os.kill(own[name], signal.SIGKILL)
            check()
            if name != 'pvrdma-wake':
                wait_reported(guest.port, name)


def leave_without_keeper(guest, check):
    """When a saved VM goes on, the worker restarts without a keeper."""
    migration.begin(guest, f'file:{guest.path("saved")}')
    migration.finish(guest)
    guest.path('saved').unlink()
    guest.ask('cont')
    check()
    migration.move(guest, moves.other_host(guest))
    check()


@case('processes', "each of the host's processes is stopped, and killed")
def processes(bed):
    def count_sent():
        return int(guest.run("awk '{print $1 + $5}' /sys/block/nvme0c*/stat"))

    def check():
        """ibv_devinfo has the vCPU wait for the device's registers."""
        guest.run('ibv_devinfo')
        goal = count_sent() + 20
        wait_for('NVMe traffic', lambda: count_sent() >= goal)

    need_namespaces()
    with moves.traveller(bed) as guest:
        target = moves.boot(bed, guest)
        own = family(guest.device.pid)
        want(len(own) == (5 if os.environ[MAY_MOUNT] else 3), own)
        workloads.serve_disk(target)
        workloads.connect_disk(guest, target, 'keep_alive_tmo=60')
        guest.run('dmesg -c >/dev/null')
        traffic = workloads.Traffic(target, guest)
        stop_each(guest, check)
        kill_each(bed, guest, check)
        guest.device.wait()
        guest.device = None
        leave_without_keeper(guest, check)
        wait_for('the end of the old worker',
                 lambda: process_state(own['pvrdma-worker']) == 'Z')
        traffic.finish()
        moves.want_unnoticed(guest)
        workloads.disconnect_disk(guest)
