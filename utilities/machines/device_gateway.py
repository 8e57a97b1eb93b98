# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What an NVMe I/O costs a VM's host through a gateway, and on path roce.

The guest is the build tree's vm-nvme, with scattered pages.  The gateway's
array moves no data, as an adapter would do that.  Its adapter is simulated
(fabric.py), and what that costs the gateway counts too."""
import contextlib
import subprocess
import time
from pathlib import Path
from typing import Iterator

from . import Failure, device_load, device_roce, fabric, usage, wait_for
from .device_hca import FAKE
from .device_load import Load, Work
from .switch import Port

PATH = 'gateway'
DEFAULT_TESTS = ('read-4k-1x1', 'read-4k-1x8', 'read-4k-1x32',
                 'read-128k-1x4', 'read-128k-1x32', 'write-128k-1x4',
                 'write-128k-1x32')
WAYS = ('by gateway', 'by roce')
MTU_4096 = 5
MAX_DEPTH, MAX_SIZE = 64, 128 << 10     # Of vm-nvme.

# Its target's queues have 16 entries, so deep work by roce takes several.
DEEP_QUEUES = {'by gateway': 'queue=128', 'by roce': 'queues=7 queue=16'}


def check_work(work: Work) -> None:
    if work.queues > 1 or work.depth > MAX_DEPTH or work.size > MAX_SIZE:
        raise Failure(f'"{work}" is out of range for path {PATH}; give one '
                      f'queue, with at most {MAX_DEPTH} I/Os of 128k')


def is_deep(work: Work) -> bool:
    """Is it too much for the role "initiator" of vm-nvme?"""
    return work.depth > 8 or work.depth * work.size > 512 << 10


@contextlib.contextmanager
def started(*command: str) -> Iterator['subprocess.Popen[str]']:
    """Yields a program that has printed its first line."""
    with subprocess.Popen(command, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            process.stdout.readline()
            yield process
        finally:
            process.kill()


class Guest(Load):
    def __init__(self, process: 'subprocess.Popen[str]', work: Work) -> None:
        super().__init__(process)
        self.work = work

    def ask(self, line: str) -> None:
        assert self.process.stdout
        print(line, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        if 'error=none' not in answer:
            raise Failure(f'vm-nvme: {line}: {answer}')

    def run(self, n: int, options: str = '') -> tuple[int, int]:
        started_ns = time.monotonic_ns()
        self.ask(f'io op={self.work.operation} size={self.work.size} '
                 f'depth={self.work.depth} n={n}'
                 + ' pages=scattered' * (not is_deep(self.work)))
        return time.monotonic_ns() - started_ns, 0


class Site(contextlib.ExitStack):
    """The VM's host has both kinds of uplink."""

    def __init__(self, programs: Path) -> None:
        super().__init__()
        self.programs = programs
        self.near, self.far = device_roce.make_ports()

    def set_up(self) -> None:
        there = self.enter_context(fabric.start())
        self.enter_context(started(*there, 'pvrdma-run', '--port=array',
                                   f'{self.programs}/nvme-array', '0.0.0.0'))
        self.near.tool('sh', '-ec', f"""
            ovs-vsctl add-port dvs0 hca -- set Interface hca type=hca \\
                options:device={FAKE} -- set Interface up options:offload=true
            unset PVRDMA_DB; pvrdma-ctl init-local
            pvrdma-ctl --may-exist switch-add dvs0 \\
                -- native-add dvs0 {fabric.ARRAYS[0]} protocol=nvme""")
        wait_for('the array', lambda: 'verdict: gateway' in self.near.tool(
            'ovs-appctl', 'pvrdma/trace', self.near.name, fabric.ARRAYS[0]))

    def boot(self, stack: contextlib.ExitStack, port: Port, role: str,
             work: Work) -> Guest:
        wait_for('the last device', lambda: not port.state()['sessions'])
        pid = stack.enter_context(device_load.device(port))
        device_roce.plug_device(port)
        guest = Guest(stack.enter_context(started(
            f'{self.programs}/vm-nvme', role,
            device_load.find_place(port, 'free'), port.ip)), work)
        guest.pids = [usage.find_worker(pid)]
        return guest

    @contextlib.contextmanager
    def start(self, way: str, work: Work) -> Iterator[Load]:
        with contextlib.ExitStack() as stack:
            guest = self.boot(stack, self.near, 'multipath' if is_deep(work)
                              else 'initiator', work)
            connect = 'add ' + DEEP_QUEUES[way] if is_deep(work) else 'connect'
            if way == 'by roce':
                self.boot(stack, self.far, 'target', work)
                guest.ask(f'{connect} to={self.far.ip} mtu={MTU_4096}')
            else:
                guest.ask(f'{connect} to={fabric.ARRAYS[0]}')
                port = Port(self.near.state()['gateways'][0]['name'], 0, 'h1')
                guest.pids.append(port.state()['sessions'][0]['pid'])
            yield guest
