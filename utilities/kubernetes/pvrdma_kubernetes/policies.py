# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Evaluates NetworkPolicies for RoCEv2, which is UDP to port 4791 both ways.

Two pods talk if each one's ingress and egress rules admit the other, all in
one address family.  This module judges one pod's rules, and the other's node
does the same for its pod.  The agents compare the families of both lists.
What a later Kubernetes adds to a policy selects more, and admits less."""
import ipaddress
from typing import Iterable, Iterator, Mapping, NamedTuple, Optional

from . import Json, networks
from .networks import Subnet

ROCE_PORT = 4791
PEERS_KEYS = {'Ingress': 'from', 'Egress': 'to'}
EVERYWHERE = [ipaddress.ip_network(one) for one in ('0.0.0.0/0', '::/0')]


def keep(policy: Json) -> Json:
    """Returns the part of a NetworkPolicy that this module reads."""
    spec = policy.get('spec', {})
    kinds = spec.get('policyTypes') or (
        ['Ingress', 'Egress'] if spec.get('egress') else ['Ingress'])
    return {'namespace': policy['metadata']['namespace'],
            'name': policy['metadata']['name'],
            'selector': spec.get('podSelector') or {},
            'rules': {kind: spec.get(kind.lower()) or [] for kind in kinds}}


def keep_of_pod(pod: Json) -> Json:
    """The same for a pod.  One that has ended has given up its addresses."""
    spec, status = pod['spec'], pod['status']
    has_ended = status.get('phase') in ('Succeeded', 'Failed')
    return {
        'namespace': pod['metadata']['namespace'],
        'all_labels': dict(pod['metadata'].get('labels') or {}),
        'addresses': [] if has_ended else [
            one['ip'] for one in status.get('podIPs', [])],
        'port_names': [
            port.get('name')
            for one in spec['containers'] + spec.get('initContainers', [])
            for port in one.get('ports', [])
            if (port.get('protocol'), port['containerPort'])
            == ('UDP', ROCE_PORT)]}


def holds(expression: Json, labels: Mapping[str, str], unknown: bool) -> bool:
    value = labels.get(expression['key'])
    is_in = value in (expression.get('values') or [])
    return {'In': is_in, 'NotIn': not is_in, 'Exists': value is not None,
            'DoesNotExist': value is None}.get(expression['operator'], unknown)


def selects(selector: Json, labels: Mapping[str, str],
            unknown: bool = False) -> bool:
    """'unknown' is the value of an operator of a later Kubernetes."""
    return (all(labels.get(key) == value for key, value
                in (selector.get('matchLabels') or {}).items())
            and all(holds(expression, labels, unknown) for expression
                    in selector.get('matchExpressions') or []))


def selecting(policies: Iterable[Json], namespace: str,
              labels: Mapping[str, str]) -> list[Json]:
    """Returns those that select a pod with 'labels', by name."""
    return sorted((one for one in policies if one['namespace'] == namespace
                   and selects(one['selector'], labels, unknown=True)),
                  key=lambda one: str(one['name']))


def has_roce(port: Json, names: list[str]) -> bool:
    """'names' are the receiving pod's for the port of RoCEv2."""
    first = port.get('port', ROCE_PORT)
    return port.get('protocol') == 'UDP' and (
        first in names if isinstance(first, str)
        else first <= ROCE_PORT <= port.get('endPort', first))


def read_block(block: Json) -> list[Subnet]:
    """An ipBlock that cannot be read admits nothing."""
    whole = networks.parse_subnet(block['cidr'])
    holes = [networks.parse_subnet(one) for one in block.get('except') or []]
    return (networks.subtract(whole, [one for one in holes if one])
            if whole and all(holes) else [])


class Peer(NamedTuple):
    """What a selector can know of the other end.  The default is a port that
    is no pod's."""

    namespace: str = ''
    labels: Optional[Mapping[str, str]] = None  # None: any pod there.
    port_names: list[str] = []


class Selected(NamedTuple):
    """A pod that NetworkPolicies select."""

    policies: list[Json]
    port_names: list[str]
    namespaces: Mapping[str, Json]      # All, with their 'all_labels'.
    addresses: list[str] = []           # Empty until the API server has them.

    def rules(self, peer: Peer) -> Iterator[tuple[str, list[Json]]]:
        """Yields each direction in which the pod is isolated, by the key of
        its peers, with the rules that have the port of RoCEv2."""
        for kind, key in PEERS_KEYS.items():
            names = self.port_names if kind == 'Ingress' else peer.port_names
            lists = [one['rules'][kind] for one in self.policies
                     if kind in one['rules']]
            if lists:
                yield key, [
                    rule for rules in lists for rule in rules
                    if not rule.get('ports')
                    or any(has_roce(port, names) for port in rule['ports'])]

    def stands_for(self, item: Json, peer: Peer) -> bool:
        """Returns whether the selectors of 'item' choose 'peer'."""
        pods, spaces = item.get('podSelector'), item.get('namespaceSelector')
        if peer.namespace not in self.namespaces or pods is spaces is None:
            return False
        labels = self.namespaces[peer.namespace].get('all_labels', {})
        return ((peer.namespace == self.policies[0]['namespace']
                 if spaces is None else selects(spaces, labels))
                and (not any((pods or {}).values()) if peer.labels is None
                     else selects(pods or {}, peer.labels)))

    def admitted(self, peer: Peer) -> list[Subnet]:
        """Returns the addresses at which 'peer' is admitted both ways."""
        result = EVERYWHERE
        for key, rules in self.rules(peer):
            items = [item for rule in rules for item in rule.get(key) or []]
            if (all(rule.get(key) for rule in rules)
                    and not any(self.stands_for(one, peer) for one in items)):
                result = networks.intersect(result, [
                    subnet for item in items if 'ipBlock' in item
                    for subnet in read_block(item['ipBlock'])])
        return result

    def admits_all(self, peer: Peer) -> bool:
        return self.admitted(peer) == EVERYWHERE

    def limits_addresses(self, peers: list[str]) -> bool:
        """Returns whether the subnets of 'peers' depend on an ipBlock."""
        return (any(map(networks.parse_subnet, peers))
                and not self.admits_all(Peer()))

    def admits_none(self) -> bool:
        """Returns whether a direction has no rule that could pass RoCEv2."""
        names = [port.get('port') for one in self.policies
                 for rule in one['rules'].get('Egress', [])
                 for port in rule.get('ports') or []]
        return any(not rules for _, rules
                   in self.rules(Peer(port_names=names)))

    def narrow(self, peers: list[str], pods: Iterable[Json]) -> list[str]:
        """Returns what the policies leave of a list of peers.  Single pods are
        listed by their addresses.  A named port's address is not known here,
        so it stays only where every address is admitted."""
        if self.admits_all(Peer()):
            return peers
        named = {one.removeprefix('namespace/') for one in peers
                 if one.startswith('namespace/')}
        whole = {one for one in named if self.admits_all(Peer(one))}
        granted = [subnet for subnet in map(networks.parse_subnet, peers)
                   if subnet]
        found = networks.intersect(granted, self.admitted(Peer()))

        # The agent would take a further interface's family for the pod's.
        versions = {ipaddress.ip_address(one).version
                    for one in self.addresses} or {4, 6}
        for pod in pods:
            space = pod['namespace']
            if space not in whole and (granted or space in named):
                own = [one for one
                       in map(ipaddress.ip_network, pod['addresses'])
                       if one.version in versions]
                found += networks.intersect(
                    own if space in named
                    else networks.intersect(own, granted),
                    self.admitted(Peer(space, pod['all_labels'],
                                       pod['port_names'])))
        return [*(f'namespace/{one}' for one in sorted(whole)),
                *(item for subnet in networks.collapse(found)
                  for item in networks.spell(subnet))]
