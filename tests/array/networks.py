# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The array behind a fail-over, a small MTU, and a tap for offload."""
from array_bed import counters, disk
from disruptions import traffic, wait_state
from interworking import count_right_icrcs, jumbo_guests, nvme, set_uplink
from machines import array, wait_for, workloads
from runner import case, want


def wait_for_tap(vm, text):
    def is_ready():
        return (text in vm.port.tool('ip', '-d', 'link', 'show', 'type', 'tun')
                and ' roce ' in vm.port.tool('ovs-appctl', '-t', 'ovs-pvrdmad',
                                             'pvrdma/channels'))
    wait_for(f'a tap with {text}', is_ready)


@case('failover', 'the array gets another MAC, and tells nobody')
def failover(bed):
    target, vm = bed.pair()
    with traffic(bed, keep_alive_s=5):
        for mac in '52:54:00:00:01:32', target.port.mac:
            bed.cable.muted = mac
            try:
                target.run(f'ip link set eth0 address {mac}')
                wait_state(vm, 'connecting')
                wait_state(vm, 'live')
            finally:
                bed.cable.muted = None


@case('black-hole', 'the doctor finds a link with a small MTU')
def black_hole(bed):
    def is_found():
        return 'MTU below 4160' in vm.port.tool(
            'sh', '-c', f'pvrdma-ctl doctor {vm.port.name} || true')

    def set_mtu(size):
        set_uplink(vm, f'mtu={size}')
        wait_for('the MTU', lambda: vm.port.state()['roce'].get('mtu') == size)
        wait_for_tap(vm, 'pvr')

    target, vm = bed.pair()
    set_mtu(array.MTU)
    with jumbo_guests(target, vm), disk(target, vm):
        for way in (f'if={workloads.DISK} of=/dev/null iflag=direct',
                    f'if=/dev/zero of={workloads.DISK} oflag=direct'):
            with bed.cable.dropping(lambda frame: len(frame) > 1514):
                job = vm.start(f'dd bs=32k count=1 {way}')
                wait_for('the finding', is_found)
            job.wait()
            wait_for('its end', lambda: not is_found())
    set_mtu(1500)


@case('offload', 'options:offload on the user-space datapath')
def offload(bed):
    target, vm = bed.pair()
    path = bed.directory / 'offload.pcap'
    set_uplink(vm, 'offload=true')
    wait_for_tap(vm, 'vnet_hdr on')
    with bed.cable.recording(path):
        nvme(bed, target, vm)
    n = count_right_icrcs(path, vm)
    want(n > 4096 and not counters(vm)['tx_batches'], vm.port.show())
    bed.notes.append(f'{n} packets of the VM')
    set_uplink(vm, 'offload=false')
