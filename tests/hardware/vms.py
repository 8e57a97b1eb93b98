# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM's device on a port of the sandbox: a real pvrdma-vm, with tests/vm-nvme
in place of QEMU and the guest."""
import os
import subprocess

from machines import Failure, wait_for
from vm_nvme import Child


class PlayedVm(Child):
    """A context manager.  'role' is "initiator" or "target"."""

    Failure = Failure

    def __init__(self, sandbox, port, address, role):
        self.sandbox = sandbox
        self.port = port
        self.address = address
        self.role = role
        self.path = os.path.join(sandbox.logs, role)
        self.dump = self.path + '.disk'
        self.device = None

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.kill_guest()
        if self.device:
            self.device.kill()
            self.device.communicate()

    def start(self):
        host, socket = self.port[:2], self.path + '.sock'
        self.sandbox.vsctl(host, 'set Open_vSwitch . '
                           'external_ids:pvrdma-vm-user=%d' % os.getuid())
        with open(self.path + '.log', 'wb') as log:
            self.device = subprocess.Popen(
                self.sandbox.on(host, 'pvrdma-vm', '--port', self.port,
                                '--socket', socket),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for('pvrdma-vm', lambda: ': ready at' in self.log())
        self.launch(self.sandbox.build + '/tests/vm-nvme', self.role, socket,
                    self.address)

    def log(self):
        with open(self.path + '.log', encoding='utf-8',
                  errors='replace') as log:
            return log.read()

    context = log
