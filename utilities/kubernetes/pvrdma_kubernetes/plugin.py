# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The node's plugin: its start, and the loop that keeps the ports right."""
import functools
import os
import signal
import threading
import time
from pathlib import Path
from typing import Callable

from . import (HOST, RESOURCE, TIMEOUT_S, Json, Notice, Problem, admin, api,
               files, kubelet, log, metrics, peers, policies, runtime,
               start_thread, tenants)
from .agent import Agent
from .ports import Ports, Sandbox
from .settings import Settings

# The runtime is asked this often, since it announces no end of a sandbox.
IDLE_S = 30
ENDING_S = 1                    # While a pod with a port is ending.

BATCH_S = 0.25                  # Changes that follow each other share a round.


def find_preloading(pod: Json) -> dict[str, str]:
    """Returns the ids, by name, of the running containers that ask for the
    port and do not set LD_PRELOAD."""
    asking = {one['name'] for one in pod['spec']['containers']
              if RESOURCE in one.get('resources', {}).get('limits', {})
              and all(variable['name'] != 'LD_PRELOAD'
                      for variable in one.get('env', []))}
    return {one['name']: one.get('containerID', '')
            for one in pod['status'].get('containerStatuses', [])
            if one['name'] in asking and 'running' in one.get('state', {})}


def keep_of_pod(pod: Json) -> Json:
    ending = ('deletionTimestamp' in pod['metadata']
              or pod['status'].get('phase') in ('Succeeded', 'Failed'))
    kept = policies.keep_of_pod(pod)
    return tenants.with_labels(pod['metadata']) | {
        'port_names': kept['port_names'], 'addresses': kept['addresses'],
        'ending': ending, 'preloading': find_preloading(pod)}


def check_database(agent: Agent, settings: Settings) -> None:
    """The plugin leaves the cluster of a node's own agent to its operator."""
    remote = agent.database()
    if not set(remote.replace(',', ' ').split()) & set(settings.database):
        wanted = ','.join(settings.database)
        raise Problem(
            f"the node's own agent has the cluster database {remote}; put "
            'that into the ConfigMap as "database"' if remote else
            "the node's own agent is in no cluster; run \"pvrdma-ctl "
            f'host-join {wanted}" there (howto/kubernetes.rst)')


def warn_pod(sandbox: Sandbox, notice: Notice) -> None:
    log.warning('%s/%s: %s', sandbox.namespace, sandbox.name, notice.message)
    now = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())
    api.call(api.core.create_namespaced_event, sandbox.namespace, {
        'metadata': {'generateName': sandbox.port + '-'},
        'involvedObject': {'apiVersion': 'v1', 'kind': 'Pod',
                           'namespace': sandbox.namespace,
                           'name': sandbox.name, 'uid': sandbox.uid},
        'source': {'component': 'ovs-pvrdma'}, 'type': 'Warning',
        'reason': notice.reason, 'message': notice.message,
        'firstTimestamp': now, 'lastTimestamp': now, 'count': 1})


def check_preloads(cri: runtime.Cri, pod: Json) -> list[Notice]:
    return [Notice('PreloadFileHidden',
                   "the port's /etc/ld.so.preload hides that of the image of "
                   f"{name}; name the image's libraries in LD_PRELOAD, or "
                   'have the administrator set "preload: environment"')
            for name, container_id in pod.get('preloading', {}).items()
            if cri.has_preload_file(container_id)]


def follow(ports: Ports, check_pod: Callable[[Json], list[Notice]],
           changed: threading.Event) -> None:
    reported: set[tuple[str, Notice]] = set()   # With the sandbox's id.
    while True:
        changed.clear()
        try:
            served = ports.reconcile()
            pods = ports.pods()
            current = {(sandbox.id, notice): sandbox
                       for sandbox, notices in served for notice
                       in notices + check_pod(pods.get(sandbox.uid, {}))}
            reported &= current.keys()
            for key in current.keys() - reported:
                reported.add(key)
                warn_pod(current[key], key[1])
            soon = any(pods.get(sandbox.uid, {'ending': True})['ending']
                       for sandbox, _ in served)
        except Problem as problem:
            log.warning('%s', problem)
            soon = True
        time.sleep(BATCH_S)
        changed.wait(ENDING_S if soon else IDLE_S)


def follow_admin_policies(agent: Agent) -> None:
    """A watch would need the right to read all CustomResourceDefinitions."""
    while True:
        try:
            agent.set_admin_policies(admin.survey(api.get))
        except Problem as problem:
            log.warning('%s', problem)
        time.sleep(IDLE_S)


def find_runtime(settings: Settings) -> runtime.Cri:
    addresses = os.environ.get('NODE_IPS') or os.environ['NODE_IP']
    return runtime.find(
        os.environ['POD_UID'], settings.runtime_socket,
        list(dict.fromkeys(filter(None, [*addresses.split(','),
                                         settings.address]))))


def make_ports(settings: Settings, cri: runtime.Cri,
               changed: threading.Event) -> Ports:
    rundir = 'run/openvswitch' if settings.packaged else 'run/ovs-pvrdma'
    namespaces = api.Mirror(api.core.list_namespace, 'name',
                            lambda one: tenants.with_labels(one['metadata']),
                            changed)
    pods = api.Mirror(
        api.core.list_pod_for_all_namespaces, 'uid', keep_of_pod, changed,
        field_selector=f'spec.nodeName={os.environ["NODE_NAME"]}')
    network_policies = api.Mirror(
        api.networking.list_network_policy_for_all_namespaces, 'uid',
        policies.keep, changed, waits=settings.enforces)

    # Only a node with a pod under a policy pays for watching all pods.
    @functools.cache
    def watch_all_pods() -> api.Mirror:
        return api.Mirror(api.core.list_pod_for_all_namespaces, 'uid',
                          policies.keep_of_pod, changed, waits=False)

    return Ports(Agent(HOST / rundir, settings.switch, settings.vlan), cri,
                 settings.limits, namespaces.get, pods.get, files.SLOTS,
                 Path('/', rundir),
                 peers.Rules(settings.grants, settings.enforces),
                 network_policies.get, lambda: watch_all_pods().get(),
                 settings.pod_networks,
                 settings.uplink, settings.uplink_namespaces,
                 files.CDI_SPECS if files.CDI_SPECS.is_dir()
                 and cri.name() == 'cri-o' else None)


def take_over(registrar: kubelet.Registrar) -> None:
    """Returns when no earlier plugin runs."""
    def withdraw(number: int, _frame: object) -> None:
        registrar.hand_back()
        signal.signal(number, usual)
        signal.raise_signal(number)

    usual = signal.signal(signal.SIGTERM, withdraw)
    start_thread(registrar.run)
    registrar.alone.wait()
    signal.signal(signal.SIGTERM, usual)


def run_plugin() -> None:
    kubelet.READY.unlink(missing_ok=True)
    settings = Settings.load()
    cri = find_runtime(settings)
    files.install_libraries()
    try:
        files.install_profile(cri.seccomp_profile(os.environ['POD_UID'],
                                                  'plugin'))
    except Problem as problem:
        log.warning('%s; write %s yourself', problem, files.PROFILE)
    changed, alone = threading.Event(), threading.Event()
    ports = make_ports(settings, cri, changed)

    def prepare(slot: str, namespace: str, name: str) -> str:
        if not alone.wait(TIMEOUT_S):
            raise Problem("the node's earlier plugin is about to end; the "
                          'kubelet tries again')
        if settings.packaged:
            check_database(ports.agent, settings)
        port = ports.prepare(slot, namespace, name)
        changed.set()
        return port

    def grant(slot: str) -> Json:
        return files.grant(slot, settings.by_environment,
                           bool(settings.uplink_namespaces),
                           bool(ports.cdi_specs))

    take_over(kubelet.Registrar(lambda: kubelet.DevicePlugin(prepare, grant),
                                alone))
    start_thread(lambda: follow_admin_policies(ports.agent))
    if settings.metrics_port:
        metrics.serve(ports.agent, os.environ['NODE_IP'],
                      settings.metrics_port)
    follow(ports, lambda pod: ([] if settings.by_environment
                               else check_preloads(cri, pod)), changed)
