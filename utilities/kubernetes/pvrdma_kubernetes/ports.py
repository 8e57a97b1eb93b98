# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The life cycle of the ports of a node's pods.

A port belongs to one sandbox of the container runtime, and has its id in its
name.  The kubelet fixes a container's mounts before that sandbox exists, so
it mounts a slot: a symbolic link, which prepare() points at the port.

All state is in the runtime, the Open_vSwitch database and these links."""
import dataclasses
import threading
from pathlib import Path
from typing import Callable, Mapping, NamedTuple, Optional, Protocol

from . import Json, Problem, log, tenants
from .agent import Agent, Port


class Sandbox(NamedTuple):
    id: str
    uid: str                    # Of its pod, as the next two.
    namespace: str
    name: str
    metadata: Json              # As it was when the sandbox was made.

    @property
    def port(self) -> str:
        return f'pod-{self.id[:16]}'


class Runtime(Protocol):
    def sandboxes(self) -> list[Sandbox]:
        """Returns those that run, the oldest first."""

    def addresses(self, sandbox: Sandbox) -> list[str]:
        """Returns the pod's own IP addresses."""


@dataclasses.dataclass
class Ports:
    agent: Agent
    runtime: Runtime
    defaults: tenants.Limits
    namespaces: Callable[[], Mapping[str, Json]]        # Metadata by name.
    pods: Callable[[], Mapping[str, Json]]              # Metadata by uid.
    slots: Path                 # The directory of the links.
    host_rundir: Path           # The agent's, as the runtime sees it.

    def __post_init__(self) -> None:
        self.lock = threading.Lock()
        self.slots.mkdir(parents=True, exist_ok=True)

    def links(self) -> dict[str, str]:
        """Returns the name of the port in each slot that has one."""
        return {path.name: path.readlink().parent.name
                for path in self.slots.iterdir() if path.is_symlink()}

    def collect(self) -> tuple[list[Sandbox], dict[str, Port]]:
        """Deletes the ports and links of sandboxes that have ended.  Returns
        the sandboxes and ports that are left."""
        sandboxes = self.runtime.sandboxes()
        running = {sandbox.port for sandbox in sandboxes}
        ports = self.agent.ports()
        ended = ports.keys() - running
        self.agent.delete(*ended)
        for name in ended:
            log.info('%s: deleted with its pod', name)
            del ports[name]
        for slot, name in self.links().items():
            if name not in running:
                (self.slots / slot).unlink()
        return sandboxes, ports

    def decide(self, sandbox: Sandbox,
               earlier: Optional[Port]) -> tuple[Port, list[str]]:
        namespaces = self.namespaces()
        peers = tenants.decide_peers(sandbox.namespace, namespaces)
        if sandbox.namespace not in namespaces:
            return (Port(peers, earlier.limits if earlier else {}),
                    ["the node has not heard of the pod's namespace; check "
                     'that it reaches the API server'])
        limits, mistakes = tenants.decide_limits(
            self.defaults, namespaces[sandbox.namespace],
            self.pods().get(sandbox.uid, sandbox.metadata),
            earlier.limits if earlier else None)
        return Port(peers, limits), mistakes

    def create(self, sandbox: Sandbox) -> None:
        port, mistakes = self.decide(sandbox, None)
        if mistakes:
            raise Problem(mistakes[0])
        addresses = self.runtime.addresses(sandbox)
        if not addresses:
            raise Problem('the pod has no address of its own; remove '
                          'hostNetwork')
        self.agent.add(sandbox.port, f'{sandbox.namespace}/{sandbox.name}',
                       addresses, port)

    def link(self, slot: str, name: str) -> None:
        # The kubelet frees a slot at once if its pod is deleted by force.  A
        # container of that pod may still be about to mount the slot.
        if self.links().get(slot, name) != name:
            raise Problem('a pod that is ending still has its slot; the '
                          'kubelet tries again')
        path = self.slots / slot
        if not path.is_symlink():
            if path.exists():
                path.rmdir()    # A runtime makes a mount's missing source.
            path.symlink_to(self.host_rundir / 'pvrdma' / name / 'pod')

    def prepare(self, slot: str, namespace: str, name: str) -> str:
        """Puts the port of a pod into 'slot', and returns the port's name.
        Makes the port for the pod's first container."""
        with self.lock:
            # An earlier pod's port may still have this pod's address.
            sandboxes, ports = self.collect()
            own = [sandbox for sandbox in sandboxes
                   if (sandbox.namespace, sandbox.name) == (namespace, name)]
            if not own:
                raise Problem("the pod's sandbox has ended")
            port = own[-1].port
            in_use = port in ports and port in self.links().values()
            if port not in ports:
                self.create(own[-1])
        if not in_use:
            try:
                self.agent.wait_until_usable(port)
            except Problem:
                self.agent.delete(port)
                raise
        with self.lock:
            self.link(slot, port)
        return port

    def reconcile(self) -> list[tuple[Sandbox, list[str]]]:
        """Makes the ports follow their pods and namespaces.  Returns each
        sandbox that has a port, with the mistakes in its settings."""
        result = []
        with self.lock:
            sandboxes, ports = self.collect()
            for sandbox in sandboxes:
                if sandbox.port in ports:
                    port, mistakes = self.decide(sandbox, ports[sandbox.port])
                    if port != ports[sandbox.port]:
                        self.agent.change(sandbox.port, port)
                    result.append((sandbox, mistakes))
        return result
