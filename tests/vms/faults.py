# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests in which a part fails, or goes away, under traffic."""
import os
import signal
import time
from pathlib import Path

import network_faults
import programs
import storage
from bed import end_daemon, expect_path, need_namespaces
from commands import stopped
from machines import TIMEOUT_S, Failure, spawn, wait_for, workloads
from machines.usage import find_worker
from machines.workloads import NQN, NVMET
from runner import case, want


def restart_agent(bed, guest, traffic):
    """Kills the agent of the guest's host, lets the traffic go on without it,
    and starts another."""
    script = end_daemon(guest.port, 'ovs-pvrdmad', signal.SIGKILL)
    try:
        traffic.wait_rounds(1)
    finally:
        spawn([str(script)], bed.site.directory / 'restarted-agent.err')

    def is_back():
        try:
            return ('vm, device version 20' in guest.port.show()
                    and any(qp.get('path') for qp in guest.port.qps()))
        except Failure:
            return False

    wait_for('the device to return to the agent', is_back)


def outlive_agent(bed, target, guest):
    with storage.disk(target, guest):
        guest.run('dmesg -c >/dev/null')
        traffic = workloads.Traffic(target, guest)
        restart_agent(bed, guest, traffic)
        traffic.finish()
        text = guest.run('dmesg')
        want('nvme' not in text, f'NVMe noticed:\n{text}')


@case('agent', 'kill -9 of the agent under NVMe traffic')
def agent(bed):
    outlive_agent(bed, *bed.guests('ac'))


@case('agent-near', 'kill -9 of the agent that both guests have')
def agent_near(bed):
    outlive_agent(bed, *bed.guests('ab'))


@case('link', 'an outage of 3 s and congestion under NVMe traffic')
def link(bed):
    """A controller that reconnects would hide the failure of its QPs."""
    def n_resets():
        return guest.run('dmesg | grep -c "error recovery\\|econnect" || :')

    need_namespaces()
    target, guest = bed.guests('ac')
    with storage.disk(target, guest):
        before = n_resets()
        traffic = workloads.Traffic(target, guest)
        with network_faults.outage(3):
            traffic.wait_rounds(1)
        with network_faults.full_port('50mbit', '16k'):
            traffic.finish()
        want(n_resets() == before, guest.run('dmesg | tail'))
        expect_path(guest.port, target.port)


def expect_reclaimed(guest, n_qps):
    """Waits until the agent knows only 'n_qps' QPs of the guest, none RC."""
    def is_reclaimed():
        qps = guest.port.qps()
        return len(qps) <= n_qps and all(qp['type'] != 'RC' for qp in qps)

    wait_for(f'the QPs of {guest.name} to go', is_reclaimed)


def expect_error(job):
    status, text = job.result()
    want(status and 'Completion with error' in text,
         f'the peer ended with status {status}:\n{text}')


@case('rmmod', 'rmmod of the driver under NVMe traffic')
def rmmod(bed):
    """A program's open device pins the module, so the traffic is the kernel's.
    The initiator reconnects and repeats what was lost."""
    target, guest = bed.guests('ab')
    with storage.disk(target, guest):
        guest.run('dmesg -c >/dev/null')
        traffic = workloads.Traffic(target, guest)
        target.run('rmmod vmw_pvrdma')
        expect_reclaimed(target, 0)
        guest.wait_until('dmesg | grep -q "nvme0: Reconnecting"')
        target.run('modprobe vmw_pvrdma')
        target.gid_index()

        # The target's listener went with the device.
        target.run(f'cd {NVMET}/ports/1/subsystems; rm {NQN}; '
                   f'ln -s {NVMET}/subsystems/{NQN} .')
        traffic.finish()


@case('reboot', 'a reboot of the guest under traffic')
def reboot(bed):
    victim, peer = bed.guests('ca')
    n_qps = len(victim.port.qps())
    job = programs.start_stream(victim, peer)[1]
    victim.channels['shell'].write('reboot -f')
    expect_error(job)
    expect_reclaimed(victim, n_qps)
    victim.wait_ready()
    programs.rping(victim, peer)


def write_config(guest, offset, byte):
    guest.run(f"printf '\\{byte:03o}' | dd bs=1 seek={offset} conv=notrunc "
              'of=$(echo /sys/class/infiniband/*/device/config)')


@case('master', 'Bus Master Enable is cleared under traffic')
def master(bed):
    """The guest writes what two kernels write at a kexec."""
    victim, peer = bed.guests('ba')
    job = programs.start_stream(victim, peer)[1]
    write_config(victim, 0x04, 0x02)    # COMMAND: only memory space.
    expect_error(job)
    write_config(victim, 0x43, 0x00)    # MSI-X Enable.
    expect_reclaimed(victim, 0)
    bed.stop('b')


@case('term', 'the VM reboots after a SIGTERM to its busy device')
def term(bed):
    guest, = bed.guests('b')
    worker = find_worker(guest.device.pid)
    with stopped(guest.device.pid, worker):
        guest.channels['shell'].write('ibv_devinfo')
        time.sleep(2)                   # QEMU waits up to 5 s for the reply.
        guest.device.terminate()
    guest.device.wait(TIMEOUT_S)
    guest.qmp('system_reset')
    guest.wait_booted()
    bed.stop('b')


def holds_ram(guest):
    """Whether the device maps the guest's RAM, or its keeper has it open; None
    if they are not ours to look at."""
    pid = guest.device.pid
    try:
        return 'memory-backend-memfd' in (
            Path(f'/proc/{find_worker(pid)}/maps').read_text()
            + ''.join(map(os.readlink, Path(f'/proc/{pid}/fd').iterdir())))
    except FileNotFoundError:
        return True                     # The keeper is closing descriptors.
    except PermissionError:
        return None


@case('kill', 'kill -9 of QEMU under traffic')
def kill(bed):
    victim, peer = bed.guests('ba')
    job = programs.start_stream(victim, peer)[1]
    want(holds_ram(victim) is not False, 'the device has no RAM mapped')
    victim.kill_qemu()
    expect_error(job)
    expect_reclaimed(victim, 0)
    wait_for('the device to unmap the RAM', lambda: not holds_ram(victim))
    victim.start_qemu()
    victim.wait_ready()
    programs.pingpong(victim, peer, 'rc', '-e')
    with storage.disk(peer, victim):
        workloads.write_and_compare(victim, peer, 1)
