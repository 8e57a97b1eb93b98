# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The device plugin, as the kubelet sees it.  Each device is a slot of
ports.py.

The kubelet fails a pod for good that arrives while no plugin is registered.
So in an upgrade the new plugin registers before the old one ends.  If the
upgrade is undone, the old one has to be registered again."""
import concurrent.futures
import contextlib
import secrets
import socket
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Optional

import grpc  # type: ignore[import]

from . import RESOURCE, TIMEOUT_S, Json, Problem, files, log, rpc

PLUGINS = files.KUBELET / 'device-plugins'
POD_RESOURCES = files.KUBELET / 'pod-resources/kubelet.sock'
READY = Path('/tmp/ready')      # For the manifest's probe.
SLOTS = [str(number) for number in range(512)]

# The kubelet refuses more than 100 questions about pods' resources a second.
QUESTION_S = 0.02

LOOK_S = 0.1                    # Between two looks at the old plugin.
WATCH_S = 2                     # Between two looks for a later one.
SETTLE_S = 2                    # For the kubelet to notice that plugin's end.

messages, services = rpc.load('deviceplugin')
resources, resource_services = rpc.load('podresources')
OPTIONS = messages.Options(pre_start_required=True)

# Takes the slot, the namespace and the pod, and returns the port.
Prepare = Callable[[str, str, str], str]


class DevicePlugin:
    """One registration with one kubelet."""

    def __init__(self, prepare: Prepare, grant: Callable[[str], Json]) -> None:
        self.prepare = prepare
        self.grant = grant      # Takes the slot; see files.grant().
        self.listed = threading.Event()
        self.ended = threading.Event()
        self.asking = threading.Lock()
        self.asked_at = 0.0     # Guarded by 'asking'.

    def holder(self, slot: str) -> tuple[str, str]:
        """Returns the namespace and name of the pod that has 'slot'."""
        with self.asking, rpc.connect('the kubelet', POD_RESOURCES) as channel:
            time.sleep(max(0, self.asked_at + QUESTION_S - time.monotonic()))
            self.asked_at = time.monotonic()
            reply = resource_services.PodResourcesListerStub(channel).List(
                resources.Empty(), timeout=TIMEOUT_S)
        holders = {(pod.namespace, pod.name) for pod in reply.pods
                   for container in pod.containers
                   for devices in container.devices
                   if devices.resource_name == RESOURCE
                   and slot in devices.ids}
        if len(holders) != 1 or slot not in SLOTS:
            raise Problem('the kubelet does not name the pod, as when only an '
                          'init container asks; ask in a main container too')
        return holders.pop()

    def GetDevicePluginOptions(self, _request: Any, _context: Any) -> Any:
        return OPTIONS

    def ListAndWatch(self, _request: Any, context: Any) -> Iterator[Any]:
        if not context.add_callback(self.ended.set):
            self.ended.set()
        yield messages.Devices(devices=[{'id': slot, 'health': 'Healthy'}
                                        for slot in SLOTS])
        self.listed.set()
        self.ended.wait()

    def Allocate(self, request: Any, _context: Any) -> Any:
        """Refuses nothing: the kubelet would fail the pod for good, and the
        pod's controller would make another at once."""
        return messages.Grants(containers=[self.grant(one.ids[0])
                                           for one in request.containers])

    def PreStartContainer(self, request: Any, context: Any) -> Any:
        """The kubelet shows a refusal in the pod's status, and tries again."""
        started = time.monotonic()
        pod = ('?', '?')
        try:
            if len(request.ids) != 1:
                raise Problem('a pod has one port; ask for 1, not '
                              f'{len(request.ids)}')
            pod = self.holder(request.ids[0])
            port = self.prepare(request.ids[0], *pod)
        except Problem as problem:
            log.warning('%s/%s: %s', *pod, problem)
            context.abort(grpc.StatusCode.FAILED_PRECONDITION,
                          f'{RESOURCE}: {problem}')
        log.info('%s: given to %s/%s in %.0f ms', port, *pod,
                 (time.monotonic() - started) * 1000)
        return messages.Empty()


def is_served(path: Path) -> bool:
    """Removes the socket of a plugin that has ended."""
    with socket.socket(socket.AF_UNIX) as probe:
        try:
            probe.connect(str(path))
        except (ConnectionRefusedError, FileNotFoundError):
            path.unlink(missing_ok=True)
            return False
    return True


def announce(path: Path) -> None:
    with rpc.connect('the kubelet', PLUGINS / 'kubelet.sock') as link:
        services.RegistrationStub(link).Register(messages.Plugin(
            version='v1beta1', endpoint=path.name, options=OPTIONS,
            resource_name=RESOURCE), timeout=TIMEOUT_S)


def stop(server: Any) -> None:
    server.stop(None).wait()


class Registrar:
    """Keeps this process registered, also after a restart of the kubelet."""

    def __init__(self, make_plugin: Callable[[], DevicePlugin],
                 alone: threading.Event) -> None:
        self.make_plugin = make_plugin
        self.alone = alone      # Set when no earlier plugin runs.
        self.threads = concurrent.futures.ThreadPoolExecutor(len(SLOTS))
        self.servers = contextlib.ExitStack()
        self.paths: set[Path] = set()   # Of this process's sockets.

    def offer(self, plugin: Optional[DevicePlugin]) -> Path:
        """Serves 'plugin' at a new socket, and tells the kubelet of it."""
        path = PLUGINS / f'ovs-pvrdma-{secrets.token_hex(4)}.sock'
        self.paths.add(path)
        server = grpc.server(self.threads)
        if plugin:
            services.add_DevicePluginServicer_to_server(plugin, server)
        server.add_insecure_port(f'unix://{path}')
        server.start()
        self.servers.callback(stop, server)
        announce(path)
        return path

    def find_others(self) -> list[Path]:
        """Returns the sockets of other processes, also of dead ones."""
        return [path for path in PLUGINS.glob('ovs-pvrdma*.sock')
                if path not in self.paths]

    def shield(self) -> None:
        """Keeps the kubelet with the plugin that has registered last.

        When any plugin of a resource ends, a kubelet of Kubernetes 1.34
        drops the one that has registered last.  After a registration that
        fails it drops none, and keeps using the last one that worked."""
        with contextlib.suppress(Problem):
            self.offer(None)

    def register(self) -> tuple[DevicePlugin, Path]:
        plugin = self.make_plugin()
        path = self.offer(plugin)
        if not plugin.listed.wait(TIMEOUT_S):
            raise Problem('the kubelet does not ask for the devices')
        log.info('registered with the kubelet')
        return plugin, path

    def outlast(self, earlier: list[Path]) -> None:
        """Returns when the plugins at 'earlier' have ended."""
        self.register()
        self.shield()
        READY.touch()
        while any(map(is_served, earlier)):
            time.sleep(LOOK_S)
        self.alone.set()
        time.sleep(SETTLE_S)

    def hand_back(self) -> None:
        """Registers the earlier plugin, since this process ends before
        it."""
        for path in filter(is_served, self.find_others()):
            with contextlib.suppress(Problem):
                announce(path)
        self.shield()

    def serve(self) -> None:
        earlier = list(filter(is_served, self.find_others()))
        if earlier and not self.alone.is_set():
            self.outlast(earlier)
        self.alone.set()
        plugin, path = self.register()
        READY.touch()
        # A kubelet that starts deletes the plugins' sockets.
        while path.exists() and not plugin.ended.wait(WATCH_S):
            later = self.find_others()
            if later and not any(map(is_served, later)):
                time.sleep(SETTLE_S)
                plugin, path = self.register()

    def run(self) -> None:
        while True:
            with self.servers:
                try:
                    self.serve()
                except Problem as problem:
                    log.warning('%s', problem)
                    time.sleep(1)
