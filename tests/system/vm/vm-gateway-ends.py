# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The end of a queue: its guest hears of it in time, a stop waits once, and
a busy guest has none.

usage: vm-gateway-ends.py TEST...
"""
import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
import nvme_array  # noqa: E402
from commands import appctl, ctl, on, run_tests  # noqa: E402
from commands import stopped, wait_for  # noqa: E402
from far import kill, pid_of, restart, stop  # noqa: E402
from gateway_guest import DISK, STOP_MS, MultipathGuest  # noqa: E402
from gateway_guest import migration  # noqa: E402
from vm_nvme import fields  # noqa: E402

HOSTS = 'h1', 'h2'
PATHS = nvme_array.PATHS[::2]   # One on each fabric.
AGENT = 'ovs-pvrdmad'
HEAR_MS = 5000                  # From the end of an outage.


def now_ms():
    return round(1000 * time.monotonic())


def check_time(what, ms, limit_ms):
    print(f'{what}: {ms} ms', flush=True)
    assert ms <= limit_ms


def count(word):
    return nvme_array.count_events(DISK, word)


# Hearing of an end.

def await_silence():
    """Returns when both agents have given their control connection up."""
    for host in HOSTS:
        wait_for('the silence', lambda host=host: not any(
            row.get('peer_host') and row['up'] for row in json.loads(
                appctl('pvrdma/show', '--format=json', host=host))))


@contextlib.contextmanager
def cut_link():
    on('', 'link-cut', 'h1')
    try:
        yield
        await_silence()
    finally:
        on('', 'link-restore', 'h1')


@contextlib.contextmanager
def absent_agent(host, end=kill):
    end(host, AGENT)
    try:
        yield
    finally:
        restart(host, AGENT, end=lambda *_: None)


@contextlib.contextmanager
def hearing(what, words='', moves=True):
    """Yields a guest that waits for a write, and the pid of its gateway on h1.
    The block ends with an outage in which the path has ended."""
    with MultipathGuest(f'{PATHS[0]} timeout=600 {words}') as guest:
        pid = guest.gateway_pid()
        if moves:
            guest.qemu.move()
        guest.run('retry on=0')
        guest.run('start op=write size=8192 depth=1')
        guest.hold_write()
        yield guest, pid
        began_ms = now_ms()
        with contextlib.suppress(AssertionError):
            wait_for('the loss', lambda: guest.status()['losses'], 30)
        check_time(what, (guest.status()['lost_ms'] or now_ms()) - began_ms,
                   HEAR_MS)


def test_outage():
    """The gateway leaves the array because the guest is silent."""
    with hearing('an outage'), cut_link():
        pass


def test_outage_of_many():
    """More DREQs are lost than an agent keeps for a session."""
    with hearing('an outage of 65 queues', 'queues=64'), cut_link():
        pass


def test_long_outage():
    """The hosts have taken each other for lost."""
    with hearing('a long outage'), cut_link():
        time.sleep(15)


def test_death_in_outage():
    """The gateway's port is gone too when the link returns."""
    with hearing('a death in an outage') as (_, pid), cut_link():
        os.kill(pid, signal.SIGKILL)


def test_death_without_agent():
    """A new agent waits 10 s for its sessions, but not for a dead gateway."""
    for moves in False, True:
        with hearing(f'a death without its agent, moved {moves}',
                     moves=moves) as (_, pid), absent_agent('h1'):
            os.kill(pid, signal.SIGKILL)


def test_death_without_vms_agent():
    with hearing("a death without the VM's agent") as (guest, pid):
        name = guest.gateways('h1')[0]['name']
        with absent_agent('h2'):
            os.kill(pid, signal.SIGKILL)
            wait_for('the end of the port',
                     lambda: name not in ctl('list Port_Binding'))


def test_end_without_agent():
    """The gateway goes on, but has had no agent for its DREQ."""
    with hearing('an end without the agent') as (guest, _), \
            absent_agent('h1'), guest.spare.worker_stopped():
        time.sleep(4)


def test_living():
    """The questions after an outage end no queue that has outlasted it."""
    with MultipathGuest(PATHS[0] + ' queues=64') as guest:
        guest.qemu.move()
        for outage in (cut_link(), absent_agent('h1', stop),
                       absent_agent('h1'), absent_agent('h2', stop)):
            with outage:
                time.sleep(6)   # Longer than a message waits in an agent.
            time.sleep(HEAR_MS / 1000)
            guest.run('status', live=1, losses=0)
            guest.run('io n=128', losses=0)


def test_process():
    """The server awaits a second connection, and is killed during an outage.
    Its client awaits only the end of the first."""
    def start(host, *words):
        process = stack.enter_context(subprocess.Popen(
            ['on', host, 'pvrdma-run', f'--port={host}p', 'ucmatose', '-C0',
             *words]))
        stack.callback(process.kill)
        return process

    def wait_show(text):
        wait_for(text, lambda: text in appctl('pvrdma/show', 'h1p', host='h1'))

    with contextlib.ExitStack() as stack:
        ctl('--wait=hosts port-add dvs0 h1p host=h1 ip=10.9.1.1 -- '
            'port-add dvs0 h2p host=h2 ip=10.9.1.2')
        start('h1', '-c2')
        wait_show('7471')
        client = start('h2', '-s', '10.9.1.1')
        wait_show('tcp since')
        pid = migration.state('h1', 'h1p')['sessions'][0]['pid']
        with cut_link():
            os.kill(pid, signal.SIGKILL)
            assert client.poll() is None
        began_ms = now_ms()
        wait_for('the end', lambda: client.poll() is not None)
        check_time('a process', now_ms() - began_ms, HEAR_MS)
        assert not client.returncode


# Stops.

def stop_with_open_writes(how, host, n=64):
    """The array holds a write of each queue, and the gateway keeps probing."""
    n_held, n_stored = count('held'), count('stored')
    with MultipathGuest(f'{PATHS[0]} queues={n}') as guest:
        guest.qemu.move()
        guest.run('add to=' + PATHS[1] + ' queue=128')
        guest.run(f'hold path=0 n={n} ms=60000')
        guest.run(f'start size=8192 depth={n}')
        wait_for('the writes', lambda: count('held') == n_held + n)
        with stopped(pid_of(host, AGENT)):
            ms = fields(guest.run('lose path=0 how=' + how))['ms']
            check_time(f'{how} without the agent of {host}', ms, STOP_MS)
            wait_for('the array', lambda: count('held')
                     == count('stored') + count('dropped'))
        assert count('stored') == n_stored
        guest.end_io()


def test_open_writes():
    stop_with_open_writes('drain', 'h1')


def test_open_writes_otherwise():
    for how in 'reset', 'destroy':
        stop_with_open_writes(how, 'h1')
    stop_with_open_writes('drain', 'h2')


def test_neighbour():
    """Another controller at that address goes on, and so does a path to
    another address on which the array holds a write."""
    with MultipathGuest(PATHS[0], PATHS[0] + ' nqn=other queues=4',
                        nvme_array.PATHS[1]) as guest:
        guest.run('retry on=0')
        guest.start_io()
        guest.hold_write('path=2 ms=6000')
        with stopped(pid_of('h1', AGENT)):
            guest.run('lose path=0')
        guest.expect(losses=1, live=2)
        guest.end_io()


# Busy guests.

def stay_busy(rate, words, job):
    """The array takes longer for a write than a gateway waits for a guest."""
    with MultipathGuest(f'{PATHS[0]} queue=128 {words}', rate=rate) as guest:
        n_stored = count('stored')
        guest.run('hold path=0 ms=4000')
        guest.run('start op=write ' + job)
        wait_for('the write', lambda: count('stored') > n_stored
                 or guest.status()['losses'])
        print(rate, words, guest.run('status', losses=0))


def test_busy():
    stay_busy('20M', '', 'size=131072 depth=128')


def test_busier():
    """A single command of each queue is more than the rate passes in 3 s."""
    stay_busy('20M', 'queues=64', 'size=131072 depth=128')
    stay_busy('2M', '', 'size=131072 depth=128')


def test_pieces():
    """The data are right although each command moves in many pieces."""
    with MultipathGuest(PATHS[0] + ' queues=2', rate='21M') as guest:
        guest.run('io n=16 size=131072', bad=0)
        assert guest.disk() == DISK.read_bytes()


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
