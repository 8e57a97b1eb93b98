# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Finds the NetworkPolicies that select a pod."""
from typing import Iterable, Mapping

from . import Json


def keep(policy: Json) -> Json:
    """Returns the part of a NetworkPolicy that this module reads."""
    return {'namespace': policy['metadata']['namespace'],
            'name': policy['metadata']['name'],
            'selector': policy.get('spec', {}).get('podSelector') or {}}


def holds(expression: Json, labels: Mapping[str, str]) -> bool:
    """An operator of a later Kubernetes counts as true."""
    value = labels.get(expression['key'])
    is_in = value in (expression.get('values') or [])
    return {'In': is_in, 'NotIn': not is_in, 'Exists': value is not None,
            'DoesNotExist': value is None}.get(expression['operator'], True)


def selects(selector: Json, labels: Mapping[str, str]) -> bool:
    return (all(labels.get(key) == value for key, value
                in (selector.get('matchLabels') or {}).items())
            and all(holds(expression, labels) for expression
                    in selector.get('matchExpressions') or []))


def selecting(policies: Iterable[Json], namespace: str,
              labels: Mapping[str, str]) -> list[str]:
    """Returns the names of those that select a pod with 'labels'."""
    return sorted(one['name'] for one in policies
                  if one['namespace'] == namespace
                  and selects(one['selector'], labels))
