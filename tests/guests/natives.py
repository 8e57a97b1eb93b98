# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests with a machine that knows nothing of us: plain verbs on rdma_rxe."""
from cases import (add_uplink, case, make_rxe, on_host, packets, resources,
                   start_host, talk, wait_verdict, want, want_in)
from commands import scaled

# What m1p3 is called, on the wire too: an address of m1's Ethernet device.
NATIVE_IP = '10.2.0.101'


def add_native_port(bed):
    """Gives m1 a port in native mode, and makes m3 a native endpoint."""
    first, third = bed.machines[0], bed.machines[-1]
    make_rxe(third)
    first.run('ip addr add %s/24 dev eth0' % NATIVE_IP)
    first.run(on_host(
        'ovs-vsctl add-port dvs0 m1p3 -- set Interface m1p3 '
        'type=pvrdma options:ip=%s options:ids=native options:hca=trusted '
        '&& pvrdma-ctl native-add dvs0 %s "plain verbs"'
        % (NATIVE_IP, third.address)))
    first.until(on_host('ovs-appctl pvrdma/trace m1p3 ::ffff:%s | grep -F '
                        '"verdict: hca"' % third.address))


def with_native(bed, words, port, ours_first, pattern, modes=('', '')):
    """Runs a program of m3, and the same of port m1p3 of m1, which serves if
    'ours_first'; 'modes' are further words for server and client.  Returns
    what both print."""
    first, third = bed.machines[0], bed.machines[-1]
    ends = [(first, on_host('pvrdma-run --port m1p3 -- ' + words)),
            (third, words)]
    if not ours_first:
        ends.reverse()
    (at, server_words), (other, client_words) = ends
    before = packets(first)
    server = at.start(server_words + modes[0])
    at.until('ss -Hltn "sport = :%d" | grep .' % port)
    text = other.run('%s%s %s' % (client_words, modes[1], at.address))
    text += server.wait(60)
    want(packets(first) > before, words + ': not by the device')
    want_in(pattern, text)
    return text


def check_data(bed, gid_index):
    """Each end writes, reads and adds, and checks what the other one did."""
    words = '%s/tests/native-peer -p 18640 -g %d' % (bed.build, gid_index)
    for ours_first in (True, False):
        text = with_native(bed, words, 18640, ours_first, 'data: ok')
        want(text.count('data: ok') == 2, 'not checked:\n' + text)


# As PROGRAMS.  Both ends have to name one number of READs and atomics, or
# each asks the other for what its own device has.
NATIVE_PROGRAMS = ('ib_write_bw -s 65536 -n 20',
                   'ib_read_bw -s 65536 -n 20 -o 4', 'ib_send_lat -s 64 -n 50',
                   'ib_atomic_lat -n 50 -o 1')


@case('native', 'a port talks to unmodified programs on plain rxe', 3,
      after='uplinks')
def test_native(bed):
    add_native_port(bed)
    for ours_first in (True, False):
        text = with_native(bed, 'ibv_rc_pingpong -g 1 -n 100 -c', 18515,
                           ours_first, '100 iters')
        want(text.count('100 iters') == 2, 'no round trips:\n' + text)
        for number, program in enumerate(NATIVE_PROGRAMS):
            port = 18620 + 2 * number + ours_first
            with_native(bed, '%s -F -x 1 -p %d' % (program, port), port,
                        ours_first, '#iterations')
    check_data(bed, 1)
    left = resources(bed.machines[0])
    want(not left, 'left on m1:\n' + left)


@case('native-ud', 'datagrams go to plain rxe and come from there', 3,
      after='native')
def test_native_ud(bed):
    for ours_first in (True, False):
        text = with_native(bed, 'ibv_ud_pingpong -g 1 -n 100 -c', 18515,
                           ours_first, '100 iters')
        want(text.count('100 iters') == 2, 'no round trips:\n' + text)
        port = 18630 + ours_first
        with_native(bed, 'ib_send_lat -c UD -s 64 -n 50 -F -x 1 -p %d' % port,
                    port, ours_first, '#iterations')
    left = resources(bed.machines[0])
    want(not left, 'left on m1:\n' + left)


# What one end does wrong: whether ours is the server, which suffers it, and
# what client and server then get.  Where rdma_rxe differs from the
# specification it is as rdma_rxe has it.
FLUSHED = 'Work Request Flushed Error'
MISDEEDS = {
    'bad-key': (True, 'remote access error', FLUSHED),
    'past-end': (True, 'remote access error', FLUSHED),
    'no-right': (True, 'remote invalid request error', FLUSHED),
    'too-long': (True, 'remote operation error', 'local QP operation error'),
    'no-receive': (True, 'RNR retry counter exceeded', 'nothing'),
    'garbage': (True, 'sent', 'nothing'),
    'datagrams': (True, 'sent', 'success'),
    'reset': (False, 'transport retry counter exceeded', None),
    'destroy': (False, 'transport retry counter exceeded', None),
}


def suffer(bed, *modes):
    """A native peer does this to a QP of ours.  Another one then exchanges
    data with it, and nothing has got where it must not."""
    for mode in modes:
        ours_first, client, server = MISDEEDS[mode]
        text = with_native(bed, '%s/tests/native-peer -p 18641 -g 1 -m %s' % (
            bed.build, mode), 18641, ours_first, '%s: %s\n' % (mode, client))
        if server:
            want_in('%s: %s\n' % (mode, server), text)
        want(text.count('data: ok') == 2, 'not checked:\n' + text)


@case('native-worse', 'native peers that do all kinds of wrong', 3,
      after='native')
def test_native_worse(bed):
    suffer(bed, *[mode for mode in MISDEEDS
                  if mode not in ('bad-key', 'reset')])


@case('native-bad', 'native peers that write elsewhere, or reset', 3,
      after='native')
def test_native_bad(bed):
    first, third = bed.machines[0], bed.machines[-1]
    suffer(bed, 'bad-key', 'reset')
    words = '%s/tests/native-peer -p 18641 -g 1 -m ' % bed.build
    # Without its GID on the device the port is refused, and says so.
    first.run('ip addr del %s/24 dev eth0' % NATIVE_IP)
    first.until(on_host('ovs-appctl pvrdma/trace m1p3 ::ffff:%s | grep -F '
                        '"no GID of m1p3 is on rxe0"' % third.address))
    server = third.start(words + 'data', 20)
    third.until('ss -Hltn "sport = :18641" | grep .')
    text = first.run(on_host('pvrdma-run --port m1p3 -- %s %s || true' % (
        words + 'data', third.address)))
    want_in('RTR: Cannot assign requested address', text)
    server.done.wait(scaled(30))


@case('native-vlan', "a port's tag is on the wire to a native endpoint", 3,
      after='native')
def test_native_vlan(bed):
    first, third = bed.machines[0], bed.machines[-1]
    for machine in first, third:
        machine.run('modprobe 8021q && ip link add link eth0 name eth0.10 '
                    'type vlan id 10 && ip link set eth0.10 up && '
                    'ip addr add 10.9.0.%d/24 dev eth0.10' % machine.number)
    first.run(on_host(
        'ovs-vsctl set Port m1p3 tag=10 -- set Interface m1p3 '
        'options:ip=10.9.0.1 && pvrdma-ctl native-add dvs0 10.9.0.%d 10'
        % third.number))
    first.until(on_host('ovs-appctl pvrdma/trace m1p3 ::ffff:10.9.0.%d | '
                        'grep -F "verdict: hca"' % third.number))
    index = int(third.until(
        'cd /sys/class/infiniband/rxe0/ports/1/gids && '
        'grep -l ffff:0a09:000%d *' % third.number))
    counter = 'cat /sys/class/net/eth0.10/statistics/rx_packets'
    before = int(third.run(counter))
    server = third.start('ibv_rc_pingpong -g %d -n 100 -c' % index)
    third.until('ss -Hltn "sport = :18515" | grep .')
    text = first.run(on_host('pvrdma-run --port m1p3 -- ibv_rc_pingpong -g 1 '
                             '-n 100 -c ' + third.address)) + server.wait(60)
    want(text.count('100 iters') == 2, 'no round trips:\n' + text)
    want(int(third.run(counter)) >= before + 100, 'no frames of VLAN 10')


@case('third', 'a host is reached by tcp until it has an uplink', 3,
      after='uplinks')
def test_third(bed):
    """While a device of its own talks to a native port, see above."""
    first, third = bed.machines[0], bed.machines[-1]
    start_host(bed, third)
    wait_verdict(first, 'm1p1', 'm3p1', third, 'tcp')
    talk(bed, 'm1p1', 'm3p1', 'tcp')
    add_uplink(third)
    wait_verdict(first, 'm1p1', 'm3p1', third, 'hca')
    wait_verdict(third, 'm3p1', 'm1p1', first, 'hca')
    talk(bed, 'm1p1', 'm3p1', 'hca')
