# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The Kubernetes plugin's ports, with a real agent and a played runtime.

usage: pods-plugin.py TEST...
"""
import itertools
import json
import os
import random
import secrets
import sys
from pathlib import Path
from unittest import TestCase, mock

sys.dont_write_bytecode = True
sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/../utilities/kubernetes')
import network_policies  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, on, run_tests, scaled, vsctl, wait_for)
from far import peer, restart, rundir, stop  # noqa: E402
from pvrdma_kubernetes import (  # noqa: E402
    Forbidden, Missing, Problem, adapter, admin, agent, files, networks, peers,
    policies, ports, tenants)
from verbs_peer import SUCCESS, Peer, connect, talk  # noqa: E402

namespaces = {'blue': {}, 'red': {}}
pods = {}


def refused(words):
    return TestCase().assertRaisesRegex(Problem, words)


class Node:
    def __init__(self, host):
        self.host = host
        self.running = []
        self.policies = {}
        self.settings = {}
        self.address_lists = {}
        self.slots = Path(f'slots-{host}').absolute()
        self.rundir = Path(rundir(host))

    @property
    def plugin(self):
        """A new one for each call, since a restart must lose nothing."""
        return ports.Ports(agent.Agent(self.rundir, 'dvs0'), self,
                           tenants.default_limits(), namespaces.copy,
                           pods.copy, self.slots, self.rundir,
                           peers.Rules(), self.policies.copy,
                           **self.settings)

    def sandboxes(self):
        return self.running

    def network(self, sandbox):
        return networks.Network(list(self.address_lists[sandbox.id]),
                                is_nodes=sandbox.name.startswith('host'))

    def start(self, slot, pod, *addresses, **metadata):
        sandbox = ports.Sandbox(secrets.token_hex(32), pod, *pod.split('/'),
                                metadata)
        self.running.append(sandbox)
        self.address_lists[sandbox.id] = addresses
        return self.plugin.prepare(slot, *pod.split('/'))

    def peer(self, slot):
        return Peer(slot, ['on', self.host, 'pvrdma-run', '--socket',
                           str(self.slots / slot), '--'])

    def port_names(self):
        return [name for name in vsctl('list-ports dvs0', host=self.host)
                .split() if not name.startswith((self.host, 'pods-uplink'))]

    def end_all(self):
        self.running.clear()
        assert not self.plugin.reconcile()
        assert not self.port_names() and not list(self.slots.iterdir())
        vsctl('get', 'Interface', self.host + 'p1', 'name', host=self.host)


one, two = Node('h1'), Node('h2')


def test_life_cycle():
    first = one.start('0', 'blue/a', '10.1.0.1', 'fd00::1')
    old = two.start('0', 'blue/b', '10.2.0.1')
    assert 'gid ::ffff:10.1.0.1 gid fd00::1' in appctl('pvrdma/show', first)
    a, b = one.peer('0'), two.peer('0')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    assert one.plugin.prepare('1', 'blue', 'a') == first

    # The next pod has the same name, address and slot.
    two.running.clear()
    new = two.start('0', 'blue/b', '10.2.0.1')
    assert new != old and two.port_names() == [new]
    wait_for('the end of the connection', lambda: a(
        'send', qa, 1, 64, scaled(30000))['status'] != SUCCESS)
    c = two.peer('0')
    qa, qc = connect(a, c)
    talk(a, qa, c, qc)
    for each in a, b, c:
        each.kill()
    one.end_all()
    two.end_all()


def test_slots():
    (one.slots / '0').mkdir()
    blue = one.start('0', 'blue/a', '10.1.0.1')
    with refused('still has its slot'):
        one.start('0', 'red/a', '10.1.0.2')
    assert blue in (one.slots / '0').resolve().parts
    del one.running[0]
    red = one.plugin.prepare('0', 'red', 'a')
    assert red != blue and red in (one.slots / '0').resolve().parts
    one.end_all()


def test_changes():
    def setting(column):
        return vsctl('get', 'Interface', port, column).strip('"')

    port = one.start('0', 'blue/a', '10.1.0.1',
                     annotations={'ovs-pvrdma/max-rate': '2G',
                                  'ovs-pvrdma/fail-fast': 'True'})
    assert setting('options:fail-fast') == '1'
    assert setting('options:max-rate') == '2000000000'
    for name in namespaces:
        namespaces[name] = {'labels': {'ovs-pvrdma/group': 'g'}}
    pods['blue/a'] = {'annotations': {'ovs-pvrdma/max-rate': '1G'}}
    one.plugin.reconcile()
    assert setting('options:max-rate') == '1000000000'
    assert 'fail-fast' not in setting('options')
    assert setting('other_config:pvrdma-allowed-peers') == (
        'namespace/blue,namespace/red')

    # A mistake keeps neither a group nor a higher limit.
    pods['blue/a'] = {'annotations': {'ovs-pvrdma/trust': 'host'}}
    namespaces['blue'] = {'labels': {'ovs-pvrdma/max-rate': '5M'}}
    (_, (mistake,)), = one.plugin.reconcile()
    assert "'trust' is not a limit" in mistake.message
    assert setting('options:max-rate') == '5000000'
    assert setting('other_config:pvrdma-allowed-peers') == 'namespace/blue'
    assert 'trust' not in setting('options')
    pods.clear()
    one.end_all()


def test_refusals():
    with refused('has no address'):
        one.start('0', 'blue/none')
    with refused("has not heard of the pod's namespace"):
        one.start('0', 'green/a', '10.1.0.1')
    with refused('sandbox has ended'):
        one.plugin.prepare('0', 'blue', 'gone')
    two.start('0', 'blue/a', '10.2.0.1')
    with mock.patch.object(agent, 'WAIT_S', scaled(4)):
        with refused('its port is down: .* has gid ::ffff:10.2.0.1'):
            one.start('0', 'blue/twin', '10.2.0.1')

    def without_agent(host, daemon):
        stop(host, daemon)
        with mock.patch.object(agent, 'WAIT_S', 0.1):
            with refused("the node's agent does not answer"):
                one.start('0', 'blue/late', '10.1.0.2')
        assert not one.port_names() and not list(one.slots.iterdir())

    restart('h1', 'ovs-pvrdmad', without_agent)
    assert [one.plugin.prepare('0', 'blue', 'late')] == one.port_names()
    one.end_all()
    two.end_all()


def test_host_network():
    port = one.start('0', 'blue/host1', '10.1.0.1')
    assert one.start('1', 'blue/host2', '10.1.0.1') == port
    with refused('hostNetwork pods of the namespace blue'):
        one.start('2', 'red/host', '10.1.0.1')
    two.start('0', 'blue/b', '10.2.0.1')

    # The port outlasts its first pod, whose slot is free again.
    del one.running[0]
    one.start('0', 'red/a', '10.1.0.2')
    a, b = one.peer('1'), two.peer('0')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    a.kill()
    b.kill()
    del one.running[0]
    assert one.plugin.prepare('2', 'red', 'host') != port
    one.end_all()
    two.end_all()


def test_peers():
    """h2p1 stands for a VM."""
    def await_verdict(words, target='h2p1'):
        one.plugin.reconcile()
        wait_for(words, lambda: 'verdict: ' + words in appctl(
            'pvrdma/trace', port, target))

    port = one.start('0', 'blue/a', '10.1.0.1')
    await_verdict('no path')
    namespaces['blue'] = {'annotations': {'ovs-pvrdma/peers': 'port/h2p1'}}
    await_verdict('tcp')
    a, b = one.peer('0'), peer('h2p1')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    a.kill()
    b.kill()

    one.policies['p'] = {'namespace': 'blue', 'name': 'p', 'selector': {},
                         'rules': {'Ingress': []}}
    await_verdict('no path')
    assert 'NetworkPolicy p of namespace blue' in appctl('pvrdma/trace', port,
                                                         'h2p1')
    await_verdict('memcpy', port)
    one.policies.clear()
    await_verdict('tcp')
    vsctl('set Interface h2p1 other_config:pvrdma-allowed-peers=namespace/red',
          host='h2')
    await_verdict('no path')
    one.end_all()


class Cluster:
    """Pods on both nodes, from objects in the API server's form."""

    def __init__(self):
        self.pods = {}          # By the name of the port.
        self.nodes = {}
        namespaces.update(blue={}, red={})
        one.settings = two.settings = {'all_pods': pods.copy}

    def start(self, node, namespace, app, *addresses, further=()):
        name = f'{namespace}/p{len(self.pods)}'
        pod = network_policies.make_pod(namespace, app, addresses)
        pods[name] = policies.keep_of_pod(pod)
        port = node.start(str(len(self.pods)), name, *addresses, *further)
        self.pods[port], self.nodes[port] = pod, node
        return port

    def enforce(self, *objects):
        for node in one, two:
            node.policies = dict(enumerate(map(policies.keep, objects)))
            node.plugin.reconcile()

    def trace(self, source, target):
        return appctl('pvrdma/trace', source, target,
                      host=self.nodes[source].host)

    def await_verdict(self, source, target, passes, context=''):
        words = ('no path' if not passes else 'memcpy'
                 if self.nodes[source] is self.nodes[target] else 'tcp')
        try:
            wait_for(words, lambda: f'verdict: {words}'
                     in self.trace(source, target), 20)
        except AssertionError:
            print(self.pods[source], self.pods[target], context,
                  self.trace(source, target), sep='\n')
            raise

    def end(self):
        pods.clear()
        namespaces.update(blue={}, red={})
        for node in one, two:
            node.policies, node.settings = {}, {}
            node.end_all()


def test_families():
    def admit(app, *subnets, namespace='blue'):
        return network_policies.make_policy(
            namespace, {'podSelector': {'matchLabels': {'app': app}},
                        'ingress': [{'from': [{'ipBlock': {'cidr': subnet}}
                                              for subnet in subnets]}]})

    def want(source, target, passes):
        cluster.await_verdict(source, target, passes)
        cluster.await_verdict(target, source, passes)

    cluster, ipv4, ipv6 = Cluster(), '10.0.0.0/8', '::/0'
    a = cluster.start(one, 'blue', 'a', '10.1.0.1', 'fd01::1')
    b = cluster.start(two, 'blue', 'b', '10.2.0.1', 'fd02::1')
    single = cluster.start(two, 'blue', 'single', '10.2.0.2')
    multus = cluster.start(two, 'blue', 'single', '10.2.0.3',
                           further=['fd09::1'])
    red = cluster.start(two, 'red', 'b', '10.2.0.4', 'fd02::4')

    # The connection has IPv4 addresses, and the pair is judged.
    cluster.enforce(admit('a', ipv6), admit('b', ipv6))
    want(a, b, True)
    first, second = one.peer('0'), two.peer('1')
    qa, qb = connect(first, second)
    talk(first, qa, second, qb)
    cluster.enforce(admit('a', ipv6), admit('b', ipv4), admit('single', ipv6))
    want(a, b, False)
    assert 'no common address family' in cluster.trace(a, b)
    wait_for('the end of the connection', lambda: first(
        'send', qa, 1, 64, scaled(30000))['status'] != SUCCESS)
    first.kill()
    second.kill()
    cluster.await_verdict(single, single, True)

    cluster.enforce(admit('single', ipv6))
    want(a, b, True)
    want(a, single, False)
    want(a, multus, False)

    # The addresses of these two pods make up a /31.
    cluster.enforce(admit('a', '10.2.0.2/31'))
    want(a, b, False)
    want(a, single, True)
    want(a, multus, True)

    # The subnet has each port's link-local GID.
    namespaces['blue'] = {'annotations': {'ovs-pvrdma/peers': ipv6}}
    cluster.enforce(admit('a', ipv6))
    want(a, b, True)
    want(a, single, False)

    # Each policy admits just what its tenant may reach.
    namespaces['red'] = {'annotations': {'ovs-pvrdma/peers': ipv4}}
    cluster.enforce()
    want(a, red, True)
    both = admit('a', ipv6), admit('b', ipv4, namespace='red')
    for policy in both:
        policy['spec']['ingress'].append({'from': [{'podSelector': {}}]})
    namespaces['blue']['all_labels'] = namespaces['red']['all_labels'] = {}
    cluster.enforce(*both)
    want(a, red, False)
    cluster.end()


def test_random_policies():
    """The agents pass a pair if and only if real packets would pass."""
    dice = random.Random(os.environ.get('PVRDMA_TEST_SEED', '1'))
    cluster = Cluster()
    for pod in ((one, 'blue', 'a', '10.1.0.1', 'fd01::1'),
                (two, 'blue', 'b', 'fd02::1', '10.2.0.1'),
                (two, 'red', 'a', '10.2.0.2', 'fd02::2'),
                (one, 'red', 'b', '10.1.0.2'), (two, 'blue', 'c', 'fd02::3')):
        cluster.start(*pod)
    totals = {'passed': 0, 'refused': 0, 'refused for the family': 0}
    for _ in range(400 if os.environ.get('PVRDMA_FULL') == 'yes' else 12):
        tenant = dice.choice([
            {'labels': {'ovs-pvrdma/group': 'g'}},
            {'annotations': {'ovs-pvrdma/peers': '10.0.0.0/8,::/0'}}])
        for name in namespaces:
            namespaces[name] = tenant | {'all_labels': {'team': name}}
        objects = network_policies.generate(dice)
        cluster.enforce(*objects)
        for pair in itertools.combinations(cluster.pods, 2):
            source, target = dice.sample(pair, 2)
            a, b = cluster.pods[source], cluster.pods[target]
            ends = [network_policies.families_admitted(objects, *order)
                    for order in ((a, b), (b, a))]
            passes = bool(ends[0] & ends[1])
            if (not network_policies.addresses_of(a).keys()
                    & network_policies.addresses_of(b).keys() and all(ends)):
                continue        # No policy is what separates them.
            cluster.await_verdict(source, target, passes, json.dumps(objects))
            totals['passed' if passes else 'refused for the family'
                   if all(ends) else 'refused'] += 1
    print(totals)
    assert totals['passed'] and totals['refused']
    cluster.end()


def test_admin_policies():
    """tests/pods has the same with a real API server."""
    def finding():
        text = attempt('pvrdma-ctl', 'doctor', '--format=json',
                       host='h1').stdout
        return ''.join(f'{line["status"]} {line["message"]} '
                       f'{line.get("remedy")}' for line in json.loads(text)
                       if line['check'] == 'admin-policy')

    def after(replies):
        def get(path, **_):
            reply = replies.get(path.removeprefix(admin.GROUP), Missing())
            if isinstance(reply, Problem):
                raise reply
            return reply

        one.plugin.agent.set_admin_policies(admin.survey(get))
        return finding()

    assert not finding()
    one.start('0', 'blue/a', '10.1.0.1')
    assert finding().startswith("warn the node's plugin has not found out")
    assert after({}).startswith('ok')
    assert 'has not found out' in after({'': Problem('no answer')})
    path = '/v1/clusternetworkpolicies'
    served = {'': {'versions': [{'version': 'v1'}]}, '/v1': {'resources': [
        {'name': 'clusternetworkpolicies' + suffix, 'kind': 'Cluster'}
        for suffix in ('', '/status')]}}
    assert after(served | {path: {'items': []}}).startswith('ok')
    text = after(served | {path: Forbidden()})
    assert text.startswith('warn') and 'ClusterRole ovs-pvrdma-node' in text
    text = after(served | {path: {'items': [{'metadata': {'name': name}}
                                            for name in 'abcd']}})
    assert text.startswith('warn RDMA between pods does not obey '
                           'Cluster/a,Cluster/b,Cluster/c,... deny the same')
    one.end_all()
    assert not finding()


def test_adapter():
    """The device hca1 has the number of /dev/null, and hca2 is no uplink."""
    def notices():
        return {sandbox.namespace: notice.message for sandbox, found
                in one.plugin.reconcile() for notice in found}

    def devices(slot):
        return {path.name: (path.stat().st_rdev, path.stat().st_mode)
                for path in Path('slots-h1-devices', slot).iterdir()}

    def is_trusted(port):
        return 'hca=trusted' in vsctl('get', 'Interface', port, 'options')

    one.settings = {'uplink_namespaces': ['bl*']}
    blue = one.start('0', 'blue/a', '10.1.0.1')
    assert 'has no uplink' in notices()['blue'] and not devices('0')
    for device, words in (('hca9', 'uplink is down'),
                          ('hca1', "without the adapter's device")):
        one.settings['uplink'] = {'device': device}
        wait_for(words, lambda: words in notices()['blue'])
    one.plugin.prepare('0', 'blue', 'a')
    assert devices('0') == {'hca1': (os.makedev(1, 3), 0o20666)}

    wish = {'ovs-pvrdma/hca': 'trusted'}
    with refused("'hca' is not a limit"):
        one.start('1', 'red/greedy', '10.1.0.3', annotations=wish)
    red = one.start('1', 'red/a', '10.1.0.2')
    assert not notices() and not devices('1')
    namespaces['red'] = {'labels': wish}
    assert 'not a limit' in notices()['red']
    assert is_trusted(blue) and not is_trusted(red)
    namespaces['red'] = {}

    one.settings = {}
    assert 'keeps the device' in notices()['blue'] and not is_trusted(blue)
    one.end_all()
    assert not os.path.exists('slots-h1-devices/0')


def test_dual_port():
    def uses(device):
        wait_for(device, lambda: [device] == [
            row.get('device') for row in one.plugin.adapter.uplinks()
            if row['state'] == 'up'])

    def set_links(*states):
        for n, state in enumerate(states, 1):
            (adapter.DEVICES / f'hca{n}/ports/1/state').write_text(state)

    one.settings = {'uplink': adapter.parse_uplink('10.9.0.2/31')}
    one.plugin.reconcile()
    uses('hca2')
    one.settings = {}
    one.plugin.reconcile()

    one.settings = {'uplink': adapter.parse_uplink('auto')}
    set_links('1: DOWN', '1: DOWN')
    plugin = one.plugin
    plugin.reconcile()
    set_links('1: DOWN', '4: ACTIVE')
    plugin.reconcile()
    uses('hca2')
    set_links('4: ACTIVE', '4: ACTIVE')
    one.plugin.reconcile()
    uses('hca2')


def test_cri_o():
    def nodes(slot):
        grant = files.grant(slot, False, True, True)
        assert 'files' not in grant
        assert grant['environment']['PVRDMA_HOST_DEVICES'] == 'no'
        (edits,) = (
            device['containerEdits'] for path in specs.glob('*.json')
            for spec in [json.loads(path.read_text())]
            for device in spec['devices']
            if [{'name': f'{spec["kind"]}={device["name"]}'}]
            == grant['cdi_devices'])
        assert any(edits.values())
        return [(node['path'], node['major'], node['minor'])
                for node in edits['deviceNodes']]

    specs = Path('cdi')
    one.settings |= {'uplink_namespaces': ['blue'], 'cdi_specs': specs}
    one.start('0', 'blue/a', '10.1.0.1')
    one.start('1', 'red/a', '10.1.0.2')
    assert nodes('0') == [('/dev/infiniband/hca2', 1, 3)] and not nodes('1')
    one.end_all()
    assert not list(specs.iterdir())


def test_environment():
    """Pods get what CDI gives to other containers."""
    for how, by_environment in ('file', False), ('environment', True):
        edits = json.loads(on('h1', 'pvrdma-ctl', 'cdi',
                              f'--preload={how}'))['containerEdits']
        assert dict(text.split('=') for text in edits['env']) == (
            files.environment(by_environment))
        assert {mount['containerPath'] for mount in edits['mounts']} == {
            inside for inside, _ in files.mounts('0', by_environment)[1:]}


run_tests(globals(), sys.argv[1:])
