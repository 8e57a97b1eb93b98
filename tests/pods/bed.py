# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cluster that the cases share, and what several of them do with it."""
import contextlib
import io
import itertools
import json
import os
import subprocess

import runner
from commands import scaled
from machines import Failure, wait_for
from machines.kubernetes.cluster import SYSTEM, Cluster, create, get, kubectl
from machines.kubernetes.workloads import (
    Pod, add_namespace, ask_database, start, system_pod)
from verbs_peer import Mix, Peer, connect, talk


class Bed(runner.Bed):
    def __init__(self, options, chosen):
        for one in chosen:      # The cluster reaches no archive.
            one.needs.get('fetch', lambda: None)()
        self.build = options.build
        self.cluster = Cluster(None if options.all or options.benchmarks
                               else options.build)
        self.nodes = self.cluster.nodes
        self.program = options.build / 'tests/verbs-peer'
        self.numbers = itertools.count(1)
        self.namespaces = []
        os.chdir(self.cluster.logs)
        os.environ['PVRDMA_PEER'] = '/tmp/verbs-peer'
        try:
            self.cluster.start()
            self.cluster.install()
        except Failure as failure:
            raise Failure(self.cluster.explain(failure)) from None

    def namespace(self, standard='restricted'):
        self.namespaces.append(f'tenant{next(self.numbers)}')
        add_namespace(self.namespaces[-1], standard)
        return self.namespaces[-1]

    def pair(self):
        """Returns a running pod on each node, in a new namespace."""
        namespace = self.namespace()
        pods = Pod(namespace, 'a', 'node1'), Pod(namespace, 'b', 'node2')
        start(*pods)
        return pods

    def peer(self, pod, timeout=18):
        """Its QPs have the pod's IPv4 address, and 8 s of retries."""
        subprocess.run(['kubectl', 'exec', '-i', *pod.words, '--', 'install',
                        '/dev/stdin', os.environ['PVRDMA_PEER']], check=True,
                       input=self.program.read_bytes(), timeout=scaled(60))
        return Peer(pod.name, ['kubectl', 'exec', '-i', *pod.words, '--',
                               'env', 'PVRDMA_PEER_GID=1',
                               'PVRDMA_PEER_PAUSE_US=2000',
                               f'PVRDMA_PEER_TIMEOUT={timeout}'])

    @contextlib.contextmanager
    def exact_meanwhile(self, *pairs):
        """SENDs, WRITEs, READs and atomics from the first pod of each pair to
        the second are neither lost, doubled nor damaged."""
        running = []
        for source, target in pairs:
            a, b = self.peer(source), self.peer(target)
            qa, qb = connect(a, b)
            talk(a, qa, b, qb)
            running.append((Mix(a, qa, b, qb, seconds=scaled(600)), qa))
        yield
        for mix, qa in running:
            mix.stop()
            with contextlib.redirect_stdout(io.StringIO()):
                mix.end_exact()
            talk(mix.a, qa, mix.b, mix.qb)
            mix.a.kill()
            mix.b.kill()

    def configure(self, **settings):
        kubectl('patch', SYSTEM, 'configmap/settings', '--patch', json.dumps({
            'data': {key.replace('_', '-'): text
                     for key, text in settings.items()}}))
        kubectl('rollout', 'restart', SYSTEM, 'ds/node',
                *['deploy/database'] * ('database' in settings))
        self.cluster.wait_for_plugins()

    @contextlib.contextmanager
    def configured(self, **settings):
        self.configure(**settings)
        try:
            yield
        finally:
            self.configure(**dict.fromkeys(settings))

    def leftovers(self):
        return [path for node in self.nodes for pattern in (
            'run/*/pvrdma/*pod-*', 'var/lib/ovs-pvrdma/pods/slots*/*')
            for path in node.path('/').glob(pattern)]

    def delete_pods(self):
        while self.namespaces:
            name = self.namespaces.pop()
            kubectl('delete', f'--namespace={name}', 'deploy', '--all')
            kubectl('delete', '--raw', f'/api/v1/namespaces/{name}/pods')

    def after_test(self):
        self.delete_pods()
        wait_for('the end of all ports', lambda: not self.leftovers())
        for log in self.cluster.logs.glob('node*/pods/ovs-pvrdma_*/*/*.log'):
            with contextlib.suppress(FileNotFoundError):
                runner.want('Traceback' not in log.read_text(),
                            log.read_text()[-2000:])

    def after_failure(self, label):
        words = self.cluster.explain(Failure(label))
        self.delete_pods()
        return words

    def close(self):
        self.directory = self.cluster.keep_logs()


def ports():
    """Returns the names of the ports that are up, by namespace and pod."""
    table = json.loads(ask_database('--format=json', 'port-list'))
    rows = [dict(zip(table['headings'], row)) for row in table['data']]
    return {(row['namespace'], row['pod']): row['port']
            for row in rows if row['state'] == 'up'}


def wait_described(pod, words):
    wait_for(f'"{words}" for {pod.name}', lambda: words in kubectl(
        'describe', *pod.words), pause_s=0.5)


def fails(pod, script):
    """Returns the output of 'script', which must fail."""
    return pod.run(f'! {{ {script}; }}')


def is_refused(pod, words):
    create(pod.object)
    wait_described(pod, words)
    runner.want(get(*pod.words)['status']['phase'] == 'Pending',
                f'{pod.name} has started')


def end_container(pod, name):
    """The command may be killed with the container, so it has no status."""
    with contextlib.suppress(Failure):
        kubectl('exec', *pod.words, '-c', name, '--', 'sh', '-c', 'kill 1')


def container(node, name):
    """Returns the status of a container of the node's pod."""
    pod = get(SYSTEM, system_pod('node', node.name))
    status, = (one for one in pod['status']['containerStatuses']
               if one['name'] == name)
    return status | {'id': status['containerID'].rpartition('/')[2]}
