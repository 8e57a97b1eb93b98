# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The API server, with the pod's service account.  Objects stay plain JSON,
so that fields of a newer Kubernetes do not matter."""
import json
import threading
import time
from typing import Any, Callable

import kubernetes  # type: ignore[import]

from . import (TIMEOUT_S, Exists, Forbidden, Json, Missing, Problem, log,
               start_thread)

WATCH_S = 60                    # A silent connection is replaced after that.
ApiException = kubernetes.client.ApiException

# A watch raises ValueError if a chunk ends within a character.
ERRORS = (ApiException, kubernetes.client.rest.urllib3.exceptions.HTTPError,
          OSError, ValueError)

kubernetes.config.load_incluster_config()
core = kubernetes.client.CoreV1Api()
certificates = kubernetes.client.CertificatesV1Api()
networking = kubernetes.client.NetworkingV1Api()


def call(method: Any, *arguments: object, **options: object) -> Json:
    try:
        return dict(json.loads(method(
            *arguments, **options, _preload_content=False,
            _request_timeout=TIMEOUT_S).data))
    except ApiException as error:
        kind = {403: Forbidden, 404: Missing, 409: Exists}.get(error.status,
                                                               Problem)
        raise kind(f'the API server: {error.body or error.reason}') from None
    except ERRORS as error:
        raise Problem(f'the API server: {error}') from None


def get(path: str, **query: object) -> Json:
    """Reads a 'path' for which the client has no method."""
    return call(core.api_client.call_api, path, 'GET',
                query_params=list(query.items()),
                auth_settings=['BearerToken'], _return_http_data_only=True)


class Mirror:
    """What keep() takes of each object that 'method' lists, by the metadata's
    'key'.  A thread follows the API server, and sets 'changed'.  While that
    server is away the last state stays."""

    def __init__(self, method: Any, key: str, keep: Callable[[Json], Json],
                 changed: threading.Event, waits: bool = True,
                 **selector: str) -> None:
        self.method = method
        self.key = key
        self.keep = keep
        self.changed = changed
        self.selector = selector
        self.objects: dict[str, Json] = {}      # Replaced, never modified.
        self.filled = threading.Event()
        start_thread(self.run)
        if waits:
            self.filled.wait()

    def get(self) -> dict[str, Json]:
        return self.objects

    def store(self, objects: dict[str, Json]) -> None:
        if objects != self.objects:
            self.objects = objects
            self.changed.set()
        self.filled.set()

    def read_all(self) -> str:
        """Returns the version to go on from, as does follow()."""
        reply = call(self.method, **self.selector)
        self.store({one['metadata'][self.key]: self.keep(one)
                    for one in reply['items']})
        return str(reply['metadata']['resourceVersion'])

    def follow(self, version: str) -> str:
        for event in kubernetes.watch.Watch('object').stream(
                self.method, **self.selector, resource_version=version,
                allow_watch_bookmarks=True, timeout_seconds=WATCH_S,
                _request_timeout=WATCH_S + TIMEOUT_S):
            one = event['raw_object']
            version = one['metadata']['resourceVersion']
            objects = dict(self.objects)
            if event['type'] == 'DELETED':
                objects.pop(one['metadata'][self.key], None)
            elif event['type'] != 'BOOKMARK':
                objects[one['metadata'][self.key]] = self.keep(one)
            self.store(objects)
        return version

    def run(self) -> None:
        version = ''
        while True:
            try:
                version = self.follow(version or self.read_all())
            except Problem as problem:
                log.warning('%s', problem)
            except ERRORS as error:
                log.info('a watch of the API server has ended: %s', error)
                version = ''
            time.sleep(0.1 if version else 2)
