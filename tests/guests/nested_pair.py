# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""NVMe and NFS between two stock guests, by their hosts' rdma_rxe.

The server runs inside m1.  The client runs inside m2, and moves to m3."""
import concurrent.futures
import contextlib

import qemu_blocker
from cases import case, on_host, packets, want
from changes import wait_path
from machines import Failure, image, workloads
from nested import DISK, show
from nested_vm import STEP_S, NestedVm, save_guest
from runner import skip_for

ADDRESSES = {'server': '10.8.1.1', 'client': '10.8.1.2'}
N_PAIRS = 3                     # Two for NVMe, and one for NFS.
KIB = 256                       # What a round writes to each of them.

# One guest's clock runs while the other computes, so time-outs are long.
BEFORE_SAVING = (
    f'modprobe nvme_core io_timeout={STEP_S} admin_timeout={STEP_S}; '
    'modprobe brd rd_nr=1 rd_size=4096; '
    'modprobe -a nvme_rdma nvmet_rdma rpcrdma nfsd nfsv4 virtiofs; '
    'mkdir -p /var/lib/nfs/v4recovery /export; mount -t tmpfs x /export; '
    'touch /var/lib/nfs/etab /etc/exports; mount -t nfsd x /proc/fs/nfsd; '
    'mount -t configfs none /sys/kernel/config; '
    'exportfs -o rw,fsid=0,insecure,no_root_squash 10.8.1.0/24:/export; '
    'rpc.mountd -N 3; cd /proc/fs/nfsd; echo -3 >versions; '
    'echo 10 >nfsv4gracetime; echo 3600 >nfsv4leasetime')

# Each round has new data, and compares what it reads back.
ROUNDS = (
    'cd /tmp; : >rounds; { while [ ! -e stop ]; do '
    f'dd if=/dev/urandom of=data bs={KIB}k count=1; '
    f'for to in {DISK} /mnt/data; do '
    'dd if=data of=$to bs=128k oflag=direct conv=notrunc; '
    f'dd if=$to of=back bs=128k count={KIB // 128} iflag=direct; '
    'cmp data back; done; echo >>rounds; done; } >log 2>&1 & echo $! >job')


@contextlib.contextmanager
def ports(bed):
    places = list(zip(bed.machines, ('server', 'client', 'client')))
    for host, port in places:
        if host.name == 'm3':
            host.until(on_host('pvrdma-ctl --wait=hosts port-set dvs0 client '
                               'host=m2,m3'))
        host.run(on_host(
            'ovs-vsctl set Open_vSwitch . external_ids:pvrdma-vm-user=0 -- '
            f'add-port dvs0 {port} -- set Interface {port} type=pvrdma '
            f'options:ip={ADDRESSES[port]} '
            f'options:mac=52:54:00:08:01:0{ADDRESSES[port][-1]}'))
    try:
        yield places
    finally:
        for host, port in places:
            host.run(on_host(f'ovs-vsctl del-port {port} -- remove '
                             'Open_vSwitch . external_ids pvrdma-vm-user'))
        bed.machines[0].run(on_host(
            'pvrdma-ctl --end-traffic port-del dvs0 client'))


def boot(vm):
    address = ADDRESSES[vm.port]
    vm.start(options='--migratable' * (vm.port == 'client'))
    show(vm.run, vm.port,
         f'echo 1 >/sys/bus/pci/rescan; ip address add {address}/24 dev eth0; '
         'ip link set eth0 up; cd /sys/class/infiniband; '
         'until grep -s :ffff: */ports/1/gids/[01]; do sleep 3; done')
    if vm.port == 'server':
        vm.run('cd /proc/fs/nfsd; echo rdma 20049 >portlist; echo 1 >threads')
        workloads.export_disk(vm, 1, workloads.NQN, 'rdma', address)


def connect(client):
    server = ADDRESSES['server']
    show(client.run, 'client',
         f'echo transport=rdma,traddr={server},trsvcid=4420,queue_size=16,'
         f'nqn={workloads.NQN},keep_alive_tmo={STEP_S} >/dev/nvme-fabrics; '
         f'until [ -e {DISK} ]; do sleep 3; done')
    show(client.run, 'client',
         f'mount -t nfs4 -o vers=4.2,proto=rdma,port=20049,timeo={STEP_S}0,'
         f'addr={server},clientaddr={ADDRESSES["client"]} {server}:/ /mnt')


def go_by(client, path):
    """A whole round passes, and the host's adapter has its packets or none."""
    wait_path(client.host, 'server', path, N_PAIRS, STEP_S)
    before = packets(client.host)
    show(client.run, f'client on {client.host.name} by {path}',
         'cd /tmp; n=$(($(wc -l <rounds) + 2)); until [ $(wc -l <rounds) '
         '-ge $n ]; do kill -0 $(cat job) || ! cat log || exit; sleep 1; done')
    n = packets(client.host) - before
    want(n >= 4 * KIB // 4 if path == 'hca' else n == 0, f'{n} packets')


def exercise(bed, server, client, moved):
    def list_pairs():
        return server.host.run(on_host(
            'ovs-appctl pvrdma/show server | grep -o "qp .*(client)"'))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(boot, (server, client)))
    connect(client)
    client.run(ROUNDS)
    go_by(client, 'hca')
    pairs = list_pairs()

    server.host.run('rdma link delete rxe0', STEP_S)
    try:
        go_by(client, 'tcp')
    finally:
        server.host.run('rdma link add rxe0 type rxe netdev eth0')
    wait_path(client.host, 'server', 'hca', N_PAIRS, STEP_S)
    server.reload()
    go_by(client, 'hca')
    skip_for(qemu_blocker.find(bed.options.build))
    client.move_to(moved)
    client.stop()
    go_by(moved, 'hca')

    want(list_pairs() == pairs, 'the client has connected again')
    sums = moved.run('cd /tmp; touch stop; while kill -0 $(cat job); do '
                     'sleep 1; done 2>/dev/null; md5sum <data').splitlines()
    sums += server.run(f'md5sum </export/data; dd if=/dev/ram0 bs={KIB}k '
                       'count=1 iflag=direct status=none | md5sum').split('\n')
    want(sums == sums[:1] * 3, f'the data differ: {sums}')


@case('nested-pair', 'stock guests: NVMe and NFS by HCAs, through changes', 3,
      memory_mb=1024, after='third')
def test_nested_pair(bed):
    what = image.for_guests()
    what.kvm = False
    saved = bed.directory / 'pair.saved'
    if not saved.exists():
        save_guest(what, BEFORE_SAVING, saved)
    with ports(bed) as places:
        vms = [NestedVm(host, port, what, saved) for host, port in places]
        try:
            exercise(bed, *vms)
        except Failure as failure:
            raise Failure('\n'.join([str(failure), *(
                vm.last_words() for vm in vms)])) from None
        finally:
            for vm in vms:
                vm.stop()
