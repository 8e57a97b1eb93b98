# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The rows that Neutron's OVN driver writes, and the ports that Nova plugs.

The facts are from ovn_client.py and acl.py of Neutron 21.  The classes only
collect commands in a Cloud, so that all networks take a few transactions."""
import collections
import ipaddress
import itertools
import shlex

DROP_GROUP = 'neutron_pg_drop'

# The physical networks.  Only the first has ovn-chassis-mac-mappings.
MAPPED, UNMAPPED = 'physnet1', 'physnet2'


class Cloud:
    def __init__(self):
        self.numbers = itertools.count(1)
        self.northbound = []            # Commands of ovn-nbctl.
        self.switches = collections.defaultdict(list)   # Of ovs-vsctl.
        self.scripts = collections.defaultdict(list)    # Of a host's shell.
        self.vms = []
        self.groups = {DROP_GROUP: []}  # The ports of each.
        self.nb(f'pg-add {DROP_GROUP}')
        for direction, port in ('from', 'inport'), ('to', 'outport'):
            self.nb(f'acl-add {DROP_GROUP} {direction}-lport 1001 '
                    f'"{port} == @{DROP_GROUP} && ip" drop')

    def nb(self, *commands):
        self.northbound += commands

    def new_mac(self):
        return 'fa:16:3e:00:%02x:%02x' % divmod(next(self.numbers), 256)

    def plug_idle(self, host, port):
        """Binds a logical port to an Interface that sends nothing."""
        self.switches[host].append(
            f'add-port br-int i-{port} -- set Interface i-{port} '
            f'type=internal external_ids:iface-id={port}')

    def join_northbound(self):
        """Returns the words of ovn-nbctl that make all networks."""
        return ' -- '.join(self.northbound + [
            f'pg-set-ports {group} {" ".join(ports)}'
            for group, ports in self.groups.items() if ports])


class Group:
    """A security group.  A new one lets all out, and nothing in."""

    def __init__(self, cloud, action='allow-related', egress=True):
        self.cloud, self.action = cloud, action
        self.name = f'pg_{next(cloud.numbers)}'
        cloud.groups[self.name] = []
        cloud.nb(f'pg-add {self.name}')
        for family in ('ip4', 'ip6') if egress else ():
            self.rule('from', family)

    def rule(self, direction, match, options=''):
        port = 'inport' if direction == 'from' else 'outport'
        self.cloud.nb(
            f'{options} acl-add {self.name} {direction}-lport 1002 '
            + shlex.quote(f'{port} == @{self.name} && {match}')
            + ' ' + self.action)
        return self

    def admit(self, match='ip4', options=''):
        return self.rule('to', match, options)

    def admit_group(self, remote, family='ip4'):
        return self.admit(f'{family} && {family}.src == ${remote.name}_'
                          + family)


class Network:
    """A network with one subnet, DHCP options and a port for metadata.  With
    a 'physnet' it is a VLAN network, or else a flat one."""

    def __init__(self, cloud, physnet=None, is_flat=False, cidr=None):
        self.cloud, self.physnet = cloud, physnet
        self.number = n = next(cloud.numbers)
        self.name = f'neutron-{n}'
        self.cidr = ipaddress.ip_network(
            cidr or '10.%d.%d.0/24' % divmod(n + 100 * 256, 256))
        self.addresses = (self.cidr[i] for i in range(10, 250))
        self.gateway = self.cidr[1]
        self.router_mac = None          # Until a router has the gateway.
        self.tag = n if physnet and not is_flat else ''
        cloud.nb(f'ls-add {self.name}',
                 f'set Logical_Switch {self.name} other_config:mcast_snoop='
                 'false other_config:vlan-passthru=false')
        self.add_port(f'meta{n}', [f'{cloud.new_mac()} {self.cidr[2]}'],
                      'localport')
        if physnet:
            self.add_port(f'provnet{n}', ['unknown'], 'localnet',
                          f'network_name={physnet} mcast_flood=false '
                          'mcast_flood_reports=true', f'"" {self.tag}'
                          if self.tag else '')

    def add_port(self, name, addresses, kind='', options='', parent=''):
        self.cloud.nb(f'lsp-add {self.name} {name} {parent}',
                      f'lsp-set-addresses {name} {shlex.join(addresses)}',
                      f'lsp-set-type {name} "{kind}"',
                      f'lsp-set-options {name} {options}')

    def serve_dhcp(self, port):
        if self.cidr.version == 4:
            self.cloud.nb(
                f'--id=@{port} create DHCP_Options cidr={self.cidr} '
                f'options:server_id={self.gateway} options:lease_time=43200 '
                f'options:router={self.gateway} options:mtu=1442 '
                'options:server_mac=\'"fa:16:3e:ff:00:01"\'',
                f'set Logical_Switch_Port {port} dhcpv4_options=@{port}')

    def plug_metadata(self, *hosts):
        """The metadata agent does so on each host with a VM of the network."""
        for host in hosts:
            self.cloud.plug_idle(host, f'meta{self.number}')

    def add_bystander(self, host):
        """Adds a port without port security, and without RDMA."""
        name = f'idle{next(self.cloud.numbers)}'
        self.add_port(name, [self.cloud.new_mac(), 'unknown'])
        self.cloud.plug_idle(host, name)


class Vm:
    """A VM with a pvrdma port, whose companion is its tap.  Without a 'group'
    its port security is off.  'uses' is an address that the guest has in place
    of its fixed one.  A trunk's subport has a 'parent' and a 'vlan'."""

    def __init__(self, network, host, group=None, uses=None, allowed=(),
                 parent=None, vlan=None):
        self.cloud = cloud = network.cloud
        self.network, self.host = network, host
        self.parent, self.vlan = parent, vlan
        self.name = f'vm{next(cloud.numbers)}'
        self.companion = parent.companion if parent else 'tap-' + self.name
        self.mac = parent.mac if parent else cloud.new_mac()
        self.fixed_ip = next(network.addresses)
        self.address = ipaddress.ip_interface(
            (uses or self.fixed_ip, network.cidr.prefixlen))
        self.ip = str(self.address.ip)
        cloud.vms.append(self)

        fixed = f'{self.mac} {self.fixed_ip}'
        network.add_port(self.name, [fixed] + ['unknown'] * (not group), '',
                         f'requested-chassis={host} mcast_flood_reports=true',
                         f'{parent.name} {vlan}' if parent else '')
        network.serve_dhcp(self.name)
        if group:
            cloud.nb(f'lsp-set-port-security {self.name} "'
                     + ' '.join([fixed, *map(str, allowed)]) + '"')
            for name in DROP_GROUP, group.name:
                cloud.groups[name].append(self.name)


class Router:
    """A distributed router, which is the gateway of 'networks'."""

    def __init__(self, cloud, *networks):
        self.cloud = cloud
        self.name = f'router{next(cloud.numbers)}'
        cloud.nb(f'lr-add {self.name}',
                 f'set Logical_Router {self.name} '
                 'options:always_learn_from_arp_request=false '
                 'options:dynamic_neigh_routers=true')
        self.ports = [self.attach(one) for one in networks]

    def attach(self, network, address=None):
        """Returns the router's port, by default with the gateway's address."""
        port, mac = f'{self.name}-{network.number}', self.cloud.new_mac()
        if not address:
            address, network.router_mac = network.gateway, mac
        self.cloud.nb(f'lrp-add {self.name} lrp-{port} {mac} '
                      f'{address}/{network.cidr.prefixlen}')
        network.add_port(port, ['router'], 'router', f'router-port=lrp-{port}')
        return 'lrp-' + port

    def set_gateway(self, network, chassis, address=None):
        """Returns the distributed gateway port."""
        port = self.attach(network, address)
        self.cloud.nb(f'lrp-set-gateway-chassis {port} {chassis} 1',
                      f'set Logical_Router_Port {port} '
                      'options:gateway_mtu=1442',
                      f'set Logical_Switch_Port {port.removeprefix("lrp-")} '
                      'options:nat-addresses=router '
                      'options:exclude-lb-vips-from-garp=true')
        return port

    def pin(self, chassis):
        """Returns the command that makes it a gateway router."""
        return f'set Logical_Router {self.name} options:chassis={chassis}'

    def add_floating_ip(self, vm, address, is_distributed):
        self.cloud.nb(f'lr-nat-add {self.name} dnat_and_snat {address} {vm.ip}'
                      + f' {vm.name} {self.cloud.new_mac()}' * is_distributed)
