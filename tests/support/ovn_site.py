# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""OVN on three hosts that forward real packets, and the VMs of a Cloud there.

The VMs are on h1 and h2.  h3 is the network node, and a physical router.
The sandbox's Ethernet carries Geneve and one physical network, and a bond
carries the other."""
import collections
import re
import shlex
from pathlib import Path

import far
from commands import TIMEOUT, on, vsctl, wait_for
from namespace_guest import Stack, ip, namespace_of
from network_rules import Ovn, shell
from neutron import MAPPED, UNMAPPED

NODE = 'h3'
BRIDGES = {MAPPED: 'br-ex', UNMAPPED: 'dvs0'}
BONDED = 'eth2', 'eth3'


def add_bridge(name):
    return f'add-br {name} -- set Bridge {name} datapath_type=netdev'


class Site(Ovn):
    """If 'root' has an ovs-vswitchd, the hosts run that one."""

    hosts = 'h1', 'h2', NODE

    def __init__(self, root):
        self.root = Path(root)
        self.devices = collections.defaultdict(list)    # By host.
        self.stacks = {}                # By VM.
        ip('link add br2 up type bridge mcast_snooping 0', host='fabric')
        super().__init__(root)

    def make_underlay(self, host):
        if (self.root / 'usr/bin/ovs-vswitchd').exists():
            self.replace_switch(host)
        ip(*(f'link add {nic}-{host} master br2 up type veth peer name {nic} '
             f'netns {namespace_of(host)}' for nic in BONDED), host='fabric')

        # The kernel also sees the frames of a NIC, and must not answer them.
        shell(host, f'''cd /proc/sys/net
            echo 1 >ipv4/conf/all/arp_ignore
            echo 1 >ipv6/conf/default/disable_ipv6
            ip address add 10.2.0.{host[1]}/24 dev dvs0''')
        ip(*(f'link set {one} up' for one in ('dvs0', *BONDED)), host=host)
        vsctl(f'{add_bridge("br-ex")} -- add-bond br-ex bond0 '
              f'{" ".join(BONDED)} bond_mode=active-backup '
              '-- set Open_vSwitch . '
              'external_ids:ovn-bridge-datapath-type=netdev '
              'external_ids:ovn-bridge-mappings='
              + ','.join(map(':'.join, BRIDGES.items()))
              + ' external_ids:ovn-chassis-mac-mappings='
              f'{MAPPED}:02:aa:00:00:00:0{host[1]}', host=host)

    def replace_switch(self, host):
        script = self.dir / host / 'ovs-vswitchd.start'
        text, n = re.subn("'[^']*/ovs-vswitchd'",
                          f"'{self.root}/usr/bin/ovs-vswitchd'",
                          script.read_text())
        assert n == 1
        script.write_text(text)
        far.restart(host, 'ovs-vswitchd', far.stop)

    @staticmethod
    def read_version():
        return tuple(map(int, re.search(r'(\d+)\.(\d+)', on(
            '', 'ovn-nbctl', '--version')).groups()))

    def boot(self, cloud):
        """Gives each VM its Ethernet and its pvrdma port."""
        trunks = collections.defaultdict(list)
        for vm in cloud.vms:
            if vm.parent:
                trunks[vm.parent].append(vm)
        for vm in cloud.vms:
            if vm in trunks:
                self.plug_trunk(cloud, vm, trunks[vm])
            elif not vm.parent:
                self.make_stack(vm, vm.host, vm.companion)
            self.add_ports_of(cloud, vm, trunks.get(vm, []))
        self.apply(cloud)

    def make_stack(self, vm, host, device):
        network = vm.network
        self.stacks[vm] = Stack(host, device, vm.mac, vm.address,
                                network.router_mac and network.gateway)
        self.devices[host].append(device)

    def plug_trunk(self, cloud, parent, subports):
        """A bridge of the node tags the guest's frames, since not each kernel
        has VLAN devices.  Only the subports have a stack."""
        bridge, trunk = 'in-' + parent.name, 'nic-' + parent.name
        ip(f'link add {trunk} up type veth peer name {parent.companion} netns '
           f'{namespace_of(parent.host)}', host=NODE)
        self.devices[parent.host].append(parent.companion)
        cloud.switches[NODE].append(
            f'{add_bridge(bridge)} -- add-port {bridge} {trunk}')
        for vm in subports:
            self.make_stack(vm, NODE, vm.name)
            cloud.switches[NODE].append(
                f'add-port {bridge} {vm.name} tag={vm.vlan}')

    @staticmethod
    def add_ports_of(cloud, vm, subports):
        router = vm.network.router_mac
        commands = cloud.switches[vm.host]
        if not vm.parent:
            commands.append(
                f'add-port br-int {vm.companion} -- set Interface '
                f'{vm.companion} external_ids:iface-id={vm.name} '
                f'external_ids:attached-mac={vm.mac}')
        if subports:                    # Nova does not set this.
            commands.append(f'set Port {vm.companion} trunks=0'
                            + ''.join(f',{one.vlan}' for one in subports))
        else:
            commands.append(
                f'add-port br-int {vm.name}'
                + f' tag={vm.vlan}' * bool(vm.vlan)
                + f' -- set Interface {vm.name} type=pvrdma '
                f'options:ip={vm.address} options:companion={vm.companion}'
                + f' options:router-mac={router}' * bool(router))

    def apply(self, cloud):
        """Runs the commands that 'cloud' has collected."""

        # This is too long for the one argument of a shell.
        on('', 'ovn-nbctl', TIMEOUT, *shlex.split(cloud.join_northbound()))
        for host in self.hosts:
            ip(*(f'link set {one} up' for one in self.devices[host]),
               host=host)
            if commands := cloud.switches[host]:
                vsctl(' -- '.join(commands), host=host)
            shell(host, '\n'.join(cloud.scripts[host]))
        names = {vm.name for vm in cloud.vms}
        wait_for('the bindings of all VMs', lambda: names <= set(on(
            '', 'ovn-nbctl', '--bare', '--columns=name', 'find',
            'Logical_Switch_Port', 'up=true').split()), pause_s=0.2)
        self.nbctl('sync')
