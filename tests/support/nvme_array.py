# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The driver of nvme-array, on the network of machines.fabric."""
import os
import subprocess


class Array:
    def __init__(self, there):
        self.there, self.process = there, None

    def start(self, *disk):
        self.kill()
        self.process = subprocess.Popen(
            [*self.there, 'pvrdma-run', '--port=array',
             os.environ['PVRDMA_PROGDIR'] + '/nvme-array', '0.0.0.0', *disk],
            stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == b'listening\n'

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
