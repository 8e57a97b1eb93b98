# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Generates a network from a seed.

Two guests are joined by a chain of hops, each through one bridge.  On two
hosts the chain has one to three bridges of each.  On one host it has the
guests' bridge alone, or leaves that for one or two others and returns."""
import dataclasses
import ipaddress
import itertools

import changes
import links
import pipeline
from dice import Dice
from links import End
from network import Bridge, Guest, Network

VLANS = 10, 20, 30
UNUSED_VLAN = 77


@dataclasses.dataclass(eq=False)
class Hop:
    bridge: Bridge
    has_flows: bool             # Otherwise it has only the flow NORMAL.
    is_normal: bool             # Does it end with that action?
    is_shared: bool             # Has its bridge another hop?
    vlan: int = 0               # On which NORMAL forwards.
    translates: bool = False    # Do the flows change the tag before NORMAL?

    # By direction, where the packet enters and where it leaves.
    entries: list = dataclasses.field(default_factory=lambda: [None, None])
    exits: list = dataclasses.field(default_factory=lambda: [None, None])


def make_hops(net, dice, hosts):
    hosts = dice.one_of(hosts, hosts[::-1])

    def chain(host):
        n = ('one_bridge', 'two_bridges', 'three_bridges').index(
            dice.pick(one_bridge=5, two_bridges=3, three_bridges=2))
        return [net.add_bridge(host, suffix) for suffix in 'abc'[:n + 1]]

    bridges = chain(hosts[0])
    if dice.pick(one_host=2, two_hosts=3) == 'two_hosts':
        bridges += reversed(chain(hosts[1]))
    elif len(bridges) > 1:
        bridges.append(bridges[0])
    hops = []
    for bridge in bridges:
        style = dice.pick(plain_bridge=3, flows_then_normal=3, flows_only=4)
        hops.append(Hop(bridge, style != 'plain_bridge', style != 'flows_only',
                        bridges.count(bridge) > 1))
    return hops


def make_guests(net, dice, hops):
    """Returns the guests' ends of the chain."""
    version = 4 if dice.pick(ipv4=2, ipv6=1) == 'ipv4' else 6
    has_router = dice.chance('router', .3)
    vlan = dice.one_of(0, *VLANS)
    if has_router:
        dice.one_of(*hops).has_flows = True
    ends = []
    for i, hop in enumerate((hops[0], hops[-1])):
        ip = net.address(version, i, 1 + i)
        is_routed = has_router and not dice.chance('peer_on_link', .25)
        address = ipaddress.ip_interface(
            f'{ip}/{ip.max_prefixlen - 9 + is_routed}')
        mac, router = net.mac(1 + i), net.mac(0xa1 + i) if has_router else None
        tag = vlan if vlan and dice.chance('tagging_guest', .2) else 0
        companion = hop.bridge.add_port(
            'eth' + 'AB'[i], f'type=dummy external_ids:attached-mac={mac}')
        ips = str(address)
        if dice.chance('dual_stack', .15):
            ips += f',{net.address(10 - version, 0, 1 + i)}'
        port = hop.bridge.add_port(
            'rdma' + 'AB'[i], f'type=pvrdma options:ip="{ips}" '
            f'options:companion={companion.name}'
            + f' options:router-mac={router}' * has_router)
        port.vlans = f'tag={vlan}'
        companion.vlans = f'trunks={tag}' if tag else ''
        net.guests.append(Guest(mac, address, router, tag, companion, port))
        ends.append(End(companion, tag))
    return ends


def join_hosts(net, dice, left, right, tag):
    """Returns the pair of ends for each direction."""
    bridges = left.bridge, right.bridge
    has_flows = left.has_flows and right.has_flows
    if dice.pick(nic=1, tunnel=1) == 'nic':
        return [links.wire(net, *bridges, tag)] * 2
    ends = links.tunnel(net, dice, bridges, tag, has_flows)
    if not (left.is_normal or right.is_normal) \
            and dice.chance('tunnel_and_nic', .15):
        return ends, links.wire(net, *bridges, tag)
    return ends, ends


def join(net, dice, hops, first, last):
    hops[0].entries[0] = hops[0].exits[1] = first
    hops[-1].entries[1] = hops[-1].exits[0] = last
    has_tags = dice.chance('tagged_links', .5)
    tag = first.tag
    for left, right in itertools.pairwise(hops):
        tag = dice.one_of(tag, tag, 0, *VLANS) if has_tags else 0
        forth, back = (
            [links.patch(left.bridge, right.bridge, tag)] * 2
            if left.bridge.host == right.bridge.host
            else join_hosts(net, dice, left, right, tag))
        left.exits[0], right.entries[0] = forth
        left.entries[1], right.exits[1] = back


def choose_vlans(dice, hops):
    """Two hops of one bridge must not flood into each other."""
    for n, hop in enumerate(hops):
        tags = {end.tag for end in hop.entries} - {0}
        hop.translates = len(tags) > 1
        hop.vlan = min(tags, default=40 + n if hop.is_shared
                       else dice.one_of(0, 0, *VLANS))
        if hop.is_shared:
            other = hops[-1] if hop is hops[0] else hops[0]
            if hop.translates or tags & {end.tag for end in other.entries}:
                hop.is_normal = False
        hop.has_flows |= hop.translates or not hop.is_normal


def set_vlans(dice, hop, end, is_companion):
    """Sets the port of 'end' so that NORMAL passes the frames of 'hop'."""
    if not hop.is_normal:
        if hop.is_shared:
            end.port.vlans = f'trunks={end.tag}' if end.tag else 'tag=4000'
        return
    vlan = hop.vlan
    if (not is_companion or not end.tag) and dice.fault('wrong_vlan'):
        vlan = UNUSED_VLAN
    if hop.translates and vlan == hop.vlan:
        dice.note('vlan_translation')
        end.port.vlans = 'trunks=' + ','.join(map(str, VLANS))
    elif end.tag:
        is_free = not is_companion and not hop.is_shared
        end.port.vlans = {
            'trunk': f'trunks={vlan},{UNUSED_VLAN + 1}',
            'open_trunk': '' if vlan == hop.vlan else f'trunks={vlan}',
            'native_tagged': f'vlan_mode=native-tagged tag={vlan} '
                             f'trunks={vlan}',
            'other_native': f'vlan_mode=native-untagged tag=5 trunks={vlan}',
        }[dice.pick(trunk=2, open_trunk=2 * is_free, native_tagged=is_free,
                    other_native=is_free)]
    elif vlan:
        end.port.vlans = f'tag={vlan}'
        if dice.pick(access=3, native_untagged=1) == 'native_untagged':
            end.port.vlans += f' vlan_mode=native-untagged trunks={vlan}'


def close_ports(dice, hop, guests_ends):
    """The agents make no pair of two protected guests."""
    if dice.fault('port_flag'):
        hop.bridge.port_flags.append((
            dice.one_of(*hop.entries).port.name,
            dice.one_of('no-forward', 'no-receive')))
    if hop.entries != guests_ends and dice.fault('protected_ports'):
        for end in hop.entries:
            end.port.vlans += ' protected=true'


def add_side_bridge(net, dice, hop):
    """Floods reach it, and it drops them or gives them to a third guest."""
    side = net.add_bridge(hop.bridge.host, 's')
    links.patch(hop.bridge, side, 0)
    side.bystander()
    side.flows.append('flow add actions='
                      + dice.one_of('drop', 'NORMAL', 'output:99'))


def build(seed, hosts, dice):
    net = Network(seed)
    hops = make_hops(net, dice, hosts)
    guests_ends = make_guests(net, dice, hops)
    join(net, dice, hops, *guests_ends)
    choose_vlans(dice, hops)
    for hop in hops:
        hop.bridge.learns |= hop.is_normal
        for end in hop.entries:
            set_vlans(dice, hop, end, end in guests_ends)
    for bridge in dict.fromkeys(hop.bridge for hop in hops):
        if all(hop.has_flows for hop in hops if hop.bridge is bridge):
            bridge.is_legacy = dice.chance('openflow_10', .2)
            if dice.chance('fail_secure', .5):
                bridge.settings += ' fail_mode=secure'
    close_ports(dice, dice.one_of(*hops), guests_ends)
    if dice.chance('side_bridge', .1):
        add_side_bridge(net, dice, dice.one_of(*hops))
    ways = pipeline.program(net, dice, hops)
    changes.add_disguises(net, dice, ways)
    if not dice.planned and dice.chance('change', .7):
        net.change = changes.make_change(net, dice, ways)
    net.features = dice.features
    return net


def generate(seed, hosts, without):
    """A first pass finds the opportunities for a fault.  Half of the networks
    are then made again, with one of those taken."""
    dice = Dice(seed, without)
    net = build(seed, hosts, dice)
    if dice.opportunities and dice.random.random() < .55:
        planned = dice.plan_fault()
        net = build(seed, hosts, Dice(seed, without, planned))
        net.fault = planned[0]
    return net


def list_choices():
    """Returns the names that 'without' may have."""
    names = set()
    for seed in range(300):
        dice = Dice(seed, ())
        build(seed, ('h1', 'h2'), dice)
        names |= dice.offered
    return names
