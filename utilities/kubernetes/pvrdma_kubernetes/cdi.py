# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A slot's device files as a CDI device, which CRI-O needs.

CRI-O refuses a privileged container if the plugin maps a directory to a path
that the node has too, such as /dev/infiniband.  CDI devices pass."""
import json
import os
from pathlib import Path
from typing import Any

from . import replace_file

KIND = 'openvswitch.org/pvrdma-adapter'


def grant(slot: str) -> dict[str, Any]:
    """Returns the fields for the kubelet.  One before Kubernetes 1.29 passes
    only the annotation on."""
    name = f'{KIND}=slot{slot}'
    return {'annotations': {'cdi.k8s.io/ovs-pvrdma': name},
            'cdi_devices': [{'name': name}]}


def path_of(directory: Path, slot: str) -> Path:
    return directory / f'ovs-pvrdma-adapter-{slot}.json'


def write(directory: Path, slot: str, numbers: dict[str, int]) -> None:
    """CDI refuses a device without edits, so each has a variable."""
    nodes = [{'path': f'/dev/infiniband/{name}', 'type': 'c',
              'major': os.major(number), 'minor': os.minor(number),
              'fileMode': 0o666, 'permissions': 'rw'}
             for name, number in numbers.items()]
    replace_file(path_of(directory, slot), json.dumps({
        'cdiVersion': '0.3.0', 'kind': KIND,
        'devices': [{'name': f'slot{slot}', 'containerEdits': {
            'env': [f'PVRDMA_SLOT={slot}'], 'deviceNodes': nodes}}],
    }).encode())
