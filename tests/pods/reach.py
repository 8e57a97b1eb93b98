# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Addresses other than the pod's own, and what restricts a pod's peers."""
import contextlib
import json
import re

from bed import fails, is_refused, ports, wait_described
from machines import Failure, wait_for
from machines.kubernetes.cluster import SYSTEM, create, get, kubectl
from machines.kubernetes.workloads import (
    Pod, ask_agent, ask_database, refusal, rping, start, system_pod)
from runner import case, want

ADMIN_GROUP = 'policy.networking.k8s.io'


def admit(pod, *items):
    """Adds a NetworkPolicy that selects only 'pod', and admits RoCEv2 from
    'items', or without any nothing."""
    pod.object['metadata']['labels'] = {'role': 'guarded'}
    create({'apiVersion': 'networking.k8s.io/v1', 'kind': 'NetworkPolicy',
            'metadata': {'name': 'guard', 'namespace': pod.namespace},
            'spec': {'podSelector': {'matchLabels': {'role': 'guarded'}},
                     'ingress': [{'from': list(items), 'ports': [
                         {'protocol': 'UDP', 'port': 4791}]}] * bool(items)}})


def verdict(pod, target):
    with contextlib.suppress(Failure):
        return ask_agent(pod.node, 'pvrdma/trace',
                         ports()[pod.namespace, pod.name], target)
    return ''


def vsctl(node, words):
    return kubectl('exec', SYSTEM, system_pod('node', node), '--', 'ovs-vsctl',
                   '--no-wait', *words.split())


@case('reach', 'pods - hostNetwork, a NetworkPolicy and a Service')
def test_reach(bed):
    namespace = bed.namespace('privileged')
    first, second = (Pod(namespace, name, 'node1') for name in ('a', 'b'))
    far = Pod(namespace, 'far', 'node2')
    for pod in first, second:
        pod.object['spec']['hostNetwork'] = True
    admit(far, {'podSelector': {'matchLabels': {'role': 'client'}}})
    start(first, far)           # Their port has the name of the first.
    start(second)
    wait_for('the policy', lambda: 'NetworkPolicy guard of namespace'
             in verdict(first, far.address))
    refusal(first, far)
    kubectl('label', *second.words, 'role=client')
    wait_for('the label',
             lambda: 'verdict: tcp' in verdict(first, far.address))
    rping(second, far)
    rping(far, first)

    service = get(SYSTEM, 'service/database')['spec']['clusterIP']
    text = fails(far, f'rping -c -C 1 -a {service}')
    want(f'pvrdma: {service}: ' in text and 'headless Service' in text, text)


def define(kind, version):
    """Adds the custom resource, as a network plugin does."""
    plural = kind.lower().removesuffix('y') + 'ies'
    create({'apiVersion': 'apiextensions.k8s.io/v1',
            'kind': 'CustomResourceDefinition',
            'metadata': {'name': f'{plural}.{ADMIN_GROUP}', 'annotations': {
                'api-approved.kubernetes.io': 'unapproved, for a test'}},
            'spec': {'group': ADMIN_GROUP, 'scope': 'Cluster',
                     'names': {'kind': kind, 'plural': plural},
                     'versions': [{'name': version, 'served': True,
                                   'storage': True, 'schema': {
                                       'openAPIV3Schema': {'type': 'object'}}
                                   }]}})
    kubectl('wait', f'crd/{plural}.{ADMIN_GROUP}',
            '--for=condition=Established')
    return f'crd/{plural}.{ADMIN_GROUP}'


@case('admin', 'pods - the doctor names the policies that RDMA does not obey')
def test_admin(bed):
    def await_finding(status, words):
        wait_for(words, lambda: re.search(
            f'^{status} +admin-policy .*{words}', kubectl(
                'exec', SYSTEM, system_pod('node', 'node1'), '--',
                'pvrdma-ctl', 'doctor'), re.M), pause_s=2)

    def set_rules(rules):
        kubectl('patch', role, '--patch', json.dumps({'rules': rules}))

    await_finding('ok', 'has no AdminNetworkPolicy')
    role = 'clusterrole/ovs-pvrdma-node'
    rules = get(role)['rules']
    set_rules([one for one in rules if ADMIN_GROUP not in one['apiGroups']])
    kinds = {'AdminNetworkPolicy': 'v1alpha1',
             'BaselineAdminNetworkPolicy': 'v1alpha1',
             'ClusterNetworkPolicy': 'v1alpha2'}
    definitions = [define(*one) for one in kinds.items()]
    await_finding('warn', 'may not ask')
    set_rules(rules)
    await_finding('ok', 'has no AdminNetworkPolicy')
    create(*({'apiVersion': f'{ADMIN_GROUP}/{version}', 'kind': kind,
              'metadata': {'name': 'default'}}
             for kind, version in kinds.items()))
    await_finding('warn', 'does not obey '
                  + ','.join(f'{kind}/default' for kind in kinds))
    kubectl('delete', *definitions)
    await_finding('ok', 'has no AdminNetworkPolicy')


@case('interfaces', "pods - a further interface's address is a GID")
def test_interfaces(bed):
    """A mistake holds the pods while the test plays Multus."""
    namespace = bed.namespace()
    pods = [Pod(namespace, name, node) for name, node
            in (('a', 'node1'), ('b', 'node2'), ('twin', 'node2'))]
    for pod, node, number in zip(pods, (0, 1, 1), (1, 2, 1)):
        before = set(bed.nodes[node].run('ls /run/netns').split())
        pod.object['metadata']['annotations'] = {'ovs-pvrdma/wait': ''}
        is_refused(pod, "'wait' is not a limit")
        netns, = set(bed.nodes[node].run('ls /run/netns').split()) - before
        bed.nodes[node].run(
            f'nsenter --net=/run/netns/{netns} sh -ec "ip link add net1 up '
            f'type veth; ip address add 192.168.9.{number}/24 dev net1"')
        kubectl('annotate', *pod.words, 'ovs-pvrdma/wait-')
        pod.wait()
    a, b, twin = pods
    rping(a, b, '192.168.9.2')
    text = a.run('cd /sys/class/infiniband/*/ports/1; '
                 'cat gids/3 gid_attrs/ndevs/3')
    want(text.endswith('c0a8:0901\nnet1\n'), text)
    want('192.168.9' not in twin.run('ibv_devinfo -v'), 'an address twice')
    rping(twin, a)


@contextlib.contextmanager
def second_network(bed):
    for node in bed.nodes:
        node.run(f'ip address add 172.30.0.{node.number}/24 dev eth0')
    yield '172.30.0.0/24'
    for node in bed.nodes:
        node.run(f'ip address del 172.30.0.{node.number}/24 dev eth0')


@case('rules', "pods - the administrator's grants, networks and isolation")
def test_rules(bed):
    granted, other = bed.namespace(), bed.namespace()
    with second_network(bed) as subnet, bed.configured(
            grants=f'{granted}: group=ml port/vm1', network_policy='isolate',
            network=subnet, vlan='20', direct_streams='false',
            runtime_socket='unix:///var/run/containerd/containerd.sock'):
        a, b = Pod(granted, 'a', 'node1'), Pod(granted, 'b', 'node2')
        denied = Pod(granted, 'denied', 'node2')
        admit(denied)
        start(a, b, denied)
        rping(a, b)
        want('172.30.0.2' in ask_database('host-list'), 'another network')
        refusal(a, denied)
        wait_described(denied, 'PortIsolated')
        kubectl('delete', '--namespace', granted, 'networkpolicy/guard')
        wait_for('the end of the isolation',
                 lambda: 'verdict: tcp' in verdict(a, denied.address))
        vsctl('node1', 'add-port pods vm1 tag=20 -- set Interface vm1 '
              'type=pvrdma options:ip=10.7.0.1')
        wait_for('the port', lambda: 'include vm1' in verdict(b, '10.7.0.1'))
        kubectl('annotate', 'namespace', granted, 'ovs-pvrdma/peers=port/vm1')
        wait_for('the peer', lambda: 'verdict: tcp' in verdict(b, '10.7.0.1'))
        vsctl('node1', 'del-port vm1')

        kubectl('label', 'namespace', granted, other, 'ovs-pvrdma/group=ml')
        is_refused(Pod(other, 'a', 'node1'), 'group=ml is not granted')
