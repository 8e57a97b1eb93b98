# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""VMs reach the kernel's NVMe target on m3 through a gateway on m1, whose
uplink is rdma_rxe without memory windows."""
import contextlib
import re
import time

import nested
import nested_vm
import nvmet
import storage
from cases import LINK_CUT, case, on_host, want, want_in
from changes import prepare
from libvirt_lab import guests_image
from machines import Failure
from played import Played

FAILURES = r'pvrdma_gateway\|WARN'
SECOND = '10.2.0.203'           # Another address of the array.
GATEWAY = '$(pgrep -nx ovs-pvrdma-nvme)'


@contextlib.contextmanager
def admitted(bed, *more):
    host, _, array = bed.machines
    prepare(bed)
    nvmet.start(array)
    host.run('modprobe rdma_ucm')
    was_admitted = array.address in host.run(on_host('pvrdma-ctl native-list'))
    for address in array.address, *more:
        host.run(on_host('pvrdma-ctl --wait=hosts --may-exist native-add dvs0 '
                         f'{address} protocol=nvme'))
    try:
        yield host, array
    finally:
        for address in array.address, *more:
            host.run(on_host(
                f'pvrdma-ctl --end-traffic native-del dvs0 {address}'))
        if was_admitted:
            host.run(on_host(f'pvrdma-ctl native-add dvs0 {array.address}'))
    host.until('! grep -s "(ovs-pvrdma-nvme) [^Z]" /proc/[0-9]*/stat | grep .')


@contextlib.contextmanager
def connected(bed):
    with admitted(bed) as (host, array), \
            Played(bed, host, 'initiator', '10.8.0.1', windows=False) as guest:
        connect = f'connect to={array.address} nqn={nvmet.NQN}'
        guest.boot()
        guest(connect)
        yield array, guest, connect


@case('gateway', "a VM reaches Linux's NVMe target through a gateway", 3,
      before='third')
def test_gateway(bed):
    with connected(bed) as (array, guest, _):
        host = guest.machine
        n_regions = storage.registrations(host)
        storage.exercise(guest, array)
        storage.compare_disks(array, guest)
        want(storage.registrations(host) == n_regions, 'I/O has registered')

        # The queues to one address share a protection domain.
        qps = re.findall(r'lqpn (\d+) .*pdn (\d+) .*ovs-pvrdma-nvme',
                         host.run('rdma resource show qp'))
        want(len(qps) == 2 and qps[0][1] == qps[1][1], str(qps))
        want_in(f'port {guest.port} qp',
                host.run(on_host('ovs-appctl pvrdma/find-qp ' + qps[0][0])))

        # The time exceeds a tick of rdma_cm.
        switches = f'grep ctxt_switches /proc/{GATEWAY}/task/*/status'
        host.until(f'test "$({switches})" = "$(sleep 3; {switches})"')
        guest('disconnect')
        storage.wait_no_queues(array)


@case('gateway-faults', 'its reloads, and faults of all three ends', 3,
      before='third', warns=f'{FAILURES}|{LINK_CUT}')
def test_gateway_faults(bed):
    with connected(bed) as (array, guest, connect):
        host = guest.machine
        storage.fill(guest)
        storage.start_io(guest)
        for n in range(1, 6):
            started = time.monotonic()
            host.run(f'kill -USR2 $(cat {guest.path}.device)')
            host.until(f'test $(grep -c reloaded {guest.path}.log) = {n}')
            print(f'A reload under I/O: {time.monotonic() - started:.0f} s')
            want(guest.log().count(': reloaded') == n, guest.log())
        guest('stop')
        storage.compare_disks(array, guest)

        for switch in (lambda on: nvmet.set_listening(array, on),
                       lambda on: on or host.run('kill -9 ' + GATEWAY),
                       host.set_link,
                       lambda on: host.run(
                           'rdma link add rxe0 type rxe netdev eth0' if on
                           else 'rdma link delete rxe0')):
            storage.fill(guest)
            storage.start_io(guest)
            switch(False)
            try:
                storage.want_failure(guest, 'disconnected', 'completion',
                                     'nvme')
            finally:
                switch(True)
            storage.reconnect(guest, connect)
            storage.verify(guest)
        storage.start_io(guest)
        host.run(f'kill -9 $(cat {guest.path}.guest)')
        storage.wait_no_queues(array)


@case('gateway-moved', 'a moved VM reaches its gateway by the adapters', 3,
      before='third')
def test_gateway_moved(bed):
    """Both hosts are on m1, since a played guest keeps its RAM."""
    with admitted(bed) as (host, array):
        print(host.run(
            'cd $(mktemp -d) && ulimit -l unlimited && PVRDMA_PROGDIR='
            f'{bed.build}/tests {bed.build}/utilities/pvrdma-sandbox --bare '
            '--hosts 2 --network loopback --trust vm-user -- python3 '
            f'{bed.source}/tests/guests/moved_gateway.py {array.address} '
            + nvmet.NQN, 900))


@contextlib.contextmanager
def second_address(array):
    port = nvmet.PORT[:-1] + '2'
    array.run(f'''set -e; ip address add {SECOND}/24 dev eth0
        until grep -qs :00cb$ /sys/class/infiniband/*/ports/1/gids/?; do
            sleep 1; done
        mkdir {port}; cd {port}; echo rdma >addr_trtype; echo ipv4 >addr_adrfam
        echo {SECOND} >addr_traddr; echo {nvmet.SERVICE} >addr_trsvcid
        ln -s {nvmet.SUBSYSTEM} subsystems/''')
    try:
        yield
    finally:
        array.run(f'rm {port}/subsystems/*; rmdir {port}; '
                  f'ip address del {SECOND}/24 dev eth0')
        nvmet.set_listening(array, True)


def use_both_paths(vm, array):
    def guest(command):
        return nested.show(vm.run, 'guest', command)

    guest(f'echo 1 >/sys/bus/pci/rescan; ip address add {nested.ADDRESS}/24 '
          'dev eth0; ip link set eth0 up; cd /sys/class/infiniband; '
          'until grep -s :ffff: */ports/1/gids/[01]; do sleep 3; done')

    # The array measures the keep-alive time on a clock that the guest lacks.
    words = f'-t rdma -s {nvmet.SERVICE} -q {nvmet.NQN}-vm'
    want_in(nvmet.NQN, guest(f'nvme discover {words} -a {array.address}'))
    for address in array.address, SECOND:
        guest(f'nvme connect {words} -a {address} -n {nvmet.NQN} '
              f'-k {nested_vm.STEP_S} --nr-write-queues=1')
    guest(f'until [ -e {nested.DISK} -a -e /sys/block/nvme0c1n1 ]; do '
          'sleep 3; done; '
          'echo round-robin >$(echo /sys/class/nvme-subsystem/*/iopolicy)')
    shown = vm.host.run(on_host('ovs-appctl pvrdma/show ' + vm.port))
    for address in array.address, SECOND:
        want_in(f'queue 2 to {address} port', shown)
    domains = re.findall(r'pdn (\d+) .*ovs-pvrdma-nvme',
                         vm.host.run('rdma resource show qp'))
    want(len(set(domains)) == 2, f'two addresses have the domains {domains}')
    nested.compare(guest, array, 4, 8)
    nested.compare(guest, array, 1024, 1)

    # The array announces a new namespace by an asynchronous event.
    space = nvmet.SUBSYSTEM + '/namespaces/2'
    array.run(f'truncate -s 1M /run/disk2 && mkdir {space} && cd {space} && '
              'echo 1 >buffered_io && echo -n /run/disk2 >device_path && '
              'echo 1 >enable')
    try:
        guest('until [ -e /dev/nvme0n2 ]; do sleep 3; done')
        nvmet.set_listening(array, False)
        nested.compare(guest, array, 128, 4)
    finally:
        array.run('rmdir ' + space)
    guest('! dmesg | grep -E "BUG:|WARNING:|Oops"')


@case('gateway-stock', 'a stock guest has several queues and two paths', 3,
      memory_mb=1024, before='third', warns=FAILURES)
def test_gateway_stock(bed):
    what, saved = guests_image(), bed.directory / 'nvme-cli.saved'
    nested_vm.save_guest(what, 'modprobe nvme_rdma', saved)
    with admitted(bed, SECOND) as (host, array), second_address(array):
        vm = nested_vm.NestedVm(host, nested.PORT, what, saved)
        host.run(on_host(
            'ovs-vsctl set Open_vSwitch . external_ids:pvrdma-vm-user=0 -- '
            f'add-port dvs0 {vm.port} -- set Interface {vm.port} type=pvrdma '
            f'options:ip={nested.ADDRESS}'))
        try:
            vm.start()
            use_both_paths(vm, array)
        except Failure as failure:
            host.check_alive()
            raise Failure(f'{failure}\n{vm.last_words()}') from None
        finally:
            vm.stop()
            host.run(on_host(f'ovs-vsctl del-port {vm.port} -- remove '
                             'Open_vSwitch . external_ids pvrdma-vm-user'))
