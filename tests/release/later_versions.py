# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the guest of the samples does so that it is saved in a later version.

Each function is a context, and yields further files for the sample."""
import contextlib
import ipaddress
import os
import struct
from pathlib import Path

import nvme_array
import sample_guest
from commands import appctl, ctl, wait_for
from machines import fabric
from played_vm import Vm
from sample_guest import GID, PAGE, RAM_ADDR, RC
from sample_qemu import RAM_SIZE


@contextlib.contextmanager
def any_sge_count(guest):
    guest.create_qp('odd', RC, guest.known['kernel pd'], n_sges=3)
    yield {}


def connect_to_array(guest, array):
    guest.create_qp('initiator', RC, guest.known['kernel pd'])
    guid = guest.get(guest.known['shared'] + 80, 8)
    reply = guest.pass_mad(sample_guest.REQ, 'initiator', struct.pack(
        '>Q8s8xI3xB3xBIHBBI16s16s5xBxB45xBH16s16s', 0x106 << 16 | 4420, guid,
        guest.known['initiator']['qpn'] << 8 | 8, 4, 20 << 3, 20 << 3 | 6,
        0xffff, 3 << 4 | 7, 0xf0, 0xffffffff, GID, array, 64, 18 << 3, 0x40,
        40001, GID[12:].rjust(16, b'\0'), array[12:].rjust(16, b'\0'))
        + struct.pack('<5H', 0, 0, 32, 31, 0xffff), array, sample_guest.REP)
    guest.known['initiator to'] = int.from_bytes(reply[:4], 'big')


def record_handover(rundir):
    """A guest that does not reconnect keeps its handover from ending.  The
    file of its port has an id and a host NQN."""
    ctl('--wait=hosts port-add dvs0 vm host=h1 ip=10.9.0.9 -- '
        f'native-add dvs0 {fabric.ARRAYS[1]} protocol=nvme')
    with Vm('pvrdma-vm', 'vm', '10.9.0.9', 'multipath', host='h1') as vm:
        for array in fabric.ARRAYS[:2]:
            vm.run('add to=' + array)
        vm.run('retry on=0')
        appctl('pvrdma/replace-gateways', '--end-traffic', 'vm')
        path = rundir / 'pvrdma-nvme.vm.handover'
        wait_for('the step', path.exists)
        return {'export': ctl('export').encode()} | {
            one.name: one.read_bytes()
            for one in (path, rundir / 'pvrdma/.vm.json')}


@contextlib.contextmanager
def redirected(guest):
    """The files of the gateway and of a handover come with that."""
    rundir = Path(os.environ['OVS_RUNDIR'])
    with fabric.start() as there:
        array = nvme_array.Array(there)
        array.start('array.disk')
        ctl('--wait=hosts uplink-add dvs0 h1 fake0 -- native-add dvs0 '
            f'{fabric.ARRAYS[0]} protocol=nvme')
        wait_for('the uplink', lambda: 'gateway carries' in appctl(
            'pvrdma/trace', 'p1', fabric.ARRAYS[0]))
        connect_to_array(guest, ipaddress.ip_address(
            '::ffff:' + fabric.ARRAYS[0]).packed)
        files = {path.name: path.read_bytes()
                 for path in rundir.glob('pvrdma-nvme.*.json')}
        try:
            yield files
            files |= record_handover(rundir)
        finally:
            array.kill()


@contextlib.contextmanager
def runs_of_pages(guest):
    """Lists of these pages would take more than 4 MiB."""
    n_pages = RAM_SIZE // PAGE
    directory = guest.directory(range(RAM_ADDR, RAM_ADDR + RAM_SIZE, PAGE))
    for _ in range((5 << 20) // (8 * n_pages)):
        guest.create(sample_guest.CREATE_MR, '3Q4I', RAM_ADDR, RAM_SIZE,
                     directory, guest.known['pd'], 1, 0, n_pages)
    yield {}


NEEDS = {2: any_sge_count, 3: redirected, 4: runs_of_pages}
