# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A private switch of two hosts, whose uplinks are both the device.

The hosts are loopback addresses, so they stay in the network namespace that
has the device's GIDs.  Nothing outside the sandbox's directory is changed.
"""
import os
import subprocess

from commands import attempt
from ends import SECONDS
from machines import Failure, wait_for

# Ports in native mode have an address of the device.  These are only names
# between the two ports, and are on no wire.
ADDRESSES = {'h1p1': '198.18.0.1', 'h2p1': '198.18.0.2'}
NATIVE_PORT = 'h1native'


class Sandbox:
    def __init__(self, build, directory):
        self.build = build
        self.dir = os.path.join(directory, 's')
        self.logs = directory
        self.process = None
        self.has_native = False

    def on(self, host, *words):
        return [os.path.join(self.dir, 'bin/on'), host, *words]

    def run(self, host, *words):
        result = attempt(*self.on(host, *words))
        if result.returncode:
            raise Failure('%s: %s' % (' '.join(words), result.stderr.strip()))
        return result.stdout

    def vsctl(self, host, words):
        self.run(host, 'ovs-vsctl', '--timeout=%d' % SECONDS, *words.split())

    def appctl(self, host, *words):
        return self.run(host, 'ovs-appctl', '-t', 'ovs-pvrdmad', *words)

    def history(self):
        return self.appctl('h1', 'pvrdma/history').splitlines()

    def wait_for_hca(self, port, address):
        words = (port[:2], 'pvrdma/trace', port, '::ffff:' + address)
        try:
            wait_for('path', lambda: 'verdict: hca' in self.appctl(*words))
        except Failure as failure:
            raise Failure('%s\n%s' % (failure, self.appctl(*words))) from None

    def start(self, device, uplink_options):
        """The sandbox lasts until its standard input, our pipe, is closed."""
        self.process = subprocess.Popen(
            [os.path.join(self.build, 'utilities/pvrdma-sandbox'), '--hosts=2',
             '--network=loopback', '--ports=p1', '--trust=default',
             '--dir', self.dir, '--log-dir', self.logs,
             '--', 'sh', '-c', 'echo; exec cat'],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            start_new_session=True)
        if not self.process.stdout.readline():
            raise Failure('the sandbox did not start')
        for port, address in ADDRESSES.items():
            self.vsctl(port[:2], (
                'add-port dvs0 up0 -- set Interface up0 type=hca '
                'options:device=%s options:gid-index=%d %s -- set Interface '
                '%s options:hca=trusted options:ip=%s' % (
                    device.name, device.gids[device.address],
                    ' '.join('options:' + word for word in uplink_options),
                    port, address)))
        self.wait_for_hca('h1p1', ADDRESSES['h2p1'])
        self.wait_for_hca('h2p1', ADDRESSES['h1p1'])

    def admit(self, address, endpoint):
        """Lets the port in native mode, at 'address', reach 'endpoint'."""
        if not self.has_native:
            self.vsctl('h1', (
                'add-port dvs0 {0} -- set Interface {0} type=pvrdma '
                'options:ip={1} options:ids=native options:hca=trusted'
                .format(NATIVE_PORT, address)))
            self.has_native = True
        self.run('h1', 'pvrdma-ctl', 'native-add', 'dvs0', endpoint)
        self.wait_for_hca(NATIVE_PORT, endpoint)

    def stop(self):
        if self.process:
            self.process.stdin.close()
            self.process.wait()
            self.process.stdout.close()
