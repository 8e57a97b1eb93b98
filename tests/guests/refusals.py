# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of a device that refuses something, on booted machines: memory, queue
pairs, its GID.  Traffic takes tcp, and operators see why."""
import re

from cases import case, on_host, packets, prove, trace, want, want_in
from changes import (Remote, connect, prepare, talk, wait_path,
                     want_none_left)
from verbs_peer import Stream

# Less than a program of the tests registers, as an ordinary user's may be.
FEW_BYTES = ('setpriv --bounding-set=-ipc_lock --inh-caps=-ipc_lock '
             'prlimit --memlock=65536 ')


@case('memlock', 'who may not pin memory takes tcp', 2)
def test_memlock(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    prove(first, second)
    a, b = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1',
                                              under=FEW_BYTES)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 20)
    wait_path(first, 'm2p1', 'tcp', 1)
    wait_path(second, 'm1p1', 'tcp', 1)
    want_in('ulimit -l', trace(second, 'm2p1', 'm1p1', first))
    # Programs that may are not affected.
    c = Remote(bed, second, 'm2p1')
    qa, qc = connect(a, c)
    talk(a, qa, c, qc, 20)
    wait_path(second, 'm1p1', 'hca', 1)
    for each in a, b, c:
        each.kill()
    want_none_left(bed)


GROUP = '/run/cgroup/few'


def let_have(machine, n):
    """The programs in GROUP get no more than 'n' objects of the device."""
    machine.run('echo "rxe0 hca_object=%s" >%s/rdma.max' % (n, GROUP))


@case('no-qps', 'who gets no more queue pairs takes tcp', 2)
def test_no_qps(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    a, b = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1')
    second.run('mkdir /run/cgroup && mount -t cgroup2 none /run/cgroup && '
               'echo +rdma >/run/cgroup/cgroup.subtree_control && mkdir {0} '
               '&& cat {1}.pid >{0}/cgroup.procs'.format(GROUP, b.path))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 20)
    wait_path(second, 'm1p1', 'hca', 1)
    # What it has it keeps.
    let_have(second, re.search(r'rxe0 .*hca_object=(\d+)', second.run(
        'cat %s/rdma.current' % GROUP)).group(1))
    qc, qd = connect(a, b)
    talk(a, qc, b, qd, 20)
    wait_path(second, 'm1p1', 'tcp', 1)
    want_in('rdma.max', trace(second, 'm2p1', 'm1p1', first))
    talk(a, qa, b, qb, 20)
    wait_path(second, 'm1p1', 'hca', 1)
    let_have(second, 'max')
    qc, qd = connect(a, b)
    talk(a, qc, b, qd, 20)
    wait_path(second, 'm1p1', 'offload', 2)
    a.kill()
    b.kill()
    want_none_left(bed)
    second.until('rmdir %s' % GROUP)
    second.run('umount /run/cgroup && rmdir /run/cgroup')


def wait_for_traffic(machine):
    counter = '/sys/class/net/eth0/statistics/rx_bytes'
    old = int(machine.run('cat ' + counter))
    machine.until('test $(cat %s) -gt %d' % (counter, old + (256 << 10)))


@case('gid-gone', 'a GID goes and comes back under traffic, exact', 2)
def test_gid_gone(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    # An address for the device alone: hosts reach each other by another one.
    for machine in first, second:
        machine.run('ip addr add 10.7.0.%d/24 dev eth0' % machine.number)
    index = int(second.until(
        'cd /sys/class/infiniband/rxe0/ports/1/gids && '
        'grep -l ffff:0a07:0002 *'))
    second.run(on_host('ovs-vsctl set Interface uplink0 options:gid-index=%d'
                       % index))
    second.until(on_host('ovs-vsctl get Interface uplink0 status:gid | '
                         'grep -F 10.7.0.2'))
    prepare(bed)
    a, b = Remote(bed, first, 'm1p1', 20), Remote(bed, second, 'm2p1', 20)
    qa, qb = connect(a, b)
    # No atomic operations: one whose result is lost costs the queue pair.
    stream = Stream(a, qa, b, qb)
    wait_path(second, 'm1p1', 'hca', 1)
    wait_for_traffic(second)
    second.run('ip addr del 10.7.0.2/24 dev eth0')
    wait_path(second, 'm1p1', 'tcp', 1)
    second.until(on_host('ovs-vsctl get Interface uplink0 status:reason | '
                         'grep "rxe0 has no GID"'))
    wait_for_traffic(second)
    second.run('ip addr add 10.7.0.2/24 dev eth0')
    wait_path(second, 'm1p1', 'hca', 1)
    stream.end_exact()
    before = packets(second)
    talk(a, qa, b, qb, 20)
    want(packets(second) >= before + 40, 'not by the device')
    a.kill()
    b.kill()
    want_none_left(bed)
    second.run(on_host('ovs-vsctl remove Interface uplink0 options '
                       'gid-index'))
    for machine in first, second:
        machine.run('ip addr del 10.7.0.%d/24 dev eth0' % machine.number)
    prepare(bed)


@case('confined', 'cgroup programs do not confine a TCP socket', 1)
def test_confined(bed):
    """The reason for the relay.  If a kernel fails this test, a guest may be
    able to hold its stream itself there."""
    text = bed.machines[0].run(
        'mkdir /run/confined && mount -t cgroup2 none /run/confined && '
        'mkdir /run/confined/agent && '
        '%s/tests/confined-socket /run/confined/agent' % bed.build)
    for refused in 'connect', 'bind', 'join a group':
        want_in('\n%s: Operation not permitted' % refused, text)
    for allowed in 'join a group, 32-bit', 'read an address of the host':
        want_in('\n%s: done' % allowed, text)
