# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The site: three hosts with our packages, their network, and the array.

It runs in namespaces of its own, which end with the run."""
import contextlib
import os
import signal
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import clone_build
import guest_disk
import hosts
import runner
import stay
import stock
from machines import Failure, Unavailable, image, output, step, wait_for
from released import make_variable
from target import Array

TOOLS = {'mmdebstrap': 'mmdebstrap', 'systemd-container': 'systemd-nspawn',
         'e2fsprogs': 'mke2fs', 'openssh-client': 'ssh', 'git': 'git',
         'postgresql-client': 'psql'}
INSIDE = 'PVRDMA_SITE_INSIDE'
CGROUPS = Path('/sys/fs/cgroup')
UNSHARE = ['unshare', '--mount', '--net', '--pid', '--kill-child',
           '--mount-proc']

HOST_REPORT = '''pvrdma-ctl status; pvrdma-ctl doctor; pvrdma-ctl show
    ovs-appctl -t ovs-pvrdmad pvrdma/history; journalctl -n 300
    tail -n 100 /var/log/libvirt/qemu/* /var/log/openvswitch/*pvrdma*'''
GUEST_REPORT = 'ip address; nvme list-subsys; journalctl -o short-monotonic'


def enter_namespaces():
    """Runs this program anew.  Process 1 is a shell, which reaps orphans."""
    sys.stdout.flush()
    os.environ[INSIDE] = 'yes'
    os.execvp('unshare', [*UNSHARE, 'sh', '-c', '"$@"; exit', 'sh',
                          sys.executable, *sys.argv])


def check_machine():
    if os.geteuid():
        raise Unavailable('only root can make and boot a Debian root')
    if not (runner.SOURCE / '.git').exists():
        raise Unavailable('the packages are built from a clone, and this tree '
                          'has no repository')
    image.require(TOOLS)
    try:
        output(*UNSHARE, 'mount', '-t', 'cgroup2', 'none', CGROUPS)
    except Failure as failure:
        raise Unavailable(f'no namespaces or cgroups: {failure}') from None


class Bed(runner.Bed):
    def __init__(self, options, _chosen):
        check_machine()
        self.options = options
        self.packages = clone_build.find()
        self.host_root = stock.find('host', stock.HOST)
        self.keys = self.host_root / 'root/.ssh'
        self.guest_files = guest_disk.find(self.packages, self.keys)
        array_image = image.for_guests()
        if INSIDE not in os.environ:
            if output('git', 'status', '--porcelain', '--untracked-files=no',
                      '--', ':!tests', cwd=runner.SOURCE):
                print('The packages lack the changes that are not committed.')
            enter_namespaces()

        signal.signal(signal.SIGTERM, signal.default_int_handler)
        self.directory = Path(tempfile.mkdtemp(prefix='pvs', dir='/tmp'))
        self.hosts, self.domains, self.database = {}, {}, None
        with contextlib.ExitStack() as self.stack:
            with step(f'Booting the site in {self.directory}'):
                self.prepare()
                self.boot(array_image)
            self.stack = self.stack.pop_all()

    def prepare(self):
        output('mount', '-t', 'tmpfs', 'none', '/run')
        output('mount', '-t', 'cgroup2', 'none', CGROUPS)
        self.cgroup = CGROUPS / self.directory.name
        self.cgroup.mkdir()
        self.stack.callback(output, 'find', self.cgroup, '-depth', '-type',
                            'd', '-delete')
        for name in 'bin', 'images':
            (self.directory / name).mkdir()
        (self.directory / 'images').chmod(0o777)
        self.stack.callback(output, 'rm', '-r', self.directory / 'images')

        # The helpers of other suites have "on HOST" from the sandbox.
        (self.directory / 'bin/on').write_text(
            '#!/bin/sh\nexec ip netns exec "$@"\n')
        (self.directory / 'bin/on').chmod(0o755)
        build = self.options.build
        os.environ['PATH'] = ':'.join([
            f'{self.directory}/bin', f'{build}/utilities',
            f'{make_variable(build, "OVSBUILDDIR")}/utilities', image.PATH])
        hosts.make_lan()

    def boot(self, array_image):
        def install(host):
            host.wait_booted()
            host.run('cd /opt; apt-get install -y --no-install-recommends '
                     './ovs-pvrdma_*.deb ./pvrdma-run_*.deb')
            return host.run('id -u pvrdma-vm')

        self.array = Array(self, array_image)
        for number in hosts.NUMBERS:
            host = hosts.Host(self, number)
            self.hosts[host.name] = host
            self.stack.callback(host.close)
            host.power_on()
        with ThreadPoolExecutor() as pool:
            uid, = set(pool.map(install, self.hosts.values()))
        self.array.admit_user(uid)
        self.array.set_up()

    def machines(self):
        return {**self.hosts, **self.domains, 'array': self.array}

    def other_host(self, host):
        """Returns the next one that runs."""
        ring = list(self.hosts.values()) * 2
        return next(one for one in ring[host.number:] if one.nspawn)

    def status(self):
        """Returns the exit status and the output of "pvrdma-ctl status"."""
        return self.other_host(self.hosts['h3']).attempt('pvrdma-ctl status')

    def wait_status(self, what, condition):
        """Returns the output for which condition(status, output) held."""
        def holds():
            last[:] = self.status()
            return condition(*last)

        last = []
        try:
            wait_for(what, holds, pause_s=0.5)
        except Failure as failure:
            raise Failure(f'{failure}\n{last}') from None
        return last[1]

    @contextlib.contextmanager
    def without_faults(self):
        """The status must be good throughout the block."""
        def watch():
            while not has_ended.wait(1):
                status, text = self.status()
                runner.want(not status, f'the status has a fault:\n{text}')

        has_ended = threading.Event()
        with ThreadPoolExecutor() as pool:
            watcher = pool.submit(watch)
            try:
                yield
            finally:
                has_ended.set()
            watcher.result()

    def after_failure(self, label):
        for machines, script in ((self.hosts, HOST_REPORT),
                                 (self.domains, GUEST_REPORT)):
            for machine in machines.values():
                with contextlib.suppress(Failure):
                    machine.path(label).write_text(
                        machine.attempt(script, 30)[1])
        return f'See {self.directory}/*.{label} and *.commands.'

    def close(self):
        with self.stack:
            if self.options.stay:
                stay.serve(self)
