# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""NetworkPolicies, as Kubernetes' reference of the API describes them.

usage: pods-policies.py TEST...
"""
import ipaddress
import os
import random
import sys
import time

sys.dont_write_bytecode = True
sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/../utilities/kubernetes')
from commands import run_tests  # noqa: E402
from pvrdma_kubernetes import networks, peers, policies  # noqa: E402

NAMESPACES = {name: {'all_labels': {'team': name}} for name in 'abc'}
WIDE = ['namespace/a', 'namespace/b']


def make_pod(namespace, app, *addresses, phase='Running', ports=()):
    return policies.keep_of_pod({
        'metadata': {'namespace': namespace, 'labels': {'app': app}},
        'spec': {'containers': [{'ports': list(ports)}]},
        'status': {'phase': phase,
                   'podIPs': [{'ip': one} for one in addresses]}})


ROCE = {'name': 'roce', 'containerPort': 4791, 'protocol': 'UDP'}
PODS = {'a/web': make_pod('a', 'web', '10.1.0.2', 'fd01::2', ports=[ROCE]),
        'a/job': make_pod('a', 'job', '10.1.0.4'),
        'b/web': make_pod('b', 'web', '10.2.0.2'),
        'b/job': make_pod('b', 'job', '10.2.0.4'),
        'c/web': make_pod('c', 'web', '10.3.0.2'),
        'ended': make_pod('a', 'web', '10.1.0.4', phase='Succeeded')}


def select(*specs, port_names=()):
    """The pod is a/db."""
    return policies.Selected(policies.selecting(
        [policies.keep({'metadata': {'namespace': 'a', 'name': f'p{n}'},
                        'spec': spec}) for n, spec in enumerate(specs)],
        'a', {'app': 'db'}), list(port_names), NAMESPACES)


def reached(*specs, wide=WIDE, **more):
    """Returns the pods that the agent would admit by the narrowed list."""
    left = select(*specs, **more).narrow(wide, PODS.values())
    return ' '.join(name for name, pod in PODS.items() if pod['addresses']
                    and (f'namespace/{pod["namespace"]}' in left
                         or networks.within(pod['addresses'], left)))


def pods_of(app):
    return {'podSelector': {'matchLabels': {'app': app}}}


def team(name):
    return {'namespaceSelector': {'matchLabels': {'team': name}}}


def block(cidr, *holes):
    return {'ipBlock': {'cidr': cidr, 'except': list(holes)}}


def ingress(*items):
    return {'ingress': [{'from': list(items)}]}


def egress(*items):
    return {'policyTypes': ['Egress'], 'egress': [{'to': list(items)}]}


ALL = 'a/web a/job b/web b/job'


def test_selection():
    def selects(selector):
        return bool(select({'podSelector': selector}).policies)

    assert selects({}) and selects({'matchLabels': {'app': 'db'}})
    assert not selects({'matchLabels': {'app': 'db', 'tier': 'a'}})
    assert not policies.selecting(select({}).policies, 'b', {})
    for key, operator, expected in (
            ('app', 'In', True), ('app', 'NotIn', False), ('x', 'In', False),
            ('x', 'NotIn', True), ('app', 'Exists', True), ('x', 'New', True),
            ('x', 'Exists', False), ('app', 'DoesNotExist', False)):
        assert expected == selects({'matchExpressions': [
            {'key': key, 'operator': operator, 'values': ['db']}]})


def test_peers():
    later = {'matchExpressions': [{'key': 'app', 'operator': 'Later'}]}
    for expected, *specs in (
            ('', {}), ('', {'policyTypes': ['Egress']}),
            (ALL, {'ingress': [{}]}), (ALL, ingress()), (ALL, egress()),
            (ALL, {'ingress': [{}], 'egress': []}),
            ('', {'egress': [{}]}),
            (ALL, {'policyTypes': ['Egress'], 'egress': [{}], 'ingress': []}),
            ('a/web', ingress(pods_of('web'))),
            ('a/web', egress(pods_of('web'))),
            ('a/web a/job', ingress({'podSelector': {}})),
            (ALL, ingress({'namespaceSelector': {}})),
            ('b/web b/job', ingress(team('b'))),
            ('b/web', ingress(team('b') | pods_of('web'))),
            ('a/web b/web b/job', ingress(team('b'), pods_of('web'))),
            ('', ingress(team('c'))),
            ('', ingress({'podSelector': later})),
            ('', ingress({'serviceSelector': {}})),
            ('a/web a/job', {}, ingress(pods_of('web')),
             ingress(pods_of('job'))),
            ('b/job', ingress(team('b')),
             egress({'namespaceSelector': {}} | pods_of('job'))),
            ('a/job b/web b/job', ingress(block('10.0.0.0/8', '10.1.0.2/32'))),
            ('b/job', ingress(block('10.2.0.0/16', '10.2.0.0/30', '::/0'))),
            ('a/web', ingress(block('fd01::/64'))),
            ('', ingress(block('fd01::/64')), egress(block('10.0.0.0/8'))),
            ('a/web', ingress(block('10.1.0.0/16')), egress(pods_of('web'))),
            ('', ingress(block('10.0.0.0/8', '010.1.0.0/16')))):
        assert reached(*specs) == expected, (specs, reached(*specs))


def test_ports():
    for passes, port in (
            (True, {'protocol': 'UDP'}), (False, {'protocol': 'TCP'}),
            (True, {'protocol': 'UDP', 'port': 4791}), (False, {'port': 4791}),
            (False, {'protocol': 'UDP', 'port': 4790}),
            (True, {'protocol': 'UDP', 'port': 4000, 'endPort': 4791}),
            (False, {'protocol': 'UDP', 'port': 4792, 'endPort': 5000})):
        spec = {'ingress': [{'ports': [{'protocol': 'TCP'}, port]}]}
        assert reached(spec) == ALL * passes, port
        assert select(spec).admits_none() != passes

    # A name is the receiving pod's.
    named = [{'ports': [{'protocol': 'UDP', 'port': 'roce'}]}]
    assert reached({'ingress': named}) == ''
    assert reached({'ingress': named}, port_names=['roce']) == ALL
    assert reached({'ingress': [{}], 'egress': named}) == 'a/web'
    assert not select({'ingress': [{}], 'egress': named}).admits_none()

    # Ports and peers of different rules do not combine.
    assert reached({'ingress': [
        {'from': [pods_of('web')], 'ports': [{'protocol': 'TCP'}]},
        {'from': [pods_of('job')], 'ports': [{'protocol': 'UDP'}]}],
    }) == 'a/job'


def test_further_peers():
    def obey(spec, enforces=True, pods=PODS):
        left, notices = peers.Rules(enforces=enforces).obey(
            wide, select(spec), pods.values)
        return left, [one.reason for one in notices]

    wide = ['namespace/a', 'port/vm1', '10.7.0.0/24']
    assert obey({'ingress': [{}]}) == obey({'ingress': [{}]}, False) == (wide,
                                                                         [])
    assert obey({}) == ([], ['PortIsolated'])
    assert obey({}, False) == (wide, ['NetworkPolicyNotEnforced'])
    assert obey(ingress(block('10.4.0.0/14', '10.7.0.0/25'))) == (
        ['10.7.0.128/25'], ['PeerNotAdmitted'])
    assert reached(ingress(team('c')), wide=['10.3.0.0/16']) == 'c/web'

    many = {n: make_pod('a', 'web', f'10.1.{n // 100}.{n % 100 * 2}')
            for n in range(20000)}
    started = time.monotonic()
    left, reasons = obey(ingress(pods_of('web')), pods=many)
    print(f'{len(many)} pods took {time.monotonic() - started:.2f} s')
    assert len(left) == peers.MAX_PEERS and 'TooManyPeers' in reasons


def test_random_blocks():
    """The list has an address if and only if both directions admit it."""
    def subnet():
        return str(ipaddress.ip_network(
            (0x0a070000 + dice.randrange(32), dice.randrange(27, 33)), False))

    dice = random.Random(os.environ.get('PVRDMA_TEST_SEED', '1'))
    for _ in range(50):
        lists = [[block(*(subnet() for _ in range(dice.randrange(1, 4))))
                  for _ in range(3)] for _ in range(2)]
        wide = [subnet(), subnet()]
        left = select(ingress(*lists[0]), egress(*lists[1])).narrow(wide, [])
        for one in ([f'10.7.0.{n}'] for n in range(32)):
            assert bool(networks.within(one, left)) == bool(
                networks.within(one, wide) and all(any(
                    networks.within(one, [item['ipBlock']['cidr']])
                    and not networks.within(one, item['ipBlock']['except'])
                    for item in items) for items in lists))


run_tests(globals(), sys.argv[1:])
