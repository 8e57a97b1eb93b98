# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs the programs of either version in a sandbox, and upgrades daemons."""
import glob
import json
import os
import shlex
import subprocess
from typing import NamedTuple

from commands import appctl, on, vsctl, wait_for
from far import ended


class Version(NamedTuple):
    """The programs of one build tree."""
    name: str
    build: str
    source: str

    def path(self, *parts):
        return os.path.join(self.build, *parts)

    def command(self, host, program, *words):
        """Returns the command that runs a utility on 'host'.

        A 'host' of '' is the sandbox itself: its only host, or the machine of
        its standalone database."""
        return prefix(host) + [
            'env', 'PVRDMA_PKGDATADIR=' + os.path.join(self.source, 'ovsdb'),
            self.path('utilities', program), *words]

    def run(self, host, program, *words):
        return on('', *self.command(host, program, *words))

    def on_port(self, port):
        """Returns the prefix that gives a program this version's library."""
        return self.command(host_of(port), 'pvrdma-run', '--port', port, '--')

    def schema(self):
        with open(os.path.join(self.source, 'ovsdb', 'pvrdma.ovsschema'),
                  encoding='utf-8') as file:
            return json.load(file)


def from_environment(name):
    """Returns the version that tests/release/run has put into 'name'."""
    return Version(*json.loads(os.environ[name]))


def host_of(port):
    """'h1p2' is on 'h1', and 'p2' is on the only host."""
    return port[:2] if port.startswith('h') else ''


def prefix(host):
    return ['on', host] if host else []


def agent(host, *words):
    """Returns the agent's answer, or '' if it gives none."""
    return appctl(*words, host=host, check=False)


def in_rundir(host, *parts):
    return os.path.join(os.environ['PVRDMA_SANDBOX'], host, *parts)


def hosts():
    return map(os.path.basename, glob.glob(in_rundir('h[1-9]')))


def clear_trust():
    """The sandboxes of the releases give each port options:trust=host."""
    for host in hosts():
        for port in vsctl('--bare --columns=name find Interface type=pvrdma',
                          host=host).split():
            vsctl(f'remove Interface {port} options trust', host=host)


def trust_devices():
    """Gives the VMs' devices the rights that the packages' unit does."""
    for host in hosts():
        vsctl(f'set Open_vSwitch . external_ids:pvrdma-vm-user={os.geteuid()}',
              host=host)


def read(path):
    with open(path, 'rb') as file:
        return file.read()


def pid_of(host, daemon):
    return int(read(in_rundir(host, daemon + '.pid')))


def control_of(host, daemon):
    """Returns the target of ovs-appctl for 'daemon'."""
    named = daemon == 'pvrdma-db'
    return in_rundir(host, 'pvrdma-db.ctl') if named else daemon


def stop(host, daemon):
    pid = pid_of(host, daemon)
    on(host, 'ovs-appctl', '-t', control_of(host, daemon), 'exit')
    wait_for('the end of ' + daemon, lambda: ended(pid))


def start(host, daemon, version):
    """Starts 'version' of a daemon with the arguments that it had before."""
    script = read(in_rundir(host, daemon + '.start')).decode()
    words = shlex.split(script, comments=True)[1:-1]     # exec ... "$@"
    if os.path.basename(words[0]) == 'on':
        del words[:2]
    program = os.path.basename(words[0])
    if program == 'pvrdma-cluster':
        command = version.command(host, program, *words[1:])
    elif program == 'ovsdb-server':
        command = prefix(host) + words
    else:
        command = version.command(
            host, os.path.join('..', 'vswitchd-plugin', program), *words[1:])
    with open('%s-%s.out' % (host, daemon), 'ab') as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                   stdout=log, stderr=log)

    def answers():
        assert process.poll() is None, '%s ended at its start' % daemon
        return on(host, 'ovs-appctl', '-t', control_of(host, daemon),
                  'version', check=False)

    wait_for('the start of ' + daemon, answers)


def restart(host, daemon, version):
    stop(host, daemon)
    start(host, daemon, version)


def check_runs(pid, version, name):
    """Checks that process 'pid' has mapped the file 'name' of 'version'."""
    files = {line.split(None, 5)[-1] for line in
             read('/proc/%d/maps' % pid).decode().splitlines()}
    assert any(file.startswith(version.build + '/') and name in file
               for file in files), (version.name, name, files)


def check_agent(host, version):
    check_runs(pid_of(host, 'ovs-pvrdmad'), version, 'ovs-pvrdmad')
