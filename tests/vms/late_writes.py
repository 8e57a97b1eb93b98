# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A stock guest overwrites blocks with rising versions by two paths.  Linux's
target must end with the newest, whatever becomes of a path meanwhile.

The target fetches a write's data at once.  So its VM is paused while the
guest begins its writes."""
import contextlib
import json
import threading
import time

import fabrics
from commands import appctl, ctl, resume, stopped, try_ctl
from far import pid_of
from machines import migration, wait_for
from machines.workloads import DISK, NVMET
from nvme_array import PATHS
from runner import case, want

BLOCKS = range(8)
SIZE = 32 << 10                 # The array fetches so much by an RDMA READ.
LATE_S = 2
LIVE = 'test $(cat /sys/class/nvme/*/state | grep -c live) = 2'


@contextlib.contextmanager
def open_writes(guest, array, version):
    """During the block each block has an open write of 'version', and the
    array stands still.  Yields the job that then writes the next version."""
    numbers = version, version + 1
    guest.run(''.join(f'yes {n} | head -c {SIZE} >/tmp/v{n}; '
                      for n in numbers) + 'true')
    array.qmp('stop')
    try:
        job = guest.start(''.join('{ ' + ''.join(
            f'dd if=/tmp/v{n} of={DISK} bs={SIZE} seek={block} oflag=direct '
            'conv=notrunc status=none; ' for n in numbers) + '} & '
            for block in BLOCKS) + 'wait')
        guest.wait_until('test $(($(cat /sys/block/nvme0c*n1/inflight '
                         f'| tr -s " \\n" +)0)) = {len(BLOCKS)}')
        time.sleep(0.2)         # The gateways pass them on.
        yield job
    finally:
        array.qmp('cont')


def want_version(array, version):
    """The array reads its own disk."""
    found = array.run(f'dd if=/dev/ram0 bs={SIZE} count={len(BLOCKS)} '
                      'iflag=direct status=none | uniq').split()
    want(found == [str(version)],
         f'the array has the versions {found}, after {version}')


def find_gateway(guest, uplink):
    def show(port):
        return json.loads(appctl('pvrdma/show', port, '--format=json',
                                 host=guest.port.host))[0]

    name, = (one['name'] for one in show(guest.port.name)['gateways']
             if one['uplink'] == uplink)
    return show(name)['sessions'][0]['pid']


def reset_with_late_agent(guest, array):
    """The gateway is late too, and then its adapter answers the array's READs.
    The agent is the last to go on."""
    gateway = find_gateway(guest, 'fake0')
    agent = pid_of(guest.port.host, 'ovs-pvrdmad')
    with contextlib.ExitStack() as late:
        with open_writes(guest, array, 1) as job:
            late.enter_context(stopped(agent, gateway))
        threading.Timer(LATE_S, resume, [gateway]).start()
        guest.start('echo 1 >/sys/class/nvme/nvme0/reset_controller')
        time.sleep(LATE_S + 0.5)
    job.wait()
    guest.wait_until(LIVE)
    want_version(array, 2)


def obstacles():
    return try_ctl('host-ok-to-stop h2').stderr


def drain(guest, array):
    """The second path is a standby at first, so only that one can end."""
    def set_ana(state):
        array.run(f'echo {state} >{NVMET}/ports/3/ana_groups/1/ana_state')
        guest.wait_until(f'grep -x {state} /sys/block/nvme0c1n1/ana_state')

    migration.move(guest, 'h1')
    set_ana('inaccessible')
    guest.run('dmesg -c >/dev/null')
    ctl('host-drain h2')
    guest.wait_until('dmesg | grep "nvme1: Successfully reconnected"')
    wait_for('the reason', lambda: 'ANA makes' in obstacles())
    ctl('--wait=hosts host-undrain h2')
    set_ana('optimized')

    with open_writes(guest, array, 3) as job:
        ctl('host-drain h2')
        wait_for('the step', lambda: 'open writes' in obstacles())
        with stopped(pid_of('h2', 'ovs-pvrdmad')):
            time.sleep(1)
            guest.run(LIVE)
    wait_for('the handover', lambda: not obstacles())
    job.wait()
    guest.wait_until(LIVE)
    want_version(array, 4)
    said = guest.run('dmesg')
    want(said.count('Successfully reconnected') == 2
         and 'no usable path' not in said, said)


@case('late-writes', 'no write lands late after a reset or a drain')
def late_writes(bed):
    with fabrics.booted(bed, '200') as (guest, array):
        fabrics.connect(guest, PATHS[::2], 'reconnect_delay=1')
        reset_with_late_agent(guest, array)
        try:
            drain(guest, array)
        finally:
            ctl('--wait=hosts host-undrain h2')
