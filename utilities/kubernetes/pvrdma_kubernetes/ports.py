# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The life cycle of the ports of a node's pods.

A port belongs to one sandbox of the container runtime, and has its id in its
name.  The kubelet fixes a container's mounts before that sandbox exists, so
it mounts a slot: a symbolic link, which prepare() points at the port.

Pods in the node's network have one address, and so share the first one's port.
Their slots lead there through a second link, which has the sandbox's name.

All state is in the runtime, the Open_vSwitch database and these links."""
import dataclasses
import functools
import threading
from pathlib import Path
from typing import Callable, Mapping, NamedTuple, Optional, Protocol, Sequence

from . import Json, Notice, Problem, log, networks, peers, policies, tenants
from .adapter import Adapter, Options
from .agent import Agent, Down, Port

Objects = Callable[[], Mapping[str, Json]]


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

    def network(self, sandbox: Sandbox) -> networks.Network:
        """Returns the pod's IP addresses."""


@dataclasses.dataclass
class Ports:
    agent: Agent
    runtime: Runtime
    defaults: tenants.Limits
    namespaces: Objects         # Metadata by name.
    pods: Objects               # Metadata by uid.
    slots: Path                 # The directory of the links.
    host_rundir: Path           # The agent's, as the runtime sees it.
    rules: peers.Rules = peers.Rules()
    network_policies: Objects = dict
    all_pods: Objects = dict    # See policies.keep_of_pod().
    pod_networks: Optional[list[str]] = None    # See networks.choose().
    uplink: Options = None
    uplink_namespaces: Sequence[str] = ()
    cdi_specs: Optional[Path] = None            # See cdi.py.

    def __post_init__(self) -> None:
        self.lock = threading.Lock()
        self.shares = self.slots.with_name(self.slots.name + '-shared')
        for directory in self.slots, self.shares:
            directory.mkdir(parents=True, exist_ok=True)
        self.adapter = Adapter(
            self.agent, self.slots.with_name(self.slots.name + '-devices'),
            list(self.uplink_namespaces), self.cdi_specs)
        self.has_set_uplink = False

        # Sandboxes whose port did not come up with their further addresses.
        self.narrowed: set[str] = set()

    def links(self) -> dict[str, str]:
        """Returns the sandbox's 'port' for each slot that has one."""
        return {path.name: path.readlink().parent.name
                for path in self.slots.iterdir() if path.is_symlink()}

    def shared(self) -> dict[str, str]:
        """Returns the port in use for the 'port' of each sandbox that has the
        node's network."""
        return {path.name: path.readlink().name
                for path in self.shares.iterdir()}

    def port_of(self, sandbox: Sandbox) -> str:
        return self.shared().get(sandbox.port, sandbox.port)

    def collect(self) -> tuple[list[Sandbox], dict[str, Port]]:
        """Deletes the ports and links of sandboxes that have ended.  Returns
        the sandboxes and ports that are left."""
        if not self.has_set_uplink:
            self.has_set_uplink = self.adapter.set_uplink(self.uplink)
        ports = self.agent.ports()
        sandboxes = self.runtime.sandboxes()
        running = {sandbox.port for sandbox in sandboxes}
        for name in self.shared().keys() - running:
            (self.shares / name).unlink()
        ended = ports.keys() - running - set(self.shared().values())
        self.agent.delete(*ended)
        for name in ended:
            log.info('%s: deleted with its pod', name)
            del ports[name]
        for slot, name in self.links().items():
            if name not in running:
                self.adapter.clear(slot)
                (self.slots / slot).unlink()
        self.narrowed &= running
        return sandboxes, ports

    def decide_peers(self, sandbox: Sandbox, pod: Json, earlier: Optional[Port]
                     ) -> tuple[str, str, list[Notice]]:
        """Returns the port's list of peers, and the policies behind it."""
        namespaces = self.namespaces()
        wide, notices = self.rules.decide(sandbox.namespace, namespaces)
        selected = policies.Selected(
            policies.selecting(self.network_policies().values(),
                               sandbox.namespace, pod.get('all_labels', {})),
            pod.get('port_names', []), namespaces, pod.get('addresses', []))
        if not selected.policies:
            return ','.join(wide), '', notices
        if (earlier and self.rules.enforces and not selected.admits_none()
                and not self.all_pods()):
            return earlier.peers, earlier.policies, notices     # Not read yet.
        left, more = self.rules.obey(wide, selected,
                                     lambda: self.all_pods().values())

        # The agents compare address families only if the policies are named.
        if left == wide and not (self.rules.enforces
                                 and selected.limits_addresses(wide)):
            return ','.join(wide), '', notices + more

        # No policy keeps a pod from itself.
        return (','.join([f'port/{self.port_of(sandbox)}', *left]),
                peers.name_policies(selected), notices + more)

    def decide(self, sandbox: Sandbox,
               earlier: Optional[Port]) -> tuple[Port, list[Notice]]:
        namespaces = self.namespaces()
        pod = self.pods().get(sandbox.uid, sandbox.metadata)
        allowed, causes, notices = self.decide_peers(sandbox, pod, earlier)
        if sandbox.namespace in namespaces:
            limits, mistakes = tenants.decide_limits(
                self.defaults, namespaces[sandbox.namespace], pod,
                earlier.limits if earlier else None)
        else:
            limits = earlier.limits if earlier else {}
            mistakes = ["the node has not heard of the pod's namespace; check "
                        'that it reaches the API server']
        has_adapter = self.adapter.is_granted(sandbox.namespace)
        return Port(allowed, limits, has_adapter, causes), notices + [
            Notice('LimitNotApplied', mistake, is_mistake=True)
            for mistake in mistakes[:1]]

    def share(self, sandbox: Sandbox, sandboxes: list[Sandbox],
              ports: dict[str, Port]) -> None:
        """Links 'sandbox', which has the node's network, to its port."""
        shared = self.shared()
        first = next((one for one in sandboxes
                      if shared.get(one.port) in ports), None)
        if first and first.namespace != sandbox.namespace:
            raise Problem("the node's address is the port of hostNetwork pods "
                          f'of the namespace {first.namespace}; remove '
                          'hostNetwork, or choose another node')
        link = self.shares / sandbox.port
        link.unlink(missing_ok=True)
        link.symlink_to(self.host_rundir / 'pvrdma'
                        / (shared[first.port] if first else sandbox.port))

    def create(self, sandbox: Sandbox, sandboxes: list[Sandbox],
               ports: dict[str, Port]) -> bool:
        """Returns whether the new port has further addresses."""
        port, notices = self.decide(sandbox, None)
        for notice in notices:
            if notice.is_mistake:
                raise Problem(notice.message)
        network = self.runtime.network(sandbox)
        if not network.own:
            raise Problem('the pod has no address; check the network plugin')
        if network.is_nodes:
            self.share(sandbox, sandboxes, ports)
        if self.port_of(sandbox) in ports:
            return False
        addresses = (network.own if sandbox.port in self.narrowed
                     else networks.choose(network, self.pod_networks))
        self.agent.add(sandbox.port, f'{sandbox.namespace}/{sandbox.name}',
                       addresses, port)
        return addresses != network.own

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
            path.symlink_to((self.shares if name in self.shared()
                             else self.host_rundir / 'pvrdma') / name / 'pod')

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
            sandbox = own[-1]
            has_further = (self.port_of(sandbox) not in ports
                           and self.create(sandbox, sandboxes, ports))
            port, shared = self.port_of(sandbox), self.shared()
            in_use = port in ports and any(shared.get(one, one) == port
                                           for one in self.links().values())
        if not in_use:
            try:
                self.agent.wait_until_usable(port)
            except Problem as problem:
                self.agent.delete(port)
                if has_further and isinstance(problem, Down):
                    self.narrowed.add(sandbox.port)
                    raise Problem(f'{problem}; the next try leaves out the '
                                  "pod's further interfaces") from None
                raise
        with self.lock:
            self.link(slot, sandbox.port)
            self.adapter.equip(slot, namespace)
        return port

    def reconcile(self) -> list[tuple[Sandbox, list[Notice]]]:
        """Makes the ports follow their pods and namespaces; a shared one its
        oldest pod.  Returns each sandbox that has a port, with its notices."""
        result = []
        with self.lock:
            sandboxes, ports = self.collect()
            shared, settled, links = self.shared(), set(), self.links()
            survey = functools.cache(self.adapter.survey)
            for sandbox in sandboxes:
                name = shared.get(sandbox.port, sandbox.port)
                if name in ports:
                    port, notices = self.decide(sandbox, ports[name])
                    if port != ports[name] and name not in settled:
                        self.agent.change(name, port)
                    settled.add(name)
                    notices += self.adapter.check(port, [
                        slot for slot in links if links[slot] == sandbox.port
                    ], survey)
                    result.append((sandbox, notices))
        return result
