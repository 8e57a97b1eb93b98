# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What events cost a cluster of real agents, for "scale --agents".

usage: scale_agents.py HOSTS

Runs in a bare sandbox with keys and three servers.  Each host has one port.
"""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(1, str(Path(__file__).resolve().parents[1] / 'support'))
from commands import appctl, ctl, wait_for                      # noqa: E402
from far import ended, processor_time                           # noqa: E402
from jobs import Job, Program, address_of, define               # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
HOSTS = [f'h{number}' for number in range(1, int(sys.argv[1]) + 1)]
PORTS = [host + 'p1' for host in HOSTS]
AGENTS = [(host, 'ovs-pvrdmad') for host in HOSTS]
SERVERS = [(host, 'pvrdma-db') for host in HOSTS[:3]]
IDLE_S = 20
N_CONNECTIONS = 10000
LISTINGS = ('sleep 3', 'ovs-appctl pvrdma/show', 'ovs-appctl pvrdma/qps',
            'ovs-appctl pvrdma/show --format=json',
            'ovs-appctl pvrdma/metrics', 'pvrdma-ctl doctor')
ROW = '{:<28}{:>9}{:>10}{:>14}{:>11}{:>12}{:>11}'


def pid_of(host, daemon):
    return int((SANDBOX / host / f'{daemon}.pid').read_text())


def connect_to(agent):
    control = socket.socket(socket.AF_UNIX)
    control.connect(f'{SANDBOX}/{agent[0]}/ovs-pvrdmad.{pid_of(*agent)}.ctl')
    return control


def ask_all(method, *params):
    """ovs-appctl would wait for a round of one agent after the other."""
    request = {'id': 0, 'method': method, 'params': params}
    with contextlib.ExitStack() as stack:
        controls = [stack.enter_context(connect_to(agent)) for agent in AGENTS]
        for control in controls:
            control.send(json.dumps(request).encode())
        return [json.loads(one.recv(4096))['result'] for one in controls]


def sample():
    """Returns the counts of each daemon's process, which a new one lacks."""
    counts = {pid_of(*server): (0, 0, 0, processor_time(pid_of(*server)))
              for server in SERVERS}
    for agent, *values in zip(AGENTS, *(
            ask_all('coverage/read-counter', name)
            for name in ('peer_message_sent', 'txn_success'))):
        counts[pid_of(*agent)] = (*map(int, values),
                                  processor_time(pid_of(*agent)), 0)
    return counts


def count_links(agent):
    """Established connections from and to the control port, 7472."""
    table = Path(f'/proc/{pid_of(*agent)}/net/tcp').read_text()
    return len(re.findall(r':1D30 (\S+ )?01 ', table))


def memory_mb(agent):
    status = Path(f'/proc/{pid_of(*agent)}/status').read_text()
    return int(re.search(r'VmRSS:\s*(\d+)', status)[1]) // 1024


@contextlib.contextmanager
def measured(title):
    before, started = sample(), time.monotonic()
    yield
    took_s, after = time.monotonic() - started, sample()
    n_messages, n_transactions, agents_s, servers_s = (
        sum(counts[i] - before.get(pid, (0,) * 4)[i]
            for pid, counts in after.items()) for i in range(4))
    print(ROW.format(title, f'{took_s:.1f}', n_messages, n_transactions,
                     f'{agents_s:.2f}', f'{servers_s:.2f}',
                     max(map(memory_mb, AGENTS))), flush=True)


def restart(daemons):
    """Returns when each of the agents has decided a path to a neighbour."""
    pids = [pid_of(*daemon) for daemon in daemons]
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    wait_for('the ends', lambda: all(map(ended, pids)))
    for host, daemon in daemons:
        subprocess.Popen(['on', host, SANDBOX / host / f'{daemon}.start'],
                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                         stderr=subprocess.DEVNULL)
    for host, _ in daemons:
        peer = address_of(PORTS[HOSTS.index(host) - 1])
        wait_for(host, lambda: 'verdict: tcp' in appctl(
            'pvrdma/trace', host + 'p1', peer, host=host, check=False), 600,
            pause_s=0.1)


def tell(programs, command):
    for program in programs:
        program.start(command)
    for program in programs:
        program.answer(600)


def longest_wait_ms(command):
    """Asks the first agent for its version for as long as 'command' runs."""
    longest_s = 0
    with connect_to(AGENTS[0]) as agent, subprocess.Popen(
            ['timeout', '60', 'on', 'h1', *command.split()],
            stdout=subprocess.DEVNULL) as listing:
        while listing.poll() is None:
            started = time.monotonic()
            agent.send(b'{"id": 0, "method": "version", "params": []}')
            agent.recv(4096)
            longest_s = max(longest_s, time.monotonic() - started)
            time.sleep(0.002)
    if listing.returncode:
        sys.exit(f'{command}: status {listing.returncode}')
    return longest_s * 1000


def measure_listings(stack):
    """Doubles the QPs of the target's host first."""
    tell([stack.enter_context(Program(PORTS[0], 'scale-queues',
                                      address_of(PORTS[0])))],
         N_CONNECTIONS // 2)
    time.sleep(IDLE_S / 4)
    print(f'The longest wait for an agent with {2 * N_CONNECTIONS} QPs:')
    for command in LISTINGS:
        print(f'{command:<40}{longest_wait_ms(command):5.0f} ms', flush=True)


def measure_target(stack):
    initiators = [
        stack.enter_context(Program(port, 'scale-queues',
                                    address_of(PORTS[0])))
        for port in PORTS[1:]]
    n_each = -(-N_CONNECTIONS // len(initiators))
    target = stack.enter_context(Program(PORTS[0], 'scale-queues'))
    with measured('connections to one target'):
        tell(initiators, n_each)
    with measured('those connections, idle'):
        time.sleep(IDLE_S)
    with measured('the target restarts'):
        target.kill()
        stack.enter_context(Program(PORTS[0], 'scale-queues'))
        tell(initiators, 'close')
        tell(initiators, n_each)


def main():
    define(*PORTS)
    print(ROW.format(f'{len(HOSTS)} hosts', 'seconds', 'messages',
                     'transactions', 'agents, s', 'servers, s', 'agent, MB'))
    with measured('idle'):
        time.sleep(IDLE_S)
    with measured('power cut'):
        restart(SERVERS + AGENTS)
        ctl('sync')
    with measured('rolling restart'):
        for agent in AGENTS:
            restart([agent])
        ctl('sync')
    with Job(PORTS, 1) as job, measured(f'all to all, {job.n_qps} QPs'):
        job.connect()
        if n_failed := job.run_round():
            print(f'{n_failed} QPs have failed', flush=True)
    with measured('until its hosts hang up'):
        wait_for('idle hosts', lambda: not any(map(count_links, AGENTS)), 300,
                 pause_s=2)
    with contextlib.ExitStack() as stack:
        measure_target(stack)
        measure_listings(stack)
    return bool(n_failed)


sys.exit(main())
