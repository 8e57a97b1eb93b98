# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of the ways to set a guest up, and of mistakes in doing so."""
import re
import shlex

import programs
import storage
from machines import TIMEOUT_S, spawn, wait_for, workloads
from runner import case, want


def wait_logged(guest, offset, pattern):
    wait_for(f'"{pattern}" in the log of the device',
             lambda: re.search(pattern, guest.log('device')[offset:]))


@case('gid', 'an address that the port lacks is refused')
def gid(bed):
    guest, peer = bed.guests('ba')
    offset = len(guest.log('device'))
    guest.run('ip address add 10.0.0.99/32 dev eth0')
    wait_logged(guest, offset, r'10\.0\.0\.99.*options:ip')
    wait_for('the refusal in pvrdma/show', lambda: re.search(
        r'10\.0\.0\.99.*options:ip', guest.port.show()))
    want(not guest.succeeds('grep -qs ffff:0a00:0063 '
                            '/sys/class/infiniband/*/ports/1/gids/?'),
         'the guest has the GID')
    guest.run('ip address del 10.0.0.99/32 dev eth0')
    programs.pingpong(guest, peer, 'rc', '-e')


def lease_address(guest):
    """Replaces the guest's address by the one that DHCP gives."""
    port = guest.port
    port.tool('ovs-vsctl', 'set', 'Interface', port.name, 'options:dhcp=true',
              f'options:ip={port.ip}/24')
    try:
        guest.run("printf '%s\\n' '#!/bin/sh' '[ $1 != bound ] || ip address "
                  "add $ip/$mask dev eth0' >/lease; chmod +x /lease; "
                  'ip -4 address flush dev eth0; '
                  'udhcpc -f -q -i eth0 -T 1 -t 0 -s /lease')
    finally:
        port.tool('ovs-vsctl', 'remove', 'Interface', port.name, 'options',
                  'dhcp')
    guest.run(f'ip address show eth0 | grep "inet {port.ip}/24"')


@case('containers', "a guest's macvlan and ipvlan are no problem of the port")
def containers(bed):
    """Linux offers the device the addresses of both, in any namespace.  The
    vmxnet3 has its own address from DHCP."""
    for kind in 'macvlan', 'ipvlan':
        guest = bed.unbooted('c')
        offset = len(guest.log('device'))
        guest.start_qemu()
        peer, = bed.guests('a')
        guest.wait_ready()
        lease_address(guest)
        guest.run(f'modprobe {kind}; ip link add link eth0 upper type {kind}; '
                  'unshare -n sleep 1000 >/dev/null 2>&1 &')
        guest.wait_until('pidof sleep')
        guest.run('pid=$(pidof sleep); ip link set upper netns $pid; '
                  'nsenter -t $pid -n sh -ec "ip address add 10.0.0.77/24 dev '
                  'upper; ip link set upper up"')
        for refused in r'GID 10\.0\.0\.77 refused', 'GID fe80:.* refused':
            wait_logged(guest, offset, refused)
        wait_for('a port without a problem',
                 lambda: 'problem' not in guest.port.show())
        want('MAC' not in guest.log('device')[offset:], guest.last_words())
        programs.pingpong(guest, peer, 'rc', '-e')


@case('migrate', 'QEMU refuses to migrate')
def migrate(bed):
    guest, = bed.guests('b')
    answer = guest.qmp('migrate', uri=f'file:{guest.path("migrated")}')
    want('Migration is disabled' in str(answer.get('error')), answer)


@case('unplug', 'QEMU refuses to unplug the device')
def unplug(bed):
    for machine, *options in (('q35',), ('pc',), ('q35', '--root-port'),
                              ('q35', '--root-port', '--fixed-bus'),
                              ('pc', '--fixed-bus')):
        guest = bed.unbooted('c')
        words = guest.device_arguments('--migratable', *options)
        guest.start_qemu(['-S', '-machine', machine, *words])
        names = [one['name'] for one in guest.qmp(
            'qom-list', path='/machine/peripheral')['return']
            if one['type'].startswith('child')]
        for name in {'pvrdma', *names}:
            answer = guest.qmp('device_del', id=name)
            want(re.search('hot-?(un)?plug' if name in names else 'not found',
                           str(answer.get('error')), re.I),
                 f'{machine} {options} {name}: {answer}')


def replaced(arguments, old, new):
    changed = [argument.replace(old, new) for argument in arguments]
    want(changed != arguments, f'no "{old}" in {arguments}')
    return changed


@case('unshared', 'RAM that is not shared is reported')
def unshared(bed):
    """QEMU sends a descriptor for a private memfd, and none for plain RAM."""
    for backend in 'memfd', 'ram':
        guest = bed.unbooted('c')
        offset = len(guest.log('device'))
        guest.start_qemu(replaced(
            guest.device_arguments(),
            f'memfd,id=pvrdma-ram,size={bed.site.memory},share=on',
            f'{backend},id=pvrdma-ram,size={bed.site.memory},share=off'))
        wait_logged(guest, offset, 'share=on')


def plug_dimm(guest, share):
    """The DIMM is the guest's highest zone, which it allocates from first."""
    def count_kib():
        return int(guest.run('grep MemTotal /proc/meminfo').split()[1])

    before = count_kib()
    for answer in (
            guest.qmp('object-add', id='more', size=256 << 20, share=share, **{
                'qom-type': 'memory-backend-file',
                'mem-path': str(guest.site.directory)}),
            guest.qmp('device_add', driver='pc-dimm', memdev='more')):
        want('return' in answer, answer)
    wait_for('the DIMM', lambda: count_kib() >= before + (256 << 10))


@case('dimm', 'a DIMM works with share=on, and fails without')
def dimm(bed):
    peer, = bed.guests('a')
    for share in True, False:
        guest = bed.unbooted('b')
        offset = len(guest.log('device'))
        guest.start_qemu(
            guest.device_arguments()
            + ['-m', f'{bed.site.memory},slots=1,maxmem=2G'],
            'memhp_default_state=online_kernel')
        guest.wait_ready()
        plug_dimm(guest, share)
        if share:
            programs.mix(peer, guest)
            storage.nvme(peer, guest)
            want('share=on' not in guest.log('device')[offset:],
                 guest.log('device'))
        else:
            guest.start('ibv_rc_pingpong -g 0')
            wait_logged(guest, offset, 'not shared.*share=on')
            wait_for('the advice in pvrdma/show',
                     lambda: 'share=on' in guest.port.show())


@case('twice', 'a VM is started a second time')
def twice(bed):
    guest, peer = bed.guests('ba')
    second = spawn(guest.port.on_host(*guest.site.image.command(), '-S',
                                      *guest.device_arguments()),
                   guest.path('second'))
    try:
        second.wait(TIMEOUT_S)
    finally:
        second.kill()
    want('Device or resource busy' in guest.log('second'),
         guest.log('second'))
    guest.run('ip neigh flush dev eth0')
    programs.rping(peer, guest)


@case('multipath', 'NVMe over two devices of a guest, of which one is cut')
def multipath(bed):
    """The second device is that of guest c, which is not booted."""
    def count_requests():
        return [int(n) for n in guest.run(
            "awk '{print $1 + $5}' /sys/block/nvme0c*/stat").split()]

    def wait_for_io(path):
        goal = count_requests()[path] + 10
        wait_for(f'I/O on path {path}', lambda: count_requests()[path] >= goal)

    target, = bed.guests('a')
    guest, second = bed.unbooted('b'), bed.unbooted('c')
    guest.start_qemu(guest.device_arguments() + shlex.split(second.port.tool(
        *second.device_command('--slot=0x11', '--print=qemu'))))
    workloads.serve_disk(target)
    guest.wait_booted()
    guest.run('ip address flush dev eth1; '
              f'ip address add {second.port.ip}/24 dev eth1')
    guest.wait_until('grep -qs :ffff:0a '
                     '/sys/class/infiniband/*1/ports/1/gids/?')
    for port in guest.port, second.port:
        workloads.connect_disk(guest, target, 'keep_alive_tmo=60',
                               f'host_traddr={port.ip}')
    guest.wait_until('test -e /sys/block/nvme0c1n1')
    guest.run('echo round-robin '
              '>/sys/class/nvme-subsystem/nvme-subsys0/iopolicy')
    traffic = workloads.Traffic(target, guest)
    wait_for_io(0)
    wait_for_io(1)
    second.port.tool('ovs-vsctl', 'set', 'Port', second.port.name, 'tag=9')
    try:
        guest.wait_until('! grep -q live /sys/class/nvme/nvme1/state')
        wait_for_io(0)
        traffic.finish()
    finally:
        second.port.tool('ovs-vsctl', 'clear', 'Port', second.port.name, 'tag')
    log = guest.run('dmesg')
    want(not re.search('nvme0: .*(recovery|Reconnecting)', log), log)


@case('mac', 'a wrong MAC is reported')
def mac(bed):
    guest = bed.unbooted('c')
    offset = len(guest.log('device'))
    guest.start_qemu(replaced(guest.device_arguments(), guest.port.mac,
                              '52:54:00:00:00:77'))
    wait_logged(guest, offset, 'options:mac|mac=')


@case('polled', 'polled doorbells, also with events')
def polled(bed):
    """The peer across hosts is polled, the one on the same host is not."""
    a, c = bed.guests('ac', doorbells='polled')
    b, = bed.guests('b')
    for kind in 'rc', 'ud', 'srq':
        programs.pingpongs([(a, c)], kind)
    programs.pingpongs([(b, a)], 'rc')
    programs.rping(a, c)
    programs.mix(a, c)
    storage.nvme(a, c)


def old_version(bed, hw_version, version):
    a, c = bed.guests('ac', hw_version=hw_version)
    for guest in a, c:
        text = guest.port.show()
        want(f'vm, device version {version}' in text, text)
    programs.pingpongs([(a, c)], 'rc')
    programs.pingpong(a, c, 'ud', '-e')
    programs.perftest(a, c, 'read')
    programs.rping(a, c)
    storage.nvme(a, c)


for _hw_version, _version in (13, 17), (14, 18), (15, 19):
    case(f'v{_version}', f'hw-version {_hw_version}: device version '
         f'{_version}')(
             lambda bed, h=_hw_version, v=_version: old_version(bed, h, v))


@case('iommu', 'a guest with a virtual IOMMU')
def iommu(bed):
    guest = bed.unbooted('b')
    guest.start_qemu(['-machine', 'q35', '-device',
                      'intel-iommu,caching-mode=on']
                     + guest.device_arguments(), 'intel_iommu=on')
    peer, = bed.guests('a')
    guest.wait_ready()
    kind = guest.run('cat /sys/class/infiniband/*/device/iommu_group/type')
    want(kind.startswith('DMA'), f'the IOMMU does not translate: {kind}')
    programs.pingpong(peer, guest, 'rc', '-e')
    programs.rping(peer, guest)
    storage.nvme(peer, guest)
