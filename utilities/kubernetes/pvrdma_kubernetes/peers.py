# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Decides whom a pod reaches.

The inputs are the metadata of namespaces, which are untrusted: only names and
subnets in a checked form reach the switch."""
import dataclasses
import fnmatch
import re
from typing import Mapping, Optional

from . import Json, Notice, Problem, networks
from .tenants import GROUP, PEERS

NOBODY = 'nobody'
NO_NAMES = 'all', 'any', 'everybody', 'none', NOBODY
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
    isolates: bool = False      # A pod under a NetworkPolicy gets no peers.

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

    def decide(self, name: str, namespaces: Mapping[str, Json],
               policies: list[str]) -> tuple[str, list[Notice]]:
        """Returns the list of peers for a pod of the namespace 'name', which
        the NetworkPolicies 'policies' select.  A mistake admits no peer."""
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
                    further.append(peer)
                except Problem as problem:
                    problems.append(problem)
        peers = ','.join([f'namespace/{one}' for one in members] + further)
        notices = [Notice('PeerNotApplied', f"the pod's namespace: {problem}",
                          is_mistake=True) for problem in problems[:1]]
        if policies:
            notices.append(self.explain_policy(policies[0], peers))
        return NOBODY if policies and self.isolates else peers, notices

    def explain_policy(self, policy: str, peers: str) -> Notice:
        if self.isolates:
            return Notice(
                'PortIsolated', f'NetworkPolicy {policy} selects this pod, so '
                'its RDMA port has no peers; exempt the pod from the policy, '
                'or have the administrator change the setting '
                '"network-policy"')
        return Notice(
            'NetworkPolicyNotEnforced', f'NetworkPolicy {policy} does not '
            f'restrict RDMA, which still passes to and from {peers[:500]}; '
            'with the setting "network-policy: isolate" such a pod has no '
            'peers')
