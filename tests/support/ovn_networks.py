# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Ordinary networks of OpenStack and of libvirt on OVN.

Each function of NETWORKS adds one to a Cloud, and yields its pairs of VMs."""
import dataclasses

from neutron import MAPPED, UNMAPPED, Group, Network, Router, Vm
from ovn_site import BRIDGES, NODE

NETWORKS = {}
ROCE = 'ip4 && udp && udp.dst == 4791'
VLANS, FLOODED = 40, 80         # On one host.

# Most remedies are commands of ovn-nbctl for one network.  These two are not.
PACKETS = 'packets'
ALWAYS_TUNNEL = 'set NB_Global . options:always_tunnel=true'   # Since 24.09.


@dataclasses.dataclass(eq=False)
class Pair:
    title: str
    a: Vm
    b: Vm
    passes: bool = True         # Real packets do, both ways.
    limit: str = ''             # The cause for which the traces cannot tell.
    remedy: str = ''            # What ends that; see above.
    may_wait: bool = False      # A drop follows what counts as an outage.
    moves_data: bool = False    # The test tries RDMA too.


def forbidden(title, a, b, **more):
    return Pair(title, a, b, passes=False, **more)


def network(function):
    NETWORKS[function.__name__.replace('_', '-')] = function
    return function


def open_group(cloud):
    return Group(cloud).admit()


def usual_pairs(one, other, far=None, **both):
    """Yields pairs from a VM of the network 'one' to VMs of 'other'.  'both'
    describes the allowed pairs, and 'far' only that between hosts."""
    group = open_group(one.cloud)
    a = Vm(one, 'h1', group)
    yield Pair('one host', a, Vm(other, 'h1', group), **both)
    yield Pair('two hosts', a, Vm(other, 'h2', group), **both | (far or {}))
    yield forbidden('a closed group', a, Vm(other, 'h2', Group(one.cloud)))


def barred_by(router, one, other):
    """Returns a pair that only a policy of 'router' forbids."""
    a, b = Vm(one, 'h1'), Vm(other, 'h2')
    one.cloud.nb(f'lr-policy-add {router.name} 100 "ip4.dst == {b.ip}" drop')
    return forbidden("the router's policy", a, b)


def titled(prefix, *pairs):
    return (dataclasses.replace(one, title=f'{prefix}, {one.title}')
            for one in pairs)


# --- One switch ---

@network
def default_group(cloud):
    net, group, other = Network(cloud), Group(cloud), Group(cloud)
    net.plug_metadata('h1', 'h2')
    for one in group, other:
        one.admit_group(one).admit_group(one, 'ip6')
    a = Vm(net, 'h1', group)
    yield Pair('one host', a, Vm(net, 'h1', group))
    yield Pair('two hosts', a, Vm(net, 'h2', group), moves_data=True)
    yield forbidden('another group, one host', a, Vm(net, 'h1', other))
    yield forbidden('another group, two hosts', a, Vm(net, 'h2', other),
                    moves_data=True)


@network
def rules_by_port(cloud):
    net = Network(cloud)
    a = Vm(net, 'h1', Group(cloud).admit(ROCE))

    def peer(match, **more):
        return Vm(net, 'h2', Group(cloud, **more).admit(match))

    yield Pair('a range of ports', a, peer(
        f'ip4 && ip4.src == {net.cidr} && udp && udp.dst >= 4000 '
        '&& udp.dst <= 5000'))
    yield forbidden('only TCP', a, peer('ip4 && tcp && tcp.dst == 4791'))
    yield forbidden('no egress', a, peer(ROCE, egress=False))


@network
def stateless_groups(cloud):
    net = Network(cloud)
    group = Group(cloud, 'allow-stateless').admit(ROCE)
    a = Vm(net, 'h1', group)
    yield Pair('both stateless', a, Vm(net, 'h2', group))
    yield Pair('one stateful', a, Vm(net, 'h2', open_group(cloud)))
    yield forbidden('only replies', a, Vm(
        net, 'h2', Group(cloud, 'allow-stateless').admit(
            'ip4 && udp && udp.dst == 49152')))


@network
def port_security(cloud):
    net, group = Network(cloud), open_group(cloud)
    a = Vm(net, 'h1', group)
    yield Pair('off', a, Vm(net, 'h2', uses=net.cidr[250]))
    yield Pair('an allowed address pair', a, Vm(
        net, 'h2', group, uses=net.cidr[251], allowed=[net.cidr[251]]))
    yield forbidden('a false address', a,
                    Vm(net, 'h2', group, uses=net.cidr[252]))
    disabled = Vm(net, 'h2', group)
    cloud.nb(f'lsp-set-enabled {disabled.name} disabled')
    yield forbidden('a disabled port', a, disabled)


@network
def tenants(cloud):
    """Their subnets are the same, and their ports take unknown MACs."""
    red = Network(cloud)
    blue = Network(cloud, cidr=red.cidr)
    a, b = (Vm(red, host) for host in ('h1', 'h2'))
    c, d = (Vm(blue, host, vlan=102) for host in ('h1', 'h2'))
    yield Pair('red', a, b)
    yield Pair('blue, with the same addresses', c, d)
    for host in 'h1', 'h2':
        yield forbidden('red to blue on ' + host, a, Vm(blue, host))


@network
def libvirt(cloud):
    """Logical ports by hand, which know a MAC at most, and a rejecting ACL."""
    net = Network(cloud)
    a, known, unknown, rejected = vms = [
        Vm(net, host) for host in ('h1', 'h2', 'h2', 'h2')]
    for vm in vms:
        cloud.nb(f'lsp-set-addresses {vm.name} '
                 + ('unknown' if vm is unknown else vm.mac),
                 f'clear Logical_Switch_Port {vm.name} options dhcpv4_options')
    cloud.nb(f'acl-add {net.name} to-lport 1000 '
             f'\'outport == "{rejected.name}" && udp\' reject')
    yield Pair('a known MAC', a, known)
    yield Pair('an unknown MAC', a, unknown)
    yield forbidden('rejected', a, rejected)


@network
def vlan_provider(cloud):
    net = Network(cloud, MAPPED)
    net.plug_metadata('h1', 'h2')
    yield from usual_pairs(net, net)
    other = Network(cloud, MAPPED, cidr=net.cidr)
    yield forbidden('another VLAN', Vm(net, 'h1'),
                    Vm(other, 'h2', uses=net.cidr[250]))


@network
def flat_provider(cloud):
    net = Network(cloud, UNMAPPED, is_flat=True)
    yield from usual_pairs(net, net)


@network
def trunk(cloud):
    parents, net, group = Network(cloud), Network(cloud), open_group(cloud)

    def subport(host, its_group):
        return Vm(net, host, its_group, parent=Vm(parents, host, group),
                  vlan=7)

    a = subport('h1', group)
    yield Pair('two subports', a, subport('h2', group))
    yield Pair('an ordinary port', a, Vm(net, 'h2', group, vlan=7))
    yield forbidden('a closed group', a, subport('h2', Group(cloud)))


@network
def load_balancer(cloud):
    net, group = Network(cloud), open_group(cloud)
    a, member, hidden = (Vm(net, host, group) for host in ('h1', 'h2', 'h2'))
    for address in net.cidr[250], hidden.ip:
        cloud.nb(f'lb-add lb-{net.name} {address}:4791 {member.ip}:4791 udp')
    cloud.nb(f'ls-lb-add {net.name} lb-{net.name}')
    yield Pair('a member', a, member)
    yield forbidden("a VM with the balancer's address", a, hidden)


@network
def qos_and_logging(cloud):
    net = Network(cloud)
    log = '--log --severity=info --meter=acl_log_meter'
    group, closed = Group(cloud).admit(ROCE, log), Group(cloud)
    a, b, c = Vm(net, 'h1', group), Vm(net, 'h2', group), Vm(net, 'h2', closed)
    cloud.nb('--fair meter-add acl_log_meter drop 100 pktps 25',
             f'{log} acl-add {closed.name} to-lport 1001 '
             f'"outport == @{closed.name} && ip" drop',
             f'qos-add {net.name} from-lport 2002 \'inport == "{a.name}"\' '
             'rate=100000 burst=80000 dscp=26',
             f'qos-add {net.name} to-lport 2002 \'outport == "{b.name}"\' '
             'rate=100000 burst=80000')
    yield Pair('metered, marked and logged', a, b)
    yield forbidden('a logged drop', a, c)


@network
def mirror(cloud):
    """Tap as a service sends copies through a tunnel to the node."""
    net = Network(cloud)
    pairs = list(usual_pairs(net, net))
    cloud.nb(f'mirror-add taas gre 1 from-lport 10.2.0.{NODE[1]}', *(
        f'lsp-attach-mirror {vm.name} taas'
        for vm in (pairs[0].a, pairs[1].b, pairs[2].b)))
    yield from pairs


@network
def migration(cloud):
    """While Nova moves a VM to the node, OVN delivers to both hosts."""
    for physnet in None, MAPPED:
        net, group = Network(cloud, physnet), open_group(cloud)
        a, b = Vm(net, 'h1', group), Vm(net, 'h2', group)
        cloud.nb(f'lsp-set-options {b.name} requested-chassis=h2,{NODE} '
                 'activation-strategy=rarp')
        cloud.plug_idle(NODE, b.name)
        yield Pair('VLAN' if physnet else 'Geneve', a, b)


@network
def many_vlans(cloud):
    """The provider's bridge has a patch port for each network of its host."""
    for _ in range(VLANS):
        Network(cloud, MAPPED).add_bystander('h2')
    net = Network(cloud, MAPPED)
    yield from usual_pairs(net, net)


@network
def many_flooded_ports(cloud):
    """Each copy of a frame to an unknown MAC meets the connection tracker."""
    net = Network(cloud)
    a, b = Vm(net, 'h1', open_group(cloud)), Vm(net, 'h2')
    for _ in range(FLOODED):
        net.add_bystander('h2')
    cloud.nb(f'lsp-set-addresses {b.name} unknown')
    yield Pair('an unknown MAC', a, b)


# --- Routers ---

@network
def geneve_router(cloud):
    one, other = Network(cloud), Network(cloud)
    router = Router(cloud, one, other)
    yield from usual_pairs(one, other, far={'moves_data': True})

    # These take the floods of both networks.
    yield Pair('no port security', Vm(one, 'h2'), Vm(other, 'h1'))
    yield barred_by(router, one, other)


@network
def ipv6(cloud):
    one, other = (Network(cloud, cidr=f'fd00:6:{n}::/64') for n in (1, 2))
    Router(cloud, one, other)
    group = Group(cloud)
    group.admit_group(group, 'ip6')
    a = Vm(one, 'h1', group)
    yield Pair('one network', a, Vm(one, 'h2', group))
    yield Pair('routed', a, Vm(other, 'h2', group))
    yield forbidden('only IPv4', a, Vm(one, 'h2', open_group(cloud)))


@network
def vlan_router(cloud):
    one, other = Network(cloud, MAPPED), Network(cloud, MAPPED)
    yield barred_by(Router(cloud, one, other), one, other)
    yield from usual_pairs(one, other)


@network
def vlan_router_without_chassis_macs(cloud):
    one, other = Network(cloud, UNMAPPED), Network(cloud, UNMAPPED)
    Router(cloud, one, other)
    yield from usual_pairs(one, other)


@network
def centralized_vlan_router(cloud):
    """Neutron's default, without enable_distributed_floating_ip."""
    one, other, public = (Network(cloud, MAPPED) for _ in range(3))
    router = Router(cloud, one, other)
    router.set_gateway(public, NODE)
    centralize, distribute = (' -- '.join(
        f'set Logical_Router_Port {port} '
        f'options:reside-on-redirect-chassis={value}' for port in router.ports)
        for value in ('true', 'false'))
    cloud.nb(centralize)
    yield from usual_pairs(one, other, limit='outer-router', remedy=distribute)
    yield barred_by(router, one, other)


@network
def geneve_to_vlan(cloud):
    """Each sender's host routes, so one way is a tunnel and the other not."""
    for title in 'pinned later', 'tunnelled later':
        one, other = Network(cloud), Network(cloud, MAPPED)
        router = Router(cloud, one, other)
        yield from titled(title, *usual_pairs(one, other, far={
            'limit': 'media',
            'remedy': router.pin('h1') if 'pinned' in title
            else ALWAYS_TUNNEL}))


@network
def floating_ips(cloud):
    """The router also has SNAT, and forwards a port."""
    one, other, public = Network(cloud), Network(cloud), Network(cloud, MAPPED)
    router, group = Router(cloud, one, other), open_group(cloud)
    router.set_gateway(public, NODE, public.cidr[3])
    a, b, plain = Vm(one, 'h1', group), Vm(other, 'h2', group), Vm(
        one, 'h1', group)
    cloud.nb(f'lr-route-add {router.name} 0.0.0.0/0 {public.gateway}', *(
        f'lr-nat-add {router.name} snat {public.cidr[3]} {net.cidr}'
        for net in (one, other)))
    router.add_floating_ip(a, public.cidr[250], is_distributed=True)
    router.add_floating_ip(b, public.cidr[251], is_distributed=False)
    cloud.nb(f'lb-add pf-{router.name} {public.cidr[252]}:4791 '
             f'{plain.ip}:4791 udp',
             f'lr-lb-add {router.name} pf-{router.name}')
    outside = Vm(public, 'h2', group)
    yield Pair('fixed addresses', a, b)
    yield forbidden('from behind SNAT', plain, outside)
    yield forbidden('from behind a floating IP', a, outside)


@network
def gateway_port(cloud):
    """Without SNAT, a provider network's VMs reach the tenant's."""
    for chassis in NODE, 'h1', 'h2':
        inside, public = Network(cloud), Network(cloud, MAPPED)
        router, group = Router(cloud, inside), open_group(cloud)
        port = router.set_gateway(public, chassis)
        pair = Pair('two hosts', Vm(inside, 'h1', group),
                    Vm(public, 'h2', group))
        if chassis == NODE:
            pair.limit = 'third-host'
            pair.remedy = f'lrp-set-gateway-chassis {port} h2 2'
        yield from titled('on ' + chassis, pair,
                          barred_by(router, inside, public))


@network
def gateway_router(cloud):
    for chassis in NODE, 'h2':
        one, other = Network(cloud), Network(cloud)
        router = Router(cloud, one, other)
        cloud.nb(router.pin(chassis))
        yield from titled('on ' + chassis, *usual_pairs(
            one, other, limit='third-host', remedy=router.pin('h1'),
            far={} if chassis == NODE else {'limit': '', 'remedy': ''}),
            barred_by(router, one, other))


@network
def physical_router(cloud):
    one, other = Network(cloud, MAPPED), Network(cloud, MAPPED)
    for net in one, other:
        net.router_mac, port = cloud.new_mac(), f'vlan{net.tag}'
        cloud.switches[NODE].append(
            f'add-port {BRIDGES[MAPPED]} {port} tag={net.tag} -- set '
            f'Interface {port} type=internal mac=\'"{net.router_mac}"\'')
        cloud.scripts[NODE] += (
            f'ip address add {net.gateway}/24 dev {port}',
            f'ip link set {port} up',
            f'echo 1 >/proc/sys/net/ipv4/conf/{port}/forwarding')
    yield from usual_pairs(one, other, limit='outer-router')
    barred = Vm(other, 'h2')
    cloud.scripts[NODE].append(f'ip route add blackhole {barred.ip}')
    yield forbidden("the router's filter", Vm(one, 'h1'), barred)


@network
def unlearned_address(cloud):
    """The router has to ask for an address that no logical port has."""
    one, other, group = Network(cloud), Network(cloud), open_group(cloud)
    router = Router(cloud, one, other)
    a = Vm(one, 'h1', group)
    asked, bound = (Vm(other, 'h2', group, uses=other.cidr[n],
                       allowed=[other.cidr[n]]) for n in (250, 251))
    cloud.nb(f'static-mac-binding-add {router.ports[1]} {bound.ip} '
             + bound.mac)
    yield Pair('by ARP', a, asked, limit='neighbour', remedy=PACKETS)
    yield Pair('by a static MAC binding', a, bound)

    # Neutron makes this of an unbound port whose address another port allows.
    holder = Vm(other, 'h2', group, uses=other.cidr[252],
                allowed=[other.cidr[252]])
    other.add_port(f'vip-{holder.name}', [f'{cloud.new_mac()} {holder.ip}'],
                   'virtual',
                   f'virtual-ip={holder.ip} virtual-parents={holder.name}')
    yield Pair('a virtual port', a, holder, limit='neighbour', remedy=PACKETS)


@network
def two_routers(cloud):
    """Each router has to ask for the other, by dynamic_neigh_routers."""
    one, other, transit = (Network(cloud) for _ in range(3))
    for n, (own, its) in enumerate(((one, other), (other, one))):
        router = Router(cloud, own)
        router.attach(transit, transit.cidr[3 + n])
        cloud.nb(f'lr-route-add {router.name} {its.cidr} '
                 f'{transit.cidr[4 - n]}')
    for pair in usual_pairs(one, other, limit='neighbour', remedy=PACKETS):
        pair.may_wait = True
        yield pair
