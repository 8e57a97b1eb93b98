# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Several hosts in one sandbox.

Each host is a network namespace, held by a sleeping process, with one end of
a veth pair; the other end is on a bridge in the sandbox's own namespace, the
fabric.  Where namespaces are not to be had the hosts are addresses of the
loopback device; then there are no links that could be cut.
"""
import os
import random
import shlex
import socket
import sys
import uuid
from pathlib import Path

import database
import device
from processes import Error, in_new_host, run_tool
from switch import BRIDGE, Switch, base_environment

FABRIC_BRIDGE = 'br0'
ETHERNET_BRIDGE = 'br1'
ETHERNET_MTU = '4200'           # Enough for a path MTU of 4096.
HOST_TOOLS = ('on', 'link-cut', 'link-restore', 'link-slow', 'host-kill')
MAX_HOSTS = 250


def free_loopback_net():
    """Returns the first three bytes of addresses that nobody uses, so that
    sandboxes do not meet."""
    while True:
        net = '127.%d.%d.' % (random.randrange(1, 255), random.randrange(256))
        with socket.socket() as probe:
            try:
                probe.bind((net + '254', database.CLIENT_PORT))
                return net
            except OSError:
                continue


class Hosts:
    """The hosts of a sandbox, h1, h2, ..., and their database."""

    def __init__(self, sandbox, options, namespaces):
        self.sandbox = sandbox
        self.options = options
        self.namespaces = namespaces    # Or are they loopback addresses?
        self.net = '10.1.0.' if namespaces else free_loopback_net()
        self.hosts = []                 # Switches.
        self.networks = {}              # Inodes of their namespaces, and
                                        # where these are.
        self.database = database.Database(self)
        self.env = None                 # For COMMAND.

    def address(self, number):
        return '%s%d' % (self.net, number)

    # --- The network ---

    def ip(self, *words, namespace=None):
        run_tool(('ip',) + words, self.env, namespace)

    def add_network(self, namespace):
        self.networks[os.stat(namespace).st_ino] = namespace

    def make_fabric(self):
        with open(os.path.join(self.sandbox.dir, 'fabric'), 'w',
                  encoding='ascii') as out:
            out.write('%d\n' % os.getpid() if self.namespaces else '')
        if not self.namespaces:
            return
        self.add_network('/proc/self/ns/net')
        self.ip('link', 'set', 'lo', 'up')
        self.ip('link', 'add', FABRIC_BRIDGE, 'type', 'bridge',
                'mcast_snooping', '0')
        self.ip('addr', 'add', self.address(254) + '/24', 'dev',
                FABRIC_BRIDGE)
        self.ip('addr', 'add', 'fd00:1::fe/64', 'dev', FABRIC_BRIDGE,
                'nodad')
        self.ip('link', 'set', FABRIC_BRIDGE, 'up')

    def make_namespace(self, host, number):
        """Gives a host its namespace and its link."""
        pid = self.sandbox.daemons.start(
            host.name + '/namespace', ['sleep', 'infinity'], self.env,
            os.devnull, in_new_host(host.name))
        namespace = '/proc/%d/ns/net' % pid
        self.ip('link', 'add', 'v-' + host.name, 'type', 'veth', 'peer',
                'name', 'eth0', 'netns', str(pid))
        self.ip('link', 'set', 'v-' + host.name, 'master', FABRIC_BRIDGE,
                'up')
        for words in (('link', 'set', 'lo', 'up'),
                      ('addr', 'add', self.address(number) + '/24', 'dev',
                       'eth0'),
                      ('addr', 'add', 'fd00:1::%x/64' % number, 'dev', 'eth0',
                       'nodad'),
                      ('link', 'set', 'eth0', 'up'),
                      ('route', 'add', 'default', 'via', self.address(254))):
            self.ip(*words, namespace=namespace)
        host.namespace = namespace
        self.add_network(namespace)
        return pid

    def make_ethernet(self):
        """Joins the hosts' bridges, each by a device eth1."""
        self.ip('link', 'add', ETHERNET_BRIDGE, 'up', 'type', 'bridge',
                'mcast_snooping', '0')
        for host in self.hosts:
            self.ip('link', 'add', 'e-' + host.name, 'mtu', ETHERNET_MTU,
                    'master', ETHERNET_BRIDGE, 'up', 'type', 'veth', 'peer',
                    'name', 'eth1', 'mtu', ETHERNET_MTU, 'netns',
                    host.namespace)
            self.ip('link', 'set', 'eth1', 'up', namespace=host.namespace)
            host.tool('ovs-vsctl', 'add-port', BRIDGE, 'eth1')

    def name_hosts(self) -> None:
        """Adds the hosts to /etc/hosts of the sandbox's mount namespace."""
        theirs, ours = Path('/etc/hosts'), Path(self.sandbox.dir, 'hosts')
        lines = ''.join(f'{self.address(i + 1)} {host.name}\n'
                        for i, host in enumerate(self.hosts))
        try:
            ours.write_bytes(lines.encode() + theirs.read_bytes())
            ours.chmod(0o644)
            device.mount(str(ours), theirs, flags=device.MS_BIND)
        except OSError as error:
            print(f'pvrdma-sandbox: {theirs}: {error.strerror}; name the '
                  'hosts by their addresses', file=sys.stderr)

    def wrap_run(self) -> None:
        """A launcher such as mpiexec copies its own host's environment to the
        ranks of other hosts.  So pvrdma-run goes by the host's name."""
        link = Path(self.sandbox.bindir, 'pvrdma-run')
        if not link.is_symlink():       # The VMs' demos do not build it.
            return
        program = shlex.quote(str(link.readlink()))
        env = shlex.quote(self.sandbox.dir) + '/$pvrdma_host/env'
        link.unlink()
        device.add_command(self.env, link.name, f"""\
read -r pvrdma_host </proc/sys/kernel/hostname
test "$pvrdma_host" = "$PVRDMA_HOST" || test ! -f {env} ||
    eval "$(grep -E '^export (OVS_|PVRDMA_(ADDRESS|HOST|RUNDIR)=)' {env})"
exec {program} "$@\"""")

    # --- Hosts ---

    def make_host(self, number):
        name = 'h%d' % number
        directory = os.path.join(self.sandbox.dir, name)
        os.mkdir(directory, mode=0o700)
        env = base_environment(directory, self.sandbox.logs,
                               self.sandbox.bindir, self.sandbox.places)
        env['PVRDMA_SANDBOX'] = self.sandbox.dir
        env['PVRDMA_HOST'] = name
        if self.options.ethernet:
            env['PVRDMA_PACKET_BUFFER'] = str(4 << 20)
        env['PVRDMA_ADDRESS'] = self.address(number)
        env['PVRDMA_DB'] = self.database.admin_remote()
        host = Switch(self.sandbox.daemons, self.sandbox.places, name,
                      directory, self.sandbox.logs, env)
        host.enter = '%s %s ' % (
            shlex.quote(os.path.join(self.sandbox.bindir, 'on')), name)
        pid = self.make_namespace(host, number) if self.namespaces else ''
        with open(os.path.join(directory, 'netns'), 'w',
                  encoding='ascii') as out:
            out.write('%s\n' % pid if pid else '')
        with open(os.path.join(directory, 'env'), 'w',
                  encoding='utf-8') as out:
            for variable in sorted(env):
                if variable.startswith(('OVS_', 'PVRDMA_')) \
                        or variable == 'PATH':
                    out.write('export %s=%s\n'
                              % (variable, shlex.quote(env[variable])))
            out.write('unset LD_PRELOAD PVRDMA_PORTS\n')
        self.hosts.append(host)

    def configure_host(self, host):
        system_id = uuid.uuid4() if self.options.as_packaged else host.name
        ids = ['external_ids:system-id=%s' % system_id,
               'external_ids:hostname=' + host.name,
               'external_ids:pvrdma-encap-ip=' + host.env['PVRDMA_ADDRESS'],
               'external_ids:pvrdma-remote="%s"' % self.database.remote()]
        if self.options.ethernet:
            host.datapath = 'netdev'
        if self.options.ethernet or self.options.trust == 'vm-user':
            ids.append('external_ids:pvrdma-vm-user=%d' % os.geteuid())
        if self.options.bare and not self.options.as_packaged:
            ids.append('external_ids:pvrdma-allow-options=trust')
        host.tool('ovs-vsctl', '--no-wait', 'set', 'Open_vSwitch', '.', *ids)
        if self.options.ssl:
            host.tool('ovs-vsctl', '--no-wait', 'set-ssl',
                      *self.database.keys(host.name))

    def start(self):
        sandbox = self.sandbox
        self.env = base_environment(sandbox.dir, sandbox.logs,
                                    sandbox.bindir, sandbox.places)
        self.env['PVRDMA_SANDBOX'] = sandbox.dir
        self.env['PVRDMA_DB'] = self.database.admin_remote()
        for name in HOST_TOOLS:
            os.symlink(sandbox.host_tool, os.path.join(sandbox.bindir, name))
        if self.options.ethernet \
                and not os.access('/dev/net/tun', os.R_OK | os.W_OK):
            raise Error('/dev/net/tun: no access; load the module tun, or '
                        'give the container that device')
        self.make_fabric()
        for number in range(1, self.options.hosts + 1):
            self.make_host(number)
        if self.namespaces:
            self.name_hosts()
            self.wrap_run()
        self.database.start()
        for host in self.hosts:
            host.start_database()
            self.configure_host(host)
            host.start_switch(is_stock=self.options.as_packaged)
        settings = ['options:trust=host'] * (self.options.trust == 'host')
        for host in [] if self.options.bare else self.hosts:
            host.add_ports({host.name + port: settings
                            for port in self.options.ports})
        if self.options.ethernet:
            self.make_ethernet()
        self.wait_for_hosts()

    def wait_for_hosts(self):
        """Until each host is known in the database with its ports."""
        n = self.options.hosts
        expected = (n, n * len(self.options.ports))

        def all_known():
            rows = [run_tool(['pvrdma-ctl', '--bare', '--columns=_uuid',
                              'list', table], self.env).split()
                    for table in ('Host', 'Port_Binding')]
            return tuple(len(row) for row in rows) == expected

        self.sandbox.daemons.wait_until(all_known, 'rows of all hosts')

    def describe(self):
        return '%d hosts %s, h1 to h%d' % (
            self.options.hosts,
            'without a switch' if self.options.bare else 'of switch dvs0',
            self.options.hosts)
