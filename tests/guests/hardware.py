# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""tests/hardware/run, as the owner of a device runs it."""
from cases import case, want, want_in

SECOND_ADDRESS = '10.2.0.91'
STATE = ('ip -o address show dev eth0 | cut -d/ -f1; rdma resource show qp | '
         'grep "pid "; ls -d /tmp/pvh* 2>/dev/null; true')


def run_with_peer(bed, only):
    """Returns the report about m1's device, with m2 as the plain host."""
    first, second = bed.machines[:2]
    run = '%s/tests/hardware/run --build %s ' % (bed.source, bed.build)
    first.run('modprobe rdma_ucm && ip address add %s/24 dev eth0'
              % SECOND_ADDRESS)
    try:
        before = first.run(STATE)
        server = second.start(
            'modprobe rdma_ucm && %s --serve rxe0 %s %s'
            % (run, first.address, SECOND_ADDRESS), 900)
        second.until('ss -Hltn "sport = :18751" | grep .', 180)
        text = first.run('%s --only %s --uplink traffic-class=106 rxe0 %s'
                         % (run, only, second.address), 800)
        server.wait(60)
        after = first.run(STATE)
    finally:
        first.run('ip address del %s/24 dev eth0' % SECOND_ADDRESS)
    want(after == before, 'm1 had:\n%s\nand now has:\n%s' % (before, after))
    want_in('driver:   rdma_rxe', text)
    return text


@case('hardware', 'the test for owners of devices passes on rdma_rxe', 2,
      after='uplinks')
def test_hardware(bed):
    text = run_with_peer(bed, 'hca/data,native/data,peer/rc')
    want_in('\n3 passed, 0 failed, 0 skipped', text)


@case('hardware-refuses', 'it says what a host lacks', 2, after='uplinks')
def test_hardware_refuses(bed):
    first, second = bed.machines[:2]
    run = '%s/tests/hardware/run --build %s ' % (bed.source, bed.build)
    first.run('mkdir -p /run/fake/class/infiniband/bare/ports/1 && '
              'cd /sys/class/infiniband/rxe0 && '
              'cat node_type >/run/fake/class/infiniband/bare/node_type && '
              'cp ports/1/{state,link_layer} '
              '/run/fake/class/infiniband/bare/ports/1')
    for command, said in (
            (run + 'mlx5_0', 'no such RDMA device; this host has rxe0'),
            ('PVRDMA_SYSFS=/run/fake ' + run + 'bare',
             'bare: no RoCE v2 GID with an IPv4 address'),
            ('setpriv --reuid=65534 ' + run + 'rxe0', 'run as root'),
            (run + 'rxe0 ' + second.address, '--serve DEVICE')):
        want_in(said, first.run(command + '; test $? = 2', 300))


@case('hardware-all', 'so do all its cases with programs', 2, after='uplinks')
def test_hardware_all(bed):
    text = run_with_peer(bed, 'hca,vm,native,peer')
    print(text)
    want_in(' passed, 0 failed, 0 skipped', text)


@case('hardware-speed', 'it has figures of both kinds', 2, after='uplinks',
      memory_mb=1536)
def test_hardware_speed(bed):
    text = run_with_peer(bed, 'speed/programs,speed/vms')
    print(text)
    for word in 'offload ', 'transport ', 'no copy', '2 passed, 0 failed':
        want_in(word, text)
