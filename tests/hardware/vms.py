# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM's device on a port of the sandbox: a real pvrdma-vm, with tests/vm-nvme
in place of QEMU and the guest."""
import os
import re
import select
import subprocess

from ends import SECONDS
from machines import Failure, wait_for


class PlayedVm:
    """A context manager.  'role' is "initiator" or "target"."""

    def __init__(self, sandbox, port, address, role):
        self.sandbox = sandbox
        self.port = port
        self.address = address
        self.role = role
        self.path = os.path.join(sandbox.logs, role)
        self.processes = []

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        for process in reversed(self.processes):
            process.kill()
            process.communicate()

    def start(self):
        host, socket = self.port[:2], self.path + '.sock'
        self.sandbox.vsctl(host, 'set Open_vSwitch . '
                           'external_ids:pvrdma-vm-user=%d' % os.getuid())
        with open(self.path + '.log', 'wb') as log:
            self.processes.append(subprocess.Popen(
                self.sandbox.on(host, 'pvrdma-vm', '--port', self.port,
                                '--socket', socket),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        wait_for('pvrdma-vm', lambda: ': ready at' in self.log())
        self.processes.append(subprocess.Popen(
            [self.sandbox.build + '/tests/vm-nvme', self.role, socket,
             self.address], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            bufsize=0))
        self.read_answer('start')

    def log(self):
        with open(self.path + '.log', encoding='utf-8',
                  errors='replace') as log:
            return log.read()

    def read_answer(self, line):
        output = self.processes[-1].stdout
        answer = (output.readline().decode().strip()
                  if select.select([output], [], [], 3 * SECONDS)[0] else '')
        if not answer or re.search(r'fatal|error=(?!none)|bad=[1-9]', answer):
            raise Failure('vm-nvme %s: %s: %s\n%s' % (
                self.role, line, answer or 'no answer', self.log()))
        return answer

    def run(self, line):
        """Returns the answer to a command of vm-nvme, which must succeed."""
        self.processes[-1].stdin.write(line.encode() + b'\n')
        return self.read_answer(line)

    def disk(self):
        """Returns the target's disk, or what the initiator has written."""
        self.run('dump path=%s.disk' % self.path)
        with open(self.path + '.disk', 'rb') as file:
            return file.read()
