# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM's disk through its life.  Each case leaves db1 running, on any host."""
import re
import time

import domains
from ctl import howto_blocks
from database import Database
from machines import Blocked, wait_for
from machines.workloads import NQN
from nvme_array import PATHS
from runner import case, want


def connect_by_hand(guest):
    """Linux's target lists only the address that was asked."""
    guest.wait_until('ip -4 address | grep -q 10.0.0.1/')
    for address in sorted(set(PATHS) - set(guest.live_paths())):
        guest.wait_until(f'modprobe nvme_rdma; nvme connect -t rdma -n {NQN} '
                         f'-a {address} -w 10.0.0.1 -k 60')


def wait_paths(guest, paths=PATHS):
    wait_for(f'live paths of {guest.name} to {paths} alone',
             lambda: guest.live_paths() == paths, pause_s=1)


def wait_healthy(bed):
    wait_paths(bed.domains['db1'])
    bed.wait_status('a status without faults', lambda status, text:
                    not status and '4 of 4 live' in text)


def running_database(bed):
    want(bed.database, 'there is no database')
    bed.database.start()
    return bed.database, bed.database.guest


def check_after_boot(bed):
    connect_by_hand(bed.database.guest)
    bed.database.start()
    bed.notes.append(bed.database.check())


@case('first-day', 'real site - the first day gives a guest four paths')
def first_day(bed):
    block, = (block for _, block in howto_blocks('cluster.rst')
              if re.match('h1# .* h3 --switch', block))
    domains.define(bed.hosts['h2'], 'db1')
    guest = bed.domains['db1'] = domains.Domain(bed, 'db1', bed.hosts['h2'])
    for place, line in re.findall(r'(\w+)# ((?:.*\\\n)*.*)', block):
        if place in bed.hosts:
            bed.notes += [f'{place}# {line}', bed.hosts[place].run(line)]
    guest.wait_booted()
    connect_by_hand(guest)
    wait_healthy(bed)


@case('database', "real site - PostgreSQL runs on the array's disk",
      after='first-day')
def create_database(bed):
    database = Database(bed.domains['db1'])
    database.create('_netdev,noauto')
    with database.writing():
        bed.database = database
    bed.notes.append(database.check())


@case('reboot', "real site - commits outlast the guest's reboot",
      after='database')
def reboot(bed):
    database, guest = running_database(bed)
    with database.writing():
        guest.reboot()
    check_after_boot(bed)
    wait_healthy(bed)


@case('migration', 'real site - commits go on through a migration',
      after='database')
def migration(bed):
    database, guest = running_database(bed)
    source, target = guest.host, bed.other_host(guest.host)
    with database.writing():
        started = time.monotonic()
        status, text = source.attempt(
            'virsh migrate --live --persistent --undefinesource db1 '
            f'qemu+ssh://{target.name}/system')
        if status:
            raise Blocked(text)
        guest.host = target
        database.wait_commits()
    bed.notes.append(f'longest gap: {database.longest_gap(started):.1f} s')
    want('db1' not in source.run('virsh list --all --name'),
         f'{source.name} keeps the domain')

    # The rows must come from the array.
    database.stop()
    database.start()
    bed.notes.append(database.check())
    wait_healthy(bed)


@case('crash', "real site - commits outlast a host's crash", after='database')
def crash(bed):
    database, guest = running_database(bed)
    dead = guest.host
    guest.virsh('dumpxml --inactive >/var/lib/libvirt/images/db1.xml')
    with database.writing():
        dead.power_off()
    try:
        guest.host = bed.other_host(dead)
        guest.host.run('virsh define /var/lib/libvirt/images/db1.xml')
        guest.virsh('start')
        guest.wait_booted()
        check_after_boot(bed)
    finally:
        dead.power_on()
        dead.wait_booted()
    dead.run('virsh undefine db1')
    wait_healthy(bed)
