# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Finds the administrator's network policies, which RDMA does not obey.

They are custom resources, so a cluster may have any of their kinds, in any
version.  The API server's discovery tells which, and needs no permission."""
from typing import Callable, Iterator

from . import Forbidden, Json, Missing, Problem, log

GROUP = '/apis/policy.networking.k8s.io'
RESOURCES = ('adminnetworkpolicies', 'baselineadminnetworkpolicies',
             'clusternetworkpolicies')
MAX_NAMES = 3

Get = Callable[..., Json]       # api.get()


def discover(get: Get) -> dict[str, tuple[str, str]]:
    """Returns the path and the kind of each resource that is served."""
    try:
        versions = get(GROUP)['versions']
    except Missing:
        return {}
    return {one['name']: (f'{path}/{one["name"]}', one['kind'])
            for version in versions
            for path in [f'{GROUP}/{version["version"]}']
            for one in get(path)['resources'] if one['name'] in RESOURCES}


def list_names(get: Get) -> Iterator[str]:
    for _, (path, kind) in sorted(discover(get).items()):
        for one in get(path, limit=MAX_NAMES + 1)['items']:
            yield f'{kind}/{one["metadata"]["name"]}'


def survey(get: Get) -> str:
    """Returns the first policies as "KIND/NAME,...", or one of the words
    "none", "forbidden" and "unknown".  doctor-pods.c reads that."""
    try:
        names = list(list_names(get))
    except Problem as problem:
        log.warning("the administrator's network policies: %s", problem)
        return 'forbidden' if isinstance(problem, Forbidden) else 'unknown'
    return ','.join(names[:MAX_NAMES]
                    + ['...'] * (len(names) > MAX_NAMES)) or 'none'
