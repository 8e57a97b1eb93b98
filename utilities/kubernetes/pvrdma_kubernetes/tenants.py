# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Decides which limits a pod's port gets.

The inputs are the metadata of pods and namespaces.  They are untrusted: of a
pod's only numbers reach the switch, and only as the values of limits."""
import functools
import json
import re
from typing import Mapping, NamedTuple, Optional

from . import PREFIX, Json, Problem, run

GROUP = PREFIX + 'group'
PEERS = PREFIX + 'peers'
FAIL_FAST = 'fail-fast'         # 0 or 1.  It affects only the pod itself.
LIKE_PREFIX = re.compile(r'(ovs[-_.]?)?pvrdma([-_.][\w.-]*)?(/|$)', re.I)

Limits = dict[str, int]         # By the name of the port's option.


class Verdict(NamedTuple):
    limits: Limits
    # Why a new pod must not start, and a running one keeps earlier limits.
    mistakes: list[str]


@functools.cache
def default_limits() -> Limits:
    return dict(json.loads(run('pvrdma-port-limits')))


@functools.lru_cache(maxsize=1024)
def parse_limit(key: str, text: str) -> int:
    if key not in default_limits():
        raise Problem(f'{key[:64]!r} is not a limit; remove it, or use one of '
                      + ', '.join(default_limits()))
    if not re.fullmatch(r'[ -~]{0,64}', text.strip()):
        raise Problem(f'{key} must be a number, not {text[:64]!a}')
    try:
        limits = run('pvrdma-port-limits', f'{key}={text.strip()}')
    except Problem as problem:
        raise Problem(str(problem).removeprefix('port: options:')) from None
    return int(json.loads(limits)[key])


def parse_limits(values: Mapping[str, str]) -> Limits:
    return {key: parse_limit(key, text) for key, text in values.items()}


def is_for_us(key: str) -> bool:
    """Outside our prefix only a setting with a mistyped prefix is ours."""
    return key.startswith(PREFIX) or (
        bool(LIKE_PREFIX.match(key)) and key.lower().replace('_', '-')
        .endswith(('/group', '/peers', *default_limits())))


def relevant(metadata: Json) -> Json:
    """Returns the part of an object's 'metadata' that this module reads."""
    return {kind: {key: text
                   for key, text in (metadata.get(kind) or {}).items()
                   if is_for_us(key)}
            for kind in ('labels', 'annotations')}


def with_labels(metadata: Json) -> Json:
    """The same with all labels, for NetworkPolicies."""
    return relevant(metadata) | {
        'all_labels': dict(metadata.get('labels') or {})}


def limits_in(metadata: Json, is_namespace: bool) -> Limits:
    """Returns the limits that labels and annotations set."""
    limits: Limits = {}
    for kind, values in relevant(metadata).items():
        for key, text in values.items():
            if key == GROUP:
                if is_namespace and kind == 'labels':
                    continue
                raise Problem(f'{GROUP} counts only as a label of a '
                              'namespace; remove it here')
            if key == PEERS:
                if is_namespace:
                    continue
                raise Problem(f'{PEERS} counts only on a namespace; remove it '
                              'here')
            if not key.startswith(PREFIX):
                raise Problem(f'{key[:64]!r} has a wrong prefix; use {PREFIX}')
            name = key.removeprefix(PREFIX)
            value = parse_limit(name, text)
            if limits.setdefault(name, value) != value:
                raise Problem(f'the label and the annotation {key} differ; '
                              'remove one of them')
    return limits


def exceeds(key: str, value: int, ceiling: int) -> bool:
    if key == 'max-rate':       # 0 is no limit.
        return ceiling != 0 and not 0 < value <= ceiling
    return key != FAIL_FAST and value > ceiling


def decide_limits(defaults: Limits, namespace: Json, pod: Json,
                  earlier: Optional[Limits] = None) -> Verdict:
    """A namespace's limits replace the 'defaults', and a pod's lower those.
    A mistake raises no limit of a port that has the 'earlier' ones."""
    mistakes = []
    try:
        limits = defaults | limits_in(namespace, is_namespace=True)
    except Problem as problem:
        return Verdict(earlier or defaults,
                       [f"the pod's namespace: {problem}"])
    try:
        wanted = limits_in(pod, is_namespace=False)
        for key, value in wanted.items():
            if exceeds(key, value, limits[key]):
                raise Problem(f'{PREFIX}{key} is above the limit of its '
                              f'namespace, {limits[key]}; lower it')
    except Problem as problem:
        mistakes.append(f'the pod: {problem}')
        wanted = earlier or {}
    return Verdict(limits | {key: value for key, value in wanted.items()
                             if not exceeds(key, value, limits[key])},
                   mistakes)
