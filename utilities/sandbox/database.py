# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cluster database of a sandbox with several hosts: one server in the
fabric or, with --raft, a cluster of servers on the first hosts; with or
without keys."""
import os
import shlex
import socket

from processes import connects, run_tool, stock
from switch import Switch, base_environment

CLIENT_PORT = 6646


class Database:
    def __init__(self, hosts):
        self.hosts = hosts
        self.ssl = hosts.options.ssl
        self.raft = hosts.options.raft
        self.dir = hosts.sandbox.dir
        self.pki = os.path.join(self.dir, 'pki')

    # --- Where it is ---

    def admin_remote(self):
        """For pvrdma-ctl: whoever may open the socket may do anything."""
        folders = ['h%d' % n for n in range(1, self.raft + 1)] or ['.']
        return ','.join('unix:%s' % os.path.normpath(os.path.join(
            self.dir, folder, 'pvrdma-db.sock')) for folder in folders)

    def remote(self):
        """For agents."""
        return ','.join('%s:%s:%d' % ('ssl' if self.ssl else 'tcp', address,
                                      CLIENT_PORT)
                        for address in self.addresses())

    def addresses(self):
        return [self.hosts.address(n) for n in range(1, self.raft + 1)] \
            or [self.hosts.address(254)]

    # --- Keys ---

    def keys(self, name):
        """Files with the private key and certificate of 'name', and with the
        certificate of the authority that signs them all."""
        return [os.path.join(self.pki, name + '-privkey.pem'),
                os.path.join(self.pki, name + '-cert.pem'),
                os.path.join(self.pki, 'switchca', 'cacert.pem')]

    def key_options(self, name):
        return ['--%s=%s' % pair for pair in
                zip(('private-key', 'certificate', 'ca-cert'),
                    self.keys(name))]

    def make_keys(self):
        """A certificate for each host, whose CN is the host's name, and one
        for the server."""
        pki = [stock('ovs-pki'), '--dir=' + self.pki,
               '--log=%s/pki.log' % self.dir]
        env = dict(self.hosts.env)
        run_tool(pki + ['init'], env)
        names = [host.name for host in self.hosts.hosts]
        for name in names + ([] if self.raft else ['pvrdma-db']):
            # It puts its files where it is called.
            run_tool(['sh', '-c', 'cd "$0" && exec "$@"', self.pki] + pki
                     + ['--unique', 'req+sign', name, 'switch'], env)

    # --- Servers ---

    def start(self):
        if self.ssl:
            self.make_keys()
        if self.raft:
            self.start_cluster()
        else:
            self.start_single()

    def listen(self, address):
        return '%s:%d:%s' % ('pssl' if self.ssl else 'ptcp', CLIENT_PORT,
                             address)

    def start_single(self):
        sandbox = self.hosts.sandbox
        env = base_environment(self.dir, sandbox.logs, sandbox.bindir,
                               sandbox.places)
        server = Switch(sandbox.daemons, sandbox.places, '', self.dir,
                        sandbox.logs, env)
        if self.hosts.namespaces:
            server.enter = '%s fabric ' % shlex.quote(
                os.path.join(sandbox.bindir, 'on'))
        file = os.path.join(self.dir, 'pvrdma.db')
        path = os.path.join(self.dir, 'pvrdma-db.sock')
        server.tool(stock('ovsdb-tool'), 'create', file,
                    os.path.join(sandbox.places.pkgdata, 'pvrdma.ovsschema'))
        command = [stock('ovsdb-server'), file, '--remote=punix:' + path,
                   '--remote=db:Pvrdma,Global,connections',
                   '--unixctl=%s/pvrdma-db.ctl' % self.dir]
        if self.ssl:
            command += self.key_options('pvrdma-db')
        server.start('pvrdma-db', command)
        sandbox.daemons.wait_until(
            lambda: connects(path, socket.SOCK_STREAM), path)
        run_tool(['pvrdma-ctl', 'init', self.listen(self.addresses()[0])],
                 self.hosts.env)

    def start_cluster(self):
        """As an operator would: the same command on each server."""
        members = self.hosts.hosts[:self.raft]
        options = {}
        for host in members:
            options[host] = (self.key_options(host.name) if self.ssl
                             else ['--no-keys'])
            if not self.hosts.namespaces:
                # All are this machine, where one port can be listened on
                # only once.
                address = host.env['PVRDMA_ADDRESS']
                options[host] += ['--local=' + address,
                                  '--client=' + self.listen(address)]
            host.launch('pvrdma-db', [
                os.path.join(self.hosts.sandbox.bindir, 'pvrdma-cluster'),
                '--log-file=' + host.log_name('pvrdma-db', '.log'),
                '--foreground', *options[host], 'start', *self.addresses()])
        for host in members:
            path = os.path.join(host.dir, 'pvrdma-db.sock')
            self.hosts.sandbox.daemons.wait_until(
                lambda path=path: connects(path, socket.SOCK_STREAM), path)
            host.tool('ovsdb-client', '--timeout=30', 'wait', 'unix:' + path,
                      'Pvrdma', 'connected')
        members[0].tool('pvrdma-cluster', *options[members[0]], 'init')
