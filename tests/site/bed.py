# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The site's hosts, VMs and pods, and what must hold after each procedure.

h1 to h3 are hosts and servers, and h4 joins later.  "on" stands for ssh, and
each host has its own programs, as if its package had installed them."""
import contextlib
import json
import os
import re
import shutil
import threading
import uuid
from pathlib import Path

import versions
from commands import attempt, ctl, on, scaled, vsctl, wait_for
from ctl import howto_blocks
from ends import PROGRAMS, RC, End, Pair, UsesArray
from large_guest import GIB, LargeGuest
from played_qemu import Mover
from played_vm import Vm
from prometheus import FIRST_MINUTES, LONGEST_WAIT_MINUTES, Prometheus
from sample_guest import ADDRESS, MAC

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
OLD, NEW = map(versions.from_environment, ('PVRDMA_RELEASED', 'PVRDMA_TODAY'))
SERVERS = 'h1', 'h2', 'h3'
AGENT = 'ovs-pvrdmad'
GAP_MS = 100
PLACES = {'any host': ['h4'], 'a server': ['h2'], 'that server': ['h3'],
          'the first server': ['h1'], 'each other server': SERVERS[1:],
          'each server': SERVERS, 'each host': ['h1', 'h2'],
          "the authority's machine": ['h1'], 'the clone': ['h4']}
PATHS = {'/run/openvswitch': '$OVS_RUNDIR',
         '/etc/openvswitch/pvrdma': '$OVS_DBDIR/pvrdma',
         '/etc/': '$OVS_SYSCONFDIR/'}
SSH = """while [ "$1" != -- ]; do shift; done
host=$2; shift 2
exec on "$host" env "SSH_CONNECTION=10.1.0.1 1 10.1.0.${host#h} 22" \\
    sh -c "$*"
"""
SYSTEMCTL = """echo "$*" >>"$OVS_RUNDIR/units"
case $* in disable* | *.timer) ;; *) false ;; esac"""


def sh(host, commands):
    """Returns both outputs."""
    for theirs, ours in PATHS.items():
        commands = commands.replace(theirs, ours)
    return on(host, 'sh', '-ec', 'exec 2>&1\n' + commands)


def id_of(host):
    return vsctl('get Open_vSwitch . external_ids:system-id',
                 host=host).strip('"')


def holder_of(port):
    """Returns the id of the host on which 'port' is up."""
    return next((row[3] for row in json.loads(ctl('--format=json port-list'))[
        'data'] if row[1] == port and row[4] == 'up'), None)


def failures(report):
    """Returns the doctor's, but for those that the made-up adapters cause."""
    return [line for line in re.findall('FAIL.*', report or 'FAIL: no report')
            if not re.search('/dev/infiniband|fake[01]', line)]


def install(host, version):
    for name in 'pvrdma-ctl', 'pvrdma-cluster', 'pvrdma-run', 'pvrdma-vm':
        link = SANDBOX / host / 'bin' / name
        link.unlink(missing_ok=True)
        link.symlink_to(version.path('utilities', name))
    with open(SANDBOX / host / 'env', 'a') as file:
        print(f'export PVRDMA_PKGDATADIR={version.source}/ovsdb', file=file)


def install_anew(host, version):
    """Leaves the host as the packages do."""
    versions.stop(host, AGENT)
    folder, system_id = SANDBOX / host, uuid.uuid4()
    shutil.rmtree(folder / 'pvrdma')
    for path in *folder.glob('*.state'), *folder.glob('pvrdma-cluster.*'):
        path.unlink()
    (folder / 'openvswitch/system-id.conf').write_text(f'{system_id}\n')
    vsctl('--if-exists del-br dvs0 -- del-ssl -- set Open_vSwitch . '
          f'external_ids={{system-id={system_id},hostname={host}.example.org,'
          f'pvrdma-vm-user={os.geteuid()}}}', host=host)
    install(host, version)
    versions.start(host, AGENT, version)


class Pod(End):
    """Its port is as the plugin for Kubernetes makes it."""

    def __init__(self, name, host, address):
        self.name, self.host, self.address = name, host, address
        self.lock = threading.RLock()
        vsctl(f'--no-wait add-port dvs0 {name} -- set Interface {name} '
              f'type=pvrdma options:ip={address} '
              f'other_config:pvrdma-pod=shop/{name} other_config:'
              'pvrdma-allowed-peers=\\"namespace/shop,10.9.0.0/24\\"',
              host=host)
        wait_for('the port', lambda: holder_of(name))
        ctl('sync')
        self.launch('on', host, 'pvrdma-run', '--port', name, '--',
                    PROGRAMS / 'verbs-many', address)

    def delete(self):
        self.kill_guest()
        vsctl('--no-wait del-port ' + self.name, host=self.host)
        wait_for('the removal', lambda: not holder_of(self.name))


class Guest(End):
    """Has a device only where it runs, as under libvirt's hook."""

    program = ['vm-many']

    def __init__(self, name, host, *others):
        super().__init__(name, id_of(host), *others)
        self.start(host)

    def start(self, host):
        self.host, self.device = host, self.start_device(host)
        self.launch(PROGRAMS / self.program[0], *self.program[1:],
                    self.device.socket, self.address)
        self.qemu = Mover(self.ask, self.device.socket, None)

    def start_device(self, host):
        return Vm(str(SANDBOX / host / 'bin/pvrdma-vm'), self.name,
                  self.address, None, host=host)

    def check(self):
        """Pairs check the traffic of a plain guest."""

    def move(self):
        self.qemu.paths[1] = self.device.socket
        self.qemu.move()

    def migrate(self, host):
        source, self.device = self.device.device, self.start_device(host)
        self.host = host
        self.move()
        wait_for('the port', lambda: holder_of(self.name) == id_of(host))
        source.terminate()
        assert not source.wait()


class Database(UsesArray, Guest):
    program = ['vm-nvme', 'multipath']
    check = UsesArray.check_io


class Large(Guest):
    """Has registered all of its sparse RAM, and is connected to itself."""

    def __init__(self, name, host, other, n_gibs):
        self.name, self.host, self.address = name, host, ADDRESS
        ctl(f'--wait=hosts port-add {Database.switch} {name} ip={ADDRESS} '
            f'mac={MAC} host={id_of(host)},{id_of(other)}')
        ctl('--wait=hosts sync')
        self.device = self.start_device(host)
        self.inside = LargeGuest(self.device.socket, n_gibs * GIB)
        self.inside.register_gibs(n_gibs)

    def check(self):
        self.inside.check()

    def move(self):
        self.image = self.inside.move(self.device.socket)
        assert self.image


class Site:
    def __init__(self, is_long, array):
        self.is_long, self.array = is_long, array
        self.prometheus = None  # While alerts are counted.
        self.hosts, self.vms, self.pairs = list(SERVERS), {}, []
        self.blocks = [(page, *block) for page in (
            'cluster', 'upgrading', 'backup', 'maintenance')
            for block in howto_blocks(page + '.rst')]
        self.untyped = {block for *_, block in self.blocks}

        # The packages' tests have systemd, and the doctor's tests a QEMU.
        for name, script in (('ssh', SSH), ('systemctl', SYSTEMCTL),
                             ('qemu-system-x86_64', 'false')):
            (SANDBOX / 'bin' / name).write_text(f'#!/bin/sh\n{script}\n')
            (SANDBOX / 'bin' / name).chmod(0o755)
        for host in *SERVERS, 'h4':
            for name in 'bin', 'openvswitch':
                (SANDBOX / host / name).mkdir()
            with open(SANDBOX / host / 'env', 'a') as file:
                print(f'unset PVRDMA_DB; PATH={SANDBOX}/{host}/bin:$PATH;',
                      f'export OVS_CTL_TIMEOUT={scaled(60)}',
                      f'OVS_LOGDIR={os.getcwd()}/{host}',
                      f'PVRDMA_METRICS_FILE={os.getcwd()}/{host}.prom',
                      file=file)
            install_anew(host, NEW)
        os.environ['PVRDMA_DB'] = ','.join(
            f'unix:{SANDBOX}/{host}/pvrdma-db.sock' for host in SERVERS)

    def read(self, page, pattern):
        """Returns the hosts and the commands of the page's only such block."""
        (text, block), = (found for its, *found in self.blocks
                          if its == page and re.search(pattern, found[1]))
        self.untyped.discard(block)
        place = text.rpartition('On ')[2]
        return PLACES.get(place, [place]), block

    def type(self, page, pattern, *hosts, edits=()):
        """Without 'hosts', the page says where.  Returns all output."""
        named, block = self.read(page, pattern)
        for old, new in edits:
            assert re.search(old, block), (old, block)
            block = re.sub(old, new, block)
        said = ''.join(sh(host, block) for host in hosts or named)
        if self.prometheus:
            self.prometheus.scrape(1, self.hosts)
        return said

    def pass_minutes(self, n):
        self.prometheus.scrape_calm(n, self.hosts)

    @contextlib.contextmanager
    def without_alerts(self):
        self.prometheus = Prometheus()
        self.pass_minutes(FIRST_MINUTES)
        yield
        self.pass_minutes(LONGEST_WAIT_MINUTES)
        self.prometheus.expect()
        self.prometheus = None

    def connect(self, a, b):
        self.pairs += [Pair(a, b, RC, 4096, GAP_MS)
                       for _ in range(10 if self.is_long else 1)]

    def look(self):
        counts = {end: end.counts() for end in
                  {end for pair in self.pairs for end in pair.ends}}
        for pair in self.pairs:
            pair.counts = [counts[end][qp['i']]
                           for end, qp in zip(pair.ends, pair.qps)]
        return {pair: pair.counts for pair in self.pairs}

    def check_traffic(self, has_ended=False):
        def goes_on():
            verdicts = {(str(pair), verdict) for pair in self.look()
                        if (verdict := pair.judge(before.get(pair)))}
            assert all(verdict == 'hangs' for _, verdict in verdicts), verdicts
            return not verdicts

        before = {} if has_ended else self.look()
        wait_for('the traffic', goes_on, pause_s=GAP_MS / 1000)
        if not has_ended:
            for vm in self.vms.values():
                vm.check()

    def check(self):
        self.check_traffic()
        for n in 1, 2, 3:
            for port in 6646, 6647, 6648:
                assert attempt('ovsdb-client', '--timeout=30', 'list-dbs',
                               f'tcp:10.1.0.{n}:{port}').returncode == 1
        for host in self.hosts:
            wait_for('the doctor on ' + host, lambda host=host: not failures(
                on(host, 'pvrdma-ctl', 'doctor', check=False)), 30,
                pause_s=0.5)

    def dump(self):
        for host in self.hosts:
            Path(host + '.txt').write_text(
                on(host, 'pvrdma-ctl', 'doctor', check=False) + ''.join(
                    versions.agent(host, 'pvrdma/' + what)
                    for what in ('show', 'history')))
