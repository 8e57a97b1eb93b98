# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Random NetworkPolicies, and their verdict on single packets of RoCEv2.

This follows Kubernetes' reference of the API, and shares no code with the
plugin.  A namespace has one label: "team", with its name."""
from ipaddress import ip_address, ip_network

BLOCKS = (('0.0.0.0/0', '10.2.0.0/16'), ('10.0.0.0/8', '10.1.0.1/32'),
          ('10.2.0.0/16', '10.2.0.2/32'), ('::/0', 'fd01::/64'),
          ('fd00::/8', 'fd02::1/128'), ('fd02::/64', 'fd02::3/128'))
PORTS = ([], [], [], [{'protocol': 'UDP', 'port': 4791}],
         [{'protocol': 'UDP'}], [{'protocol': 'TCP', 'port': 4791}])
KEYS = {'Ingress': 'from', 'Egress': 'to'}


def make_pod(namespace, app, addresses):
    return {'metadata': {'namespace': namespace, 'labels': {'app': app}},
            'spec': {'containers': []},
            'status': {'podIPs': [{'ip': one} for one in addresses]}}


def make_policy(namespace, spec):
    return {'metadata': {'namespace': namespace, 'name': 'p'}, 'spec': spec}


def generate(dice):
    """Most peers are ipBlocks, since only those have a family."""
    def selector(key, values):
        return dice.choice([{}, *({'matchLabels': {key: value}}
                                  for value in values)])

    def peer():
        if dice.random() < 0.7:
            cidr, hole = dice.choice(BLOCKS)
            return {'ipBlock': {'cidr': cidr,
                                'except': [hole] * (dice.random() < 0.3)}}
        return dict(dice.sample([
            ('podSelector', selector('app', 'abc')),
            ('namespaceSelector', selector('team', ('blue', 'red')))],
            dice.randint(1, 2)))

    def spec():
        kinds = dice.sample(list(KEYS), dice.choice((1, 1, 2)))
        return {'podSelector': selector('app', 'abc'), 'policyTypes': kinds,
                **{kind.lower(): [
                    {KEYS[kind]: [peer() for _ in range(dice.randint(1, 2))],
                     'ports': dice.choice(PORTS)}
                    for _ in range(dice.randint(1, 2))] for kind in kinds}}

    return [make_policy(dice.choice(('blue', 'red')), spec())
            for _ in range(dice.randint(2, 5))]


def addresses_of(pod):
    """Returns them by family."""
    return {address.version: address for one in pod['status']['podIPs']
            for address in [ip_address(one['ip'])]}


def matches(selector, labels):
    return selector.get('matchLabels', {}).items() <= labels.items()


def is_peer(item, own_namespace, pod, address):
    if block := item.get('ipBlock'):
        return address in ip_network(block['cidr']) and not any(
            address in ip_network(hole) for hole in block['except'])
    namespace = pod['metadata']['namespace']
    return (matches(item.get('podSelector', {}), pod['metadata']['labels'])
            and (matches(item['namespaceSelector'], {'team': namespace})
                 if 'namespaceSelector' in item
                 else namespace == own_namespace))


def passes(policies, kind, pod, other, address):
    """Judges a packet at 'pod' that has the 'address' of 'other'."""
    namespace = pod['metadata']['namespace']
    specs = [one['spec'] for one in policies
             if one['metadata']['namespace'] == namespace
             and kind in one['spec']['policyTypes']
             and matches(one['spec']['podSelector'],
                         pod['metadata']['labels'])]
    return not specs or any(
        is_peer(item, namespace, other, address)
        for spec in specs for rule in spec[kind.lower()]
        if all(port['protocol'] == 'UDP' for port in rule['ports'])
        for item in rule[KEYS[kind]])


def families_admitted(policies, pod, other):
    """Returns the families of 'other' that pass 'pod' in both directions."""
    return {family for family, address in addresses_of(other).items()
            if all(passes(policies, kind, pod, other, address)
                   for kind in KEYS)}
