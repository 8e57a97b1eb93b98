# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests with the kernel's users of RDMA: NVMe and NFS."""
import contextlib

from bed import expect_path
from machines import wait_for, workloads
from machines.workloads import DISK
from runner import LONG, case, want


@contextlib.contextmanager
def disk(target, guest):
    workloads.serve_disk(target)
    workloads.connect_disk(guest, target)
    yield
    workloads.disconnect_disk(guest)
    wait_for('the end of the NVMe QPs', lambda: not any(
        qp['type'] == 'RC' for qp in guest.port.qps() + target.port.qps()))


def nvme(target, guest):
    """Blocks of 4 KiB travel in the command, larger ones by RDMA READ."""
    with disk(target, guest):
        workloads.write_and_compare(guest, target, 8)
        workloads.write_and_compare(guest, target, 1, '4k')
        expect_path(guest.port, target.port)
        expect_path(target.port, guest.port)


@case('nvme', 'NVMe over RDMA')
def nvmes(bed):
    for target, guest in bed.pairs():
        nvme(target, guest)


class Traffic:
    """Rounds in which a guest writes new data to DISK and compares what it
    reads back."""

    def __init__(self, target, guest):
        self.target = target
        self.guest = guest
        guest.run('rm -f /tmp/stop; : >/tmp/rounds')
        self.job = guest.start(
            'while test ! -e /tmp/stop; do '
            'head -c 1048576 /dev/urandom >/tmp/data; '
            'for i in 0 1 2 3; do '
            f'dd if=/tmp/data of={DISK} bs=64k seek=$((i * 16)) oflag=direct '
            'status=none; done; for i in 0 1 2 3; do '
            f'dd if={DISK} of=/tmp/back bs=64k skip=$((i * 16)) count=16 '
            'iflag=direct status=none; cmp /tmp/data /tmp/back; done; '
            'echo >>/tmp/rounds; done')
        self.wait_rounds(1)

    def n_rounds(self):
        if not self.job.is_running():
            want(False, f'the traffic has ended: {self.job.result()}')
        return int(self.guest.run('wc -l </tmp/rounds'))

    def wait_rounds(self, n):
        goal = self.n_rounds() + n
        wait_for('NVMe traffic', lambda: self.n_rounds() >= goal)

    def finish(self):
        """Lets the round in progress and one more end, and compares the last
        with what the target holds."""
        self.wait_rounds(1)
        self.guest.run('touch /tmp/stop')
        self.job.wait()
        written = self.guest.run(
            'for i in 0 1 2 3; do cat /tmp/data; done | md5sum')
        held = workloads.checksum(self.target, '/dev/ram0', 4)
        want(written.startswith(held), f'wrote {written}, disk has {held}')


@case('nfs', 'NFS over RDMA', LONG)
def nfs(bed):
    server, *clients = bed.guests('abc')
    server.run('modprobe -a rpcrdma nfsd; mkdir -p /var/lib/nfs/v4recovery '
               '/export; touch /var/lib/nfs/etab /etc/exports; '
               'mount -t tmpfs x /export; mount -t nfsd x /proc/fs/nfsd')
    server.run('exportfs -o rw,fsid=0,insecure,no_root_squash '
               '10.0.0.0/24:/export; rpc.mountd -N 3; cd /proc/fs/nfsd; '
               'echo -3 >versions; echo 10 >nfsv4gracetime; '
               'echo rdma 20049 >portlist; echo 2 >threads')
    for client in clients:
        client.run('modprobe -a rpcrdma nfsv4; mount -t nfs4 -o vers=4.2,'
                   f'proto=rdma,port=20049,addr={server.port.ip},'
                   f'clientaddr={client.port.ip} {server.port.ip}:/ /mnt')
        written = client.run(
            'head -c 8000001 /dev/urandom >/tmp/data; cp /tmp/data /mnt/data; '
            'sync; echo 3 >/proc/sys/vm/drop_caches; cmp /tmp/data /mnt/data; '
            'md5sum </tmp/data')
        held = server.run('md5sum </export/data')
        want(written == held, f'wrote {written}, the server has {held}')
        expect_path(client.port, server.port)
        client.run('umount /mnt')
    server.run('echo 0 >/proc/fs/nfsd/threads; kill $(pidof rpc.mountd)')
