# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An upgrade loses no setting, no connection and no pod."""
import concurrent.futures
import contextlib
import json
import sys
import threading
import time
from pathlib import Path

from machines import wait_for
from machines.kubernetes import SHIPPED, SOURCE, parts
from machines.kubernetes.cluster import SYSTEM, create, get, kubectl
from machines.kubernetes.workloads import Pod, rping, start
from restarts import without_node_pod
from runner import case, want

sys.path.append(str(SOURCE / 'tests/release'))
import released                                         # noqa: E402

AWAY_S = 15                     # Three times what other ports wait.
MAX_PODS = 60


@contextlib.contextmanager
def repeating(step, pause_s):
    """Calls step() again and again, and yields a list of its results."""
    results, ended = [], threading.Event()

    def repeat():
        while len(results) < MAX_PODS and not ended.wait(pause_s):
            results.append(step())

    with concurrent.futures.ThreadPoolExecutor() as pool:
        future = pool.submit(repeat)
        try:
            yield results
        finally:
            ended.set()
        future.result()


@contextlib.contextmanager
def busy(bed):
    """Traffic goes on, connections are made, and pods arrive on both nodes."""
    a, b = bed.pair()

    def arrive():
        number = next(bed.numbers)
        pod = Pod(a.namespace, f'new{number}', f'node{number % 2 + 1}')
        create(pod.object)
        return pod

    with bed.exact_meanwhile((a, b)), repeating(arrive, 1.5) as pods, \
            repeating(lambda: rping(a, b), 0.5) as pings:
        yield
    for pod in pods:
        pod.wait()
    rping(pods[-1], pods[-2])
    bed.notes.append(f'{len(pods)} pods and {len(pings)} connections')


@case('takeover', "pods - a node's new pod takes over, and no pod fails")
def test_takeover(bed):
    with busy(bed):
        bed.configure()


def millicores(text):
    return int(text[:-1]) if text.endswith('m') else 1000 * int(text)


def fill(namespace, node):
    """Returns a pod that asks for all processor time that 'node' has left."""
    taken = sum(
        millicores(one['resources'].get('requests', {}).get('cpu', '0'))
        for pod in get('pods', '--all-namespaces')['items']
        if pod['spec'].get('nodeName') == node
        for one in pod['spec']['containers'])
    left = millicores(get('node', node)['status']['allocatable']['cpu'])
    pod = Pod(namespace, f'fills-{node}', node)
    pod.object['spec']['containers'][0]['resources']['requests'] = {
        'cpu': f'{left - taken}m'}
    return pod


def node_pods():
    return {pod['metadata']['name']: {
        one['type']: one['status']
        for one in pod['status'].get('conditions', [])}
        for pod in get(SYSTEM, 'pods', '--selector=app=node')['items']}


def wait_new_pod(old, condition, status):
    wait_for(f'a new pod with {condition} {status}', lambda: any(
        name not in old and conditions.get(condition) == status
        for name, conditions in node_pods().items()), pause_s=0.3)


def undo(bed, old):
    kubectl('rollout', 'undo', SYSTEM, 'ds/node')
    wait_for('the old pods alone', lambda: node_pods().keys() == old,
             pause_s=0.3)
    rping(*bed.pair())


@case('full', 'pods - the upgrade of a full node evicts nothing')
def test_full(bed):
    namespace, old = bed.namespace(), set(node_pods())
    fillers = [fill(namespace, node.name) for node in bed.nodes]
    start(*fillers)
    kubectl('rollout', 'restart', SYSTEM, 'ds/node')
    wait_for("the scheduler's verdict", lambda: 'Insufficient cpu' in kubectl(
        'get', SYSTEM, 'events'), pause_s=0.3)
    want('preemptionPolicy=Never' in kubectl('get', SYSTEM, 'events'),
         kubectl('get', f'--namespace={namespace}', 'events'))
    rping(*fillers)
    undo(bed, old)


@case('undo', 'pods - an upgrade is undone while a node has two plugins')
def test_undo(bed):
    """A readiness gate that nobody opens keeps the old pod running."""
    old = set(node_pods())
    kubectl('patch', SYSTEM, 'ds/node', '--patch', json.dumps({'spec': {
        'template': {'spec': {'readinessGates': [
            {'conditionType': 'example.org/never'}]}}}}))
    wait_new_pod(old, 'ContainersReady', 'True')
    undo(bed, old)


@case('absence', "pods - new connections wait for a node's agent")
def test_absence(bed):
    a, b = bed.pair()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with without_node_pod(bed, 'node2'):
            attempts = pool.submit(rping, a, b), pool.submit(rping, b, a)
            time.sleep(AWAY_S)
            want(not any(one.done() for one in attempts), 'no wait')
        for one in attempts:
            one.result()


def install_release(bed):
    tree = released.find(str(SOURCE), str(bed.build))
    builder = parts.Builder(bed.cluster.parts.product_image.parent)
    image = 'localhost/released:latest'
    parts.build_product(builder, Path(tree), image)
    for node in bed.nodes:
        node.load(builder.export(image))

    manifest = bed.cluster.work / 'released.yaml'
    with open(f'{tree}/../src/utilities/kubernetes/ovs-pvrdma.yaml',
              encoding='utf-8') as file:
        manifest.write_text(file.read().replace(parts.PRODUCT, image))
    kubectl('delete', '--filename', SHIPPED / 'ovs-pvrdma.yaml')
    wait_for('nodes without ports', lambda: all(
        node['status']['allocatable']['ovs-pvrdma/port'] == '0'
        for node in get('nodes')['items']), pause_s=0.5)
    bed.cluster.install(manifest)


@case('release', 'pods - an upgrade from the last release fails nothing')
def test_release(bed):
    install_release(bed)
    kubectl('patch', SYSTEM, 'configmap/settings', '--patch',
            json.dumps({'data': {'max-rate': '8G'}}))
    with busy(bed):
        bed.cluster.install()
    new = Pod(bed.namespace(), 'new', 'node1')
    start(new)
    want(new.metric('rate_limit_bytes_per_second') == 1e9, 'a lost setting')
    want('pvrdma0' in new.run('env -i /usr/bin/ibv_devices'), 'no device')
    bed.configure(max_rate=None)
