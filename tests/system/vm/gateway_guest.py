# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A played guest that uses NVMe gateways, and may move between h1 and h2."""
import contextlib
import importlib
import json
import re
from pathlib import Path

import nvme_array
from commands import appctl, ctl, on, try_ctl, wait_for
from machines import fabric
from vm_nvme import fields

migration = importlib.import_module('vm-migration')
DISK = Path('array.disk')
STOP_MS = 6000                  # For the stop of all queues of a path.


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

    def await_agent(self):
        """A device that has yet to find a new agent refuses to migrate."""
        wait_for("the device's session", lambda: self.metric('sessions'))

    def metric(self, name):
        return float(re.search(
            rf'^pvrdma_port_{name}{{.*port="{self.port}"}} (.*)',
            appctl('pvrdma/metrics'), re.M)[1])

    def configure(self, settings):
        ctl(f'--wait=hosts --end-traffic port-set dvs0 {self.port} '
            + settings)

    def wait_failure(self, text):
        wait_for(text, lambda: text in self.gateways()[0].get('failure', ''))

    def end_io(self):
        self.wait_for_io()
        self.run('stop')
        assert self.disk() == DISK.read_bytes()


class MultipathGuest(GatewayGuest):
    def __init__(self, *paths, options=(), rate='100M'):
        """Each of 'paths' has the words for the guest's command "add".  The
        'rate' spares the processors."""
        super().__init__('multipath', f'max-rate={rate}', *options)
        for words in paths:
            self.run('add to=' + words)

    def start_io(self):
        self.run('io n=8 size=131072')
        self.run('start size=16384 depth=8')

    def status(self):
        return fields(self.run('status'))

    def wait_for_io(self):
        first = self.status()['done']
        wait_for('I/O', lambda: self.status()['done'] > first + 16)

    def expect(self, **wanted):
        with contextlib.suppress(AssertionError):
            wait_for('it', lambda: wanted.items() <= self.status().items())
        self.wait_for_io()
        self.run('status', **wanted)

    def hold_write(self, words='path=0'):
        """Returns when the array has a write, and has yet to fetch it."""
        n = nvme_array.count_events(DISK, 'held')
        self.run('hold ' + words)
        wait_for('the write',
                 lambda: nvme_array.count_events(DISK, 'held') > n)

    def end_io(self):
        super().end_io()
        nvme_array.check_versions(DISK)


def obstacles(host):
    """Returns why 'host' may not go down, or ''."""
    done = try_ctl('--format=json', 'host-ok-to-stop', host)
    assert done.returncode == bool(done.stderr), done
    assert done.returncode or json.loads(done.stdout) is not None
    return done.stderr
