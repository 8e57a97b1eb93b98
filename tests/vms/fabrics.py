# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A stock guest with four paths over two fabrics, while its host is emptied.

The adapters are made up.  The array is the NVMe target of a second guest, on
the switch that stands for their network."""
import contextlib
import os
import signal

import doorbells
import moves
import linux_target
import nvme_array
from bed import GUEST_PORTS, end_daemon, need_namespaces
from commands import appctl, ctl, on, try_ctl, vsctl
from machines import migration, spawn, wait_for, workloads
from machines.guest import Guest
from machines.workloads import DISK, NQN
from nvme_array import NETS, PATHS
from runner import case, want

HOSTS = 'h1', 'h2'
UPLINKS = [(host, f'fake{n}') for host in HOSTS for n in range(len(NETS))]
STRANGER = NETS[0] + '.99'      # An address that is not admitted.
ROUTER = '192.168.0.254'        # On the guests' LAN.
N_SMALL = 256


def restart_agents(bed):
    for name in 'ac':
        script = end_daemon(GUEST_PORTS[name], 'ovs-pvrdmad', signal.SIGTERM)
        spawn(['sh', script], bed.directory / f'agent-{name}.err')
    ctl('--wait=hosts sync')


@contextlib.contextmanager
def fabrics(bed, settle_ms):
    """Yields the words for a command on the arrays' switch."""
    os.environ.update(PVRDMA_SYSFS=f'{bed.directory}/sysfs',
                      PVRDMA_FABRIC=f'{bed.directory}/f',
                      PVRDMA_SETTLE_MS=settle_ms)
    try:
        with nvme_array.two_fabrics(HOSTS) as array:
            restart_agents(bed)
            for host, name in UPLINKS:
                vsctl(f'add-port dvs0 {name} -- set Interface {name} type=hca '
                      f'options:device={name}', host=host)
            for address in PATHS:
                ctl(f'--wait=hosts native-add dvs0 {address} protocol=nvme')
            yield array.there
    finally:
        for address in PATHS:
            ctl('--end-traffic --if-exists native-del dvs0 ' + address)
        for host, name in UPLINKS:
            vsctl('--if-exists del-port ' + name, host=host)
            on(host, 'ip', 'link', 'delete', name, check=False)
        os.unlink(os.environ['PVRDMA_FABRIC'])
        for name in 'SYSFS', 'FABRIC', 'SETTLE_MS':
            del os.environ['PVRDMA_' + name]
        restart_agents(bed)


def connect_command(guest, address, *options):
    """Returns what "nvme connect -w" does.  An emulated machine may stand for
    longer than NVMe's default of 5 s."""
    return (f'echo transport=rdma,traddr={address},trsvcid=4420,nqn={NQN},'
            f'host_traddr={guest.port.ip},'
            f'{",".join(["keep_alive_tmo=60", *options])} >/dev/nvme-fabrics')


def connect(guest, addresses, *options):
    """The guest's routes lead to the array by its other NIC, as for TCP."""
    guest.wait_ready()
    guest.run(f'modprobe nvme_rdma; ip route add default via {ROUTER}')
    for address in addresses:
        guest.run(connect_command(guest, address, *options))
        route = guest.run('ip route get ' + address)
        want(f'via {ROUTER} dev eth1' in route, route)
    guest.wait_until('test $(ls -d /sys/block/nvme0c*n1 | wc -l) = '
                     f'{len(addresses)}')
    guest.run('echo round-robin >$(echo /sys/class/nvme-subsystem/*/iopolicy)')


@contextlib.contextmanager
def booted(bed, settle_ms='default'):
    """Yields a guest on h2, which may move to h1, and an array that serves."""
    need_namespaces()
    for name in 'abc':
        bed.stop(name)
    with fabrics(bed, settle_ms) as there, moves.traveller(bed) as guest:
        array = Guest(bed.site, 'array', linux_target.port_on(there))
        bed.running['array'] = array, None
        linux_target.boot(array)
        guest.start_qemu(guest.device_arguments('--migratable'))
        linux_target.serve(array)
        yield guest, array


def longest_gap(guest):
    """Returns the most seconds between two reads since the last call."""
    times = [float(line.split()[0]) for line in guest.run(
        'cat /tmp/times; : >/tmp/times').splitlines()]
    return max(b - a for a, b in zip(times, times[1:]))


def empty_host(guest, traffic):
    migration.move(guest, 'h1')
    traffic.wait_rounds(1)
    moves.want_unnoticed(guest)
    ctl('host-drain h2')
    try:
        wait_for('the handover',
                 lambda: not try_ctl('host-ok-to-stop h2').returncode)
        on('', 'link-cut', 'h2')
        guest.wait_until('test $(cat /sys/class/nvme/*/state '
                         '| grep -c live) = 4')
        traffic.wait_rounds(2)
    finally:
        on('', 'link-restore', 'h2')
        ctl('--wait=hosts host-undrain h2')


@case('fabrics-small', 'small I/O through a gateway: capsules and interrupts')
def small(bed):
    """Linux's target takes 4 KiB in a capsule, and ends a queue for more."""
    def count_interrupts(command):
        before = doorbells.count_interrupts(guest)
        guest.run(f'{command} bs=8k count={N_SMALL} status=none')
        return (doorbells.count_interrupts(guest) - before) / N_SMALL

    with booted(bed) as (guest, _):
        connect(guest, PATHS[:1])
        guest.run('dmesg -c >/dev/null')
        for size in 512, 4096, 4608, 8192, 16384, 16896:
            words = f'bs={size} count=16 status=none'
            guest.run(f'head -c {16 * size} /dev/urandom >/tmp/data && '
                      f'dd if=/tmp/data of={DISK} {words} oflag=direct && '
                      f'dd if={DISK} {words} iflag=direct | cmp - /tmp/data')
        shares = [min(count_interrupts(command) for _ in range(3))
                  for command in (f'dd if={DISK} of=/dev/null iflag=direct',
                                  f'dd if=/dev/zero of={DISK} oflag=direct')]
        bed.notes.append('interrupts for a read: {:.2f}; for a write: {:.2f}'
                         .format(*shares))
        want(max(shares) <= 1.1, shares)
        moves.want_unnoticed(guest)


@case('fabrics', 'four paths to an array while the host is emptied')
def four_paths(bed):
    with booted(bed) as (guest, array):
        connect(guest, PATHS)
        want(not guest.succeeds(connect_command(guest, STRANGER)),
             STRANGER + ' is reached')
        said = appctl('pvrdma/history', host=guest.port.host)
        want(STRANGER in said,
             'the host does not tell of the refusal:\n' + said)

        guest.run('dmesg -c >/dev/null')
        traffic = workloads.Traffic(array, guest)
        guest.start(f'while test ! -e /tmp/stop; do dd if={DISK} of=/dev/null '
                    'bs=4k count=1 iflag=direct status=none; '
                    'read -r t </proc/uptime; echo $t >>/tmp/times; done')
        traffic.wait_rounds(3)
        at_rest = longest_gap(guest)
        empty_host(guest, traffic)
        bed.notes.append(f'longest gap: {longest_gap(guest):.2f} s, and '
                         f'{at_rest:.2f} s at rest')
        traffic.finish()
        said = guest.run('dmesg')
        want(said.count('Successfully reconnected') == 4
             and 'no usable path' not in said, said)
