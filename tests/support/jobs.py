# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Large jobs on the hosts of a bare sandbox, by tests/programs/scale."""
import contextlib
import os
import signal
import threading
from pathlib import Path

from commands import appctl, ctl
from far import pid_of
from verbs_peer import Peer


def address_of(port):
    host, number = port[1:].split('p')
    return f'10.{100 + int(number)}.0.{host}'


def define(*ports, settings=''):
    """'h2p1' is on h2."""
    hosts = {port.partition('p')[0] for port in ports}
    ctl('--wait=hosts --may-exist switch-add dvs0 -- --may-exist '
        f'switch-add-host dvs0 {" ".join(hosts)}' + ''.join(
            f' -- port-add dvs0 {port} host={port.partition("p")[0]} '
            f'ip={address_of(port)} {settings}' for port in ports))
    ctl('sync')


def counter(name, hosts=('h1', 'h2')):
    return sum(int(appctl('coverage/read-counter', name, host=host))
               for host in hosts)


class Program(Peer):
    def __init__(self, port, name, *words):
        self.port = port
        self.log = open(f'peer-{port}.err', 'ab')
        self.run(['on', port.partition('p')[0], 'pvrdma-run', '--port', port,
                  '--', Path(os.environ['PVRDMA_PEER']).with_name(name),
                  *map(str, words)])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()


class Job(contextlib.ExitStack):
    """Each rank talks to each rank of the other ports."""

    def __init__(self, ports, n_each, kind='rc'):
        super().__init__()
        n_peers = (len(ports) - 1) * n_each
        self.ranks = [
            self.enter_context(Program(port, 'scale-rank', kind, n_peers))
            for port in ports for _ in range(n_each)]
        self.n_qps = len(self.ranks) * n_peers

    def __exit__(self, *details):
        for rank in self.ranks:         # All at once, as a launcher does.
            rank.process.kill()
        return super().__exit__(*details)

    def peers_of(self, rank):
        return [other for other in self.ranks if other.port != rank.port]

    def connect(self):
        qpns = {rank: dict(zip(self.peers_of(rank),
                               rank('qpns')['qpns'].split(',')))
                for rank in self.ranks}
        for rank in self.ranks:
            rank.start('connect', *(
                f'::ffff:{address_of(peer.port)} {qpns[peer][rank]}'
                for peer in self.peers_of(rank)))
        for rank in self.ranks:
            rank.answer()

    def start_round(self):
        for rank in self.ranks:
            rank.start('round')

    def end_round(self):
        """Returns the number of failed QPs."""
        return sum(rank.answer(360)['failed'] for rank in self.ranks)

    def run_round(self):
        self.start_round()
        return self.end_round()


@contextlib.contextmanager
def slow_agents(share, hosts=('h1', 'h2')):
    """Lets each agent run for only a 'share' of each 100 ms."""
    def throttle():
        while not done.is_set():
            for number, part in ((signal.SIGSTOP, 1 - share),
                                 (signal.SIGCONT, share)):
                for pid in pids:
                    os.kill(pid, number)
                done.wait(0.1 * part)

    pids = [pid_of(host, 'ovs-pvrdmad') for host in hosts]
    done = threading.Event()
    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
