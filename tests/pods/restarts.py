# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Traffic and ports while the programs around them come and go."""
import contextlib
import ipaddress
import json
import os
import signal

from bed import container, end_container, is_refused, ports
from commands import scaled
from machines import wait_for
from machines.kubernetes.cluster import SYSTEM, get, kubectl, succeeds
from machines.kubernetes.node import child_of
from machines.kubernetes.workloads import (
    Pod, ask_agent, refusal, rping, start, system_pod)
from runner import case, want
from verbs_peer import SUCCESS, connect, talk


def replace(bed, old, namespace):
    """host-local gives out the address that follows its last one."""
    leases = bed.nodes[1].path('/var/lib/cni/networks/pods')
    kubectl('delete', *old.words, '--force')
    wait_for('the address', lambda: not (leases / old.address).exists())
    (leases / 'last_reserved_ip.0').write_text(
        str(ipaddress.ip_address(old.address) - 1))
    new = Pod(namespace, old.name, old.node)
    start(new)
    want(new.address == old.address, 'another address')
    return new


def check_heirs(bed, a, b):
    x, y = bed.peer(a), bed.peer(b)
    qx, qy = x('qp'), y('qp')
    x('connect', qx['qp'], qy['qpn'], qy['gid'])
    y('connect', qy['qp'], qx['qpn'], qx['gid'])
    y('recv', qy['qp'], 1, 64)
    want(x('send', qx['qp'], 1, 64, scaled(30000))['done'] == 1, 'no message')

    # The heir has the old address and QP number, and asks for the old peer.
    b = replace(bed, b, b.namespace)
    heir = bed.peer(b)
    want(heir('qp') == qy, 'another QP number')
    heir('connect', qy['qp'], qx['qpn'], qx['gid'])
    heir('recv', qy['qp'], 1, 64)
    want(x('send', qx['qp'], 1, 64, scaled(30000))['status'] != SUCCESS
         and not heir('wait', qy['qp'], 1, 64, 100)['done'],
         'the heir got a message')
    new, its = connect(x, heir)
    talk(x, new, heir, its)
    refusal(a, replace(bed, b, bed.namespace()))


@case('reuse', "pods - an address's next pod gets no old connection")
def test_reuse(bed):
    """It precedes the restarts, after which QP numbers begin at random."""
    for node in bed.nodes:
        namespace = bed.namespace()
        a, b = Pod(namespace, 'a', node.name), Pod(namespace, 'b', 'node2')
        start(a, b)
        check_heirs(bed, a, b)


def newcomer_works(bed, peer):
    bed.cluster.wait_for_plugins()
    pod = Pod(peer.namespace, f'new{next(bed.numbers)}', 'node1')
    start(pod)
    rping(pod, peer)


@contextlib.contextmanager
def traffic(bed):
    """Yields a pod of node2.  Pods talk by memcpy, by a direct stream, and by
    the relay, which a rate limit needs."""
    a, b = bed.pair()
    near = Pod(a.namespace, 'near', 'node1')
    start(near)
    kubectl('annotate', '-n', a.namespace, 'pod/near',
            'ovs-pvrdma/max-rate=10G')
    before = ports()
    with bed.exact_meanwhile((a, near), (a, b), (b, near)):
        yield b
    want(before.items() <= ports().items(), ports())
    rping(a, b)


def crash(node, name):
    old = container(node, name)['id']
    node.run(f'ctr -n k8s.io tasks kill --signal KILL {old}')
    wait_for(f'a new {name}', lambda: (
        (now := container(node, name))['id'] != old and now['ready']),
        pause_s=0.5)


@case('streams', "pods - direct streams outlast both nodes' agents")
def test_streams(bed):
    def streams():
        """Those of the pod's own network that are established."""
        rows = map(str.split, a.run('cat /proc/net/tcp').splitlines())
        return {(row[1], row[2]) for row in rows if row[3] == '01'}

    a, b = bed.pair()
    with bed.exact_meanwhile((a, b)):
        before = streams()
        for node in bed.nodes:
            crash(node, 'agent')
        for node in bed.nodes:
            wait_for('the pod at the new agent', lambda: 'tcp since'
                     in ask_agent(node.name, 'pvrdma/show'), pause_s=0.5)
        want(before and streams() == before, before)

        # Later the tunnel may replace the stream of a program that has ended.
        for node in bed.nodes:
            n = ask_agent(node.name, 'coverage/read-counter',
                          'far_stream_relayed')
            want(not int(n), f'{node.name} has relayed {n}')
    rping(a, b)


@case('crashes', 'pods - plugin, agent and its database are killed')
def test_crashes(bed):
    node = bed.nodes[0]
    with traffic(bed) as far:
        for name in 'plugin', 'agent', 'ovsdb':
            crash(node, name)
            newcomer_works(bed, far)


@case('upgrade', "pods - the manifest's pods are replaced")
def test_upgrade(bed):
    with traffic(bed) as far:
        bed.configure(database='')
        newcomer_works(bed, far)
        kubectl('delete', SYSTEM, system_pod('relay', 'node1'))
        newcomer_works(bed, far)


@case('kubelet', 'pods - the kubelet and the API server restart')
def test_kubelet(bed):
    """These restarts end "kubectl exec", so rping is the pods' command."""
    node, namespace = bed.nodes[0], bed.namespace()
    pods = []
    for name in 'node1', 'node2':
        server = Pod(namespace, f'server-{name}', name)
        server.container['command'] = (
            'tini -- rping -s -S 60000 -a 0.0.0.0'.split())
        start(server)
        wait_for('the server', lambda: server.metric('sessions'))
        client = Pod(namespace, f'client-{name}', 'node1')
        client.container['command'] = (
            f'tini -- rping -c -V -S 60000 -a {server.address}'.split())
        start(client)
        pods += server, client

    def n_registrations():
        return sum(path.read_text().count('registered') for path in
                   node.path('/var/log/pods').glob('*/plugin/*.log'))

    def restart(owner, daemon, pid):
        os.kill(pid, signal.SIGKILL)
        owner.daemons[daemon].wait()
        owner.start_daemon(daemon)

    before = n_registrations()
    restart(node, 'kubelet', child_of(node.daemons['kubelet'].pid))
    wait_for('a new registration', lambda: n_registrations() > before)
    restart(bed.cluster, 'kube-apiserver',
            bed.cluster.daemons['kube-apiserver'].pid)
    wait_for('both', lambda: succeeds(*pods[0].shell('true')),
             pause_s=0.5)
    bed.cluster.wait_for_plugins()
    rping(*bed.pair())
    for pod, path in zip(pods, ('memcpy', 'memcpy', 'tcp', 'tcp')):
        moved = pod.bytes_by(path)
        wait_for('more traffic', lambda: pod.bytes_by(path) > moved)
        status, = get(*pod.words)['status']['containerStatuses']
        want(not status['restartCount'] and not kubectl('logs', *pod.words),
             f'{pod.name}: {status}')


@contextlib.contextmanager
def without_node_pod(bed, other):
    """Only the node 'other' has its plugin and its agent."""
    def patch(strategy, node):
        kubectl('patch', SYSTEM, 'ds/node', '--patch', json.dumps({'spec': {
            'updateStrategy': {'type': strategy}, 'template': {'spec': {
                'nodeSelector': {'kubernetes.io/hostname': node}}}}}))

    patch('OnDelete', other)
    try:
        wait_for('one pod less', lambda: len(get(
            SYSTEM, 'pods', '-lapp=node')['items']) == 1, pause_s=0.5)
        yield
    finally:
        patch('RollingUpdate', None)
        bed.cluster.wait_for_plugins()


@case('collection', "pods - ports are collected after the plugin's absence")
def test_collection(bed):
    a, b = bed.pair()
    gone = Pod(a.namespace, 'gone', 'node1')
    start(gone)
    with bed.exact_meanwhile((a, b)):
        with without_node_pod(bed, 'node2'):
            kubectl('delete', *gone.words)
            want((a.namespace, 'gone') in ports(), 'who has deleted it?')
        wait_for('the collection', lambda: set(ports()) == {
            (a.namespace, 'a'), (a.namespace, 'b')})

    job = Pod(a.namespace, 'job', 'node1')
    job.object['spec']['restartPolicy'] = 'Never'
    start(job)
    end_container(job, 'main')
    wait_for("the end of a finished pod's port",
             lambda: (a.namespace, 'job') not in ports())


@case('outage', 'pods - without the database new pods wait')
def test_outage(bed):
    with traffic(bed) as far:
        kubectl('scale', SYSTEM, 'deploy/database', '--replicas=0')
        kubectl('wait', SYSTEM, 'pods', '-lapp=database', '--for=delete')
        late = Pod(far.namespace, 'late', 'node1')
        is_refused(late, 'the cluster database has not stored its port')
        kubectl('scale', SYSTEM, 'deploy/database', '--replicas=1')
        late.wait()
        wait_for('the other node', lambda: (far.namespace, 'b') in ports())
        rping(late, far)
