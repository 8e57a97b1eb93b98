# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Decides whom a pod reaches.

The inputs are the metadata of namespaces, which are untrusted: only names and
subnets in a checked form reach the switch."""
import dataclasses
import fnmatch
import re
from typing import Callable, Iterable, Mapping, Optional

from . import Json, Notice, Problem, networks
from .policies import Selected
from .tenants import GROUP, PEERS

MAX_PEERS = 2000                # Items of a list that policies have narrowed.
NO_NAMES = 'all', 'any', 'everybody', 'none', 'nobody'
NAMED = re.compile(r'(?:(port|group)/)?(\w[\w.-]{0,62})', re.ASCII)

# Patterns for namespaces, and what those may name.
Grant = tuple[list[str], list[str]]


def split(text: str) -> list[str]:
    return text.replace(',', ' ').split()


def parse_peer(word: str) -> str:
    """Returns the switch's form of an item of the annotation."""
    if subnet := networks.parse_subnet(word):
        return str(subnet)
    named = NAMED.fullmatch(word)
    if not named or word.lower() in NO_NAMES:
        raise Problem(f'{word[:64]!a} is not a peer; give port/NAME, '
                      'group/NAME, an address or a subnet.  Namespaces meet '
                      f'by the label {GROUP}')
    return f'{named[1] or "port"}/{named[2]}'


def parse_grant(line: str) -> Grant:
    namespaces, colon, items = line.partition(':')
    if not colon or not re.fullmatch(r'[a-z0-9*?, \t-]+', namespaces):
        raise Problem(f'{line.strip()!r} does not begin with namespaces; '
                      'write a line such as "team-*: group=ml port/vm1"')
    return split(namespaces), [
        item if re.fullmatch(r'(group=|port/|group/)[\w.*?-]+', item)
        else parse_peer(item) for item in split(items)]


def parse_grants(text: str) -> list[Grant]:
    lines = [line.partition('#')[0] for line in re.split('[;\n]', text)]
    try:
        return [parse_grant(line) for line in lines
                if line.strip().lower() not in ('', 'none')]
    except Problem as problem:
        raise Problem(f'grants: {problem}') from None


@dataclasses.dataclass(frozen=True)
class Rules:
    """The administrator's settings."""

    grants: Optional[list[Grant]] = None        # None allows everything.
    enforces: bool = True       # NetworkPolicies restrict RDMA.

    def allows(self, namespace: str, item: str) -> bool:
        return self.grants is None or any(
            fnmatch.fnmatchcase(item, granted)
            or networks.covers(granted, item)
            for patterns, items in self.grants
            if any(fnmatch.fnmatchcase(namespace, one) for one in patterns)
            for granted in items)

    def check(self, namespace: str, item: str) -> None:
        if not self.allows(namespace, item):
            raise Problem(f'{item} is not granted to it; remove that, or have '
                          'the administrator add it to the setting "grants"')

    def members(self, name: str, namespaces: Mapping[str, Json]) -> list[str]:
        """Returns the namespaces of the group of 'name'."""
        def group_of(metadata: Json) -> object:
            return metadata.get('labels', {}).get(GROUP)

        group = group_of(namespaces.get(name, {}))
        if not group:
            return [name]
        self.check(name, f'group={group}')
        return sorted(other for other, metadata in namespaces.items()
                      if group_of(metadata) == group
                      and self.allows(other, f'group={group}'))

    def decide(self, name: str, namespaces: Mapping[str, Json]
               ) -> tuple[list[str], list[Notice]]:
        """Returns the peers of a pod of the namespace 'name'.  A mistake
        admits no peer."""
        members, further, problems = [name], [], []
        try:
            members = self.members(name, namespaces)
        except Problem as problem:
            problems.append(problem)
        for kind in 'labels', 'annotations':
            for word in split(namespaces.get(name, {}).get(kind, {})
                              .get(PEERS, '')):
                try:
                    peer = parse_peer(word)
                    self.check(name, peer)
                    subnet = networks.parse_subnet(peer)
                    further += networks.spell(subnet) if subnet else [peer]
                except Problem as problem:
                    problems.append(problem)
        return [f'namespace/{one}' for one in members] + further, [
            Notice('PeerNotApplied', f"the pod's namespace: {problem}",
                   is_mistake=True) for problem in problems[:1]]

    def obey(self, peers: list[str], pod: Selected,
             pods: Callable[[], Iterable[Json]]
             ) -> tuple[list[str], list[Notice]]:
        """Returns those of 'peers' that the policies of 'pod' leave."""
        names = 'NetworkPolicy ' + name_policies(pod)
        if not self.enforces:
            return peers, [Notice(
                'NetworkPolicyNotEnforced', f'{names} does not restrict RDMA, '
                f'which still passes to and from {",".join(peers)[:500]}; '
                'the administrator has set "network-policy: warn"'
            )] * (pod.narrow(peers, []) != peers)
        if pod.admits_none():
            return [], [Notice(
                'PortIsolated', f'{names} leaves this pod no RDMA peer; allow '
                'UDP port 4791 in its ingress and its egress rules')]
        left = pod.narrow(peers, pods())
        notices = [Notice(
            'PeerNotAdmitted', f'{names} cannot admit {one} by name; give its '
            f'address in {PEERS}, and in an ipBlock')
            for one in peers
            if one.startswith(('port/', 'group/')) and one not in left][:1]
        if len(left) > MAX_PEERS:
            notices.append(Notice(
                'TooManyPeers', f'{names} admits more than {MAX_PEERS} '
                'addresses, and RDMA reaches only the lowest; admit whole '
                'namespaces, or fewer pods'))
        return left[:MAX_PEERS], notices


def name_policies(pod: Selected) -> str:
    return ','.join(one['name'] for one in pod.policies[:3]) \
        + ',...' * (len(pod.policies) > 3)
