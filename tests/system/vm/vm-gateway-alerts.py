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
from far import restart, stop  # noqa: E402
from gateway_guest import DISK, GatewayGuest  # noqa: E402
from prometheus import (  # noqa: E402
    FIRST_MINUTES, Prometheus, check_panels, find)

HOSTS = 'h1', 'h2'
ARRAY = nvme_array.PATHS[2]     # By the uplink fake1.
CONNECT = 'connect to=' + ARRAY
SIZE, N = 65536, 64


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


def wait_status(code, *words, host='h2'):
    """Another host than the VM's knows."""
    def is_told():
        done = attempt('pvrdma-ctl', 'status', host=host)
        print(done.stdout)
        return (done.returncode == code
                and all(word in done.stdout for word in words))

    wait_for(f'the status {words}', is_told, pause_s=0.3)


def ping(*words):
    """Returns the steps that were tried, and the last one's message."""
    done = attempt('pvrdma-ctl', '-f', 'json', 'ping', *words, host='h1')
    steps = json.loads(done.stdout)
    assert [step['status'] for step in steps] == (
        ['ok'] * (len(steps) - 1) + [('ok', 'fail')[done.returncode]]), done
    return ' '.join(step['check'] for step in steps), steps[-1]['message']


def top(port):
    rows = json.loads(on('h1', 'pvrdma-ctl', 'top', port, '--interval=100',
                         '--format=json'))
    return next((row for row in rows if row['path'] == 'array'), {})


def read_versions():
    """Of the bindings.  A busy test machine may starve a device."""
    query = ['Pvrdma', {'op': 'select', 'table': 'Port_Binding', 'where': [],
                        'columns': ['_uuid', '_version', 'starved']}]
    answer = on('', 'ovsdb-client', 'transact', os.environ['PVRDMA_DB'],
                json.dumps(query))
    return sorted(json.loads(answer)[0]['rows'], key=lambda row: row['_uuid'])


def test_ping():
    every = 'rules gateway address route connect'
    with GatewayGuest('initiator') as guest:
        steps, message = ping(guest.port, ARRAY)
        assert steps == every and 'does not listen' in message, message
        array.start(DISK)
        steps, message = ping(guest.port, ARRAY)
        assert steps == every and message.startswith('accepted in '), message
        assert 'not listen' in ping(guest.port, ARRAY, '--array-port=4421')[1]
        assert '1 to 65535' in ping(guest.port, ARRAY, '--array-port=x')[1]
        assert ping(guest.port, '203.0.113.9')[0] == 'rules'
        assert ping('absent', ARRAY)[0] == 'ovs-pvrdmad'
        assert not guest.metric('gateway_failures_total')

        # Neither a probe nor a silent array disturbs a running disk.
        guest.run(CONNECT)
        guest.run('start op=read size=4096')
        assert 'connect: accepted' in appctl('pvrdma/trace', guest.port, ARRAY,
                                             '--probe=30000')
        with stopped(array.process.pid):
            assert 'fails: no answer in time' in appctl(
                'pvrdma/trace', guest.port, ARRAY, '--probe=500')
        steps, message = ping(guest.port, ARRAY)
        assert 'accepted' in message, message
        guest.run('stop')

        ctl('--wait=hosts port-add dvs0 far host=h2 -- '
            'port-add dvs0 near host=h1')
        assert ping(guest.port, 'near') == ('rules', 'allowed, by memcpy')
        text = on('h1', 'pvrdma-ctl', 'ping', guest.port, 'far')
        assert text.count(': reachable') == 2, text
        with open(os.environ['PVRDMA_SANDBOX'] + '/h2/ovs-pvrdmad.pid') as pid:
            with stopped(int(pid.read())):
                done = attempt('pvrdma-ctl', 'ping', guest.port, 'far',
                               host='h1')
        assert (done.returncode and 'no answer from the agent' in done.stdout
                and ': reachable' not in done.stdout), done
        stop('h2', 'ovs-pvrdmad')
        done = attempt('pvrdma-ctl', 'ping', guest.port, 'far', host='h1')
        restart('h2', 'ovs-pvrdmad', end=lambda *_: None)
        assert done.returncode and 'refused' in done.stdout, done


def test_counters():
    def count():
        return [sum(find('h1', f'{kind}_{way}_bytes_total', f'"{name}"'))
                for kind, name in (('port', guest.port), ('uplink', 'fake1'),
                                   ('uplink', 'fake0'))
                for way in ('transmit', 'receive')] + [
            sum(find('h1', f'nvme_{what}_total', f'op="{op}"'))
            for what in ('commands', 'bytes') for op in ('write', 'read')]

    with connected() as guest:
        for op, sent, received in (('write', SIZE + 64, 16),
                                   ('read', 64, SIZE + 16)):
            before = count()
            guest.run(f'io op={op} size={SIZE} n={N}')
            wanted = [N * sent, N * received] * 2 + [0, 0] + [
                n * (op == other) for n in (N, N * SIZE)
                for other in ('write', 'read')]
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
        wait_for('a second of writes', lambda: [
            bool(top(guest.port).get(way + '_bytes_s'))
            for way in ('read', 'write')] == [False, True])
        row = top(guest.port)
        assert (row['peer'], row['uplink']) == (ARRAY, 'fake1'), row
        assert row['write_bytes_s'] // SIZE == row['commands_s'], row
        assert row['array_us'] and row['gateway_us'], row
        assert 'array-ms' in on('h1', 'pvrdma-ctl', 'top', '--interval=100')

        # Traffic that is well writes nothing.
        wait_status(0, '1 of 1 live', '4 of 4 up')
        before = read_versions()
        time.sleep(2.5)
        assert all(new == old or new['starved'] != old['starved']
                   for old, new in zip(before, read_versions(), strict=True))
        guest.run('stop')
        wait_for('its rest', lambda: not top(guest.port)['commands_s'])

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
        assert 'is lost' not in appctl('pvrdma/history')

        # A guest that gives up on a silent array does not ask again.
        guest.run(CONNECT)
        wait_paths(guest, 1)
        guest.run('start op=read size=4096')
        with stopped(array.process.pid):
            wait_for('a slow command', lambda: max(find(
                'h1', 'nvme_oldest_command_seconds')) >= 2, pause_s=0.5)
            guest.run('disconnect')
            wait_paths(guest, 0)

        guest.run(CONNECT)
        wait_paths(guest, 1)
        array.kill()
        wait_paths(guest, 0)
        done = attempt('pvrdma-ctl', 'doctor', guest.port, host='h1')
        assert done.returncode and f'path to the array {ARRAY}' in done.stdout
        assert f'array {ARRAY}: lost' in appctl('pvrdma/show', guest.port)
        wait_status(1, f'{guest.port} on h1: the path to the array {ARRAY} is '
                    'lost, and no other', '0 of 1 live')
        server.scrape(3)
        server.expect('ArrayLost')
        server.expect_words(
            'ArrayLost', {'port': guest.port, 'switch': 'dvs0',
                          'severity': 'critical'},
            summary='A VM has lost its last path to an array.',
            description=f'Port {guest.port} has lost {ARRAY} (ended). '
                        '"pvrdma-ctl status" has the remedy.')

        # The guest has given up.  The loss outlasts the agent, and a move.
        ctl('--wait=hosts sync')
        restart('h1', 'ovs-pvrdmad')
        wait_paths(guest, 0)
        guest.await_agent()
        guest.qemu.move()
        wait_paths(guest, 0)
        wait_status(1, f'{guest.port} on h2: the path', host='h1')
        server.scrape(4)
        server.expect('ArrayLost', 'PathLost')

        array.start(DISK)
        guest.run(CONNECT)
        wait_paths(guest, 1)
        guest.qemu.move()
        wait_paths(guest, 1)
        wait_status(0, '1 of 1 live')
        server.scrape(10)
        server.expect()

        array.kill()
        retry_until_lost(guest)     # By the gateway of its last host.
        ctl(f'--wait=hosts --end-traffic native-del dvs0 {ARRAY}')
        wait_paths(guest)
        ctl(f'--wait=hosts native-add dvs0 {ARRAY} protocol=nvme')
        retry_until_lost(guest)
        guest.kill_guest()
        wait_for('the end of the loss', lambda: not find('h1', 'nvme_path_up'))


def test_slow():
    server = Prometheus()
    with connected() as guest:
        guest.run('start op=read size=4096')
        server.scrape(FIRST_MINUTES)
        with stopped(array.process.pid):
            wait_for('a slow command', lambda: max(find(
                'h1', 'nvme_oldest_command_seconds')) > 5, pause_s=0.5)
            server.scrape(1)
            wait_status(1, f'{guest.port} on h1: the array {ARRAY} is slow')
            assert top(guest.port)['oldest_s'] > 5
        wait_for('its time', lambda: sum(find(
            'h1', 'nvme_array_seconds_total')) > 5)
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
            server = Prometheus()
            server.scrape_growth(8, seconds=2)
            wait_for('top', lambda: top(guest.port)['waited_percent'] > 20)
            wait_status(0, f'{guest.port} on h1: the device is starved')
            hog.terminate()
        server.expect('DeviceStarved')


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
        wait_status(0, f'{guest.port} on h1: the device crashed 0 min ago')
        server.scrape(3)
        server.expect('DeviceCrashed')

        restart('h1', 'ovs-pvrdmad')
        wait_paths(guest, 1)
        assert not guest.metric('device_crashes_total')


def test_replaced():
    """The guest hears of its queues' end only when the gateway is gone."""
    def replace():
        with stopped(guest.guest.pid):
            appctl('pvrdma/replace-gateways', '--end-traffic', host='h1')
            wait_for('its end', lambda: not guest.gateways('h1'))
            ctl('--wait=hosts sync')
        guest.run(CONNECT)
        wait_paths(guest, 1)
        server.scrape(10)
        server.expect()

    server = Prometheus()
    with connected() as guest:
        server.scrape(FIRST_MINUTES)
        replace()
        guest.qemu.move()       # Its gateway stays on the other host.
        replace()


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
        wait_status(0, '1 alive, 0 dead, 1 drained (h1)')

        ctl('host-undrain h1')
        wait_for('the news', lambda: not any(find('h2', 'peer_drained')))
        server.scrape(5, ['h2'])
        server.expect('PeerUnreachable')


with nvme_array.two_fabrics(HOSTS) as array:
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
