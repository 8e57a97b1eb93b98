#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Inside a booted machine: our daemons, which make it a host of the switch.

usage: host.py BUILD NAME ADDRESS DATABASE-ADDRESS PORT...

Runs ovsdb-server, ovs-vswitchd with the kernel's datapath and ovs-pvrdmad,
and on the machine with DATABASE-ADDRESS the cluster's database, until it is
killed.  /run/pv/env is then what commands have to read, and /run/pv/ready is
there when they can.
"""
import importlib.machinery
import importlib.util
import os
import shlex
import signal
import socket
import sys
import time

DIR = '/run/pv'
DATABASE_PORT = 6646
sys.dont_write_bytecode = True


def load_sandbox(build):
    """The program pvrdma-sandbox, as a module: it knows where things are."""
    path = os.path.join(build, 'utilities/pvrdma-sandbox')
    loader = importlib.machinery.SourceFileLoader('pvrdma_sandbox', path)
    module = importlib.util.module_from_spec(
        importlib.util.spec_from_loader('pvrdma_sandbox', loader))
    loader.exec_module(module)
    return module


def just_booted():
    """Returns words that give a command the clock of a real host's first
    second, however long this machine has taken to boot."""
    return ['unshare', '--time', f'--monotonic={-int(time.monotonic())}']


class Host:
    def __init__(self, sandbox, name, address, database):
        self.sandbox = sandbox
        self.switch = sandbox.switch
        self.daemons = sandbox.processes.Daemons()
        self.places = sandbox.find_places()
        self.name = name
        self.address = address
        self.database = database
        os.makedirs(DIR)
        self.switch.make_bin(DIR + '/bin', self.places)
        self.env = self.switch.base_environment(DIR, DIR, DIR + '/bin',
                                                self.places)
        self.env['PVRDMA_DB'] = 'tcp:%s:%d' % (database, DATABASE_PORT)
        self.env['PVRDMA_LEAVE_MS'] = '45000'   # Emulation is slow.
        self.host = self.switch.Switch(self.daemons, self.places, '', DIR,
                                       DIR, self.env)

    def write_env(self):
        with open(DIR + '/env', 'w', encoding='utf-8') as out:
            for name in sorted(self.env):
                if name.startswith(('OVS_', 'PVRDMA_')) or name == 'PATH':
                    out.write('export %s=%s\n'
                              % (name, shlex.quote(self.env[name])))

    def start_cluster_database(self):
        stock = self.sandbox.processes.stock
        path = DIR + '/pvrdma.db'
        control = DIR + '/pvrdma-db.sock'
        self.host.tool(stock('ovsdb-tool'), 'create', path, os.path.join(
            self.places.pkgdata, 'pvrdma.ovsschema'))
        self.host.start('pvrdma-db', [
            stock('ovsdb-server'), path, '--remote=punix:' + control,
            '--remote=db:Pvrdma,Global,connections',
            '--unixctl=%s/pvrdma-db.ctl' % DIR])
        self.daemons.wait_until(
            lambda: self.sandbox.processes.connects(
                control, socket.SOCK_STREAM), control)
        self.host.tool('pvrdma-ctl', '--db=unix:' + control, 'init',
                       'ptcp:%d:%s' % (DATABASE_PORT, self.address))

    def start(self, ports):
        remote = 'unix:%s/db.sock' % DIR
        if self.address == self.database:
            self.start_cluster_database()
        self.host.start_database()
        self.host.tool(
            'ovs-vsctl', '--no-wait', 'set', 'Open_vSwitch', '.',
            'external_ids:system-id=' + self.name,
            'external_ids:hostname=' + self.name,
            'external_ids:pvrdma-encap-ip=' + self.address,
            'external_ids:pvrdma-remote="%s"' % self.env['PVRDMA_DB'])
        self.host.start('ovs-vswitchd', [
            *just_booted(), self.places.daemon('ovs-vswitchd'), remote])
        self.host.start('ovs-pvrdmad',
                        [self.places.daemon('ovs-pvrdmad'), remote])
        command = ['ovs-vsctl', 'add-br', 'dvs0']
        for port in ports:
            command += ['--', 'add-port', 'dvs0', port, '--', 'set',
                        'Interface', port, 'type=pvrdma']
        self.host.tool(*command)
        for port in ports:
            path = self.host.port_socket(port)
            self.daemons.wait_until(
                lambda path=path: self.sandbox.processes.connects(
                    path, socket.SOCK_SEQPACKET), path)


def main():
    build, name, address, database, *ports = sys.argv[1:]
    sandbox = load_sandbox(build)
    host = Host(sandbox, name, address, database)
    host.start(ports)
    host.write_env()
    with open(DIR + '/ready', 'w', encoding='ascii'):
        pass
    signal.pause()


if __name__ == '__main__':
    main()
