# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Generates what may mislead a trace: mirrors, false MACs and absent ports.
A network has these from the start, or gets them later, with or without a drop.
"""
from network import ABSENT, Change, Mirror, appctl, flow, vsctl


def make_mirror(net, dice, visits, name):
    """Its copies often take the way that the packet itself would take."""
    visit = dice.one_of(*visits)
    bridge = visit.hop.bridge
    kind = dice.pick(mirror_to_guest=2, mirror_to_exit=1,
                     mirror_to_spare_vlan=1, mirror_to_own_vlan=2)
    if kind == 'mirror_to_guest':
        output = bridge.bystander()
    elif kind == 'mirror_to_exit':
        output = visit.exit.port
    else:
        output = (kind == 'mirror_to_own_vlan'
                  and (visit.exit.tag or visit.hop.vlan)) or 88
    return Mirror(bridge, f'{net.name}{name}', output)


def make_lie(dice, visits):
    """Returns the commands that give a MAC a false place, if any of 'visits'
    looks one up."""
    visits = [one for one in visits if one.lookup]
    if not visits:
        return []
    visit = dice.one_of(*visits)
    bridge, (vlan, mac) = visit.hop.bridge, visit.lookup
    port = dice.one_of(bridge.bystander(), bridge.bystander(),
                       visit.entry.port)
    return [appctl(bridge.host,
                   f'fdb/add {bridge.name} {port.name} {vlan} {mac}')]


def add_disguises(net, dice, ways):
    visits = ways[0] + ways[1]
    if dice.chance('mirror', .2):
        net.mirrors.append(make_mirror(net, dice, visits, 'mirror'))
    net.has_learned = dice.chance('learned_macs', .3)
    if any(one.lookup for one in visits) and dice.chance('false_mac', .2):
        net.lies = make_lie(dice, visits) + make_lie(dice, visits)


def at_entry(visit, priority, actions):
    return visit.hop.bridge.program(flow(
        0, priority, f'in_port={visit.entry.port.number}', actions))


def block(dice, visit, actions):
    """Returns the command that ends 'visit' with 'actions', in any table."""
    if not visit.tables:
        return at_entry(visit, 900, actions)
    return visit.hop.bridge.program(flow(dice.one_of(*visit.tables), 900, '',
                                         actions))


def make_change(net, dice, ways):
    """A disguise comes before its drop, so that no trace sees that alone."""
    visits = dice.one_of(*ways)
    n = dice.random.randrange(len(visits))
    uplinks = [port for visit in visits for end in (visit.entry, visit.exit)
               for port in (end.port, end.carrier)
               if port and (end.carrier or any(port in nics
                                               for nics in net.wires))]
    has_lookup = any(one.lookup for one in visits)
    name = dice.pick(
        later_drop=1, later_drop_and_absent_copy=2, later_diversion=2,
        later_drop_and_mirror=2, later_drop_and_false_mac=4 * has_lookup,
        later_false_mac=4 * has_lookup, later_no_uplink=4 * bool(uplinks))
    if name == 'later_no_uplink':
        port = dice.one_of(*uplinks)
        return Change(name, None,
                      [vsctl(port.bridge.host, f'del-port {port.name}')])
    if name == 'later_false_mac':
        return Change(name, None,
                      make_lie(dice, ways[0]) + make_lie(dice, ways[1]))

    change = Change(name, block(dice, visits[n], f'output:{ABSENT}'
                                if name == 'later_diversion' else 'drop'))
    if name == 'later_drop_and_absent_copy':
        early = dice.one_of(*visits[:n + 1])
        change.disguise = [at_entry(early, 800,
                                    f'output:{ABSENT},{early.first_action}')]
    elif name == 'later_drop_and_false_mac':
        change.disguise = make_lie(dice, visits) + make_lie(dice, visits)
    elif name == 'later_drop_and_mirror':
        change.mirrors = [make_mirror(net, dice, visits[:n + 1], 'later')]
    return change
