# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests in which the process that runs a guest's device is replaced.  Later
tests reuse these guests, and reboot one."""
import os
import signal

import connections
import storage
from bed import expect_path
from machines import wait_for, workloads
from machines.usage import find_worker
from runner import case, want


def reload(*guests):
    def counts():
        return [guest.log('device').count(': reloaded ') for guest in guests]

    goal = [n + 1 for n in counts()]
    for guest in guests:
        guest.device.send_signal(signal.SIGUSR2)
    wait_for('the reload', lambda: counts() == goal)


def reload_under_traffic(target, guest):
    rping = f'rping -V -S 2000 -a {target.port.ip}'
    with storage.disk(target, guest):
        nvme_qps = [qp['qpn'] for qp in guest.port.qps()]
        server = connections.serve(target, rping + ' -s')
        guest.run('dmesg -c >/dev/null')
        traffic = workloads.Traffic(target, guest)
        reload(target)
        client = guest.start(rping + ' -c')
        wait_for('rping', lambda: any(
            qp['type'] == 'RC' and qp['qpn'] not in nvme_qps
            and qp['tx_messages'] for qp in guest.port.qps()))
        for guests in [(guest,), (target,), (guest, target)] * 3:
            reload(*guests)
        want(client.is_running(), 'rping has ended')
        guest.run('kill $(pidof rping)')
        client.result()
        want('DISCONNECT' in server.result()[1], 'rping missed the end')
        traffic.finish()
        expect_path(guest.port, target.port)
        text = guest.run('dmesg')
        want('nvme' not in text and 'pvrdma' not in text,
             f'the guest noticed:\n{text}')


@case('reload', 'SIGUSR2 to the devices under NVMe and rping traffic')
def reload_across_hosts(bed):
    reload_under_traffic(*bed.guests('ac'))


@case('reload-near', 'the same on one host')
def reload_on_one_host(bed):
    reload_under_traffic(*bed.guests('ab'))


@case('crash', 'kill -9 of either device under NVMe traffic')
def crash(bed):
    target, guest = bed.guests('ac')
    with storage.disk(target, guest):
        traffic = workloads.Traffic(target, guest)
        for victim in guest, target:
            guest.run('dmesg -c >/dev/null')
            os.kill(find_worker(victim.device.pid), signal.SIGKILL)
            guest.wait_until('dmesg | grep -q "Successfully reconnected"')
            traffic.wait_rounds(1)
        traffic.finish()
