# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The container runtime, by the Container Runtime Interface.

Only the runtime knows a pod's addresses before the pod's containers start."""
import ipaddress
import json
from pathlib import Path
from typing import Any

from . import HOST, TIMEOUT_S, Json, Problem, rpc, tenants
from .ports import Sandbox

SOCKETS = ('containerd/containerd.sock', 'crio/crio.sock',
           'k3s/containerd/containerd.sock', 'k0s/containerd.sock')

messages, services = rpc.load('cri')


class Cri:
    def __init__(self, socket: Path) -> None:
        self.socket = socket

    def call(self, method: str, request: Any) -> Any:
        with rpc.connect('the container runtime', self.socket) as channel:
            stub = services.RuntimeServiceStub(channel)
            return getattr(stub, method)(request, timeout=TIMEOUT_S)

    def sandboxes(self) -> list[Sandbox]:
        reply = self.call('ListPodSandbox', messages.Empty())
        return [Sandbox(one.id, one.pod.uid, one.pod.namespace, one.pod.name,
                        tenants.relevant({'labels': one.labels,
                                          'annotations': one.annotations}))
                for one in sorted(reply.items, key=lambda s: int(s.created_at))
                if one.state == reply.READY]

    def addresses(self, sandbox: Sandbox) -> list[str]:
        reply = self.call('PodSandboxStatus',
                          messages.StatusRequest(id=sandbox.id))
        if reply.status.linux.namespaces.modes.network == reply.NODE:
            return []
        network = reply.status.network
        return [str(ipaddress.ip_address(address.ip))
                for address in (network, *network.more) if address.ip]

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


def find(pod_uid: str) -> Cri:
    """Returns the runtime that runs this pod; a node may have several."""
    for name in SOCKETS:
        runtime = Cri(HOST / 'run' / name)
        try:
            if any(one.uid == pod_uid for one in runtime.sandboxes()):
                return runtime
        except Problem:
            continue
    raise Problem('no container runtime with this pod answers at '
                  f'{", ".join(SOCKETS)} in /run; have the runtime listen at '
                  'one of these')
