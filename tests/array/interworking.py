# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Stock programs and kernel users between a VM and Soft-RoCE."""
import contextlib
import re
import shutil
from pathlib import Path

import connections
import programs
import storage
from array_bed import counters, disk, expect_roce
from machines import array, output, wait_for, workloads
from runner import Skip, case, want


def both_roles(bed):
    return bed.pair(), bed.pair()[::-1]


def rping(server, client, address=None):
    command = ' '.join([*programs.RPING, '-a', address or server.port.ip])
    job = connections.serve(server, command + ' -s')
    programs.expect_pings(programs.finish_job(client.start(command + ' -c')))
    programs.finish_job(job)


def perftest(server, client, verb, n=20, options=''):
    size = 8 if verb == 'atomic' else 10001
    options += '' if verb == 'atomic' else f' -s {size}'
    options += ' -o 4' if verb in ('read', 'atomic') else ''
    text = workloads.run_pair(
        server, client, f'ib_{verb}_bw -F -x {{gid}} -u 18 -n {n} {options}')
    want(re.search(rf'^ *{size} +{n} ', text[1], re.M), text[1])


def frames_of(guest, frames):
    mac = bytes.fromhex(guest.port.mac.replace(':', ''))
    return [frame for frame in frames if frame[6:12] == mac]


def dissect(path, condition, field):
    """Returns the values of 'field' in the packets that meet 'condition'.
    The heuristics for upper layers would take test data for theirs.  RoCEv2
    has no UDP checksum, also over IPv6."""
    if not shutil.which('tshark'):
        raise Skip('no tshark')
    return output('tshark', '-r', path, '-o', 'ip.check_checksum:TRUE',
                  '-o', 'udp.ignore_ipv6_zero_checksum:TRUE',
                  *(f'--disable-protocol={name}' for name in (
                      'rpcordma', 'smb_direct', 'iser', 'smc', 'lnet')),
                  '-Y', condition, '-T', 'fields', '-e', field).split()


def count_right_icrcs(path, guest):
    """Only the system's Python has its scapy."""
    if not shutil.which('scapy3') and not shutil.which('scapy'):
        raise Skip('no scapy')
    return int(output('/usr/bin/python3', Path(__file__).with_name('icrc.py'),
                      path, guest.port.mac))


def expect_well_formed(path, guest):
    bad = dissect(path, f'eth.src == {guest.port.mac} && (_ws.malformed '
                  '|| _ws.expert.severity >= error)', 'frame.number')
    want(not bad, f'tshark finds fault with frames {bad[:9]} of {path}')


@case('rping', 'rping in both roles')
def rpings(bed):
    with bed.cable.recording(bed.directory / 'rping.pcap'):
        for server, client in both_roles(bed):
            rping(server, client)


@case('perftest', "perftest's send, write, read and atomic", after='rping')
def perftests(bed):
    with bed.cable.recording(bed.directory / 'perftest.pcap'):
        for server, client in both_roles(bed):
            for verb in 'send', 'write', 'read', 'atomic':
                perftest(server, client, verb)


@case('pingpong', 'ibv_ud_pingpong and udaddy', after='perftest')
def pingpongs(bed):
    with bed.cable.recording(bed.directory / 'pingpong.pcap'):
        for server, client in both_roles(bed):
            programs.pingpong(server, client, 'ud', '-e')
            job = connections.serve(server, 'udaddy')
            connections.expect_transfers(programs.finish_job(
                client.start(f'udaddy -s {server.port.ip}')))
            programs.finish_job(job)


@case('capture', 'tshark and scapy check those packets', after='pingpong')
def capture(bed):
    vm = bed.pair()[1]
    path = bed.directory / 'all.pcap'
    parts = [(bed.directory / f'{name}.pcap').read_bytes()
             for name in ('rping', 'perftest', 'pingpong')]
    path.write_bytes(parts[0][:24] + b''.join(part[24:] for part in parts))

    n = count_right_icrcs(path, vm)
    expect_well_formed(path, vm)

    # SEND, WRITE, READ and its responses, both ACKs, fetch-and-add, UD.
    opcodes = dissect(path, f'ip.src == {vm.port.ip}', 'infiniband.bth.opcode')
    want(len(opcodes) == n and set(map(int, opcodes))
         >= {0, 1, 2, 4, 6, 7, 8, 12, 13, 14, 15, 17, 18, 20, 100},
         f'tshark has {len(opcodes)} of {n} packets: {set(opcodes)}')
    bed.notes.append(f'{n} packets of the VM')


def nvme(bed, target, guest):
    with disk(target, guest):
        workloads.write_and_compare(guest, target, 4)
        workloads.write_and_compare(guest, target, 1, '4k')
        expect_roce(*bed.pair()[::-1])


@case('initiator', "NVMe: the VM uses the array's disk")
def initiator(bed):
    nvme(bed, *bed.pair())


@case('declared', 'NVMe: a declared array is watched without a gateway')
def declared(bed):
    def declare(protocol, name):
        output('pvrdma-ctl', '--end-traffic', '--may-exist', 'native-add',
               'dvs0', peer.port.ip, f'protocol={protocol}', f'name={name}',
               '--', 'port-set', 'dvs0', vm.port.name, f'arrays={name}')

    def wait_until_path(state):
        wait_for(f'a {state} path', lambda: (
            f'path to array {peer.port.ip}: {state}' in vm.port.show()))

    peer, vm = bed.pair()
    declare('nvme', 'disks')
    with disk(peer, vm):
        wait_until_path('live')
        expect_roce(vm, peer)
    wait_until_path('lost')
    declare('any', 'none')


@case('target', 'NVMe: the VM serves a disk')
def target(bed):
    nvme(bed, *bed.pair()[::-1])


@case('nfs', 'NFS over RDMA')
def nfs(bed):
    server, vm = bed.pair()
    with storage.nfs_server(server), storage.nfs_data(server, vm):
        expect_roce(vm, server)


@case('ipv6', 'rping over IPv6')
def ipv6(bed):
    peer, vm = bed.pair()
    path = bed.directory / 'ipv6.pcap'
    vm.port.configure(f'ip="{vm.port.ip},fd00::1"')
    output('pvrdma-ctl', 'native-add', 'dvs0', f'fd00::{peer.port.number}')
    array.wait_for_path(vm.port, f'fd00::{peer.port.number}')
    with bed.cable.recording(path):
        for machine in peer, vm:
            machine.run(f'ip address add fd00::{machine.port.number}/64 '
                        'dev eth0')
            machine.wait_until('! ip address show eth0 | grep tentative')
        for server, client in both_roles(bed):
            rping(server, client, f'fd00::{server.port.number}')
    expect_well_formed(path, vm)
    want(dissect(path, 'ipv6.src == fd00::1', 'infiniband.bth.opcode'),
         'no packet was sent by IPv6')
    vm.run('ip address del fd00::1/64 dev eth0')
    vm.port.configure()


def set_uplink(vm, *options):
    vm.port.tool('ovs-vsctl', 'set', 'Interface', 'roce0',
                 *(f'options:{option}' for option in options))


@case('ack-timeout', 'the device raises the time-out in a REQ')
def ack_timeout(bed):
    """The guest's kernel asks for 19, so the default of 18 changes nothing.
    The device learns of the option some time after ovs-vsctl has ended."""
    def asks_for_21():
        with bed.cable.recording(bed.directory / 'req.pcap') as frames:
            rping(peer, vm)
        # UD SENDs to QP 1 over IPv4; attribute 0x10 is a REQ.
        mads = [frame[62:] for frame in frames_of(vm, frames)
                if frame[42:43] == b'\x64' and frame[47:50] == b'\0\0\1']
        timeouts = {mad[24 + 95] >> 3 for mad in mads if mad[17] == 0x10}
        bed.notes = [f'REQs ask for {timeouts}']
        return timeouts == {21}

    peer, vm = bed.pair()
    set_uplink(vm, 'ack-timeout=21')
    try:
        wait_for('a REQ with the time-out 21', asks_for_21, 20)
    finally:
        vm.port.tool('ovs-vsctl', 'remove', 'Interface', 'roce0', 'options',
                     'ack-timeout')


@contextlib.contextmanager
def jumbo_guests(*guests):
    for guest in guests:
        guest.run(f'ip link set eth0 mtu {array.MTU}')
    yield
    for guest in guests:
        guest.run('ip link set eth0 mtu 1500')


@case('mtu', 'an MTU that is too small is named; 4096 works')
def mtu(bed):
    peer, vm = bed.pair()

    def set_mtu(size):
        set_uplink(vm, f'mtu={size}')
        wait_for('a new channel', lambda: 'problem' not in vm.port.show()
                 and vm.port.state()['roce'].get('mtu') == size)

    with jumbo_guests(peer, vm):
        command = f'rping -C 1 -S 4000 -a {peer.port.ip}'
        jobs = [connections.serve(peer, command + ' -s'),
                vm.start(command + ' -c')]
        wait_for('a long packet', lambda: counters(vm)['tx_too_long'])
        wait_for('its cause', lambda: "path MTU 4096 exceeds the link's MTU"
                 in array.trace(vm.port, peer.port.ip))
        for job in jobs:
            job.guest.attempt('kill $(pidof rping)')
            job.result()
        set_mtu(array.MTU)
        with bed.cable.recording(bed.directory / 'mtu.pcap') as frames:
            nvme(bed, peer, vm)
        want(max(map(len, frames_of(vm, frames))) > 4096, 'no long packet')
    set_mtu(1500)
