# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""rdma_cm between a port of m1 and the kernel's rdma_cm on m3.

Where the kernel has an answer, the events of the port are compared with those
of the same program on m1's plain device.
"""
import contextlib
import itertools
import re
import secrets

import trust_table
from cases import (LINK_CUT, TERMINATED, case, on_host, packets, resources,
                   want, want_in)
from commands import scaled
from machines import Failure, rping
from runner import BENCHMARK

IP = '10.2.0.104'           # Of port m1p4, on m1's Ethernet device.
NEIGHBOUR_IP = '10.2.0.105'  # Of port m1p5, which is not in native mode.
STRANGER_IP = '10.2.0.203'  # Of m3, and not admitted.
NOBODY_IP = '10.2.0.77'     # Admitted, but no machine has it.

# Each listener has a port number of its own, also over runs with --attach.
numbers = itertools.count(7300 + secrets.randbelow(20000))


def on_port(words, port='m1p4'):
    return on_host('exec pvrdma-run --port %s -- %s' % (port, words))


def peer(bed, *words):
    return ' '.join([bed.build + '/tests/cm-peer', *map(str, words)])


class Background:
    """A command whose output can be watched while it runs."""

    def __init__(self, machine, command, timeout=200):
        self.machine = machine
        self.log = '/tmp/cm-%s.log' % secrets.token_hex(4)
        self.running = machine.start(
            'echo $$ >%s.pid; exec >%s 2>&1; %s'
            % (self.log, self.log, command), timeout)

    def expect(self, words):
        self.machine.until('grep -F "%s" %s || { cat %s; false; }'
                           % (words, self.log, self.log))

    def expect_more_echoes(self):
        count = 'grep -c "echo ok" ' + self.log
        before = int(self.machine.run(count))
        self.machine.until('test $(%s) -ge %d' % (count, before + 2))

    def kill(self):
        """Ends the command, unless it has ended by itself."""
        if not self.running.done.is_set():
            self.machine.run('kill -9 $(cat %s.pid) || true' % self.log)

    def text(self):
        """Waits for the end, and returns the output."""
        self.running.done.wait(scaled(200))
        text = self.machine.run('cat ' + self.log)
        want(self.running.status == 0, 'it failed:\n' + text)
        return text


def listen(machine, command):
    server = Background(machine, command)
    server.expect('listening')
    return server


def wait_listener(machine, address, number):
    machine.until('rdma resource show cm_id | grep LISTEN | grep -F %s:%d'
                  % (address, number))


def wait_admitted(first, address):
    first.until(on_host('ovs-appctl pvrdma/trace m1p4 ::ffff:%s | grep -F '
                        '"verdict: hca"' % address))


def want_nothing_left(first):
    first.until('! rdma resource show cm_id | grep "pid " && '
                '! grep -s "(ovs-pvrdma-cm) [^Z]" /proc/[0-9]*/stat | grep .')
    left = resources(first)
    want(not left, 'left on m1:\n' + left)


def want_last(text, line):
    want(text.splitlines()[-1] == line, 'not "%s" at the end of:\n%s'
         % (line, text))


def add_ports(bed):
    first, third = bed.machines[0], bed.machines[-1]
    first.run('modprobe rdma_ucm && ip addr replace %s/24 dev eth0' % IP)
    third.run('ip addr replace %s/24 dev eth0' % STRANGER_IP)
    first.run(on_host(
        'ovs-vsctl --may-exist add-port dvs0 m1p4 -- set '
        'Interface m1p4 type=pvrdma options:ip=%s options:ids=native '
        'options:hca=trusted -- --may-exist add-port dvs0 m1p5 -- set '
        'Interface m1p5 type=pvrdma options:ip=%s' % (IP, NEIGHBOUR_IP)))
    wait_admitted(first, third.address)


def connect_twice(bed, machine, client, server_machine, number):
    """Runs a 'client' whose server listens anew for its second connection,
    and holds that connection until then.  Returns the client's output."""
    gate = '/tmp/gate-%d' % number
    running = Background(machine, 'export CONNECT_GATE=%s '
                         'LD_PRELOAD=%s/tests/connect-gate.so; %s'
                         % (gate, bed.build, client))
    running.expect('at the gate')
    wait_listener(server_machine, '', number)
    machine.run('touch ' + gate)
    return running.text()


def finish(running):
    try:
        return running.wait(120)
    except Failure:
        if running.status and rping.succeeded(running.status, running.output):
            return running.output
        raise


def both_ways(bed, server_words, client_words, pattern, fixed_number=None,
              twice=False):
    """Runs a program's server on m3 and then on the port, and its client on
    the other.  The words have places for an address and a port number."""
    first, third = bed.machines[0], bed.machines[-1]
    for at, address, other in ((third, third.address, first),
                               (first, IP, third)):
        number = fixed_number or next(numbers)
        server, client = (
            (on_port if machine is first else str)(
                words.format(address=address, number=number))
            for machine, words in ((at, server_words), (other, client_words)))
        before = packets(first)
        running = at.start(server)
        wait_listener(at, '', number)
        text = (connect_twice(bed, other, client, at, number) if twice
                else finish(other.start(client))) + finish(running)
        want_in(pattern, text)
        want('mismatch' not in text, text)
        want(packets(first) >= before + 20, client + ': not by the device')


@case('cm', 'rping and ib_write_bw -R to plain rxe and from it', 3,
      after='native')
def test_cm(bed):
    add_ports(bed)
    both_ways(bed, 'rping -s -a {address} -p {number} -C 10 -S 9000 -V',
              'rping -c -a {address} -p {number} -C 10 -S 9000 -V -d',
              'ESTABLISHED')
    words = 'ib_write_bw -R -F -s 65536 -n 20 -p {number}'
    both_ways(bed, words, words + ' {address}', '#iterations', twice=True)
    want_nothing_left(bed.machines[0])


@case('cm-events', "a port gets the kernel's events from plain rxe", 3,
      after='cm')
def test_cm_events(bed):
    first, third = bed.machines[0], bed.machines[-1]
    for mode, line in (('accept', 'ESTABLISHED 0 data 196 "welcome"'),
                       ('reject', 'REJECTED 28 data 148 "go away"'),
                       (None, 'REJECTED 8 ')):
        number = next(numbers)
        server = mode and listen(third, peer(bed, mode, third.address, number,
                                             2))
        client = peer(bed, 'once', third.address, number)
        kernel, ours = first.run(client), first.run(on_port(client))
        want_in(line, ours)
        want(ours == kernel, 'port:\n%skernel:\n%s' % (ours, kernel))
        if server:
            lines = server.text().splitlines()[1:]
            half = len(lines) // 2
            want(lines[:half] == lines[half:], '\n'.join(lines))

    # The port rejects, with data.
    number = next(numbers)
    server = listen(first, on_port(peer(bed, 'reject', IP, number, 1)))
    want_in('REJECTED 28 data 148 "go away"',
            third.run(peer(bed, 'once', IP, number)))
    want_in('CONNECT_REQUEST 0 data 56 "hello" reads 2/1', server.text())


@case('cm-admit', 'a listener hears ports and admitted endpoints only', 3,
      after='cm')
def test_cm_admit(bed):
    first, third = bed.machines[0], bed.machines[-1]
    number = next(numbers)
    server = listen(first, on_port(peer(bed, 'accept', '0.0.0.0', number, 2)))
    client = peer(bed, 'once', IP, number)
    want_in('REJECTED 28', third.run('CM_PEER_SOURCE=%s %s'
                                     % (STRANGER_IP, client)))
    want_in('echo ok', third.run(client))
    want_in('echo ok', first.run(on_port(client, 'm1p5')))
    want(server.text().count('CONNECT_REQUEST') == 2, server.text())

    number = next(numbers)
    server = listen(third, peer(bed, 'accept', '0.0.0.0', number, 1))
    for port, address, errno in (('m1p4', STRANGER_IP, 113),
                                 ('m1p5', third.address, 95)):
        want_last(first.run(on_port(peer(bed, 'once', address, number), port)),
                  'UNREACHABLE -%d' % errno)

    # A request in the name of another's QP would end that one's connection.
    held = Background(first, peer(bed, 'hold', third.address, number))
    held.expect('echo ok')
    qpn = re.search(r'lqpn (\d+)', first.run(
        'rdma resource show qp | grep cm-peer'))[1]
    want_last(first.run(on_port(peer(bed, 'foreign', third.address, number,
                                     qpn))), 'UNREACHABLE -6')
    held.expect_more_echoes()
    held.kill()
    want(server.text().count('CONNECT_REQUEST') == 1, server.text())

    history = first.run(on_host('ovs-appctl pvrdma/history'))
    for way in 'from', 'to':
        want_in('m1p4: refused rdma_cm %s ::ffff:%s: no port has gid'
                % (way, STRANGER_IP), history)
    want_nothing_left(first)


def check_hidden_device(bed, ours, theirs):
    """As under pvrdma-sandbox --hide-host-devices.  Only the host's device has
    the address 'ours', and reaches 'theirs'."""
    first = bed.machines[0]
    number = next(numbers)

    def hidden(*words):
        return on_port('env PVRDMA_HOST_DEVICES=no ' + peer(bed, *words),
                       'm1p5')

    want_in('no port has this address',
            first.run(hidden('once', theirs, number)))
    want_in('Cannot assign requested address',
            first.run('(%s) || true' % hidden('accept', ours, number, 1)))
    server = listen(first, hidden('accept', '0.0.0.0', number, 1))
    first.run('! rdma resource show cm_id | grep cm-peer')
    server.kill()


@case('cm-host', "a program keeps the host's device beside its port", 3,
      after='cm')
def test_cm_host(bed):
    """The ports have no address in 10.3.0.0/24."""
    first, third = bed.machines[0], bed.machines[-1]
    ours, theirs = '10.3.0.1', '10.3.0.3'
    for machine in first, third:
        machine.run('ip addr replace 10.3.0.%d/24 dev eth0' % machine.number)

    number = next(numbers)
    server = listen(first, on_port(peer(bed, 'accept', '0.0.0.0', number, 2)))
    listeners = first.run('rdma resource show cm_id | grep "LISTEN.*cm-peer"')
    found = re.findall(r'src-addr (\S+)', listeners)
    want('%s:%d' % (ours, number) in found
         and not any(one.startswith(('0.', '10.2.0.')) for one in found),
         listeners)
    trust_table.check_status(trust_table.parse_status(first.run(
        'cat $(grep -ls "^Name:.ovs-pvrdma-cm" /proc/[0-9]*/status)')))
    for address in ours, IP:
        want_in('echo ok', third.run(peer(bed, 'once', address, number)))
    server.text()

    # m1p5 is not in native mode, so only the host's device can do these.
    server = listen(third, peer(bed, 'accept', '0.0.0.0', number, 2))
    want_in('echo ok', first.run(on_port(peer(bed, 'once', theirs, number),
                                         'm1p5')))
    want_in('echo ok', first.run(on_port('env CM_PEER_SOURCE=%s %s' % (
        first.address, peer(bed, 'once', third.address, number)), 'm1p5')))
    server.text()
    want_in('Cannot assign requested address', first.run(
        '(%s) || true' % on_port(peer(bed, 'accept', IP, number, 1), 'm1p5')))
    check_hidden_device(bed, ours, theirs)
    for machine in first, third:
        machine.run('ip addr del 10.3.0.%d/24 dev eth0' % machine.number)
    want_nothing_left(first)


def hold(bed):
    """Returns a server on m3 and the port's client that keeps talking to
    it."""
    first, third = bed.machines[0], bed.machines[-1]
    number = next(numbers)
    server = listen(third, 'exec ' + peer(bed, 'accept', third.address, number,
                                          1))
    client = Background(first, on_port(peer(bed, 'hold', third.address,
                                            number)))
    client.expect('echo ok')
    return server, client


def restart_agent(bed, first, signal, meanwhile=None):
    first.run('pid=$(cat /run/pv/ovs-pvrdmad.pid) && kill -%s $pid && '
              'while grep -qs ") [^Z]" /proc/$pid/stat; do sleep 0.1; done'
              % signal)
    if meanwhile:
        meanwhile()
    first.run(on_host(
        '%s/vswitchd-plugin/ovs-pvrdmad unix:/run/pv/db.sock --detach '
        '--pidfile --overwrite-pidfile --log-file -vconsole:off >/dev/null '
        '2>&1' % bed.build))
    wait_admitted(first, bed.machines[-1].address)


@case('cm-ends', 'a connection ends with either program or the device', 3,
      after='cm')
def test_cm_ends(bed):
    first = bed.machines[0]
    server, client = hold(bed)
    server.kill()
    want_last(client.text(), 'DISCONNECTED 0')

    server, client = hold(bed)
    client.kill()
    want_last(server.text(), 'DISCONNECTED 0')

    # The removal waits for all that have the device open, the bridge too.
    number = next(numbers)
    listener = listen(first, on_port(peer(bed, 'reject', IP, number, 1)))
    server, client = hold(bed)
    first.run('rdma link delete rxe0')
    want_last(client.text(), 'DEVICE_REMOVAL 0')
    server.kill()
    first.run('rdma link add rxe0 type rxe netdev eth0')
    wait_listener(first, IP, number)
    want_in('"go away"', bed.machines[-1].run(peer(bed, 'once', IP, number)))
    listener.text()
    want_nothing_left(first)


@contextlib.contextmanager
def without_device(machine):
    machine.run('rdma link delete rxe0')
    try:
        yield
    finally:
        machine.run('rdma link add rxe0 type rxe netdev eth0')


def kernel_and_port(bed, address):
    """Returns the events of a request to 'address' by m1's plain device, and
    those of one by the port."""
    client = peer(bed, 'once', address, 1999)
    return [running.wait(200) for running in [
        bed.machines[0].start(command, 200)
        for command in (client, on_port(client))]]


@case('cm-worse', 'native-del, a dead uplink, a silent or absent peer', 3,
      after='cm', warns=LINK_CUT)
def test_cm_worse(bed):
    first, third = bed.machines[0], bed.machines[-1]
    server, client = hold(bed)
    first.run(on_host('pvrdma-ctl --end-traffic native-del dvs0 '
                      + third.address))
    for end in client, server:
        want_last(end.text(), 'DISCONNECTED 0')
    first.run(on_host('pvrdma-ctl native-add dvs0 %s && pvrdma-ctl native-add '
                      'dvs0 %s' % (NOBODY_IP, third.address)))
    wait_admitted(first, third.address)

    # A port resolves any address, and reports the kernel's error later.
    kernel, ours = kernel_and_port(bed, NOBODY_IP)
    want_last(kernel, 'ADDR_ERROR -110')
    want_last(ours, 'UNREACHABLE -110')

    # m3 answers ARP, but has no device to answer a request.
    with without_device(third):
        kernel, ours = kernel_and_port(bed, third.address)
    want_last(ours, 'UNREACHABLE -110')
    want(ours == kernel, 'port:\n%skernel:\n%s' % (ours, kernel))

    server, client = hold(bed)
    first.run('ip link set eth0 down')
    try:
        want_last(client.text(), 'DISCONNECTED 0')
        want_last(first.run(on_port(peer(bed, 'once', third.address, 1999))),
                  'UNREACHABLE -100')
    finally:
        # rdma_rxe fails QP 1 for good when it cannot route the DREQ.  Then no
        # request of the host, plain or ours, is sent or times out.
        server.kill()
        with without_device(first):
            first.run('ip link set eth0 up')
    wait_admitted(first, third.address)
    server, client = hold(bed)
    server.kill()
    want_last(client.text(), 'DISCONNECTED 0')
    first.run(on_host('pvrdma-ctl --end-traffic native-del dvs0 ' + NOBODY_IP))
    want_nothing_left(first)


@case('cm-vlan', 'rdma_cm stays on the VLAN of the port', 3, after='cm')
def test_cm_vlan(bed):
    """m3 has one address on VLANs 20 and 21; the port is on 20."""
    first, third = bed.machines[0], bed.machines[-1]
    ours, theirs = '10.20.0.1', '10.20.0.3'
    for machine in first, third:
        machine.run('modprobe 8021q && for v in 20 21; do ip link add link '
                    'eth0 name eth0.$v type vlan id $v && ip link set eth0.$v '
                    'up; done && ip addr add 10.20.0.%d/24 dev eth0.20'
                    % machine.number)
    first.run(on_host('ovs-vsctl set Port m1p4 tag=20 -- set Interface m1p4 '
                      'options:ip=%s && pvrdma-ctl native-add dvs0 %s 20'
                      % (ours, theirs)))
    wait_admitted(first, theirs)
    number = next(numbers)
    server = listen(third, peer(bed, 'accept', '0.0.0.0', number, 1))
    # That address is admitted, but not on this VLAN.
    want_last(first.run(on_port('env CM_PEER_SOURCE=%s %s' % (
        ours, peer(bed, 'once', third.address, number)))), 'UNREACHABLE -113')
    want_in('echo ok', first.run(on_port(peer(bed, 'once', theirs, number))))
    server.text()

    server = listen(first, on_port(peer(bed, 'accept', ours, number, 2)))
    client = peer(bed, 'once', ours, number)
    want_in('echo ok', third.run(client))
    first.run('ip addr add %s/24 dev eth0.21' % ours)
    move = 'ip addr del %s/24 dev eth0.%%d && ip addr add %s/24 dev eth0.%%d' \
        % (theirs, theirs)
    third.run(move % (20, 21) + ' && ip neigh add %s lladdr %s dev eth0.21' % (
        ours, first.run('cat /sys/class/net/eth0/address').strip()))
    first.run('ip route add %s dev eth0.21' % theirs)
    want_in('REJECTED', third.run(client, 200))
    first.run('ip link del eth0.21')
    third.run(move % (21, 20))
    want_in('echo ok', third.run(client))
    want(server.text().count('CONNECT_REQUEST') == 2, server.text())

    first.run(on_host('ovs-vsctl clear Port m1p4 tag && pvrdma-ctl native-del '
                      'dvs0 %s 20' % theirs) + ' && ip link del eth0.20')
    third.run('ip link del eth0.20 && ip link del eth0.21')
    add_ports(bed)


@case('cm-ud', 'udaddy finds a service on plain rxe, and is found', 3,
      after='cm')
def test_cm_ud(bed):
    """The server destroys its QP as soon as its replies have completed."""
    both_ways(bed, 'udaddy -b {address} -C 10', 'udaddy -s {address} -C 10',
              'return status 0', 7174)


@case('cm-restart', 'connections and listeners outlive the agent', 3,
      after='cm', warns=TERMINATED)
def test_cm_restart(bed):
    first, third = bed.machines[0], bed.machines[-1]
    number = next(numbers)
    listener = listen(first, on_port(peer(bed, 'accept', IP, number, 2)))
    server, client = hold(bed)
    for signal in 'TERM', 'KILL':
        restart_agent(bed, first, signal, client.expect_more_echoes)
        want_in('echo ok', third.run(peer(bed, 'once', IP, number)))
        client.expect_more_echoes()
    listener.text()

    # The client hears of an end that came while no agent ran.
    restart_agent(bed, first, 'KILL', server.kill)
    want_last(client.text(), 'DISCONNECTED 0')
    want_nothing_left(first)


@case('cm-speed', 'connections a second to a native listener', 3,
      when=BENCHMARK, after='cm')
def test_cm_speed(bed):
    first, third = bed.machines[0], bed.machines[-1]
    rounds, n = 3, 30
    number = next(numbers)
    server = Background(third, peer(bed, 'accept', third.address, number,
                                    2 * rounds * n), 1200)
    server.expect('listening')
    words = peer(bed, 'rate', third.address, number, n)
    rates = {words: [], on_port(words): []}
    for _ in range(rounds):
        for command, found in rates.items():
            found.append(float(first.run(command, 300).split()[0]))
    server.text()
    for name, found in zip(('plain librdmacm', 'port'), rates.values()):
        print('     %-16s median %.1f of %s' % (
            name, sorted(found)[rounds // 2], found))
