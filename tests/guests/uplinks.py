# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of uplinks that change or fail, on booted machines: how soon that is
noticed, and what takes over."""
import contextlib
import datetime
import re

import cases
from cases import LINK_CUT, case, on_host, want
from commands import wait_for
from changes import (QP_SIZE, Mix, Remote, connect, prepare, talk, wait_path,
                     want_none_left)
from verbs_peer import Stream

# Five times the promise, a second: emulated machines are slow.
WITHIN_S = 5

# Behind each event of the device, as ibv_asyncwatch prints it: what makes it,
# and what the agent's history then has.
EVENTS = (
    ('GID_CHANGE', 'ip addr add 10.7.0.1/24 dev eth0', 'up'),
    ('PORT_ERR', 'ip link set eth0 down', 'down: port 1 of rxe0 is DOWN'),
    ('PORT_ACTIVE', 'ip link set eth0 up', 'up'),
    ('GID_CHANGE', 'ip addr del 10.7.0.1/24 dev eth0',
     'down: port 1 of rxe0 has no GID'),
)


def history(machine):
    """The agent's: pairs of a time, in seconds, and what happened."""
    for line in machine.run(on_host(
            'ovs-appctl pvrdma/history')).splitlines():
        when, text = line.split(' ', 1)
        yield datetime.datetime.strptime(
            when, '%Y-%m-%dT%H:%M:%S.%f%z').timestamp(), text


def events(machine):
    """The device's, in the same way."""
    for line in machine.run('cat /run/events').splitlines():
        when, text = line.split(' ', 1)
        yield float(when), text


def first_time(told, machine, words, since):
    """When 'told' first has 'words' after the time 'since'."""
    return wait_for(words, lambda: [when for when, text in told(machine)
                                    if when >= since and words in text])[0]


@case('events', 'what a device tells its programs the switch notices, too', 2,
      warns=LINK_CUT)
def test_events(bed):
    prepare(bed)
    second = bed.machines[1]
    index = len(re.findall(r'[1-9a-f]', second.run(
        'cd /sys/class/infiniband/rxe0/ports/1/gids; for i in {0..9}; do '
        'grep -q "[1-9a-f]" $i && echo 1; done; true')))
    second.run(on_host('ovs-vsctl set Interface uplink0 options:gid-index=%d'
                       % index))
    second.start('stdbuf -oL ibv_asyncwatch -d rxe0 | while read -r line; do '
                 'echo "$EPOCHREALTIME $line"; done >/run/events', 3600)
    second.until('grep FD /run/events')
    first_time(history, second, 'uplink0 down', 0)
    for event, command, words in EVENTS:
        since = float(second.run('echo $EPOCHREALTIME; ' + command))
        told = first_time(events, second, event, since)
        noticed = first_time(history, second, 'uplink0 ' + words, since)
        print('     %s: noticed after %d ms'
              % (event, (noticed - told) * 1000))
        want(noticed - told < WITHIN_S, 'too late')
    # The device could not be removed before.
    second.run('pkill -x ibv_asyncwatch')
    second.run(on_host('ovs-vsctl remove Interface uplink0 options '
                       'gid-index'))
    prepare(bed)


# --- Several uplinks --------------------------------------------------------

def wait_carried(machine, device, other):
    """Until the pair with m1p1 is on 'device' alone.  That takes longer each
    time, and agents get little of a processor that is busy with traffic."""
    machine.until('rdma resource show qp link %s | grep verbs-peer' % device,
                  180)
    wait_path(machine, 'm1p1', 'offload', 1, 180)
    machine.until('! rdma resource show qp link %s | grep verbs-peer' % other)


@case('standby', 'QPs in use follow the active uplink, exact', 2)
def test_standby(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    # A device of its own, by the same wire.
    second.run('modprobe macvlan && sysctl -qw net.ipv4.conf.all.arp_ignore=1 '
               'net.ipv4.conf.all.rp_filter=0 && ip link add link eth0 name '
               'mv0 type macvlan mode bridge && ip addr add %s0/24 dev mv0 && '
               'ip link set mv0 up && rdma link add rxe1 type rxe netdev mv0'
               % second.address)
    a, b = Remote(bed, first, 'm1p1', 20), Remote(bed, second, 'm2p1', 20)
    qa, qb = connect(a, b)
    mix = Mix(a, qa, b, qb, seconds=600)
    wait_path(second, 'm1p1', 'hca', 1)
    second.run(on_host(
        'ovs-vsctl --timeout=30 add-port dvs0 uplink1 -- set Interface '
        'uplink1 type=hca options:device=rxe1 options:priority=1'))
    wait_carried(second, 'rxe1', 'rxe0')
    pinned = second.until(on_host('ovs-vsctl get Interface uplink1 '
                                  'status:pinned | grep "[1-9]"')).strip()
    want(QP_SIZE <= int(pinned.strip('"')) < 2 * QP_SIZE,
         'status:pinned is ' + pinned)
    mix.stop()
    with contextlib.redirect_stdout(None):
        mix.end_exact()
    # The active one's link fails, and comes back; then its device goes.  No
    # atomic operations: one whose result is lost costs the queue pair.
    stream = Stream(a, qa, b, qb, seconds=90)
    second.run('ip link set mv0 down')
    wait_carried(second, 'rxe0', 'rxe1')
    second.run('ip link set mv0 up')
    wait_carried(second, 'rxe1', 'rxe0')
    second.run('rdma link delete rxe1')
    wait_carried(second, 'rxe0', 'rxe1')
    stream.end_exact()
    talk(a, qa, b, qb, 20)
    a.kill()
    b.kill()
    second.run(on_host('ovs-vsctl del-port uplink1') + ' && ip link del mv0')
    want_none_left(bed)


@case('bridged', 'the layout of the howto for a NIC in a bridge', 2,
      warns=LINK_CUT)
def test_bridged(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    move = 'ip addr del {0}/24 dev %s && ip addr add {0}/24 dev %s'.format(
        second.address)
    second.run(on_host('ovs-vsctl add-br br0 -- add-port br0 eth0 && '
                       'ip link set br0 up && ' + move % ('eth0', 'br0')))
    try:
        second.until(on_host('ovs-appctl pvrdma/show | '
                             'grep "eth0 is in an Open vSwitch bridge"'))
        for machine in first, second:
            machine.run(on_host(
                'modprobe 8021q && ip link add link eth0 name eth0.40 up type '
                'vlan id 40 && ip address add 192.0.2.%d/24 dev eth0.40 && '
                'ovs-vsctl set Interface uplink0 options:address=192.0.2.0/24'
                % machine.number))
        prepare(bed)
        cases.talk(bed, 'm1p1', 'm2p1', 'hca', 20)
    finally:
        second.run(on_host(move % ('br0', 'eth0') + '; ovs-vsctl del-br br0'))
        for machine in first, second:
            machine.run(on_host('ip link del eth0.40; '
                                'ovs-vsctl del-port uplink0'))
    prepare(bed)


@case('dropped', 'offloaded QPs stay off a fabric that drops RoCE', 2)
def test_dropped(bed):
    def n_joins():
        return sum('to hca' in text or ': hca,' in text
                   for when, text in history(first) if when > since)

    prepare(bed)
    first, second = bed.machines[:2]
    policy = 'ip xfrm policy %s dir in src 0.0.0.0/0 proto udp dport 4791'
    a, b = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1')
    qa, qb = connect(a, b)
    wait_path(first, 'm2p1', 'offload', 1)
    since = float(first.run('echo $EPOCHREALTIME'))
    second.run('modprobe xfrm_user && %s action block' % (policy % 'add'))
    try:
        talk(a, qa, b, qb, 20)
        first.until(on_host('pvrdma-ctl doctor | grep "probe did not arrive"'))
        qc, qd = connect(a, b)
        for _ in range(5):
            talk(a, qc, b, qd, 20)
            first.run('sleep 1')
        want(not n_joins(), 'a pair has joined the uplinks')
    finally:
        second.run(policy % 'delete')
    wait_path(first, 'm2p1', 'offload', 2, 120)
    talk(a, qa, b, qb, 20)
    a.kill()
    b.kill()
    want_none_left(bed)
