# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The array: Linux's NVMe target in an emulated machine, with four addresses
on two fabrics.  A sandbox's switch stands for the fabrics."""
import os
from pathlib import Path

import hosts
import linux_target
import nvme_array
from machines import workloads
from machines.guest import Guest, Site
from machines.workloads import NQN, NVMET

DISK_MIB = 128
SUBSYSTEM = f'{NVMET}/subsystems/{NQN}'


class Array(Guest):
    def __init__(self, bed, image):
        os.environ.update(PVRDMA_SYSFS=f'{bed.directory}/sysfs',
                          PVRDMA_FABRIC=f'{bed.directory}/fabric')
        self.there = bed.stack.enter_context(nvme_array.two_fabrics([])).there
        self.sockets = Path(os.environ['PVRDMA_FABRIC']).resolve().parent
        super().__init__(
            Site(image, bed.options.build / 'utilities', bed.directory),
            'array', linux_target.port_on(self.there))
        nvme_array.set_addresses(self.there, 'adapter', [
            f'{net}.{n}' for net in nvme_array.NETS for n in hosts.NUMBERS])
        bed.stack.callback(self.stop)
        linux_target.boot(self)

    def admit_user(self, uid):
        """The hosts' gateways reach the fabrics as that user."""
        self.port.tool('ovs-vsctl', 'set', 'Interface', 'adapter',
                       f'options:socket-owner={uid}')

    def set_up(self):
        workloads.DISK_MIB = DISK_MIB
        linux_target.serve(self)

    def withdraw(self):
        """Ends all controllers, and listens no more."""
        self.run(f'rm -f {NVMET}/ports/*/subsystems/*')

    def serve(self, any_host=True):
        self.run(f'echo {int(any_host)} >{SUBSYSTEM}/attr_allow_any_host; '
                 f'for port in {NVMET}/ports/*; do '
                 f'test -e $port/subsystems/{NQN} '
                 f'|| ln -s {SUBSYSTEM} $port/subsystems/; done')
