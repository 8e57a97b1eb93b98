# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The links between a network's bridges: patches, NICs and tunnels."""
import dataclasses
import ipaddress

from network import Port, appctl


@dataclasses.dataclass
class End:
    """A link's end, as the flows of its bridge see it."""
    port: Port
    tag: int                    # The VLAN tag on the link, or 0.
    actions: tuple = ()         # Must precede an output.
    facts: tuple = ()           # What an arriving packet matches; see Way.
    astray: Port | None = None  # A tunnel to a third host.
    carrier: Port | None = None     # The NIC under a tunnel.


def patch(left, right, tag):
    a, b = (bridge.add_port('patch', 'type=patch') for bridge in (left, right))
    a.interface += f' options:peer={b.name}'
    b.interface += f' options:peer={a.name}'
    return End(a, tag), End(b, tag)


def wire(net, left, right, tag):
    nics = [bridge.add_port('nic', 'type=dummy') for bridge in (left, right)]
    net.wires.append(nics)
    return [End(nic, tag) for nic in nics]


def underlay(net, hosts, version):
    """Returns the addresses of both hosts and of a third, and the NICs."""
    subnet = ipaddress.ip_network(
        f'172.{16 + (net.number >> 8)}.{net.number & 255}.0/24' if version == 4
        else f'fd00:8:{net.number:x}::/64')
    bridges = [net.add_bridge(host, 'u') for host in hosts]
    for i, bridge in enumerate(bridges):
        host, name = bridge.host, bridge.name
        bridge.settings += f' other_config:hwaddr={net.mac(0xe0 + i)}'
        net.routes += [
            appctl(host, f'netdev-dummy/ip{version}addr {name} '
                   f'{subnet[1 + i]}/{subnet.prefixlen}'),
            appctl(host, f'ovs/route/add {subnet} {name}'),
            *(appctl(host, f'tnl/neigh/set {name} {subnet[1 + j]} '
                     + net.mac(0xe0 + j)) for j in (1 - i, 2))]
        net.unroutes.append(appctl(host, f'ovs/route/del {subnet}'))
    return ([subnet[i] for i in (1, 2, 3)],
            [end.port for end in wire(net, *bridges, 0)])


def tunnel(net, dice, bridges, tag, has_flows):
    """Unless 'has_flows', the ports need no action before an output."""
    kind = dice.pick(vxlan=1, gre=1, geneve=2)
    version = 6 if kind != 'gre' and dice.chance('ipv6_underlay', .15) else 4
    addresses, nics = underlay(net, [one.host for one in bridges], version)
    keying = dice.pick(fixed_key=3, no_key=1, two_keys=1,
                       flow_key=4 * has_flows)
    keys = (7, 7) if keying == 'fixed_key' else (7, 0x1234)
    has_option = kind == 'geneve' and has_flows and dice.chance('option', .6)
    has_flow_remote = (has_flows and kind != 'gre'
                       and dice.chance('flow_remote', .2))
    has_third = not has_flow_remote and dice.chance('third_host', .25)
    field = 'tun' if version == 4 else 'tun_ipv6'
    ends = []
    for i, bridge in enumerate(bridges):
        remote, third = addresses[1 - i], addresses[2]
        sent, taken = keys[i], keys[1 - i]
        actions, facts = [], [({f'{field}_src': remote},
                               {f'{field}_src': third})]
        own_kind = kind
        if kind != 'gre' and dice.fault('wrong_tunnel_type'):
            own_kind = 'vxlan' if kind == 'geneve' else 'geneve'
        settings = f'type={own_kind}'
        if kind != 'gre' and dice.fault('wrong_tunnel_port'):
            settings += f' options:dst_port={20000 + net.number}'
        elif has_flow_remote:       # It would take other networks' packets.
            settings += f' options:dst_port={10000 + net.number}'
        if keying != 'no_key':
            sent += dice.fault('wrong_key')
            facts.append(({'tun_id': taken}, {'tun_id': taken + 1}))
        if keying == 'flow_key':
            settings += ' options:key=flow'
            actions.append(f'set_field:{sent}->tun_id')
        elif keying != 'no_key':
            settings += f' options:in_key={taken} options:out_key={sent}'
        if has_option:
            bridge.has_option = True
            value = 0x10001 + i + 8 * dice.fault('wrong_option')
            actions.append(f'set_field:{value:#x}->tun_metadata0')
            facts.append(({'tun_metadata0': hex(0x10002 - i)},
                          {'tun_metadata0': '0x5'}))
        if dice.fault('wrong_remote'):
            remote = third + 1 if has_third else third
        if has_flow_remote:
            actions.append(f'set_field:{remote}->{field}_dst')
            remote = 'flow'
        port = bridge.add_port('tun', f'{settings} options:remote_ip={remote}')
        astray = bridge.add_port(
            'far', f'{settings} options:remote_ip={third}'
        ) if has_third else None
        ends.append(End(port, tag, tuple(actions), tuple(facts), astray,
                        nics[i]))
    return ends
