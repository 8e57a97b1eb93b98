# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A played guest that uses NVMe gateways, and may move between h1 and h2."""
import importlib
import re
from pathlib import Path

from commands import appctl, ctl, on, wait_for
from machines import fabric

migration = importlib.import_module('vm-migration')
DISK = Path('array.disk')


class GatewayGuest(migration.Traveller):
    def __init__(self, role, *options):
        super().__init__(role, 'h1', 'h2', *options)

    def gateways(self, host=None):
        return migration.state(host or self.host(), self.port).get('gateways',
                                                                   [])

    def gateway_pid(self, host='h1', uplink='fake0'):
        name = next(one['name'] for one in self.gateways(host)
                    if one.get('uplink') == uplink and one['queues'])
        return migration.state(host, name)['sessions'][0]['pid']

    def trace(self, address=fabric.ARRAYS[0]):
        return appctl('pvrdma/trace', self.port, address, host=self.host())

    def doctor(self):
        return on(self.host(), 'pvrdma-ctl', 'doctor', self.port, check=False)

    def metric(self, name):
        return float(re.search(
            rf'^pvrdma_port_{name}{{.*port="{self.port}"}} (.*)',
            appctl('pvrdma/metrics'), re.M)[1])

    def configure(self, settings):
        ctl(f'--wait=hosts port-set dvs0 {self.port} {settings}')

    def wait_failure(self, text):
        wait_for(text, lambda: text in self.gateways()[0].get('failure', ''))

    def end_io(self):
        self.wait_for_io()
        self.run('stop')
        assert self.disk() == DISK.read_bytes()
