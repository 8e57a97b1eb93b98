# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The addresses of nodes and pods, as their kernel has them."""
import ipaddress
import re
from pathlib import Path
from typing import Any, Iterable, NamedTuple, Optional, Union

from . import Problem

Subnet = Union[ipaddress.IPv4Network, ipaddress.IPv6Network]

MAX_FURTHER = 16                # A port has 32 GIDs.


class Network(NamedTuple):
    """What the runtime knows of a pod's network."""

    own: list[str]              # The addresses in the pod's status.
    further: list[str] = []     # Those of its other interfaces.
    is_nodes: bool = False      # hostNetwork.


def parse_subnet(text: str) -> Optional[Subnet]:
    """An address is a subnet too."""
    try:
        return ipaddress.ip_network(text, strict=False)
    except ValueError:
        return None


def parse_subnets(key: str, text: str) -> list[str]:
    words = text.replace(',', ' ').split()
    for word in words:
        if not parse_subnet(word):
            raise Problem(f'{key}: {word!r} is not a subnet; give one such as '
                          '192.168.10.0/24')
    return words


def covers(outer: str, inner: str) -> bool:
    """Returns whether both are subnets, and 'inner' lies in 'outer'."""
    large, small = parse_subnet(outer), parse_subnet(inner)
    return bool(large and small and small[0] in large and small[-1] in large)


def within(addresses: Iterable[str], subnets: list[str]) -> list[str]:
    return [address for address in addresses
            if any(covers(subnet, address) for subnet in subnets)]


def intersect(some: Iterable[Subnet], others: list[Subnet]) -> list[Subnet]:
    """Of two subnets that overlap, one lies in the other."""
    return collapse(a if a.prefixlen > b.prefixlen else b
                    for a in some for b in others
                    if a.version == b.version and a.overlaps(b))


def subtract(whole: Subnet, holes: list[Subnet]) -> list[Subnet]:
    parts: list[Any] = [whole]
    for hole in holes:
        parts = [rest for part in parts for rest in (
            [part] if part.version != hole.version or not part.overlaps(hole)
            else [] if part.subnet_of(hole) else part.address_exclude(hole))]
    return parts


def collapse(subnets: Iterable[Subnet]) -> list[Subnet]:
    """Returns the fewest subnets with the same addresses, in order."""
    every: list[Any] = list(subnets)
    return [subnet for version in (4, 6) for subnet
            in ipaddress.collapse_addresses(one for one in every
                                            if one.version == version)]


def spell(subnet: Subnet) -> list[str]:
    """Returns 'subnet' as items of a list of peers.  The switch would read a
    /31 or a /127 as one address, that of a point-to-point link."""
    return ([*map(str, subnet.subnets())] if subnet.num_addresses == 2
            else [str(subnet)])


def read_addresses(process: Path = Path('/proc/self')) -> list[str]:
    """Returns the routable addresses in the network of 'process'."""
    def read(name: str) -> str:
        try:
            return (process / 'net' / name).read_text()
        except OSError:
            return ''           # It has ended, or the node has no IPv6.

    found = [*map(ipaddress.ip_address, re.findall(
        r'([0-9.]+)\n(?: +/.*\n)*? +/32 host LOCAL', read('fib_trie'))),
        *(ipaddress.IPv6Address(bytes.fromhex(line[:32]))
          for line in read('if_inet6').splitlines())]
    return [str(address) for address in dict.fromkeys(found)
            if not (address.is_loopback or address.is_link_local)]


def choose(network: Network, allowed: Optional[list[str]]) -> list[str]:
    """Returns the addresses of a pod's port, in the order of its GIDs.

    Further ones must be in the subnets 'allowed'.  By default all of a pod's
    count, and none of a node's, whose bridges have one address on each node.
    The third address is GID 3, where programs expect IPv4."""
    further = [one for one in network.further if one not in network.own]
    if allowed is not None or network.is_nodes:
        further = within(further, allowed or [])
    ipv4 = [one for one in further if ':' not in one]
    ipv6 = [one for one in further if ':' in one]
    n_before = max(0, 2 - len(network.own)) if len(ipv4) == 1 else 0
    further = ipv6[:n_before] + ipv4 + ipv6[n_before:]
    return network.own + further[:MAX_FURTHER]
