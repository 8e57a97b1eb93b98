# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""One host of a sandbox: ovsdb-server, ovs-vswitchd and ovs-pvrdmad with a
run directory of their own, and a bridge with pvrdma ports."""
import os
import shutil
import socket

from processes import Error, START_TIMEOUT_S, connects, entering, run_tool
from processes import stock

BRIDGE = 'dvs0'
SOCKET_PATH_MAX = 107           # sizeof sun_path, less the final null.
PROGRAMS = ('pvrdma-run', 'pvrdma-ctl', 'pvrdma-bench', 'pvrdma-sandbox',
            'pvrdma-cluster', 'pvrdma-vm')


class Places:
    """Where the programs are: in a build tree, or installed."""

    def __init__(self, utilities, daemons, schema, pkgdata,
                 stock_switch='/usr/lib/openvswitch-switch/ovs-vswitchd'):
        self.utilities = utilities      # Files, by their plain names.
        self.daemons = daemons          # Directories.
        self.schema = schema            # Open vSwitch's own.
        self.pkgdata = pkgdata          # Has our schema.
        self.stock_switch = stock_switch    # Where to look for it first.

    def find_stock_switch(self) -> str:
        for path in self.stock_switch, '/usr/sbin/ovs-vswitchd':
            if os.access(path, os.X_OK):
                return path
        raise Error('the stock ovs-vswitchd is missing: install the package '
                    'openvswitch-switch')

    def daemon(self, name):
        paths = [os.path.join(folder, name) for folder in self.daemons]
        for path in paths:
            if os.access(path, os.X_OK):
                return path
        raise Error('%s is missing: build or install ovs-pvrdma' % paths[0])


def base_environment(directory, logs, bindir, places):
    """What tools and daemons need to find each other in 'directory'."""
    env = dict(os.environ)
    for name in ('RUNDIR', 'DBDIR', 'SYSCONFDIR'):
        env['OVS_' + name] = directory
    env['OVS_LOGDIR'] = logs
    env['PVRDMA_RUNDIR'] = directory
    env['PVRDMA_PKGDATADIR'] = places.pkgdata
    env.setdefault('PVRDMA_QEMU', '')   # The machine's may not be the VMs'.
    path = [bindir]
    path += env.get('PATH', '/usr/bin:/bin').split(':')
    path += [d for d in ('/usr/sbin', '/sbin') if d not in path]
    env['PATH'] = ':'.join(path)
    for name in ('LD_PRELOAD', 'PVRDMA_PORTS', 'PVRDMA_DB', 'PVRDMA_BOARD'):
        env.pop(name, None)
    return env


def make_bin(folder, places):
    """Our programs by their plain names, first in PATH."""
    os.mkdir(folder)
    for path in places.utilities:
        if os.path.exists(path):
            os.symlink(path, os.path.join(folder, os.path.basename(path)))
    if not shutil.which('ovs-vsctl', path=folder + ':'
                        + os.environ.get('PATH', '')):
        raise Error('ovs-vsctl is missing (looked for %s)'
                    % places.utilities[-1])


def check_socket_path(path):
    size = len(os.fsencode(path))
    if size > SOCKET_PATH_MAX:
        raise Error('%s: %d bytes, but a socket path has at most %d; '
                    'choose a shorter --dir' % (path, size, SOCKET_PATH_MAX))


class Switch:
    """A host.  'name' is '' for the only one of a sandbox."""

    def __init__(self, daemons, places, name, directory, logs, env):
        self.daemons = daemons
        self.places = places
        self.name = name
        self.dir = directory
        self.logs = logs
        self.env = env
        self.namespace = None           # File of its network namespace.
        self.enter = ''                 # What leads a shell's command there.
        self.datapath = 'dummy'         # Or 'netdev', with real devices.

    def tool(self, *command):
        return run_tool(command, self.env, self.namespace)

    def log_name(self, name, suffix):
        prefix = self.name + '-' if self.name else ''
        return os.path.join(self.logs, prefix + name + suffix)

    def start(self, name, command):
        """Starts a daemon, and leaves a script '<dir>/<name>.start' that
        starts it again."""
        self.launch(name, command + [
            '--no-chdir', '-vconsole:off',
            '--pidfile=%s/%s.pid' % (self.dir, name),
            '--log-file=' + self.log_name(name, '.log')])

    def launch(self, name, command):
        """The same for a program with other options."""
        script = os.path.join(self.dir, name + '.start')
        with open(script, 'w', encoding='utf-8') as out:
            out.write('#!/bin/sh\nexec %s%s "$@"\n' % (self.enter, ' '.join(
                "'%s'" % word.replace("'", "'\\''") for word in command)))
        os.chmod(script, 0o755)
        full_name = '%s/%s' % (self.name, name) if self.name else name
        self.daemons.start(full_name, command, self.env,
                           self.log_name(name, '.err'),
                           entering(self.namespace))

    def start_database(self):
        database = os.path.join(self.dir, 'conf.db')
        self.tool(stock('ovsdb-tool'), 'create', database,
                  self.places.schema)
        db_socket = os.path.join(self.dir, 'db.sock')
        self.start('ovsdb-server', [stock('ovsdb-server'), database,
                                    '--remote=punix:' + db_socket])
        self.daemons.wait_until(
            lambda: connects(db_socket, socket.SOCK_STREAM), db_socket)
        self.tool('ovs-vsctl', '--no-wait', 'init')

    def start_switch(self, *agent_options, is_stock=False):
        remote = 'unix:' + os.path.join(self.dir, 'db.sock')
        dummy = ['--enable-dummy=override'] * (self.datapath == 'dummy')
        self.start('ovs-vswitchd',
                   [self.places.find_stock_switch() if is_stock
                    else self.places.daemon('ovs-vswitchd'),
                    *dummy, '--disable-system', remote])
        pidfile = os.path.join(self.dir, 'ovs-vswitchd.pid')
        self.daemons.wait_until(lambda: os.path.exists(pidfile), pidfile)
        self.start('ovs-pvrdmad', [self.places.daemon('ovs-pvrdmad'),
                                   *agent_options, remote])

    def port_socket(self, port):
        return os.path.join(self.dir, 'pvrdma', port, 'sock')

    def add_ports(self, ports: dict[str, list[str]]) -> None:
        """Makes the bridge and the ports, each with its settings, and waits
        until they answer."""
        command = ['ovs-vsctl', '--timeout=%d' % START_TIMEOUT_S, 'add-br',
                   BRIDGE, '--', 'set', 'Bridge', BRIDGE,
                   'datapath_type=' + self.datapath]
        for port, settings in ports.items():
            command += ['--', 'add-port', BRIDGE, port, '--', 'set',
                        'Interface', port, 'type=pvrdma', *settings]
        self.tool(*command)
        for port in ports:
            error = self.tool('ovs-vsctl', 'get', 'Interface', port, 'error')
            if error != '[]':
                raise Error('port %s: %s' % (port, error))
            path = self.port_socket(port)
            self.daemons.wait_until(
                lambda path=path: connects(path, socket.SOCK_SEQPACKET), path)
