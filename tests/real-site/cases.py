# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM's disk through its life.  Each case leaves db1 running, on any host."""
import contextlib
import re
import time

import domains
from ctl import howto_blocks
from database import Database
from hosts import IMAGES
from machines import Blocked, wait_for
from nvme_array import PATHS
from runner import case, want

LATE_S = 120                    # Later than systemd waits for a disk.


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
    bed.database.want_mounted()
    bed.database.start()
    bed.notes.append(bed.database.check())


def wait_named(bed, addresses, since, cause=''):
    """Waits until the status fails for db1 and each of the addresses."""
    text = bed.wait_status(
        f'faults that name db1 and {addresses}',
        lambda status, text: status == 1 and all(re.search(
            rf'^FAIL(?=.*\bdb1\b).*{re.escape(address)}\b', text, re.M)
            for address in addresses))
    bed.notes += [f'named after {time.monotonic() - since:.1f} s:',
                  *re.findall('^FAIL.*', text, re.M)]
    want(text.count(cause) >= len(addresses), f'not "{cause}":\n{text}')


def wait_mended(bed):
    started = time.monotonic()
    wait_healthy(bed)
    bed.notes.append(f'four paths after {time.monotonic() - started:.1f} s')


def want_refusal(host, command, reason):
    status, text = host.attempt(command)
    want(status and re.search(reason, text), f'{command}: {status}: {text}')
    return text


def ports(host):
    return re.findall(r'(?m)^ *port (\S+)', host.run('pvrdma-ctl export'))


@case('first-day', 'real site - the first day gives a guest four paths')
def first_day(bed):
    block, = (block for _, block in howto_blocks('cluster.rst')
              if re.match('h1# .* h3 --switch', block))
    domains.define(bed.hosts['h2'], 'db1')
    guest = bed.domains['db1'] = domains.Domain(bed, 'db1', bed.hosts['h2'])
    commands = re.findall(r'(\w+)# ((?:.*\\\n)*.*)', block)
    want(len(commands) <= 4 and all(place in bed.hosts
                                    for place, _ in commands), block)
    for place, line in commands:
        bed.notes += [f'{place}# {line}', bed.hosts[place].run(line)]
    with bed.without_faults():
        guest.wait_booted()
        wait_healthy(bed)
    guest.run('ip address | grep -F " 10.0.0.1/24 "')


@case('database', "real site - PostgreSQL runs on the array's disk",
      after='first-day')
def create_database(bed):
    database = Database(bed.domains['db1'])
    database.create()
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
    guest.virsh(f'dumpxml --inactive >{IMAGES}/db1.xml')
    with database.writing():
        dead.power_off()
    try:
        guest.host = bed.other_host(dead)
        guest.host.run(f'virsh define {IMAGES}/db1.xml')
        started = time.monotonic()
        guest.virsh('start --paused')
        state = guest.host.port_state('db1')
        bed.notes.append(f'started after {time.monotonic() - started:.1f} s')
        guest.virsh('resume')
        want(state == 'up', f'the port was {state} when the start returned')
        guest.wait_booted()
        check_after_boot(bed)
    finally:
        dead.power_on()
        dead.wait_booted()
    dead.run('virsh undefine db1')
    wait_healthy(bed)


@case('second-copy', 'real site - a second copy of a VM is refused',
      after='database')
def second_copy(bed):
    """The copy has a boot disk of its own, so no image's lock refuses it."""
    database, guest = running_database(bed)
    other = bed.other_host(guest.host)
    guest.virsh(f'dumpxml --inactive >{IMAGES}/db1.xml')
    domains.make_disk(other, 'copy')
    other.run(f'sed s/db1.qcow2/copy.qcow2/ {IMAGES}/db1.xml '
              '| virsh define /dev/stdin')
    try:
        with database.writing():
            bed.notes.append(want_refusal(other, 'virsh start --paused db1',
                                          'in use on host'))
            database.wait_commits()
    finally:
        other.attempt('virsh destroy db1; virsh undefine db1')
    wait_healthy(bed)


@case('afar', 'real site - top and ping reach the VM of another host',
      after='database')
def afar(bed):
    """The database has the hosts' full names, and SSH knows the short ones."""
    database, guest = running_database(bed)
    other = bed.other_host(guest.host)
    with database.writing():
        text = other.run('pvrdma-ctl top db1')
    want(any(address in text for address in PATHS), text)
    bed.notes += [text, other.run(f'pvrdma-ctl ping db1 {PATHS[-1]}')]
    want_refusal(other, 'pvrdma-ctl ping db1 192.0.2.99', 'FAIL')


@case('fabric', 'real site - a lost fabric is named, and comes back',
      after='database')
def lost_fabric(bed):
    database, guest = running_database(bed)
    with database.writing():
        try:
            guest.host.set_adapter(1, False)
            wait_named(bed, PATHS[2:], time.monotonic(), 'its uplink is down')
            wait_paths(guest, PATHS[:2])
            database.wait_commits()
        finally:
            guest.host.set_adapter(1, True)
        wait_mended(bed)
        database.wait_commits()
    bed.notes.append(database.check())


@case('revoked', 'real site - a revoked disk is named, and comes back',
      after='database')
def revoked(bed):
    """The fault must outlast the guest's last attempt, after which Linux
    deletes the controllers."""
    database, guest = running_database(bed)
    database.stop()
    try:
        bed.array.withdraw()
        started = time.monotonic()
        bed.array.serve(any_host=False)
        wait_named(bed, PATHS, started)
        guest.wait_until('! grep -sx io /sys/class/nvme/*/cntrltype | grep .')
        wait_named(bed, PATHS, started)
    finally:
        bed.array.serve()
    wait_mended(bed)
    database.start()
    bed.notes.append(database.check())


@case('late', 'real site - a boot waits for an array that is late',
      after='database')
def late(bed):
    _, guest = running_database(bed)
    guest.shut_down()
    try:
        bed.array.withdraw()
        guest.start_up()
        started = time.monotonic()
        wait_named(bed, PATHS, started)
        time.sleep(max(0, started + LATE_S - time.monotonic()))
    finally:
        bed.array.serve()
    wait_mended(bed)
    check_after_boot(bed)


@case('boots', 'real site - each boot mounts the disk, with no fault',
      after='database')
def boots(bed):
    """The case "late" has one of the boots."""
    database, guest = running_database(bed)
    with bed.without_faults():
        for n in range(1, bed.options.boots):
            if n % 2:
                guest.reboot()
            else:
                guest.shut_down()
                guest.start_up()
            database.want_mounted()
            wait_healthy(bed)
            bed.notes = [f'{n} boots have mounted the disk']
    check_after_boot(bed)


@contextlib.contextmanager
def clones(bed, *names):
    """The clones lack the line of fstab, as howto/libvirt asks."""
    _, guest = running_database(bed)
    guest.run('mv /etc/fstab /root')
    guest.shut_down()
    try:
        try:
            for name in names:
                guest.host.run(
                    f'virt-clone --original db1 --name {name} --auto-clone && '
                    f'virt-xml {name} --edit --serial '
                    f'log.file=/var/log/libvirt/qemu/{name}.console')
        finally:
            guest.start_up()
            guest.run('mv /root/fstab /etc; systemctl daemon-reload')
        wait_healthy(bed)
        yield guest.host
    finally:
        for name in names:
            bed.domains.pop(name, None)
            guest.host.attempt(f'virsh destroy {name}; virsh undefine {name}; '
                               f'rm {IMAGES}/{name}.qcow2')


@case('clones', "real site - virt-clone's copies attach and detach",
      after='database')
def clone(bed):
    with clones(bed, 'db2', 'db3') as host:
        want_refusal(host, 'virsh start --paused db3', 'vm-attach')
        host.run('pvrdma-ctl vm-detach dvs0 db3 && virsh start --paused db3 '
                 '&& ! virsh dumpxml db3 | grep pvrdma && virsh destroy db3')

        bed.notes.append(
            host.run('pvrdma-ctl vm-attach dvs0 db2 ip=10.0.0.0/24'))
        want(sorted(ports(host)) == ['db1', 'db2'], ports(host))
        host.run('pvrdma-ctl --wait=hosts port-set dvs0 db2 arrays=array1')
        copy = bed.domains['db2'] = domains.Domain(bed, 'db2', host)
        copy.start_up()
        wait_paths(copy)
        its, originals = copy.identity(), bed.domains['db1'].identity()
        want('host_traddr=10.0.0.2' in its and not its & originals,
             f'the clone has {its}, and its original {originals}')
        bed.notes += sorted(its)

        copy.shut_down()
        bed.notes.append(bed.other_host(host).run(
            f'pvrdma-ctl vm-detach --host {host.name} db2'))
        want('pvrdma' not in copy.virsh('dumpxml'), 'db2 keeps its device')
        want(ports(host) == ['db1'], ports(host))
    wait_healthy(bed)
