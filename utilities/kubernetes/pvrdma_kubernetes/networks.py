# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The addresses of nodes and pods, as their kernel has them."""
import ipaddress
import re
from pathlib import Path
from typing import Iterable, NamedTuple, Optional, Union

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
