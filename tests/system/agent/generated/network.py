# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a generated network consists of, and the commands that make it."""
import collections
import dataclasses
import ipaddress
import shlex

SOURCE_PORT, ROCE_PORT, TTL = 49152, 4791, 64
ABSENT = 99                     # No bridge has a port with this number.

# The words of ovs-vsctl, ovs-ofctl or ovs-appctl, and the lines of its input.
Command = collections.namedtuple('Command', 'host tool words lines',
                                 defaults=[()])


def format_command(command):
    text = f'on {command.host} ovs-{command.tool} {shlex.join(command.words)}'
    return '\n'.join([text + ' <<END', *command.lines, 'END']
                     if command.lines else [text])


def vsctl(host, line):
    return Command(host, 'vsctl', line.split())


def appctl(host, line):
    return Command(host, 'appctl', line.split())


@dataclasses.dataclass(eq=False)
class Port:
    bridge: 'Bridge'
    name: str
    number: int
    interface: str              # Settings of the Interface...
    vlans: str = ''             # ...and of the Port.

    @property
    def place(self):
        return self.bridge.host, self.name


class Bridge:
    def __init__(self, host, name):
        self.host, self.name = host, name
        self.settings = 'datapath_type=dummy'
        self.ports, self.groups, self.flows = [], [], []
        self.has_option = False     # Is a Geneve option in tun_metadata0?
        self.is_legacy = False      # Do its flows come by OpenFlow 1.0?
        self.port_flags = []        # Words for "ovs-ofctl mod-port".
        self.learns = False         # Does it use the action NORMAL?
        self.n_tables = 1

    def add_port(self, role, interface):
        number = len(self.ports) + 1
        self.ports.append(Port(self, f'{self.name}-{role}{number}', number,
                               interface))
        return self.ports[-1]

    def bystander(self):
        """Returns the port of a third guest, which is on all VLANs."""
        interface = 'type=dummy external_ids:attached-mac=52:54:00:00:00:99'
        return next((one for one in self.ports if one.interface == interface),
                    None) or self.add_port('other', interface)

    def add_table(self):
        self.n_tables += 1
        return self.n_tables - 1

    def add_group(self, text):
        """Returns the action that uses it."""
        self.groups.append(f'group add group_id={len(self.groups) + 1},{text}')
        return f'group:{len(self.groups)}'

    def program(self, *lines):
        if self.is_legacy:
            return Command(self.host, 'ofctl',
                           ['--no-names', 'add-flows', self.name, '-'],
                           [one.removeprefix('flow ') for one in lines])
        return Command(self.host, 'ofctl', [
            '--no-names', '-OOpenFlow15', 'bundle', self.name, '-'], lines)

    def commands(self):
        yield vsctl(self.host, f'add-br {self.name}')
        yield vsctl(self.host, f'set Bridge {self.name} {self.settings}')
        for port in self.ports:
            yield vsctl(self.host,
                        f'add-port {self.name} {port.name} {port.vlans}')
            yield vsctl(self.host, f'set Interface {port.name} '
                        f'ofport_request={port.number} {port.interface}')
        if self.has_option:
            yield Command(self.host, 'ofctl', [
                'add-tlv-map', self.name,
                '{class=0x102,type=0x80,len=4}->tun_metadata0'])
        for words in self.port_flags:
            yield Command(self.host, 'ofctl', ['mod-port', self.name, *words])
        if self.flows:
            yield self.program(*self.groups, *self.flows)


def flow(table, priority, match, actions):
    """Returns a line for Bridge.program()."""
    return (f'flow add table={table},priority={priority},{match}'.rstrip(',')
            + f',actions={actions}')


@dataclasses.dataclass
class Mirror:
    """It is made idle, so that no copy is among the packets that count.  Its
    output port is reserved all the same."""
    bridge: Bridge
    name: str
    output: Port | int          # A port or a VLAN.

    def commands(self):
        host, name = self.bridge.host, self.name
        if isinstance(self.output, Port):
            yield vsctl(host, f'--id=@{name}-to get Port {self.output.name}')
        yield vsctl(host, f'--id=@{name} create Mirror name={name} ' + (
            f'output_port=@{name}-to' if isinstance(self.output, Port)
            else f'output_vlan={self.output}'))
        yield vsctl(host, f'add Bridge {self.bridge.name} mirrors @{name}')

    def select(self, is_on):
        return vsctl(self.bridge.host, f'set Mirror {self.name} '
                     f'select_all={str(is_on).lower()}')


@dataclasses.dataclass
class Guest:
    mac: str
    address: ipaddress.IPv4Interface | ipaddress.IPv6Interface
    router: str | None          # Its options:router-mac.
    tag: int                    # The VLAN tag of its frames, or 0.
    companion: Port
    port: Port                  # Of type pvrdma.

    def next_hop(self, peer):
        """Returns the MAC to which this guest sends the packets for 'peer'."""
        return (self.router if self.router
                and peer.address.ip not in self.address.network else peer.mac)


@dataclasses.dataclass
class Change:
    """What happens to a network after its verdict was "pass"."""
    name: str
    drop: Command | None = None     # It comes last.
    disguise: list = dataclasses.field(default_factory=list)    # Commands.
    mirrors: list = dataclasses.field(default_factory=list)


class Network:
    """Names and addresses come from the seed, so that networks whose seeds
    differ by less than SPAN can exist side by side."""
    SPAN = 4096

    def __init__(self, seed):
        self.seed, self.name, self.number = seed, f'n{seed}', seed % self.SPAN
        self.bridges, self.guests, self.mirrors = [], [], []
        self.wires = []         # Pairs of NICs.
        self.routes = []        # The commands for the underlay...
        self.unroutes = []      # ...and those that undo them.
        self.lies = []          # The commands that falsify MAC tables.
        self.has_learned = False    # Do the traces find the true MACs there?
        self.change = None
        self.features, self.fault = set(), None

    def add_bridge(self, host, suffix):
        self.bridges.append(Bridge(host, self.name + suffix))
        return self.bridges[-1]

    def mac(self, last):
        return (f'52:54:01:{self.number >> 8:02x}:{self.number & 255:02x}:'
                f'{last:02x}')

    def address(self, version, subnet, last):
        """There are 16 subnets, each with 256 addresses."""
        n = self.number << 12 | subnet << 8 | last
        return ipaddress.ip_address('10.0.0.0' if version == 4
                                    else 'fd00:9::') + n

    def commands(self):
        """Makes the healthy network."""
        for one in self.bridges + self.mirrors:
            yield from one.commands()
        yield from self.routes

    def removal(self):
        for bridge in self.bridges:
            yield vsctl(bridge.host, f'del-br {bridge.name}')

    def forgetting(self):
        """Empties the MAC tables."""
        return [appctl(bridge.host, f'fdb/flush {bridge.name}')
                for bridge in self.bridges if bridge.learns]


def hosts_of(nets):
    return {bridge.host for net in nets for bridge in net.bridges}
