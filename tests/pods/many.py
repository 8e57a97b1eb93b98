# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Many pods: nothing is left of them, and what a port costs each."""
import re
import statistics
import time

from bed import container, ports
from machines import TIMEOUT_S, wait_for
from machines.kubernetes.cluster import SYSTEM, create, kubectl
from machines.kubernetes.workloads import (
    Pod, ask_database, rping, start, system_pod)
from runner import BENCHMARK, case, want

ROUNDS = 9


def process(node, name):
    """Returns the directory in /proc of a container of the node's pod."""
    pid = re.search(rf'{container(node, name)["id"]} +(\d+)',
                    node.run('ctr -n k8s.io tasks list'))[1]
    return node.path(f'/proc/{pid}')


def fill(namespace, nodes, n):
    pods = [Pod(namespace, f'p{i}', nodes[i % len(nodes)].name)
            for i in range(n)]
    create(*(pod.object for pod in pods))
    wait_for(f'{n} pods', lambda: kubectl(
        'get', 'pods', '--namespace', namespace).count(' Running ') == n,
        5 * TIMEOUT_S, pause_s=2)
    return pods


@case('many', 'pods - 200 come and go, and leave nothing')
def test_many(bed):
    def descriptors():
        return [len(list((process(node, name) / 'fd').iterdir()))
                for node in bed.nodes for name in ('agent', 'plugin')]

    rping(*bed.pair())
    before = descriptors()
    bed.after_test()
    pods = fill(bed.namespace(), bed.nodes, 200)
    want(len(set(ports().values())) == 200, 'pods without a port')
    pods[-1].wait()
    rping(pods[0], pods[-1])
    bed.after_test()

    for table in 'Port', 'Port_Binding', 'Port_Gid', 'Live_Path':
        wait_for(f'an empty {table}', lambda: not ask_database('list', table))
    for node in bed.nodes:
        want(not kubectl('exec', SYSTEM, system_pod('node', node.name), '--',
                         'ovs-vsctl', 'list-ports', 'pods'), 'ports are left')
        for path in node.path('/var/lib/ovs-pvrdma/db').glob('*.state'):
            wait_for(f'a clean {path.name}',
                     lambda: b'pod-' not in path.read_bytes())
    wait_for(f'at most {before} descriptors', lambda: all(
        now <= then for now, then in zip(descriptors(), before)))


def start_ms(bed, namespace, with_port):
    """From the request for a pod to the first command in it."""
    pod = Pod(namespace, f'timed{next(bed.numbers)}', 'node1')
    pod.container['command'] = ['tini', '--', 'sh', '-c',
                                'date +%s.%N; exec sleep infinity']
    if not with_port:
        del pod.container['resources']
    asked = time.time()
    start(pod)
    elapsed_s = float(wait_for('the time', lambda: kubectl(
        'logs', *pod.words))) - asked
    kubectl('delete', *pod.words)
    return 1000 * elapsed_s


def note_memory(bed, when):
    for name in 'plugin', 'agent', 'ovsdb':
        status = (process(bed.nodes[0], name) / 'status').read_text()
        total, own = (int(re.search(rf'{key}:\s+(\d+)', status)[1]) / 1024
                      for key in ('VmRSS', 'RssAnon'))
        bed.notes.append(f'{name}, {when}: {total:.0f} MiB resident, '
                         f'{own:.0f} MiB anonymous')


def note_start(bed, which):
    namespace = bed.namespace()
    plain, ours = map(statistics.median, zip(*(
        (start_ms(bed, namespace, False), start_ms(bed, namespace, True))
        for _ in range(ROUNDS))))
    log = kubectl('logs', SYSTEM, system_pod('node', 'node1'), '-c', 'plugin')
    own = [int(n) for n in re.findall(rf'{namespace}/\S+ in (\d+) ms', log)]
    bed.notes.append(
        f'{which} pod: {plain:.0f} ms without a port, {ours:.0f} ms with one; '
        f'in the plugin {statistics.median(own)} ms, at most {max(own)} ms')


@case('cost', "pods - a port's time and the plugin's memory", BENCHMARK)
def bench_cost(bed):
    note_memory(bed, 'no pod')
    note_start(bed, 'first')
    fill(bed.namespace(), bed.nodes[:1], 99)
    note_start(bed, 'hundredth')
    note_memory(bed, '99 pods')
