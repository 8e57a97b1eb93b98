# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What an operator sees of a VM's disk, and of each fault under it.

usage: vm-gateway-alerts.py TEST...
"""
import json
import os
import subprocess
import sys
import time

sys.dont_write_bytecode = True
import nvme_array  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, stopped, wait_for)
from far import restart  # noqa: E402
from gateway_guest import DISK, GatewayGuest  # noqa: E402
from prometheus import Prometheus, check_panels, find  # noqa: E402

HOSTS = 'h1', 'h2'
ARRAY = nvme_array.PATHS[2]     # By the uplink fake1.
CONNECT = 'connect to=' + ARRAY
SIZE, N = 65536, 64
FIRST_MINUTES = 75              # Rules for counters look so far back.


def connected():
    guest = GatewayGuest('initiator', 'max-rate=100M')
    array.start(DISK)
    guest.run(CONNECT)
    wait_paths(guest, 1)
    return guest


def wait_paths(guest, *values):
    wait_for(f'paths that are {values}', lambda: find(
        guest.host(), 'nvme_path_up', f'"{guest.port}"') == list(values))


def retry_until_lost(guest):
    def is_lost():
        assert guest.attempt(CONNECT + ' timeout=5')['error'] != 'none'
        return find(guest.host(), 'nvme_path_up', f'"{guest.port}"') == [0]

    wait_for('the loss', is_lost, pause_s=0.6)


def test_counters():
    def count():
        return [sum(find('h1', f'{kind}_{way}_bytes_total', f'"{name}"'))
                for kind, name in (('port', guest.port), ('uplink', 'fake1'),
                                   ('uplink', 'fake0'))
                for way in ('transmit', 'receive')]

    with connected() as guest:
        for op, sent, received in (('write', SIZE + 64, 16),
                                   ('read', 64, SIZE + 16)):
            before = count()
            guest.run(f'io op={op} size={SIZE} n={N}')
            wanted = [N * sent, N * received] * 2 + [0, 0]
            wait_for(f'the bytes of {op}s', lambda old=before, new=wanted:
                     [a - b for a, b in zip(count(), old)] == new)
        assert find('h1', 'uplink_connected_qps') == [0, 2]
        assert [bool(n) for n in find('h1', 'uplink_pinned_bytes')] == [False,
                                                                        True]
        assert 'for arrays only' in appctl('pvrdma/show')
        assert 'carries 0 QPs and 2 NVMe queues' in appctl('pvrdma/show')

        guest.run(f'start op=write size={SIZE}')
        row, = json.loads(appctl('pvrdma/top', guest.port, '--interval=300',
                                 '--format=json'))[:1]
        assert row['qps'] == 2 and row['tx_bytes_s'] > 10 * row['rx_bytes_s']
        guest.run('stop')

        # Nothing falls at a reload, or at the end of the gateway.
        guest.attempt(CONNECT + ' port=4421')
        wait_for('a failure', lambda: guest.metric('gateway_failures_total'))
        before = count()
        guest.reload()
        appctl('pvrdma/replace-gateways')
        wait_for('its end', lambda: not guest.gateways())
        assert count() == before and guest.metric('gateway_failures_total')


def test_lost():
    server = Prometheus()
    with connected() as guest:
        server.scrape(FIRST_MINUTES)
        guest.run('disconnect')
        wait_paths(guest)
        server.scrape(10)
        server.expect()

        guest.run(CONNECT)
        array.kill()
        retry_until_lost(guest)
        done = attempt('pvrdma-ctl', 'doctor', guest.port, host='h1')
        assert done.returncode and f'path to the array {ARRAY}' in done.stdout
        assert f'array {ARRAY}: lost' in appctl('pvrdma/show', guest.port)
        server.scrape(3)
        server.expect('ArrayLost')

        # The guest has given up.  The loss outlasts the agent, and a move.
        ctl('--wait=hosts sync')
        restart('h1', 'ovs-pvrdmad')
        wait_paths(guest, 0)
        guest.qemu.move()
        wait_paths(guest, 0)
        server.scrape(4)
        server.expect('ArrayLost', 'PathLost')

        array.start(DISK)
        guest.run(CONNECT)
        wait_paths(guest, 1)
        guest.qemu.move()
        wait_paths(guest, 1)
        server.scrape(10)
        server.expect()

        array.kill()
        retry_until_lost(guest)
        ctl(f'--wait=hosts --end-traffic native-del dvs0 {ARRAY}')
        wait_paths(guest)
        ctl(f'--wait=hosts native-add dvs0 {ARRAY} protocol=nvme')
        retry_until_lost(guest)
        guest.kill_guest()
        wait_for('the end of the loss', lambda: not find('h1', 'nvme_path_up'))


def test_slow():
    def waited():
        return sum(find('h1', 'port_cpu_wait_seconds_total',
                        f'"{guest.port}"'))

    server = Prometheus()
    with connected() as guest:
        guest.run('start op=read size=4096')
        server.scrape(FIRST_MINUTES)
        with stopped(array.process.pid):
            wait_for('a slow command', lambda: max(find(
                'h1', 'nvme_oldest_command_seconds')) > 5, pause_s=0.5)
            server.scrape(1)
        server.expect('ArraySlow')
        check_panels(*server.minutes[-2:], of_vms=True)
        wait_for('its answer',
                 lambda: not any(find('h1', 'nvme_oldest_command_seconds')))

        # The device shares one processor with work that outranks it.
        cpu = min(os.sched_getaffinity(0))
        for thread in map(int, os.listdir(f'/proc/{guest.worker()}/task')):
            os.sched_setaffinity(thread, [cpu])
            os.setpriority(os.PRIO_PROCESS, thread, 19)
        with subprocess.Popen(['taskset', '-c', str(cpu), 'timeout', '60',
                               'sh', '-c', 'while :; do :; done']) as hog:
            before, since = waited(), time.monotonic()
            time.sleep(2)
            share = (waited() - before) / (time.monotonic() - since)
            hog.terminate()
        assert share > 0.2, share


def test_crash():
    server = Prometheus()
    with connected() as guest:
        guest.run('start op=read size=4096')
        server.scrape(FIRST_MINUTES)
        guest.reload()
        server.scrape(10)
        server.expect()

        guest.crash()
        wait_for('the count', lambda: guest.metric('device_crashes_total'))
        guest.attempt('wait')
        guest.run(CONNECT)
        for text in (guest.doctor(), appctl('pvrdma/show', guest.port),
                     appctl('pvrdma/history')):
            assert 'crashed' in text, text
        assert guest.metric('device_crashes_total') == 1
        server.scrape(3)
        server.expect('DeviceCrashed')

        restart('h1', 'ovs-pvrdmad')
        wait_paths(guest, 1)
        assert not guest.metric('device_crashes_total')


def test_drained():
    server = Prometheus()
    with connected() as guest:
        server.scrape(FIRST_MINUTES)
        guest.qemu.move()
        ctl('--wait=hosts host-drain h1')
        guest.run(CONNECT)
        server.scrape(10)
        guest.device.terminate()        # The one that the VM has left.
        guest.device.wait()
        on('', 'host-kill', 'h1')
        wait_for('its absence', lambda: any(find('h2', 'peer_unreachable')))
        server.scrape(20)
        server.expect()
        text = attempt('pvrdma-ctl', 'doctor', host='h2').stdout
        assert 'h1 is drained' in text and 'host-del' not in text, text

        ctl('host-undrain h1')
        wait_for('the news', lambda: not any(find('h2', 'peer_drained')))
        server.scrape(5, ['h2'])
        server.expect('PeerUnreachable')


with nvme_array.two_fabrics(HOSTS) as array:
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
