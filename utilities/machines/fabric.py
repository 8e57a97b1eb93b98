# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A simulated adapter and its network, for NVMe gateways in a sandbox.

The network is a second sandbox.  Its port "adapter" has the address that the
hosts' made-up sysfs shows, and its port "array" those of the arrays.  The
hosts' agents must have been started with PVRDMA_SYSFS and PVRDMA_FABRIC."""
import contextlib
import os
import subprocess
from typing import Iterator

from . import Failure, output, wait_for
from .device_hca import FAKE_FILES, FAKE_PORT, put_fake

SOURCE = '192.0.2.1'            # As in FAKE_FILES.
ARRAYS = '192.0.2.50', '192.0.2.51'


def set_adapter(is_up: bool) -> None:
    put_fake(FAKE_PORT + 'state', '4: ACTIVE' if is_up else '1: DOWN')


@contextlib.contextmanager
def start() -> Iterator[list[str]]:
    """Yields the words that make a command use that network."""
    for name, text in FAKE_FILES.items():
        put_fake(name, text)
    with subprocess.Popen(
            ['pvrdma-sandbox', '--ports=adapter,array', '--', 'sh', '-c',
             'echo "$OVS_RUNDIR"; read -r _'], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE) as sandbox:
        assert sandbox.stdout
        rundir = sandbox.stdout.readline().strip()
        if not rundir:
            raise Failure("the arrays' sandbox does not start")
        there = ['env', f'OVS_RUNDIR={rundir}', f'PVRDMA_RUNDIR={rundir}']
        output(*there, 'ovs-vsctl', *f'''set Interface adapter
            options:ip={SOURCE} -- set Interface array
            options:ip={",".join(ARRAYS)}'''.split())
        wait_for('the addresses', lambda: SOURCE in output(
            *there, 'ovs-appctl', '-t', 'ovs-pvrdmad', 'pvrdma/show'))
        os.symlink(f'{rundir}/pvrdma/adapter', os.environ['PVRDMA_FABRIC'])
        yield there
