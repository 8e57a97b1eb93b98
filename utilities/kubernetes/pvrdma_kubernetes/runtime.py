# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The container runtime, by the Container Runtime Interface.

Only the runtime knows a pod's addresses before the pod's containers start."""
import contextlib
import ipaddress
import json
import re
from pathlib import Path
from typing import Any

from . import HOST, TIMEOUT_S, Json, Problem, networks, rpc, tenants
from .ports import Sandbox

SOCKETS = ('/run/containerd/containerd.sock', '/run/crio/crio.sock',
           '/run/k3s/containerd/containerd.sock', '/run/k0s/containerd.sock',
           '/var/snap/microk8s/common/run/containerd.sock')

# Below containerd's state, which lies beside its socket.
ROOTS = 'io.containerd.runtime.v2.task/k8s.io'

messages, services = rpc.load('cri')


class Cri:
    def __init__(self, socket: Path, node_addresses: list[str]) -> None:
        self.socket = socket
        self.node_addresses = node_addresses

    def call(self, method: str, request: Any) -> Any:
        with rpc.connect('the container runtime', self.socket) as channel:
            stub = services.RuntimeServiceStub(channel)
            return getattr(stub, method)(request, timeout=TIMEOUT_S)

    def name(self) -> str:
        return str(self.call('Version', messages.Empty()).runtime_name)

    def sandboxes(self) -> list[Sandbox]:
        reply = self.call('ListPodSandbox', messages.Empty())
        return [Sandbox(one.id, one.pod.uid, one.pod.namespace, one.pod.name,
                        tenants.with_labels({'labels': one.labels,
                                             'annotations': one.annotations}))
                for one in sorted(reply.items, key=lambda s: int(s.created_at))
                if one.state == reply.READY]

    def network(self, sandbox: Sandbox) -> networks.Network:
        """Further addresses come from the kernel, and not from the annotation
        of Multus, which the pod's owner can write."""
        reply = self.call('PodSandboxStatus',
                          messages.StatusRequest(id=sandbox.id, verbose=True))
        if reply.status.linux.namespaces.modes.network == reply.NODE:
            return networks.Network(self.node_addresses,
                                    networks.read_addresses(), is_nodes=True)
        further = []
        with contextlib.suppress(KeyError, TypeError, ValueError):
            pid = int(json.loads(reply.info['info'])['pid'])
            further = networks.read_addresses(Path(f'/proc/{pid}'))
        network = reply.status.network
        return networks.Network(
            [str(ipaddress.ip_address(address.ip))
             for address in (network, *network.more) if address.ip], further)

    def has_preload_file(self, container_id: str) -> bool:
        """Returns whether the image of a running container has its own
        /etc/ld.so.preload.  Only containerd lets the plugin see that."""
        found = re.fullmatch(r'containerd://(\w+)', container_id)
        for state in self.socket.parent, self.socket.with_suffix(''):
            with contextlib.suppress(OSError):
                return bool(found and (state / ROOTS / found[1] / 'rootfs/etc'
                                       / 'ld.so.preload').lstat().st_size)
        return False

    def seccomp_profile(self, pod_uid: str, container: str) -> Json:
        """Returns the profile that a container runs with."""
        wanted = {'io.kubernetes.pod.uid': pod_uid,
                  'io.kubernetes.container.name': container}
        reply = self.call('ListContainers', messages.Empty())
        try:
            _, newest = max((one.created_at, one.id) for one in reply.items
                            if wanted.items() <= dict(one.labels).items())
            info = self.call('ContainerStatus', messages.StatusRequest(
                id=newest, verbose=True)).info['info']
            return dict(json.loads(info)['runtimeSpec']['linux']['seccomp'])
        except (KeyError, TypeError, ValueError):
            raise Problem('the container runtime does not show its default '
                          'seccomp profile') from None


def find(pod_uid: str, socket: str, node_addresses: list[str]) -> Cri:
    """Returns the runtime that runs this pod; a node may have several.  An
    empty 'socket' stands for the usual ones."""
    sockets = [socket] if socket else SOCKETS
    for name in sockets:
        runtime = Cri(HOST / name.lstrip('/'), node_addresses)
        try:
            if any(one.uid == pod_uid for one in runtime.sandboxes()):
                return runtime
        except Problem:
            continue
    raise Problem('no container runtime with this pod answers at '
                  f'{", ".join(sockets)}; put its socket into the setting '
                  '"runtime-socket"')
