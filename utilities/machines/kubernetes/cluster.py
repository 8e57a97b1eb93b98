# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The control plane and the network of a cluster.

enter() moves the caller into mount, network and process namespaces.  Nothing
outside can reach the cluster, and the kernel ends it with the caller."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Optional

from .. import (PATH, TIMEOUT_S, Failure, Unavailable, Word, output, spawn,
                step, wait_for)
from . import SHIPPED, parts
from .node import GATEWAY, Node

INSIDE = 'PVRDMA_PODS_INSIDE'
UNSHARE = ('unshare', '--mount', '--net', '--pid', '--fork', '--kill-child',
           '--mount-proc')
SYSTEM = '--namespace=ovs-pvrdma'

Json = dict[str, Any]


def enter(tree: Optional[Path]) -> tuple[parts.Parts, Path]:
    """Runs the program again inside the namespaces, and exits as that does.
    There it returns the parts, and a directory that is removed afterwards."""
    os.umask(0o022)
    if INSIDE in os.environ:
        signal.signal(signal.SIGTERM, lambda *_: os._exit(130))
        work, *paths = map(Path, json.loads(os.environ[INSIDE]))
        return parts.Parts(*paths), work
    try:
        if not os.geteuid():
            output(*UNSHARE, 'true')
    except Failure:
        raise Unavailable('this machine forbids mount, network and process '
                          'namespaces') from None
    made = parts.get(tree)
    for number in signal.SIGHUP, signal.SIGTERM:
        signal.signal(number, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix='pvrdma-pods-',
                                     dir='/var/tmp') as name:
        os.chmod(name, 0o711)
        environment = {key: value for key, value in os.environ.items()
                       if not key.lower().endswith('_proxy')}
        environment |= {INSIDE: json.dumps([name, *map(str, made)]),
                        'PATH': f'{made.programs}:{PATH}', 'HOME': name,
                        'KUBECONFIG': f'{name}/admin.conf'}
        inside = subprocess.Popen(
            [*UNSHARE, sys.executable, *sys.orig_argv[1:]], env=environment)
        try:
            sys.exit(inside.wait())
        finally:
            # The wait then lasts until the last process of the cluster ends.
            if inside.poll() is None:
                with contextlib.suppress(Failure):
                    output('pkill', '--parent', str(inside.pid))
                inside.wait()


def kubectl(*words: Word) -> str:
    return output('kubectl', *words, timeout_s=5 * TIMEOUT_S)


def get(*words: str) -> Json:
    return dict(json.loads(kubectl('get', '--output=json', *words)))


def create(*objects: Json) -> None:
    with tempfile.NamedTemporaryFile('w') as file:
        json.dump({'apiVersion': 'v1', 'kind': 'List', 'items': objects}, file)
        file.flush()
        kubectl('create', '--validate=false', '--filename', file.name)


def succeeds(*words: str) -> bool:
    with contextlib.suppress(Failure):
        kubectl(*words)
        return True
    return False


class Cluster:
    def __init__(self, tree: Optional[Path] = None) -> None:
        """The image gets the programs of the build tree 'tree', if any."""
        self.parts, self.work = enter(tree)
        self.logs = self.work / 'logs'
        self.logs.mkdir()
        self.nodes = [Node(number, self.work, self.logs) for number in (1, 2)]
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}

    @staticmethod
    def config(token: str) -> str:
        return json.dumps({
            'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'lab',
            'clusters': [{'name': 'lab', 'cluster': {
                'server': f'https://{GATEWAY}:6443',
                'insecure-skip-tls-verify': True}}],
            'users': [{'name': 'lab', 'user': {'token': token}}],
            'contexts': [{'name': 'lab',
                          'context': {'cluster': 'lab', 'user': 'lab'}}]})

    def start_daemon(self, name: str) -> None:
        work = self.work
        client = (f'--kubeconfig={work}/admin.conf --leader-elect=false '
                  '--secure-port=0')
        options = {
            'etcd': f'--data-dir={work}/etcd --unsafe-no-fsync',
            'kube-apiserver':
                f'--etcd-servers=http://127.0.0.1:2379 --cert-dir={work} '
                f'--advertise-address={GATEWAY} '
                '--service-cluster-ip-range=10.96.0.0/24 '
                '--kubelet-preferred-address-types=InternalIP '
                '--authorization-mode=Node,RBAC '
                f'--token-auth-file={work}/tokens '
                '--service-account-issuer=https://kubernetes.default.svc '
                f'--service-account-key-file={work}/accounts.key '
                f'--service-account-signing-key-file={work}/accounts.key',
            'kube-controller-manager':
                f'{client} --root-ca-file={work}/apiserver.crt '
                f'--flex-volume-plugin-dir={work}/volumes',
            'kube-scheduler': client,
        }[name]
        self.daemons[name] = spawn([name, *options.split()],
                                   self.logs / f'{name}.log')

    def start_control_plane(self) -> None:
        (self.work / 'admin.conf').write_text(self.config('admin'))
        (self.work / 'tokens').write_text(''.join([
            'admin,admin,admin,system:masters\n',
            *(f'{node.name},system:node:{node.name},{node.name},system:nodes\n'
              for node in self.nodes)]))
        output('openssl', 'genrsa', '-out', self.work / 'accounts.key')
        self.start_daemon('etcd')
        self.start_daemon('kube-apiserver')
        wait_for('the API server', lambda: succeeds('get', '--raw=/readyz'),
                 pause_s=0.5)
        self.start_daemon('kube-controller-manager')
        self.start_daemon('kube-scheduler')

    def start(self) -> None:
        output('sh', '-ec', 'ip link set lo up; '
               'ip link add lan up address 02:00:00:00:00:01 type bridge; '
               f'ip address add {GATEWAY}/24 dev lan; '
               'echo 1 >/proc/sys/net/ipv4/ip_forward')
        with step('Starting the control plane'):
            self.start_control_plane()
        with step('Starting two nodes'):
            for node in self.nodes:
                node.make_root(self.parts)
                node.configure(self.config(node.name), self.config('admin'))
            images = self.parts.programs_image, self.parts.product_image
            with concurrent.futures.ThreadPoolExecutor() as pool:
                boots = [pool.submit(one.boot, *images) for one in self.nodes]
            for boot in boots:
                boot.result()
            wait_for('the nodes', lambda: kubectl('get', 'nodes').count(
                ' Ready ') == len(self.nodes), pause_s=0.5)

    def install(self, manifest: Path = SHIPPED / 'ovs-pvrdma.yaml') -> None:
        with step('kubectl apply -f utilities/kubernetes/ovs-pvrdma.yaml'):
            kubectl('apply', '--filename', manifest)
            self.wait_for_plugins()

    def wait_for_plugins(self) -> None:
        for workload in 'deployment/database', 'daemonset/node':
            kubectl('rollout', 'status', SYSTEM, workload,
                    f'--timeout={2 * TIMEOUT_S}s')
        wait_for("the nodes' ports", lambda: all(
            node['status']['allocatable'].get('ovs-pvrdma/port', '0') != '0'
            for node in get('nodes')['items']), pause_s=0.5)

    def keep_logs(self) -> Path:
        """Copies the logs to a directory that outlasts the cluster."""
        kept = Path(tempfile.mkdtemp(prefix='pvrdma-pods-'))
        with contextlib.suppress(shutil.Error):         # Pods come and go.
            shutil.copytree(self.logs, kept, symlinks=True, dirs_exist_ok=True)
        return kept

    def explain(self, failure: Failure) -> str:
        lines = [str(failure)]
        with contextlib.suppress(Failure):
            lines += kubectl('get', 'pods', '-A').splitlines()[:20]
            warnings = kubectl('events', '-A', '--types=Warning')
            lines += warnings.splitlines()[-5:]
        return '\n'.join([*lines, f'The logs are in {self.keep_logs()}.'])
