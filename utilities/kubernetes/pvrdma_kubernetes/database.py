# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The Deployment: serves the cluster database, unless the settings name one,
signs the nodes' keys, and deletes the hosts of nodes that are gone."""
import base64
import io
import os
import subprocess
import sys
import tarfile
import threading
import time
from pathlib import Path

from . import (SCHEMAS, TIMEOUT_S, Exists, Json, Missing, Problem, api,
               ensure_database, keys, log, run, settings, start_thread)

SECRET = 'authority'
FILE = Path('/run/openvswitch/pvrdma.db')
SOCKET = Path('/run/openvswitch/pvrdma-db.sock')        # pvrdma-ctl's default.
READY = Path('/run/openvswitch/ready')  # For the manifest's probe.


def get_authority(may_make: bool = False) -> keys.Authority:
    namespace = os.environ['POD_NAMESPACE']
    try:
        secret = api.call(api.core.read_namespaced_secret, SECRET, namespace)
    except Missing:
        if not may_make:
            raise Problem(f'the Secret {namespace}/{SECRET} is missing; make '
                          "it of the key and certificate of the database's "
                          'authority (kubectl create secret tls)') from None
        new = keys.Authority.make()
        secret = api.call(api.core.create_namespaced_secret, namespace, {
            'metadata': {'name': SECRET}, 'type': 'kubernetes.io/tls',
            'data': {'tls.key': keys.encode(new.key),
                     'tls.crt': keys.encode(new.certificate)}})
    data = secret.get('data', {})
    return keys.Authority(base64.b64decode(data.get('tls.key', '')),
                          base64.b64decode(data.get('tls.crt', '')))


def start_server() -> None:
    keys.save(*get_authority(may_make=True).issue('ovs-pvrdma database'))
    ensure_database(FILE, SCHEMAS / 'pvrdma.ovsschema')
    SOCKET.unlink(missing_ok=True)
    key, certificate, authority = (settings.KEYS / name
                                   for name in settings.KEY_FILES)
    start_thread(subprocess.Popen([
        'ovsdb-server', '-vsyslog:off', f'--remote=punix:{SOCKET}',
        '--remote=db:Pvrdma,Global,connections', f'--private-key={key}',
        f'--certificate={certificate}', f'--ca-cert={authority}', FILE]).wait)
    deadline = time.monotonic() + TIMEOUT_S
    while not SOCKET.exists() and time.monotonic() < deadline:
        time.sleep(0.02)
    address = '[::]' if ':' in os.environ['POD_IP'] else '0.0.0.0'
    run('pvrdma-ctl', 'init', f'pssl:{settings.DATABASE_PORT}:{address}')


def answer(name: str, request: Json) -> None:
    """Approves and signs a CertificateSigningRequest, or denies it."""
    account = f'system:serviceaccount:{os.environ["POD_NAMESPACE"]}:node'
    try:
        chain = get_authority().answer(request['spec'], account)
        verdict, message = 'Approved', 'for the node of the sender'
    except Problem as problem:
        chain, verdict, message = b'', 'Denied', str(problem)
    if not request['status'].get('conditions'):
        log.info('%s: %s: %s', name, verdict, message)
        request = api.call(
            api.certificates.replace_certificate_signing_request_approval,
            name, request | {'status': {'conditions': [{
                'type': verdict, 'status': 'True', 'reason': 'OvsPvrdma',
                'message': message}]}})
    if chain:
        status = request['status'] | {'certificate': keys.encode(chain)}
        api.call(api.certificates.replace_certificate_signing_request_status,
                 name, request | {'status': status})


def keep_if_open(request: Json) -> Json:
    status = request['status']
    is_open = 'certificate' not in status and all(
        one['type'] == 'Approved' for one in status.get('conditions', []))
    return request if is_open else {}


def forget_nodes() -> None:
    """A deleted node's ports would keep their addresses from other pods."""
    changed = threading.Event()
    nodes = api.Mirror(api.core.list_node, 'name', lambda _: {}, changed)
    known: set[str] = set()
    while changed.wait():
        changed.clear()
        earlier, known = known, set(nodes.get())
        for node in earlier - known:
            try:
                run('pvrdma-ctl', '--', '--if-exists', '--force', 'host-del',
                    settings.host_name(node))
                log.info('%s: deleted with its node', node)
            except Problem as problem:
                log.warning('%s', problem)


def make_config_map() -> None:
    """The manifest lacks it, or "kubectl apply" would undo the settings."""
    try:
        api.call(api.core.create_namespaced_config_map,
                 os.environ['POD_NAMESPACE'],
                 {'metadata': {'name': 'settings'}})
    except Exists:
        pass
    except Problem as problem:
        log.warning('%s', problem)


def run_database() -> None:
    READY.unlink(missing_ok=True)
    make_config_map()
    if not settings.read_config_map().get('database', '').strip():
        start_server()
        start_thread(forget_nodes)
    changed = threading.Event()
    requests = api.Mirror(api.certificates.list_certificate_signing_request,
                          'name', keep_if_open, changed,
                          field_selector=f'spec.signerName={keys.SIGNER}')
    READY.touch()
    while True:
        changed.clear()
        for name in [name for name, one in requests.get().items() if one]:
            try:
                # The mirror may not have this loop's last answer yet.
                request = keep_if_open(api.call(
                    api.certificates.read_certificate_signing_request, name))
                if request:
                    answer(name, request)
            except Problem as problem:
                log.warning('%s: %s', name, problem)
        changed.wait(TIMEOUT_S)


def run_keys(host: str) -> None:
    if not 0 < len(host.encode()) <= settings.MAX_HOST_NAME:
        raise Problem("HOST must be the host's system-id, of at most "
                      f'{settings.MAX_HOST_NAME} bytes')
    contents = get_authority().issue(host)
    with tarfile.open(fileobj=sys.stdout.buffer, mode='w|') as archive:
        for name, data in zip(settings.KEY_FILES, contents):
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(data), 0o600
            member.mtime = int(time.time())
            archive.addfile(member, io.BytesIO(data))
