# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --vms: our device beside NVMe/TCP and Soft-RoCE over
virtio-net, in turn and in the same two guests."""
import contextlib
import dataclasses
import os
import re
import statistics
import sys
from pathlib import Path
from typing import Callable, Iterable, Sequence

from . import (Failure, Unavailable, array, find_tool, image, output, switch,
               workloads)
from .guest import Guest, Site
from .switch import Port

USUAL_MODES = ('auto', 'trapped', 'polled')
MODES = (*USUAL_MODES, 'mapped')
PLACES = {'one-host': Port('h1p2', 2, 'h1'),
          'two-hosts': Port('h2p1', 3, 'h2')}
TARGET_PORT = Port('h1p1', 1, 'h1')
ARRAY = 'array'                 # A place that runs only if it is named.
RIVAL_DISK = '/dev/nvme1n1'
FIO_SECONDS = 2

# Fields of fio's terse output, version 3.
FIO_IOPS = 7
FIO_MEAN_LATENCY_US = 39
FIO_WRITE_IOPS = 48


class WiredGuest(Guest):
    """Its second NIC has a cable to the other guest, since the hub of the
    tests would slow the rivals."""

    def lan_arguments(self) -> list[str]:
        arguments = super().lan_arguments()
        server = 'on' if self.port is TARGET_PORT else 'off'
        arguments[1] = (f'stream,id=lan,server={server},addr.type=unix,'
                        f'addr.path={self.site.directory / "cable"}')
        return arguments


class BridgedGuest(Guest):
    """Its second NIC is a tap on the bridge, as our device has one."""

    def lan_arguments(self) -> list[str]:
        arguments = super().lan_arguments()
        arguments[1] = array.tap_backend('rival') + ',id=lan'
        return arguments


@dataclasses.dataclass
class Pair:
    target: Guest
    client: Guest


@dataclasses.dataclass
class Test:
    title: str
    unit: str
    rival: str
    run: Callable[[Pair, bool], float]      # With True, on our device.


def fio(field: int, options: str) -> Callable[[Pair, bool], float]:
    def run(pair: Pair, ours: bool) -> float:
        disk = workloads.DISK if ours else RIVAL_DISK
        text = pair.client.run(
            f'fio --name=x --filename={disk} '
            '--direct=1 --rw=randread --ioengine=libaio --minimal '
            f'--runtime={FIO_SECONDS} --time_based {options}')
        return float(text.splitlines()[-1].split(';')[field])
    return run


def perftest(column: int, command: str) -> Callable[[Pair, bool], float]:
    def run(pair: Pair, ours: bool) -> float:
        device = 'vmw_pvrdma0 -x {gid}' if ours else 'rxe0 -x 1'
        text = workloads.run_pair(pair.target, pair.client,
                                  f'{command} -F -d {device}')[1]
        rows = re.findall(r'^ *\d+ +\d+ +[\d.].*', text, re.M)
        if not rows:
            raise Failure(f'{command} has printed no figures:\n{text}')
        return float(rows[-1].split()[column])
    return run


TESTS = {
    'nvme-4k': Test('NVMe, 4 KiB, depth 1', 'reads/s', 'NVMe/TCP',
                    fio(FIO_IOPS, '--bs=4k --iodepth=1')),
    'nvme-4k-32': Test('NVMe, 4 KiB, depth 32', 'reads/s', 'NVMe/TCP',
                       fio(FIO_IOPS, '--bs=4k --iodepth=32')),
    'nvme-128k': Test('NVMe, 128 KiB, depth 8', 'reads/s', 'NVMe/TCP',
                      fio(FIO_IOPS, '--bs=128k --iodepth=8')),
    'nvme-write': Test('NVMe, 128 KiB, depth 8', 'writes/s', 'NVMe/TCP',
                       fio(FIO_WRITE_IOPS,
                           '--bs=128k --iodepth=8 --rw=randwrite')),
    'nvme-lone': Test('NVMe, 4 KiB, after 1 s', 'us', 'NVMe/TCP',
                      fio(FIO_MEAN_LATENCY_US, '--bs=4k --thinktime=1s')),
    'send-lat': Test('ib_send_lat, 64 B', 'us', 'Soft-RoCE',
                     perftest(4, 'ib_send_lat -s 64 -n 1000')),
    'send-rate': Test('ib_send_bw, 64 B', 'M/s', 'Soft-RoCE',
                      perftest(4, 'ib_send_bw -s 64 -n 10000')),
    'write-bw': Test('ib_write_bw, 1 MiB', 'MB/s', 'Soft-RoCE',
                     perftest(3, 'ib_write_bw -s 1048576 -n 40 -t 8')),
}


def set_up(pair: Pair) -> None:
    """Boots the guests, and gives them both disks and both RDMA devices."""
    for guest in pair.target, pair.client:
        guest.start_qemu()
    for guest in pair.target, pair.client:
        guest.wait_ready()
        guest.run('ip link set eth1 mtu 4200; modprobe crc32_generic; '
                  'modprobe rdma_rxe; rdma link add rxe0 type rxe netdev eth1')
    workloads.serve_disk(pair.target)
    pair.target.run('modprobe nvmet_tcp; tr "\\0" x </dev/zero '
                    f'| dd of=/dev/ram0 bs=1M count={workloads.DISK_MIB} '
                    'iflag=fullblock')
    workloads.connect_disk(pair.client, pair.target)

    nqn = workloads.NQN + '-tcp'
    workloads.export_disk(pair.target, 2, nqn, 'tcp', pair.target.lan_ip)
    pair.client.run('modprobe nvme_tcp; echo transport=tcp,trsvcid=4420,'
                    f'traddr={pair.target.lan_ip},nqn={nqn} '
                    '>/dev/nvme-fabrics')
    pair.client.wait_until(f'test -e {RIVAL_DISK}')


def measure(pair: Pair, test: Test, n_rounds: int) -> None:
    ours, theirs, loads = [], [], []
    for _ in range(n_rounds):
        with contextlib.ExitStack() as stack:
            uses = [stack.enter_context(guest.device_use())
                    for guest in (pair.target, pair.client) if guest.device]
            ours.append(test.run(pair, True))
        loads.append(sum(use.load for use in uses))
        theirs.append(test.run(pair, False))
    ratio = statistics.median(a / b for a, b in zip(ours, theirs))
    print(f'  {test.title:<24} {statistics.median(ours):>9.5g} '
          f'{statistics.median(theirs):>9.5g} {test.unit:<9}'
          f'{test.rival:<9} {ratio:>6.2f} {statistics.median(loads):>8.0%}',
          flush=True)


def print_heading(mode: str, place: str) -> None:
    print(f'\n{f"--doorbells={mode}, {place}":<32}ours     rival'
          '                     ratio  devices', flush=True)


def run_setting(site: Site, mode: str, place: str, tests: Sequence[str],
                n_rounds: int) -> None:
    pair = Pair(WiredGuest(site, 'target', TARGET_PORT),
                WiredGuest(site, 'client', PLACES[place]))
    print_heading(mode, place)
    try:
        for guest in pair.target, pair.client:
            guest.port.configure()
            guest.start_device(f'--doorbells={mode}')
        set_up(pair)
        for name in tests:
            measure(pair, TESTS[name], n_rounds)
        idle = pair.client.idle_device_use()
        how = pair.client.port.show().partition('wakes by ')[2].split('\n')[0]
        print(f'  an idle device: {idle.load:.2%} of a processor, '
              f'{idle.wake_ups:.0f} wake-ups a second; it wakes by {how}')
    finally:
        pair.client.stop()
        pair.target.stop()


def set_up_array(pair: Pair) -> None:
    """Gives the client the array's disk by both devices."""
    target, client = pair.target, pair.client
    for guest in target, client:
        guest.start_qemu()
    for guest in target, client:
        guest.wait_ready()
        guest.run(f'ip link set eth0 mtu {array.MTU}')
    client.port.tool('ip', 'link', 'set', 'rival', 'mtu', str(array.MTU), 'up')
    client.port.tool('ovs-vsctl', 'add-port', 'dvs0', 'rival')
    client.run(f'ip link set eth1 mtu {array.MTU}; modprobe crc32_generic; '
               'modprobe rdma_rxe; rdma link add rxe0 type rxe netdev eth1; '
               'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore')
    target.run('ip address flush dev eth1; '
               f'ip address add {target.lan_ip}/24 dev eth0')
    array.wait_for_path(client.port, target.port.ip)
    workloads.serve_disk(target)
    workloads.connect_disk(client, target)

    nqn = workloads.NQN + '-rxe'
    workloads.export_disk(target, 2, nqn, 'rdma', target.lan_ip)
    client.run(f'echo transport=rdma,trsvcid=4420,traddr={target.lan_ip},'
               f'nqn={nqn} >/dev/nvme-fabrics')
    client.wait_until(f'test -e {RIVAL_DISK}')


def run_array(site: Site, mode: str, tests: Sequence[str],
              n_rounds: int) -> None:
    """Path roce beside Soft-RoCE in the guest, against one array."""
    pair = Pair(array.Array(site), BridgedGuest(site, 'client', TARGET_PORT))
    print_heading(mode, ARRAY)
    array.add_uplink(TARGET_PORT.host, f'mtu={array.MTU}')
    output('pvrdma-ctl', 'native-add', 'dvs0', pair.target.port.ip)
    try:
        TARGET_PORT.configure()
        pair.client.start_device(f'--doorbells={mode}', *array.DEVICE_OPTIONS)
        set_up_array(pair)
        for name in tests:
            if name.startswith('nvme'):
                measure(pair, dataclasses.replace(TESTS[name],
                                                  rival='Soft-RoCE'), n_rounds)
    finally:
        pair.target.stop()
        pair.client.stop()
    output('pvrdma-ctl', '--end-traffic', 'native-del', 'dvs0',
           pair.target.port.ip)
    TARGET_PORT.tool('ovs-vsctl', 'del-port', 'rival', '--', 'del-port',
                     'roce0')


def main(bindir: Path, choice: Sequence[str], n_rounds: int) -> int:
    """'bindir' has pvrdma-sandbox and pvrdma-vm.  'choice' may narrow the
    tests, the modes and the places, each by itself."""
    def chosen(names: Iterable[str]) -> list[str]:
        return [name for name in names if name in choice] or list(names)

    known = [*TESTS, *MODES, *PLACES, ARRAY]
    if not set(choice) <= set(known):
        print('pvrdma-bench: --tests: with --vms there are '
              + ', '.join(known), file=sys.stderr)
        return 2
    if ARRAY in choice and not any('nvme' in name for name in chosen(TESTS)):
        print('pvrdma-bench: --tests: the array has only the nvme tests',
              file=sys.stderr)
        return 2
    try:
        what = image.for_guests([Path(find_tool('fio', 'fio'))])
        if not switch.is_inside():
            switch.enter(bindir, '--hosts', '2', '--ports', 'p1,p2',
                         *['--ethernet'] * (ARRAY in choice))
        print(f'Guests run Linux {what.version}, '
              + ('under KVM.' if what.kvm else
                 'emulated.  That slows them and not the devices.')
              + '\n"devices" is the share of a processor that both took.')
        site = Site(what, bindir, Path(os.environ['PVRDMA_SANDBOX']))
        for place in chosen([*PLACES, ARRAY] if ARRAY in choice else PLACES):
            for mode in chosen(MODES if 'mapped' in choice else USUAL_MODES):
                if place == ARRAY:
                    run_array(site, mode, chosen(TESTS), n_rounds)
                else:
                    run_setting(site, mode, place, chosen(TESTS), n_rounds)
    except (Failure, Unavailable) as error:
        print(f'pvrdma-bench: {error}', file=sys.stderr)
        return 1
    return 0
