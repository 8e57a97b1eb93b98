# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Path roce among routers, snooping switches and OpenFlow rules."""
import contextlib
import re
import shutil
import struct
import sys
import time

from commands import ctl, on, run_tests, vsctl, wait_for
from ctl import refused
from far import restart
from played_vm import Vm, exact
from roce import (ARRAY, OWN, STRANGER, add_uplink, ask, doctor, has_channel,
                  played, plugged_nic, running, shows, state)
from roce_wire import (REPLY, REQUEST, Nic, WholeWire, arp, datagram, icmp6,
                       ip6, mac_of)

ROUTER, ROUTED = '10.0.0.254', '10.0.5.50'
NEW, NEWER = b'\2\0\0\0\0\xa1', b'\2\0\0\0\0\xa2'
MAC = mac_of(OWN)


def test_arp():
    wire = WholeWire()
    with running() as vm:
        nic = plugged_nic(wire, vm)
        for sender in STRANGER, '192.0.2.9', '0.0.0.0':
            wire.send(arp(REQUEST, sender, '10.0.0.7'),
                      arp(REQUEST, sender, OWN))
            assert arp(REPLY, '10.0.0.7', sender, MAC) \
                not in wire.until(arp(REPLY, OWN, sender))

        # The guest hears of new MACs, and has heard nothing of those hosts.
        for mac, target in (NEW, OWN), (NEWER, STRANGER):
            wire.send(arp(REQUEST, ARRAY, target, mac))
            assert not nic.until(arp(REQUEST, ARRAY, ARRAY, mac))

        # A flood gets a burst of 32 and 25 a second, and others get theirs.
        began, n = time.monotonic(), 0
        for _ in range(10):
            wire.send(*[arp(REQUEST, STRANGER, OWN)] * 40,
                      arp(REQUEST, ROUTER, OWN))
            n += wire.until(arp(REPLY, OWN, ROUTER)).count(
                arp(REPLY, OWN, STRANGER))
        assert 31 <= n <= 33 + 25 * (time.monotonic() - began), n

        assert STRANGER not in doctor()
        wire.send(datagram(STRANGER, OWN, bytes(256)))
        wait_for('its name', lambda: f'packets from {STRANGER}' in doctor())
        ctl(f'native-add dvs0 {STRANGER}')
        wait_for('its admission', lambda: STRANGER not in doctor())

        # A REQ makes the device verify its next hop.  The played guest sends
        # to the MAC of ARRAY, as if that were a router.
        wire.send(arp(REPLY, ARRAY, OWN))
        nic.until(arp(REQUEST, ARRAY, ARRAY))
        vm.send(f'connect to={ROUTED}')
        wire.until(arp(REQUEST, OWN, ROUTED))
        wire.until(arp(REQUEST, OWN, ARRAY))


def test_ipv6():
    def nd(kind, flags, target, mac=None):
        return (struct.pack('!B3xB3x', kind, flags) + ip6(target)
                + (bytes([kind - 134, 1]) + mac if mac else b''))

    def query(address, tail):
        return icmp6(NEW, 'fe80::9', 'ff02::1',
                     struct.pack('!B3xH2x', 130, 1000) + ip6(address) + tail)

    def report(record):
        return icmp6(MAC, local, 'ff02::16',
                     struct.pack('!B5xHB3x', 143, 1, record) + ip6(group))

    own, peer, group = 'fd00::12:3456', 'fd00::50', 'ff02::1:ff12:3456'
    local = 'fe80::5054:ff:fe00:1'
    wire = WholeWire()
    ctl(f'native-add dvs0 {peer}')
    add_uplink()
    vsctl(f'set Interface h1p1 options:ip=\'"{own}"\' '
          f'options:mac=\'"{MAC.hex(":")}"\'')
    shows('show h1p1', own)
    with Vm(shutil.which('pvrdma-vm'), 'h1p1', own, 'target') as vm:
        has_channel()
        shows(f'trace h1p1 {peer}', 'verdict: roce')
        wire.until(report(4))
        for address in '::', group:
            wire.send(query(address, bytes(4)))
            wire.until(report(2))
        wire.send(icmp6(NEW, 'fd00::99', group, nd(135, 0, own, NEW)))
        wire.until(icmp6(MAC, own, 'fd00::99', nd(136, 0x40, own, MAC), NEW))

        # More of each than the announcements could account for.
        for _ in range(20):
            wire.send(icmp6(NEW, '::', group, nd(135, 0, own)))
            wire.until(icmp6(MAC, own, 'ff02::1', nd(136, 0x20, own, MAC)))
        for _ in range(6):
            wire.send(query('::', b''))
            wire.until(icmp6(MAC, local, group,
                             struct.pack('!B7x', 131) + ip6(group)))

        nic = Nic(vm)
        question = icmp6(MAC, own, 'ff02::1:ff00:50', nd(135, 0, peer, MAC))
        nic.send(question)
        wire.until(question)
        wire.send(icmp6(NEW, peer, group, nd(135, 0, own, NEWER)))
        nic.until(icmp6(NEWER, peer, 'ff02::1', nd(136, 0x20, peer, NEWER)))

        for address in ARRAY, ROUTED, STRANGER:
            ctl(f'--end-traffic --if-exists native-del dvs0 {address}')
        wait_for('the list', lambda: state().get('first_peer') == peer)
        on('h1', 'ovs-ofctl', 'add-flow', 'dvs0', 'udp6,actions=drop')
        assert 'drop the RoCE packets' in doctor()


def test_priority():
    ctl('--may-exist switch-add dvs0 -- switch-add-host dvs0 h1')
    refused('uplink-add dvs0 h1 roce service-level=16', 'from 0 to 15')
    refused('uplink-add dvs0 h1 roce offload=maybe', 'options:offload must')
    refused('uplink-add dvs0 h1 roce ecn=maybe', 'options:ecn must')
    ctl(f'native-add dvs0 {ARRAY} 20')
    for vlan, tci in (20, 5 << 13 | 20), (0, 0):
        vsctl(f'set Port h1p1 tag={vlan}')
        with running('options:service-level=13') as vm:
            # The switch and its cached flows must have the tap's VLAN.
            vsctl(f'wait-until Port {state()["tap"]} tag={vlan} '
                  f'-- set Bridge dvs0 external_ids:round={vlan}')
            on('h1', 'ovs-appctl', 'revalidator/purge')
            wire = WholeWire()
            assert ('untagged frames' in doctor()) == (not vlan)
            vm.send(f'connect to={ARRAY}')
            assert wire.packet()[62 + 24 + 94] >> 4 == 13
            assert wire.tci == tci


def test_rules():
    def add_flow(flow):
        on('h1', 'ovs-ofctl', 'add-flow', 'dvs0', flow)

    with running():
        assert 'OpenFlow' not in doctor()
        vsctl('set-fail-mode dvs0 secure')
        wait_for('the closing', lambda: 'cannot see a port' in doctor())
        vsctl(f'set Interface h1p1 other_config:pvrdma-allowed-peers={ARRAY}')
        wait_for('the tap', lambda: state().get('tap'))
        wait_for('the hint', lambda: 'for path roce its OpenFlow' in doctor())
        assert 'do not see' not in doctor() + ask(f'trace h1p1 {ARRAY}')
        assert 'drop the address resolution' in doctor()
        add_flow('arp,actions=normal')
        assert 'drop the RoCE packets' in doctor()
        add_flow(f'udp,nw_src={OWN},nw_dst={ARRAY},udp_dst=4791,actions=eth1')
        assert 'drop the RoCE packets to its tap' in doctor()

        # A mirror's copy is not the packet.
        vsctl('add-port dvs0 spy -- set Interface spy type=internal '
              '-- --id=@p get Port spy -- --id=@m create Mirror name=m '
              'select_all=true output_port=@p -- set Bridge dvs0 mirrors=@m')
        assert 'drop the RoCE packets to its tap' in doctor()

        # The other end of a patch port decides.
        vsctl('add-br far -- set Bridge far datapath_type=netdev '
              'fail_mode=secure -- add-port far back -- set Interface back '
              'type=patch options:peer=on -- add-port dvs0 on '
              '-- set Interface on type=patch options:peer=back')
        out = f'udp,nw_src={OWN},nw_dst={ARRAY},udp_dst=4791,actions='
        add_flow(out + 'on')
        assert 'drop the RoCE packets from its tap' in doctor()

        # The way back is unknown after a tag, or with state.
        for actions in 'mod_vlan_vid:5', 'ct(commit)', 'learn(table=9)':
            add_flow(f'{out}{actions},eth1')
            assert 'drop the' not in doctor()
        add_flow(out + 'eth1')
        add_flow(f'udp,nw_dst={OWN},actions={state()["tap"]}')
        assert 'drop the' not in doctor()


@contextlib.contextmanager
def with_array(options):
    """The array is a VM of h2, which has left the cluster."""
    vsctl('remove Open_vSwitch . external_ids pvrdma-remote '
          '-- set Bridge dvs0 other_config:pvrdma-native=any', host='h2')
    add_uplink('h2')
    with running(options) as vm, played('h2p1', ARRAY, 'target') as target:
        has_channel('h2p1')
        yield vm, target


def test_taps():
    def overflows():
        wire.send(*[arp(REQUEST, STRANGER, ROUTER)] * 50)
        return state()['counters']['tap_drops'] > drops

    def link():
        return on('h1', 'ip', '-d', 'link', 'show', tap, check=False)

    def kernel_takes(length):
        on('h1', 'ip', 'link', 'set', 'lo', 'txqueuelen', str(length),
           check=False)
        return f'qlen {length}' in on('h1', 'ip', 'link', 'show', 'lo')

    wire = WholeWire()
    with with_array('options:queue-length=100') as (vm, target):
        # The device knows when this queue may have been full.
        tap = state()['tap']
        vm.connect(target)
        drops = state()['counters']['tap_drops']
        with vm.worker_stopped():
            wait_for('drops', overflows)
        wait_for('a NAK', lambda: state()['counters']['tx_reminders'])
        vm.run('disconnect')

        # Offload needs another tap, which gets the longest possible queue.
        assert 'vnet_hdr off' in link()
        vsctl('set Interface up options:offload=On '
              'options:queue-length=100000')
        wait_for('the new tap', lambda: 'vnet_hdr on' in link())
        has_channel()
        length = int(re.search(r'qlen (\d+)', link())[1])
        assert length == state()['queue_length']
        assert length == 100000 or not kernel_takes(length + 1)
        assert ('is cut' in doctor()) == (length < 100000)
        assert 'user-space datapath drops batches' in doctor()
        with exact(vm, target):
            vm.reload()
            shows('qps h1p1', ' roce ')
            restart('h1', 'ovs-pvrdmad')
            shows('channels', '(resumed)')
            vsctl('remove Interface up options offload')
            wait_for('the change', lambda: 'batches' not in doctor())
        assert not state()['counters']['tx_batches']


if __name__ == '__main__':
    ctl(f'native-add dvs0 {ARRAY} -- native-add dvs0 {ROUTED}')
    run_tests(globals(), sys.argv[1:])
