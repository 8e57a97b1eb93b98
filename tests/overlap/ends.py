# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The programs and VMs of the rounds, and their connections."""
import collections
import io
import itertools
import os
import re
import shutil
import threading
import time
from pathlib import Path

import nvme_array
import network_rules
from commands import ctl, on, vsctl, wait_for
from played_qemu import Mover
from played_vm import Vm
from vm_nvme import Child, fields

PROGRAMS = Path(os.environ['PVRDMA_PROGDIR'])
NUMBERS = itertools.count(1)
MAX_PORTS = 4                   # Of one host, with a rate limit.
RC, SRQ, UD = range(3)

# As print_counts() in programs/many/traffic.c.
Counts = collections.namedtuple(
    'Counts', 'counter status posted done sends adds recvs got wrong')


def add_port(name, *hosts, switch='dvs0', has_companion=False):
    """Returns the port's address."""
    number = next(NUMBERS)
    address, option = f'10.9.0.{number}', ''
    for host in hosts if has_companion else ():
        guest = network_rules.Guest(name, host, number)
        option = 'companion=' + guest.companion
        vsctl(guest.plug() + ' -- --may-exist add-port dvs0 nic -- set '
              'Open_vSwitch . external_ids:pvrdma-allow-options='
              'trust,companion', host=host)
    ctl(f'--wait=hosts port-add {switch} {name} ip={address} {option} '
        f'host={",".join(hosts)}')
    ctl('--wait=hosts sync')
    return address


def resources(pid):
    """Returns the descriptors, and the MiB of private memory.  A port keeps
    the bucket of its first rate limit, so those do not count."""
    status = Path(f'/proc/{pid}/status').read_text()
    listed = on('', 'ls', '-l', f'/proc/{pid}/fd', check=False)
    return (listed.count('->') - min(listed.count('pvrdma-rate'), MAX_PORTS),
            int(re.search(r'RssAnon:\s*(\d+)', status)[1]) >> 10)


class End(Child):
    """A program on its own port.  Any thread may give it commands."""

    switch = 'dvs0'
    with_companions = ()        # The names of such ports.

    def __init__(self, name, *hosts):
        self.name, self.host = name, hosts[0]
        self.address = add_port(name, *hosts, switch=self.switch,
                                has_companion=name in self.with_companions)
        self.lock = threading.RLock()

    def launch(self, *argv):
        """Answers are long, and only one is ever under way."""
        super().launch(*argv)
        self.guest.stdout = io.BufferedReader(self.guest.stdout)

    def context(self):
        return f'in {self}'

    def __str__(self):
        return f'{self.name}@{self.host}'

    def ask(self, *words):
        with self.lock:
            return fields(self.run(' '.join(map(str, words))))

    def make_qp(self, kind, size):
        """A QP needs the agent when its program has no number in stock."""
        return wait_for('a QP', lambda: (qp := self.ask('qp', kind, size))
                        ['qpn'] and qp)

    def counts(self):
        return {int(i): Counts(*map(int, text.split(',')))
                for i, text in self.ask('counts').items()}


class Process(End):
    with_companions = 'pa', 'pb'

    def __init__(self, name, host, version):
        super().__init__(name, host)
        self.prefix = version.command(host, 'pvrdma-run', '--port', name, '--')
        self.launch(*self.prefix, PROGRAMS / 'verbs-many', self.address)

    def pids(self):
        return [self.guest.pid]


class Guest(End):
    """A played guest, with a pvrdma-vm on each of its hosts."""

    with_companions = 'va', 'vb'

    def __init__(self, name, hosts, program='vm-many', *arguments):
        super().__init__(name, *hosts)
        self.devices = {host: Vm(shutil.which('pvrdma-vm'), name, self.address,
                                 None, host=host) for host in hosts}
        self.dump = name + '.disk'
        self.launch(PROGRAMS / program, *arguments, self.device.socket,
                    self.address)
        self.qemu = Mover(self.ask, self.device.socket, None)

    @property
    def device(self):
        return self.devices[self.host]

    def pids(self):
        return [wait_for('a worker', self.device.worker),
                self.device.device.pid]


class UsesArray:
    """Makes a guest of the role "multipath" use the array of two_fabrics().

    Its switch is its own, because made-up adapters carry no other QPs."""

    switch = 'san'
    disk_file = Path('array.disk')
    paths = nvme_array.PATHS
    io = 'size=8192 depth=2'

    def start_io(self):
        ctl(f'--wait=hosts port-set {self.switch} {self.name} max-rate=4M')
        for address in self.paths:
            self.ask('add to=' + address)
        self.ask('io n=8 size=131072')
        self.ask('start ' + self.io)

    def reset_controller(self, path, is_live=False):
        """The array has a write of that path, if the path is live.  It fetches
        the data when the guest has written newer ones."""
        n = nvme_array.count_events(self.disk_file, 'held')
        self.ask(f'hold path={path}')
        if is_live:
            wait_for('the write', lambda: nvme_array.count_events(
                self.disk_file, 'held') > n)
        else:
            time.sleep(0.3)
        self.ask(f'lose path={path}')

    def check_io(self):
        """All paths are back, at no time was there none, and the array has
        had no write after a newer one."""
        def goes_on():
            now = self.ask('status')
            assert now['fewest'], now
            return now['done'] > done + 2 and now['live'] == len(self.paths)

        done = self.ask('status')['done']
        wait_for('I/O on all paths to the array', goes_on)
        nvme_array.check_versions(self.disk_file)

    def end_io(self):
        self.ask('stop')
        assert self.disk() == self.disk_file.read_bytes()
        nvme_array.check_versions(self.disk_file)


class Database(UsesArray, Guest):
    def __init__(self, name, hosts):
        super().__init__(name, hosts, 'vm-nvme', 'multipath')


class StreamDatabase(Database):
    """Its disk's controllers are ports, the first of them on another host.
    Its writes are in their capsules."""

    switch = 'dvs0'
    disk_file = Path('ports.disk')
    paths = '10.9.1.50', '10.9.1.51'
    io = 'size=4096 depth=8'


class Pair:
    """Two connected QPs."""

    def __init__(self, a, b, kind, size, gap_ms):
        self.ends = a, b
        self.kind, self.size, self.gap_ms = kind, size, gap_ms
        self.counts = ()
        self.n_past = 0                 # Requests of its earlier QPs.
        self.connect()

    def __str__(self):
        return '-'.join(map(str, self.ends)) + ' UD' * (self.kind == UD)

    def connect(self):
        self.qps = [end.make_qp(self.kind, self.size) for end in self.ends]
        for i, end in enumerate(self.ends):
            far = self.qps[not i]
            end.ask('connect', self.qps[i]['i'], far['qpn'], far['addr'],
                    far['rkey'], self.ends[not i].address)
        self.tell('run', self.gap_ms)

    def tell(self, word, *more):
        for end, qp in zip(self.ends, self.qps):
            end.ask(word, qp['i'], *more)

    def n_requests(self):
        return self.n_past + sum(one.done for one in self.counts)

    def renew(self):
        self.n_past, self.counts = self.n_requests(), ()
        self.tell('destroy')
        self.connect()

    def judge(self, before):
        """Returns None if both QPs have completed a request that is newer than
        their counts 'before'.  Without those, the QPs must have ended all
        their requests, and each must have been executed once."""
        a, b = self.counts
        if a.wrong or b.wrong:
            return 'is inexact'
        if a.status or b.status:
            return ('fails' if all(
                one.done == one.posted
                and (not one.status or one.got >= one.recvs)
                for one in self.counts) else 'hangs after an error')
        if before:
            is_right = all(now.done > old.posted and now.got > old.got
                           for now, old in zip(self.counts, before))
        else:
            is_right = all(x.done == x.posted and x.adds == y.counter
                           and (x.sends == y.got or self.kind == UD)
                           for x, y in ((a, b), (b, a)))
        return None if is_right else 'hangs'
