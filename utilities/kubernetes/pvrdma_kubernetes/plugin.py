# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The node's plugin: its start, and the loop that keeps the ports right."""
import os
import threading
import time
from pathlib import Path

from . import (HOST, Json, Problem, api, files, kubelet, log, metrics, runtime,
               start_thread, tenants)
from .agent import Agent
from .ports import Ports, Sandbox
from .settings import Settings

# The runtime is asked this often, since it announces no end of a sandbox.
IDLE_S = 30
ENDING_S = 1                    # While a pod with a port is ending.

BATCH_S = 0.25                  # Changes that follow each other share a round.


def keep_of_pod(pod: Json) -> Json:
    ending = ('deletionTimestamp' in pod['metadata']
              or pod['status'].get('phase') in ('Succeeded', 'Failed'))
    return tenants.relevant(pod['metadata']) | {'ending': ending}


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


def warn_pod(sandbox: Sandbox, mistake: str) -> None:
    log.warning('%s/%s: %s', sandbox.namespace, sandbox.name, mistake)
    now = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())
    api.call(api.core.create_namespaced_event, sandbox.namespace, {
        'metadata': {'generateName': sandbox.port + '-'},
        'involvedObject': {'apiVersion': 'v1', 'kind': 'Pod',
                           'namespace': sandbox.namespace,
                           'name': sandbox.name, 'uid': sandbox.uid},
        'source': {'component': 'ovs-pvrdma'}, 'type': 'Warning',
        'reason': 'LimitNotApplied', 'message': mistake,
        'firstTimestamp': now, 'lastTimestamp': now, 'count': 1})


def follow(ports: Ports, changed: threading.Event) -> None:
    reported: dict[str, list[str]] = {}         # Mistakes, by port.
    while True:
        changed.clear()
        try:
            served = ports.reconcile()
            earlier = reported
            reported = {sandbox.port: mistakes for sandbox, mistakes in served}
            for sandbox, mistakes in served:
                if mistakes and mistakes != earlier.get(sandbox.port):
                    warn_pod(sandbox, mistakes[0])
            pods = ports.pods()
            soon = any(pods.get(sandbox.uid, {'ending': True})['ending']
                       for sandbox, _ in served)
        except Problem as problem:
            log.warning('%s', problem)
            soon = True
        time.sleep(BATCH_S)
        changed.wait(ENDING_S if soon else IDLE_S)


def run_plugin() -> None:
    kubelet.READY.unlink(missing_ok=True)
    settings = Settings.load()
    rundir = 'run/openvswitch' if settings.packaged else 'run/ovs-pvrdma'
    agent = Agent(HOST / rundir, settings.switch)
    cri = runtime.find(os.environ['POD_UID'])
    files.install_libraries()
    try:
        files.install_profile(cri.seccomp_profile(os.environ['POD_UID'],
                                                  'plugin'))
    except Problem as problem:
        log.warning('%s; write %s yourself', problem, files.PROFILE)
    if settings.metrics_port:
        metrics.serve(agent, os.environ['NODE_IP'], settings.metrics_port)

    changed = threading.Event()
    namespaces = api.Mirror(api.core.list_namespace, 'name',
                            lambda one: tenants.relevant(one['metadata']),
                            changed)
    pods = api.Mirror(
        api.core.list_pod_for_all_namespaces, 'uid', keep_of_pod, changed,
        field_selector=f'spec.nodeName={os.environ["NODE_NAME"]}')
    ports = Ports(agent, cri, settings.limits, namespaces.get, pods.get,
                  files.SLOTS, Path('/', rundir))

    def prepare(slot: str, namespace: str, name: str) -> str:
        if settings.packaged:
            check_database(agent, settings)
        return ports.prepare(slot, namespace, name)

    start_thread(lambda: follow(ports, changed))
    kubelet.serve(prepare)
