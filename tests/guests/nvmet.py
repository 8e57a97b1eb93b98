# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A storage array: the kernel's nvmet-rdma on a machine with rdma_rxe."""
from cases import make_rxe

NQN = 'nqn.2026-01.org.example:array'
SERVICE = 4420
DISK = '/dev/ram0'              # Namespace 1, in blocks of 512 bytes.
DISK_MB = 16

SUBSYSTEM = '/sys/kernel/config/nvmet/subsystems/' + NQN
PORT = '/sys/kernel/config/nvmet/ports/1'


def start(machine):
    """Makes 'machine' an array that listens on its address, unless it is."""
    if 'rxe0' not in machine.run('ls /sys/class/infiniband 2>&1 || true'):
        make_rxe(machine)
    machine.run('''set -e; test ! -e {port} || exit 0
        modprobe brd rd_nr=1 rd_size={kb}
        modprobe nvmet_rdma
        mount -t configfs none /sys/kernel/config
        mkdir {subsystem} {subsystem}/namespaces/1 {port}
        cd {subsystem}
        echo 1 >attr_allow_any_host
        echo -n {disk} >namespaces/1/device_path
        echo 1 >namespaces/1/enable
        cd {port}
        echo rdma >addr_trtype
        echo ipv4 >addr_adrfam
        echo {address} >addr_traddr
        echo {service} >addr_trsvcid'''.format(
            port=PORT, subsystem=SUBSYSTEM, kb=DISK_MB << 10, disk=DISK,
            address=machine.address, service=SERVICE))
    set_listening(machine, True)


def set_listening(machine, listening):
    """An array that stops listening also disconnects its initiators."""
    link = '%s/subsystems/%s' % (PORT, NQN)
    machine.run('test -e %s || ln -s %s %s' % (link, SUBSYSTEM, link)
                if listening else 'rm -f ' + link)
