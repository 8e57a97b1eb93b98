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
    tree = released.find(str(SOURCE), str(bed.build), released.FOURTH)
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


@case('release', 'pods - a rolling upgrade from 0.4.0 fails nothing')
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
