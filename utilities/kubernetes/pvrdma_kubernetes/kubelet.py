# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The device plugin, as the kubelet sees it.  Each device is a slot of
ports.py."""
import concurrent.futures
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import grpc  # type: ignore[import]

from . import RESOURCE, TIMEOUT_S, Problem, files, log, rpc

PLUGINS = files.KUBELET / 'device-plugins'
SOCKET = PLUGINS / 'ovs-pvrdma.sock'
POD_RESOURCES = files.KUBELET / 'pod-resources/kubelet.sock'
READY = Path('/tmp/ready')      # For the manifest's probe.
SLOTS = [str(number) for number in range(512)]

# The kubelet refuses more than 100 questions about pods' resources a second.
QUESTION_S = 0.02

messages, services = rpc.load('deviceplugin')
resources, resource_services = rpc.load('podresources')
OPTIONS = messages.Options(pre_start_required=True)

# Takes the slot, the namespace and the pod, and returns the port.
Prepare = Callable[[str, str, str], str]


class DevicePlugin:
    """One registration with one kubelet."""

    def __init__(self, prepare: Prepare) -> None:
        self.prepare = prepare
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
        READY.touch()
        self.ended.wait()

    def Allocate(self, request: Any, _context: Any) -> Any:
        """Refuses nothing: the kubelet would fail the pod for good, and the
        pod's controller would make another at once."""
        return messages.Grants(containers=[
            {'environment': files.ENVIRONMENT,
             'mounts': [{'container_path': inside, 'host_path': str(outside),
                         'read_only': True}
                        for inside, outside in files.mounts(one.ids[0])]}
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


def serve(prepare: Prepare) -> None:
    """Registers with the kubelet, and again after each restart of it."""
    threads = concurrent.futures.ThreadPoolExecutor(len(SLOTS))
    while True:
        plugin = DevicePlugin(prepare)
        server = grpc.server(threads)
        services.add_DevicePluginServicer_to_server(plugin, server)
        server.add_insecure_port(f'unix://{SOCKET}')
        server.start()
        try:
            with rpc.connect('the kubelet', PLUGINS / 'kubelet.sock') as link:
                services.RegistrationStub(link).Register(messages.Plugin(
                    version='v1beta1', endpoint=SOCKET.name, options=OPTIONS,
                    resource_name=RESOURCE), timeout=TIMEOUT_S)
            log.info('registered with the kubelet')
            # A kubelet that starts deletes the plugins' sockets.
            while SOCKET.exists() and not plugin.ended.wait(TIMEOUT_S):
                pass
        except Problem as problem:
            log.warning('%s', problem)
            time.sleep(1)
        server.stop(None).wait()
