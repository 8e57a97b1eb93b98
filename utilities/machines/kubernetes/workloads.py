# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Pods after the shipped example, and programs that run between them."""
import contextlib
import functools
import itertools
import json
import re
import subprocess
import tempfile
from typing import Iterator

from .. import TIMEOUT_S, Failure, output, wait_for
from ..rping import succeeded
from . import SHIPPED
from .cluster import SYSTEM, Json, create, get, kubectl, succeeds

PINGS = 100
NO_LISTENER = 'RDMA_CM_EVENT_REJECTED, error 8'
NETPIPE = 'NPmpich2 -i -u 1048576 -n 3 -o /dev/null'
port_numbers = itertools.count(7000)


def add_namespace(name: str, standard: str = 'restricted') -> None:
    create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {
        'name': name,
        'labels': {'pod-security.kubernetes.io/enforce': standard}}})
    wait_for(f'the account of {name}', lambda: succeeds(
        'get', '--namespace', name, 'serviceaccount/default'))


@functools.cache
def example() -> str:
    return kubectl('create', '--dry-run=client', '--output=json', '--filename',
                   SHIPPED / 'example.yaml')


def system_pod(app: str, node: str) -> str:
    return kubectl('get', SYSTEM, 'pods', '--output=name', f'-lapp={app}',
                   f'--field-selector=spec.nodeName={node}').strip()


def ask_agent(node: str, *words: str) -> str:
    return kubectl('exec', SYSTEM, system_pod('node', node), '--',
                   'ovs-appctl', '-t', 'ovs-pvrdmad', *words)


def ask_database(*words: str) -> str:
    return kubectl('exec', SYSTEM, 'deploy/database', '--', 'pvrdma-ctl',
                   *words)


class Pod:
    def __init__(self, namespace: str, name: str, node: str) -> None:
        self.namespace, self.name, self.node = namespace, name, node
        self.words = (f'--namespace={namespace}', f'pod/{name}')
        self.address = ''       # Once it runs.
        self.object: Json = json.loads(example())
        self.object['metadata'] = {'namespace': namespace, 'name': name}
        self.object['spec']['nodeSelector'] = {'kubernetes.io/hostname': node}
        self.container: Json = self.object['spec']['containers'][0]

        # The image's own command reaps children, and ends on SIGTERM.
        del self.container['command']
        del self.object['spec']['terminationGracePeriodSeconds']

    def wait(self) -> None:
        kubectl('wait', *self.words, '--for=condition=Ready',
                f'--timeout={TIMEOUT_S}s')
        self.address = get(*self.words)['status']['podIP']

    def shell(self, script: str) -> list[str]:
        """Returns the arguments of kubectl."""
        return ['exec', *self.words, '--', 'timeout', str(TIMEOUT_S),
                'sh', '-c', f'exec 2>&1; {script}']

    def run(self, script: str) -> str:
        return kubectl(*self.shell(script))

    @contextlib.contextmanager
    def running(self, script: str) -> Iterator[Iterator[str]]:
        """Yields the lines of 'script'.  The last raises Failure if the
        script has failed."""
        def lines() -> Iterator[str]:
            assert process.stdout
            seen = []
            for line in process.stdout:
                seen.append(line)
                yield line
            if process.wait():
                raise Failure(f'{self.name}: {script}:\n{"".join(seen[-10:])}')

        with subprocess.Popen(['kubectl', *self.shell(script)], text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT) as process:
            try:
                yield lines()
            finally:
                process.kill()

    def metric(self, name: str, label: str = '') -> float:
        labels = f'namespace="{self.namespace}",pod="{self.name}"'
        labels += f',{label}' if label else ''
        match = re.search(rf'^pvrdma_port_{name}{{.*,{labels}}} (.*)',
                          ask_agent(self.node, 'pvrdma/metrics'), re.M)
        return float(match[1]) if match else 0

    def bytes_by(self, path: str) -> int:
        return sum(int(self.metric(f'{way}_bytes_total', f'path="{path}"'))
                   for way in ('transmit', 'receive'))


def start(*pods: Pod) -> None:
    create(*(pod.object for pod in pods))
    for pod in pods:
        pod.wait()


def rping(client: Pod, server: Pod, address: str = '') -> str:
    """Returns the client's last line.  The client compares each reply."""
    options = (f'-V -C {PINGS} -a {address or server.address} '
               f'-p {next(port_numbers)}')

    def connect() -> str:
        text = client.run(f'rping -c -v {options}; echo " $?"')
        if NO_LISTENER in text:
            return ''
        if not succeeded(int(text.split()[-1]), text):
            raise Failure(f'rping in {client.name}: '
                          + re.sub(r'ping data: .*\n', '', text))
        return text

    with server.running(f'rping -s {options}'):
        text = wait_for(f'rping in {server.name}', connect)
    pings = [line for line in text.splitlines() if 'ping data' in line]
    if len(pings) != PINGS or 'mismatch' in text:
        raise Failure(f'rping: {text[-500:]}')
    return pings[-1]


def refusal(client: Pod, server: Pod) -> str:
    """Returns the switch's reason for which rping fails."""
    def count() -> float:
        return client.metric('refusals_total', 'resource="connections"')

    before = count()
    try:
        rping(client, server)
    except Failure:
        if count() == before:
            raise
        return [line for line in ask_agent(client.node, 'pvrdma/history')
                .splitlines() if 'refused' in line][-1]
    raise Failure(f'{client.name} has reached {server.name}')


def start_job(namespace: str) -> list[Pod]:
    """Starts the pods of mpi-job.yaml, and returns the workers."""
    where = f'--namespace={namespace}'
    with tempfile.TemporaryDirectory() as keys:
        output('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f',
               f'{keys}/key')
        kubectl('create', where, 'secret', 'generic', 'mpi-ssh',
                f'--from-file={keys}')
    kubectl('apply', where, '--filename', SHIPPED / 'mpi-job.yaml')
    kubectl('rollout', 'status', where, 'deploy/workers',
            f'--timeout={TIMEOUT_S}s')
    workers = [Pod(namespace, one['metadata']['name'], one['spec']['nodeName'])
               for one in get(where, 'pods', '-lrole=worker')['items']]
    for pod in workers:
        pod.wait()
    return workers


def mpi(workers: list[Pod]) -> list[str]:
    """Has the launcher run NetPIPE's integrity check with a rank in each of
    'workers', and returns its line for each size."""
    launcher = Pod(workers[0].namespace, 'launcher', '')
    launcher.wait()
    text = launcher.run('mpiexec.mpich -iface eth0 -hosts '
                        f'{",".join(pod.address for pod in workers)} '
                        f'-n {len(workers)} {NETPIPE}')
    checks = [line for line in text.splitlines() if 'Integrity check' in line]
    if not checks or not all('passed' in line for line in checks):
        raise Failure(f'NetPIPE: {text[-500:]}')
    return checks
