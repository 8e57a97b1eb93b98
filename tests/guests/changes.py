# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of what queue pairs in use notice of a change, on booted machines.

Their programs are those of the black-box tests: tests/programs/verbs-peer.c.
"""
import contextlib
import json
import re
import time

from cases import (LINK_CUT, add_uplink, case, on_host, prove, resources,
                   start_hosts, trace, wait_verdict, want, want_in)
from commands import scaled
from verbs_peer import Mix, connect, parse, talk, talk_alike


class Remote:
    """As verbs_peer.Peer, on a machine.  It gives up after eight seconds, as
    in far.py, or twice as long with each more of 'timeout'.  Words in
    'under' run it there."""
    n = 0

    def __init__(self, bed, machine, port, timeout=18, under=''):
        Remote.n += 1
        self.machine = machine
        self.path = '/run/peer%d' % Remote.n
        machine.run('mkfifo {0}.in {0}.out'.format(self.path))
        # The machine has one processor, which rdma_rxe needs as well.
        machine.start(on_host(
            'echo $$ >{0}.pid && export PVRDMA_PEER_TIMEOUT={3} '
            'PVRDMA_PEER_PAUSE_US=1000 && exec pvrdma-run --port {1} -- '
            '{4}{2}/tests/verbs-peer <>{0}.in 1<>{0}.out'
            .format(self.path, port, bed.build, timeout, under)), 3600)
        self.answer()

    def start(self, *words):
        self.machine.run('echo "%s" >%s.in' % (' '.join(map(str, words)),
                                               self.path))

    def answer(self, timeout=60):
        return parse(self.machine.run(
            'read -t %d line <>%s.out && echo "$line"'
            % (scaled(timeout), self.path), timeout + 1))

    def __call__(self, *words, timeout=60):
        self.start(*words)
        return self.answer(timeout)

    def kill(self):
        self.machine.run('kill -9 $(cat %s.pid)' % self.path)


def prepare(bed):
    """Hosts with uplinks, where earlier tests have not left them."""
    first, second = bed.machines[:2]
    if 'ready' not in first.run('ls /run/pv 2>/dev/null || true'):
        start_hosts(bed)
    for machine in first, second:
        if 'uplink0' not in machine.run(on_host('ovs-vsctl list-ports dvs0')):
            add_uplink(machine)
    wait_verdict(first, 'm1p1', 'm2p1', second, 'hca')
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')


def want_none_left(bed):
    """Programs that have just ended hold nothing of the devices."""
    for machine in bed.machines[:2]:
        machine.until('! rdma resource show mr dev rxe0 | grep "pid "')
        left = resources(machine)
        want(not left, 'left on %s:\n%s' % (machine.name, left))


# --- There and back ---------------------------------------------------------

# Counts packets on the wire, and those of the RDMA device, each time until
# 256 KiB have gone there.  A test of both numbers, n and by_device, has to
# become true, and then to stay so with what follows.
WATCH = """
count() {
    local a b
    read a <$1 && read b <$2 && eval "$3=$((a + b))"
}
look() {
    count /sys/class/infiniband/rxe0/ports/1/hw_counters/{sent,rcvd}_pkts $1
    count /sys/class/net/eth0/statistics/{tx,rx}_packets $2
}
move() {
    local start now i
    count /sys/class/net/eth0/statistics/{tx,rx}_bytes start
    for i in {1..600}; do
        count /sys/class/net/eth0/statistics/{tx,rx}_bytes now
        [ $((now - start)) -lt 262144 ] || return 0
        sleep 0.05
    done
    echo "nothing moves"
    exit 1
}
good=0
for i in {1..20}; do
    [ $good -gt 0 ] || look device_0 wire_0
    move
    look device_1 wire_1
    n=$((wire_1 - wire_0)) by_device=$((device_1 - device_0))
    echo "$n packets, $by_device by the device"
    if [ %s ]; then
        good=$((good + 1))
        [ $good -lt 2 ] || exit 0
    elif [ $good -gt 0 ]; then
        break
    fi
done
exit 1
"""

# The agents, too, have something to say to each other now and then, and some
# hundred packets that the device has counted may not be on the wire yet.
TESTS = {'hca': '$by_device -gt $((n * 3 / 4))', 'tcp': '$by_device = 0'}


def wait_path(machine, peer, path, n_pairs, timeout=60):
    """Until so many pairs with port 'peer' have this path, or this kind of
    path hca, says the switch.  On these slow machines a program can miss the
    time limit for a direct stream, so path tcp may be relayed."""
    words = path + '.* since' if path in TESTS else 'hca since.*(%s)' % path
    machine.until(on_host(
        'test $(ovs-appctl pvrdma/show | grep -c "(%s)  %s") = %d'
        % (peer, words, n_pairs)), timeout)


def go_by(bed, path, n_pairs):
    """Pairs of m1p1 and m2p1 that are in use come to 'path': the switch says
    so, and packets are the devices' if, and only if, it is hca."""
    for machine, peer in zip(bed.machines, ('m2p1', 'm1p1')):
        wait_path(machine, peer, path, n_pairs)
    for running in [machine.start(WATCH % TESTS[path], 300)
                    for machine in bed.machines[:2]]:
        running.wait(300)


@case('back', 'QPs in use go from hca to tcp and back, exact', 2)
def test_back(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    bursts = 'env PVRDMA_PEER_BURSTS=yes '
    pairs = [(Remote(bed, first, 'm1p1', under=bursts),
              Remote(bed, second, 'm2p1', under=bursts)) for _ in range(2)]
    (a, b), (c, d) = pairs
    (qa, qb), (qc, qd) = connect(a, b), connect(c, d)
    talk(a, qa, b, qb, 20)
    mixes = Mix(a, qa, b, qb, seconds=600), Mix(d, qd, c, qc, seconds=600)
    go_by(bed, 'hca', 2)
    second.run(on_host('ovs-vsctl del-port uplink0'))
    go_by(bed, 'tcp', 2)
    add_uplink(second)
    wait_path(second, 'm1p1', 'offload', 2)
    go_by(bed, 'hca', 2)
    second.run(on_host('ovs-vsctl set Interface m2p1 '
                       'other_config:pvrdma-path=tcp'))
    go_by(bed, 'tcp', 2)
    for mix in mixes:
        mix.stop()
    second.run(on_host('ovs-vsctl clear Interface m2p1 other_config'))
    with contextlib.redirect_stdout(None):
        for mix in mixes:
            mix.end_exact()
    talk(a, qa, b, qb, 20)
    for each in a, b, c, d:
        each.kill()
    want_none_left(bed)


# --- The cable ---------------------------------------------------------------

@case('cable', 'a cable is pulled under traffic: for a second, for good', 2,
      warns=LINK_CUT)
def test_cable(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    pairs = [(Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1'))
             for _ in range(2)]
    mixes = []
    for a, b in pairs:
        qa, qb = connect(a, b)
        talk(a, qa, b, qb, 20)
        mixes.append(Mix(a, qa, b, qb, seconds=600))
    go_by(bed, 'hca', 2)
    second.set_link(False)
    time.sleep(1)
    second.set_link(True)
    go_by(bed, 'hca', 2)
    with contextlib.redirect_stdout(None):
        mixes[0].stop()
        mixes[0].end_exact()
        # Beyond the retry budget: the other pair fails, and says so.
        second.set_link(False)
        try:
            mixes[1].end_failed()
        finally:
            second.set_link(True)
    for pair in pairs:
        for each in pair:
            each.kill()
    want_none_left(bed)


# --- Ids --------------------------------------------------------------------

def renew_ports(machine):
    """Makes both ports anew: the first QPs and keys of both have the same
    numbers."""
    ports = machine.name + 'p1', machine.name + 'p2'
    machine.run(on_host('ovs-vsctl ' + ' -- '.join(
        'del-port ' + port for port in ports)))
    machine.until(on_host('! ovs-appctl pvrdma/show | grep -E "^port (%s)\\b"'
                          % '|'.join(ports)))
    machine.run(on_host('ovs-vsctl ' + ' -- '.join(
        'add-port dvs0 %s -- set Interface %s type=pvrdma '
        'options:hca=trusted' % (port, port) for port in ports)))


def set_ids(machine, mode):
    """Gives both ports of 'machine' this mode."""
    ports = machine.name + 'p1', machine.name + 'p2'
    machine.run(on_host('ovs-vsctl ' + ' -- '.join(
        'set Interface %s options:ids=%s' % (port, mode) for port in ports)))
    for port in ports:
        machine.until(on_host('ovs-vsctl get Interface %s status:ids | '
                              'grep %s' % (port, mode)))


def want_shown(machine, port):
    """Operators see which number the port's QP has on the device, also in the
    cluster's database."""
    text = machine.run(on_host('ovs-appctl pvrdma/ids ' + port))
    shown = re.findall(r'qp 0x(\w+) is 0x(\w+) on rxe0', text)
    want(len(shown) == 1, 'not one QP on the device:\n' + text)
    rows = ['%d,%d' % tuple(int(word, 16) for word in shown[0])]
    find = ('pvrdma-ctl -f csv --no-heading --columns=virtual_id,physical_id '
            'find Translation port=%s' % port)
    machine.until(on_host('test "$(%s)" = "%s"' % (find, rows[0])))


def use_new_key(a, b):
    """In mode translated a peer knows the key of a new region at once: it does
    not need its agent, which is stopped, to use it."""
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 20)
    signal = 'kill -%s $(cat /run/pv/ovs-pvrdmad.pid)'
    mix = Mix(a, qa, b, qb, seconds=1,
              before=lambda: a.machine.run(signal % 'STOP'))
    try:
        mix.end_exact()
    finally:
        a.machine.run(signal % 'CONT')


@case('ids', 'in each mode of ids two ports talk at once', 2, before='native')
def test_ids(bed):
    """It precedes restarts of agents, after which a new port's QP numbers
    begin at random."""
    prepare(bed)
    first, second = bed.machines[:2]
    prove(first, second)
    for machine in first, second:
        renew_ports(machine)
    for mode in 'translated', 'native', 'namespace':    # The last as it was.
        for machine in first, second:
            set_ids(machine, mode)
        x, y = Remote(bed, first, 'm1p1'), Remote(bed, first, 'm1p2')
        a, b = Remote(bed, second, 'm2p1'), Remote(bed, second, 'm2p2')
        with contextlib.redirect_stdout(None):
            talk_alike(((a, x), (b, y)), mode != 'native')
        for port in 'm1p1', 'm1p2':
            want_shown(first, port)
        if mode == 'translated':
            with contextlib.redirect_stdout(None):
                use_new_key(a, x)
        for each in a, b, x, y:
            each.kill()
    want_none_left(bed)


# --- Pinned memory ----------------------------------------------------------

QP_SIZE = 8 << 20               # What verbs-peer registers for each.
MAX_PINNED = 12 << 20           # Room for one, not for two.


def registered(machine):
    """How much user programs have registered with the device."""
    regions = json.loads(machine.run('rdma -j resource show mr dev rxe0'))
    return sum(region['mrlen'] for region in regions if 'pid' in region)


def want_pinned(machine, least):
    n = registered(machine)
    want(least <= n <= MAX_PINNED, '%s: %d bytes are registered'
         % (machine.name, n))


@case('max-pinned', 'a port has no more memory on a device than it may', 2)
def test_max_pinned(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    second.run(on_host('ovs-vsctl set Interface m2p1 options:max-pinned=%d'
                       % MAX_PINNED))
    a, b = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1')
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 20)
    wait_path(second, 'm1p1', 'hca', 1)
    want_pinned(second, QP_SIZE)
    # Another program's does not fit, and takes the transport.
    c, d = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1')
    qc, qd = connect(c, d)
    talk(c, qc, d, qd, 20)
    wait_path(second, 'm1p1', 'transport', 1)
    wait_path(second, 'm1p1', 'offload', 1)
    want_in('max-pinned', trace(second, 'm2p1', 'm1p1', first))
    want_pinned(second, QP_SIZE)
    # Who ends makes room.
    a.kill()
    b.kill()
    wait_path(second, 'm1p1', 'offload', 0)
    qc, qd = connect(c, d)
    talk(c, qc, d, qd, 20)
    wait_path(second, 'm1p1', 'offload', 1)
    want_pinned(second, QP_SIZE)
    c.kill()
    d.kill()
    second.run(on_host('ovs-vsctl remove Interface m2p1 options max-pinned'))
    want_none_left(bed)
