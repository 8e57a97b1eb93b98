# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Linux's NVMe target in a booted guest, as the array of
nvme_array.two_fabrics()."""
import dataclasses

from machines import workloads
from machines.switch import Port
from machines.workloads import NQN, NVMET
from nvme_array import PATHS


@dataclasses.dataclass
class ArrayPort(Port):
    there: tuple = ()
    ip = PATHS[0]

    def on_host(self, *command):
        return [*self.there, *command]


def port_on(there):
    return ArrayPort('array', 4, there=there)


def boot(array):
    array.port.tool('ovs-vsctl', 'set', 'Interface', 'array',
                    f'options:mac="{array.port.mac}"')
    array.start_device()
    array.start_qemu()


def serve(array):
    array.wait_ready()
    workloads.serve_disk(array)
    for n, address in enumerate(PATHS[1:], 2):
        array.run(f'ip address add {address}/24 dev eth0')
        array.wait_until('test $(cat /sys/class/infiniband/*/ports/1/gids/? '
                         f'| grep -c :ffff:) = {n}')
        array.run(f'mkdir {NVMET}/ports/{n}; cd {NVMET}/ports/{n}; '
                  'echo ipv4 >addr_adrfam; echo rdma >addr_trtype; '
                  f'echo {address} >addr_traddr; echo 4420 >addr_trsvcid; '
                  f'ln -s {NVMET}/subsystems/{NQN} subsystems/')
