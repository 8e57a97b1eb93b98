# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Path roce on the kernel's datapath, within one machine:

    played VM - tap, tag=10 - dvs0 - trunk0 - far0.10 - rdma_rxe, nvmet-rdma
"""
import contextlib
import json

import nvmet
from cases import case, on_host, want, want_in
from played import DISK_SIZE, Played
from storage import fill, verify

ARRAY, ARRAY_MAC = '10.7.0.50', '52:54:00:00:00:32'     # See vm-kernel.c.
LISTENER = nvmet.PORT + '0'


@contextlib.contextmanager
def array_on_vlan(host, options):
    """A veth would pass batches on whole, which no NIC does."""
    nvmet.start(host)
    nvmet.set_listening(host, False)
    host.run(on_host(f"""set -e; modprobe -a tun veth 8021q
        ip link add trunk0 up type veth peer far0 address {ARRAY_MAC}
        ip link set far0 up; ip link set trunk0 gso_max_size 1500
        ip link add link far0 name far0.10 up type vlan id 10
        ip address add {ARRAY}/24 dev far0.10
        rdma link add rxefar type rxe netdev far0
        mkdir {LISTENER}; cd {LISTENER}
        echo rdma >addr_trtype; echo ipv4 >addr_adrfam
        echo {ARRAY} >addr_traddr; echo {nvmet.SERVICE} >addr_trsvcid
        ln -s {nvmet.SUBSYSTEM} subsystems/
        ovs-vsctl add-port dvs0 trunk0 -- add-port dvs0 roce0 \
            -- set Interface roce0 type=roce {options}
        pvrdma-ctl native-add dvs0 {ARRAY} 10"""))
    try:
        yield
    finally:
        host.run(on_host(f"""set -e
            pvrdma-ctl --end-traffic native-del dvs0 {ARRAY} 10
            ovs-vsctl del-port trunk0 -- del-port roce0
            rm {LISTENER}/subsystems/*; rmdir {LISTENER}
            rdma link delete rxefar; ip link delete trunk0"""))


def use_array(bed, options=''):
    """Returns the summary of a capture, and the port's state."""
    host = bed.machines[0]
    with array_on_vlan(host, options), \
            Played(bed, host, 'initiator', '10.7.0.1') as vm:
        host.until(on_host('ovs-appctl pvrdma/channels | grep " roce "'))
        host.run(on_host(
            f'ovs-vsctl set Port {vm.port} tag=10 && ovs-vsctl '
            'wait-until Port $(ls /sys/class/net | grep ^pvr) '
            'tag=10'))
        vm.boot()
        host.until(on_host('ovs-appctl fdb/show dvs0 | grep "  10  $(ovs-vsctl'
                           f' get Interface {vm.port} mac_in_use | xargs)"'))
        vm(f'connect to={ARRAY} nqn={nvmet.NQN}')
        capture = host.start(f'python3 {bed.here}/roce_capture.py far0 '
                             f'{vm.address} /run/capturing', 600)
        host.until('test -e /run/capturing')
        fill(vm)
        verify(vm)
        flows = host.run(on_host('ovs-appctl dpctl/dump-flows '
                                 'system@ovs-system'))
        want_in('push_vlan(vid=10', flows)
        want(vm.disk_hash() == host.run(
            f'dd if={nvmet.DISK} bs={DISK_SIZE} count=1 iflag=direct '
            'status=none | md5sum'), 'the array holds other data')
        vm('disconnect')
        host.run('rm /run/capturing')
        seen = json.loads(capture.wait(600))
        want(seen['packets'] >= DISK_SIZE // 1024 and not seen['wrong'], seen)
        bed.notes.append(str(seen))
        return seen, host.run(on_host(f'ovs-appctl pvrdma/show {vm.port}'))


@case('roce-vlan', "path roce on a VLAN of the kernel's datapath", 2,
      after='uplinks')
def test_vlan(bed):
    seen, _ = use_array(bed)
    want(seen['tags'] == [10] and not seen['last_id'], seen)


@case('roce-offload', "batches with a priority on the kernel's datapath", 2,
      after='uplinks')
def test_offload(bed):
    seen, state = use_array(bed, 'options:offload=on options:service-level=3')
    want(seen['tags'] == [3 << 13 | 10], seen)
    if bed.options.kernel == '6.1':
        want_in('the kernel refuses batches', state)
    else:
        want(seen['last_id'] > 1, seen)
