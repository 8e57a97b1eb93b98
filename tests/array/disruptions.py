# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""NVMe to the array, while the wire, the array or the host is disturbed."""
import contextlib
import os
import re
import signal
import socket
from pathlib import Path

import programs
import succession
from array_bed import counters, disk, expect_roce
from bed import PROCESS_PORTS, end_daemon, sandbox
from cable import LostResponses
from connections import serve
from machines import (Failure, migration, output, spawn, switch, wait_for,
                      workloads)
from machines.array import add_uplink
from runner import case, want


def expect_unnoticed(vm):
    text = vm.run('dmesg')
    want(not re.search('pvrdma|timeout|error|[Rr]econnect', text),
         f'the guest noticed:\n{text}')


@contextlib.contextmanager
def traffic(bed, **options):
    array, vm = bed.pair()
    with disk(array, vm, **options):
        running = workloads.Traffic(array, vm)
        yield running
        running.finish()
        expect_roce(vm, array)


def wait_state(vm, state):
    vm.wait_until(f'grep -q {state} /sys/class/nvme/nvme0/state')


@case('loss', 'NVMe with 5 % loss each way')
def loss(bed):
    array, vm = bed.pair()
    before = counters(vm)
    dd = 'dd bs=32k count=4 status=none'

    def has_lost_both_ways():
        """Few data, since a lost READ response costs Soft-RoCE a time-out."""
        written = vm.run(f'cd /tmp; {dd} if=/dev/urandom of=data; '
                         f'{dd} if=data of={workloads.DISK} oflag=direct; '
                         f'{dd} if={workloads.DISK} iflag=direct | cmp data; '
                         'md5sum <data')
        want(written == array.run(f'{dd} if=/dev/ram0 iflag=direct | md5sum'),
             'the array holds other data')
        return all(counters(vm)[key] > before[key]
                   for key in ('rx_out_of_sequence', 'rx_duplicates'))

    with disk(array, vm), bed.cable.losing(0.05):
        wait_for('losses', has_lost_both_ways)
        expect_unnoticed(vm)


def mix(bed, target, source):
    """Soft-RoCE takes 7 retries as endless.  READs are checked from the 128th
    request on."""
    vm = bed.pair()[1]
    peers = [programs.Peer(guest, 'PVRDMA_PEER_RETRIES=6 '
                           'PVRDMA_PEER_TIMEOUT=17 PVRDMA_PEER_MTU=3 '
                           'PVRDMA_PEER_PAUSE_US=1000 '
                           f'PVRDMA_PEER_GID={guest.gid_index()}')
             for guest in (target, source)]
    sent = programs.mix_until(*peers, lambda: any(
        qp['rx_messages'] > 160 if vm is target
        else qp['rx_bytes'] > 40 * programs.MIX_SIZE for qp in vm.port.qps()))
    want(int(sent['posted']) >= 160, f'too few requests: {sent}')


@case('data', 'all operations with 5 % loss and 6 retries')
def data(bed):
    array, vm = bed.pair()
    before = counters(vm)
    with bed.cable.losing(0.05):
        mix(bed, array, vm)
        mix(bed, vm, array)
    want(counters(vm)['retransmits'] > before['retransmits'], vm.port.show())


@case('responses', 'a response and the next request are lost')
def responses(bed):
    for pair in bed.pair(), bed.pair()[::-1]:
        drops = LostResponses()
        with bed.cable.dropping(drops):
            mix(bed, *pair)
        want(drops.n_dropped >= 20, f'{drops.n_dropped} packets were lost')


@case('restarts', 'a reload, a new agent, and ports at the same time')
def restarts(bed):
    with traffic(bed) as running:
        vm = running.guest
        succession.reload(vm)
        spawn([end_daemon(vm.port, 'ovs-pvrdmad', signal.SIGKILL)],
              bed.directory / 'restarted-agent.err')
        wait_for('the new agent', lambda: ' roce ' in vm.port.tool(
            'sh', '-c', 'ovs-appctl -t ovs-pvrdmad pvrdma/qps || true'))
        rping = [*programs.RPING, '-a', vm.port.ip]
        for port in PROCESS_PORTS:
            job = serve(vm, ' '.join(rping) + ' -s')
            with bed.process(port, *rping, '-c') as process:
                programs.expect_pings(programs.finish(process))
            programs.finish_job(job)
        succession.reload(vm)
    expect_unnoticed(vm)


def is_announcement(frame, vm):
    address = socket.inet_aton(vm.port.ip)
    return frame[12:14] == b'\x08\x06' and frame[28:32] == frame[38:42] \
        == address


@case('move', 'the VM moves to another host and back')
def move(bed):
    with traffic(bed) as running:
        vm = running.guest
        for host in 'h2', 'h1':
            with bed.cable.recording(bed.directory / 'move.pcap') as frames:
                migration.move(vm, host)
                wait_for('traffic there', lambda: any(
                    qp['rx_messages'] > 10 for qp in vm.port.qps()))
            want(any(is_announcement(frame, vm) for frame in frames),
                 f'no announcement on {host}')
    expect_unnoticed(vm)


@case('stay', 'a VM that was saved goes on where it was')
def stay(bed):
    with traffic(bed) as running:
        vm = running.guest
        migration.begin(vm, f'file:{vm.path("saved")}')
        migration.finish(vm)
        wait_for('the end of the tap', lambda: 'pvr' not in vm.port.tool(
            'ovs-vsctl', 'list-ports', 'dvs0'))
        vm.ask('cont')
        vm.path('saved').unlink()
    expect_unnoticed(vm)


@case('unfit', 'a host without the uplink or the tap maker refuses the VM')
def unfit(bed):
    def is_refused(cause):
        try:
            migration.move(running.guest, 'h2')
        except Failure as failure:
            want(cause in str(failure), failure)
        want(running.guest.port.host == 'h1', 'the VM has moved')

    with traffic(bed) as running:
        output('on', 'h2', 'ovs-vsctl', 'del-port', 'roce0')
        try:
            is_refused('would lose path roce')
        finally:
            add_uplink('h2')
        agent = (sandbox() / 'h2/ovs-pvrdmad.pid').read_text().strip()
        os.kill(int(output('pgrep', '-P', agent, 'ovs-pvrdma-tap')),
                signal.SIGTERM)
        try:
            is_refused('ovs-pvrdma-tap has died')
        finally:
            spawn([str(end_daemon(PROCESS_PORTS[1], 'ovs-pvrdmad',
                                  signal.SIGKILL))], bed.directory / 'h2.err')
    expect_unnoticed(running.guest)


@case('outage', 'the array goes silent, and comes back')
def outage(bed):
    with traffic(bed, keep_alive_s=5) as running:
        with bed.cable.losing(1):
            wait_state(running.guest, 'connecting')
        wait_state(running.guest, 'live')


@case('revoked', 'native-del ends the connection')
def revoked(bed):
    with traffic(bed) as running:
        output('pvrdma-ctl', '--end-traffic', 'native-del', 'dvs0',
               bed.array.port.ip)
        wait_state(running.guest, 'connecting')
        output('pvrdma-ctl', 'native-add', 'dvs0', bed.array.port.ip)
        wait_state(running.guest, 'live')


@case('reset', 'the array resets')
def reset(bed):
    array, vm = bed.pair()
    with disk(array, vm, keep_alive_s=5):
        array.stop()
        wait_state(vm, 'connecting')
        workloads.serve_disk(bed.pair()[0])
        wait_state(vm, 'live')
        vm.wait_until(f'dd if={workloads.DISK} of=/dev/null count=1')
        workloads.write_and_compare(vm, array, 1)


@case('demo', 'pvrdma-demo --array')
def demo(bed):
    bed.close()
    text = output('env', '-u', switch.INSIDE,
                  Path(bed.site.pvrdma_vm).with_name('pvrdma-demo'), '--array')
    want('held by the array: the same' in text, text)
