# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests with the kernel's users of RDMA: NVMe and NFS."""
import contextlib

from bed import expect_path
from machines import wait_for, workloads
from runner import case, want


@contextlib.contextmanager
def disk(target, guest, *options):
    workloads.serve_disk(target)
    workloads.connect_disk(guest, target, *options)
    yield
    workloads.disconnect_disk(guest)
    wait_for('the end of the NVMe QPs', lambda: not any(
        qp['type'] == 'RC' for qp in guest.port.qps() + target.port.qps()))


def nvme(target, guest):
    """Blocks of 4 KiB travel in the command, larger ones by RDMA READ."""
    with disk(target, guest):
        workloads.write_and_compare(guest, target, 2)
        workloads.write_and_compare(guest, target, 1, '4k')
        expect_path(guest.port, target.port)
        expect_path(target.port, guest.port)


@case('nvme', 'NVMe over RDMA')
def nvmes(bed):
    for target, guest in bed.pairs():
        nvme(target, guest)


@contextlib.contextmanager
def nfs_server(server):
    server.run('modprobe -a rpcrdma nfsd; mkdir -p /var/lib/nfs/v4recovery '
               '/export; touch /var/lib/nfs/etab /etc/exports; '
               'mount -t tmpfs x /export; mount -t nfsd x /proc/fs/nfsd')
    server.run('exportfs -o rw,fsid=0,insecure,no_root_squash '
               '10.0.0.0/24:/export; rpc.mountd -N 3; cd /proc/fs/nfsd; '
               'echo -3 >versions; echo 10 >nfsv4gracetime; '
               'echo rdma 20049 >portlist; echo 2 >threads')
    yield
    server.run('echo 0 >/proc/fs/nfsd/threads; kill $(pidof rpc.mountd)')


@contextlib.contextmanager
def nfs_data(server, client):
    """Writes and compares a file; the mount stays during the block."""
    client.run('modprobe -a rpcrdma nfsv4; mount -t nfs4 -o vers=4.2,'
               f'proto=rdma,port=20049,addr={server.port.ip},'
               f'clientaddr={client.port.ip} {server.port.ip}:/ /mnt')
    written = client.run(
        'head -c 3000001 /dev/urandom >/tmp/data; cp /tmp/data /mnt/data; '
        'sync; echo 3 >/proc/sys/vm/drop_caches; cmp /tmp/data /mnt/data; '
        'md5sum </tmp/data')
    held = server.run('md5sum </export/data')
    want(written == held, f'wrote {written}, the server has {held}')
    yield
    client.run('umount /mnt')


@case('nfs', 'NFS over RDMA')
def nfs(bed):
    server, *clients = bed.guests('abc')
    with nfs_server(server):
        for client in clients:
            with nfs_data(server, client):
                expect_path(client.port, server.port)
