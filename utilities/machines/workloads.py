# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Stock programs and kernel users of RDMA, run between guests."""
import uuid
from concurrent.futures import ThreadPoolExecutor

from . import Failure, wait_for
from .guest import Guest
from .shell import Job

TCP_PORT = 18515                # Of the ping-pongs and of perftest.
DISK = '/dev/nvme0n1'
DISK_MIB = 32
NVMET = '/sys/kernel/config/nvmet'
NQN = 'nqn.2026-01.org.example:disk'


def start_server(guest: Guest, command: str, listens: str) -> Job:
    """Starts 'command' and waits until the command 'listens' succeeds."""
    job = guest.start(command)
    wait_for(f'"{command}" to listen in {guest.name}',
             lambda: guest.succeeds(f'{listens} || test -s {job.file}.status'))
    if not job.is_running():
        raise Failure(f'{guest.name}: {command} ended:\n{job.result()[1]}')
    return job


def start_pair(server: Guest, client: Guest, command: str) -> tuple[Job, Job]:
    """Starts a program whose two sides meet by TCP.  "{gid}" in 'command'
    stands for the GID index."""
    job = start_server(
        server, command.format(gid=server.gid_index()),
        f'grep -q ":{TCP_PORT:04X} 0*:0000 0A" /proc/net/tcp /proc/net/tcp6')
    return job, client.start(
        f'{command.format(gid=client.gid_index())} {server.lan_ip}')


def run_pair(server: Guest, client: Guest, command: str) -> tuple[str, str]:
    """As start_pair(); returns the server's output and the client's."""
    server_job, client_job = start_pair(server, client, command)
    text = client_job.wait()
    return server_job.wait(), text


def export_disk(guest: Guest, number: int, nqn: str, transport: str,
                address: str) -> None:
    """Offers the RAM disk of 'guest' at its NVMe port 'number'."""
    guest.run(f'mkdir {NVMET}/subsystems/{nqn}; cd {NVMET}/subsystems/{nqn}; '
              'echo 1 >attr_allow_any_host; mkdir namespaces/1; '
              'echo -n /dev/ram0 >namespaces/1/device_path; '
              f'echo {uuid.uuid5(uuid.NAMESPACE_URL, nqn)} '
              '>namespaces/1/device_uuid; echo 1 >namespaces/1/enable')
    guest.run(f'mkdir {NVMET}/ports/{number}; cd {NVMET}/ports/{number}; '
              f'echo ipv4 >addr_adrfam; echo {transport} >addr_trtype; '
              f'echo {address} >addr_traddr; echo 4420 >addr_trsvcid; '
              f'ln -s {NVMET}/subsystems/{nqn} subsystems/')


def serve_disk(guest: Guest) -> None:
    """Makes 'guest' an NVMe over RDMA target with a RAM disk."""
    if guest.succeeds(f'test -e {NVMET}/ports/1'):
        return
    guest.run(f'modprobe brd rd_nr=1 rd_size={DISK_MIB * 1024}; '
              'modprobe nvmet_rdma; mount -t configfs none /sys/kernel/config')
    export_disk(guest, 1, NQN, 'rdma', guest.port.ip)


def connect_disk(guest: Guest, target: Guest, *options: str) -> None:
    """Makes the disk of 'target' appear as DISK in 'guest'."""
    more = ','.join(['reconnect_delay=1', *options])
    guest.run('modprobe nvme_rdma; '
              f'echo transport=rdma,traddr={target.port.ip},trsvcid=4420,'
              f'nqn={NQN},{more} >/dev/nvme-fabrics')
    guest.wait_until(f'dd if={DISK} of=/dev/null bs=4k count=1 iflag=direct')


def disconnect_disk(guest: Guest) -> None:
    guest.run('echo 1 >/sys/class/nvme/nvme0/delete_controller')
    guest.wait_until('test ! -e /sys/class/nvme/nvme0')


def checksum(guest: Guest, file: str, mib: int) -> str:
    """Returns the MD5 sum of the start of a disk, read past the cache."""
    return guest.run(f'dd if={file} bs=1M count={mib} iflag=direct '
                     '2>/dev/null | md5sum').split()[0]


def write_and_compare(guest: Guest, target: Guest, mib: int,
                      block: str = '1M') -> str:
    """Writes random data to DISK, and compares it with what is read back and
    with what the target holds.  Returns its MD5 sum."""
    written = guest.run(f'head -c {mib << 20} /dev/urandom >/tmp/data; '
                        'md5sum /tmp/data').split()[0]
    guest.run(f'dd if=/tmp/data of={DISK} bs={block} oflag=direct')
    # A guest's shell runs one command at a time.
    with ThreadPoolExecutor(1 if guest is target else 2) as pool:
        read, held = pool.map(checksum, (guest, target), (DISK, '/dev/ram0'),
                              (mib, mib))
    if not written == read == held:
        raise Failure(f'{DISK} of {guest.name}: wrote {written}, read {read}, '
                      f'and {target.name} holds {held}')
    return written


class Traffic:
    """Rounds in which a guest writes new data to DISK and compares what it
    reads back."""

    def __init__(self, target: Guest, guest: Guest) -> None:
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

    def n_rounds(self) -> int:
        if not self.job.is_running():
            raise Failure(f'the traffic has ended: {self.job.result()}')
        return int(self.guest.run('wc -l </tmp/rounds'))

    def wait_rounds(self, n: int) -> None:
        goal = self.n_rounds() + n
        wait_for('NVMe traffic', lambda: self.n_rounds() >= goal)

    def finish(self) -> str:
        """Lets the round in progress and one more end, and compares the last
        with what the target holds.  Returns its MD5 sum."""
        self.wait_rounds(1)
        self.guest.run('touch /tmp/stop')
        self.job.wait()
        written = self.guest.run(
            'for i in 0 1 2 3; do cat /tmp/data; done | md5sum')
        held = checksum(self.target, '/dev/ram0', 4)
        if not written.startswith(held):
            raise Failure(f'wrote {written}, disk has {held}')
        return held
