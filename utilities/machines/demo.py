# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Boots two virtual machines with the stock vmw_pvrdma driver on a switch of
their own, runs a ping-pong between them, and has one serve an NVMe disk to the
other.  On two hosts, that one then moves to the disk's host."""
import argparse
import os
import shlex
import sys
from pathlib import Path

from . import (Failure, Unavailable, array_demo, image, migration, step,
               switch, workloads)
from .guest import Guest, Site
from .switch import Port
from .transcript import say, show


def boot(guests: list[Guest]) -> None:
    what = guests[0].site.image
    say('A device for each virtual machine')
    for guest in guests:
        # As the packages do for their user, so that devices need no relay.
        guest.port.tool('ovs-vsctl', 'set', 'Open_vSwitch', '.',
                        f'external_ids:pvrdma-vm-user={os.geteuid()}')
        guest.port.configure()
        guest.start_device()
        words = ['pvrdma-vm'] + guest.device_command()[1:]
        print(f'{guest.port.host or "host"}$ {shlex.join(words)}')
    with step(f'Booting vm1 and vm2 with Linux {what.version}, '
              + ('under KVM' if what.kvm else 'emulated')):
        for guest in guests:
            guest.start_qemu(guest.device_arguments('--migratable'))
        for guest in guests:
            guest.wait_ready()
    say('The device, as the stock driver sees it')
    show(guests[0], 'ibv_devinfo')


def paths_of(guest: Guest) -> str:
    return ', '.join(sorted({qp.get('path', 'none') for qp in guest.port.qps()
                             if qp['type'] == 'RC'}))


def demonstrate_move(target: Guest, guest: Guest) -> None:
    host = target.port.host
    say(f'vm2 moves to {host} while it reads and writes the disk')
    print('$', shlex.join(migration.allow(guest.port, host)))
    traffic = workloads.Traffic(target, guest)
    before = paths_of(guest)
    with step('Migrating'):
        vm_ms, device_ms = migration.move(guest, host)
    digest = traffic.finish()
    print(f'The path was {before} and is {paths_of(guest)}.\n'
          f'The VM paused for {vm_ms} ms, its device for {device_ms:.0f} ms.\n'
          f'Written, read back and held by vm1: the same, MD5 {digest}')
    if guest.succeeds('dmesg | grep -qi "nvme.*reconnect"'):
        raise Failure('NVMe has lost its connection')
    print('NVMe has kept its connection.')


def demonstrate(vm1: Guest, vm2: Guest) -> None:
    say('A ping-pong between the two')
    jobs = workloads.start_pair(vm1, vm2, 'ibv_rc_pingpong -g {gid} -c -e')
    for job in jobs:
        print(f'{job.guest.name}# {job.command}', flush=True)
    print(jobs[1].wait())
    jobs[0].wait()

    say('An NVMe disk that vm1 serves to vm2 over RDMA')
    with step('Connecting'):
        workloads.serve_disk(vm1)
        workloads.connect_disk(vm2, vm1)
    show(vm2, 'dmesg | grep "new ctrl"')
    with step(f'Writing 16 MiB of random data to {workloads.DISK}, and '
              'reading them back'):
        digest = workloads.write_and_compare(vm2, vm1, 16)
    print(f'Written, read back and held by vm1: the same, MD5 {digest}')

    for guest in vm1, vm2:
        say(f'The switch: ovs-appctl pvrdma/show {guest.port.name}')
        shown = guest.port.show()
        print(shown, end='')
        if 'by a relay' in shown:
            raise Failure(f'the device of {guest.name} takes a relay, so it '
                          'does not run as the user of this demo')
    if vm1.port.host != vm2.port.host and migration.can_show_move(vm2):
        demonstrate_move(vm1, vm2)
    workloads.disconnect_disk(vm2)


def run(bindir: Path, n_hosts: int) -> None:
    what = image.for_guests()
    several = n_hosts > 1
    if not switch.is_inside():
        print('Starting a switch ...')
        switch.enter(bindir, *(
            ('--hosts', str(n_hosts), '--ports', 'vm', '--trust', 'default')
            if several else ('--ports', 'vm1,vm2')))
    site = Site(what, bindir, Path(os.environ['PVRDMA_SANDBOX']))
    guests = [Guest(site, f'vm{n}', Port(f'h{n}vm', n, f'h{n}') if several
                    else Port(f'vm{n}', n)) for n in (1, 2)]
    try:
        boot(guests)
        demonstrate(*guests)
    except Failure as failure:
        raise Failure('\n'.join([str(failure)] + [
            guest.last_words() for guest in guests])) from None
    finally:
        for guest in guests:
            guest.stop()
    say('Done: neither guest has any software of this project.')
    if not what.kvm:
        print('The processors were emulated, so the times above do not show '
              "the switch's speed.")


def main(bindir: Path, version: str) -> int:
    """'bindir' has pvrdma-sandbox and pvrdma-vm."""
    parser = argparse.ArgumentParser(
        prog='pvrdma-demo', description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--hosts', type=int, metavar='N',
                        help='with 2 or more, the guests are on two hosts')
    parser.add_argument('--array', action='store_true',
                        help='instead, one VM uses a storage array by RoCEv2, '
                        'and moves to a second host')
    parser.add_argument('-V', '--version', action='version',
                        version=f'pvrdma-demo (ovs-pvrdma) {version}')
    options = parser.parse_args()
    if options.array and options.hosts not in (None, 2):
        parser.error('--array has two hosts: leave out --hosts')
    n_hosts = 1 if options.hosts is None else options.hosts
    if not 1 <= n_hosts <= 99:
        parser.error('--hosts takes a number from 1 to 99')
    try:
        if options.array:
            array_demo.run(bindir)
        else:
            run(bindir, n_hosts)
    except (Failure, Unavailable) as error:
        print(f'pvrdma-demo: {error}', file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0
