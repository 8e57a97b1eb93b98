# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The tests on booted machines."""
import contextlib
import datetime
import re
import secrets
import shlex

import runner
from machine import BOOT_S
from runner import want

# The time limit of daemons that serve a whole run.
RUN_S = 4 * 3600

# Warnings that some cases provoke, as regular expressions.
NO_DATABASE = 'the cluster database .* is not reached'
NO_POLICY = "has not yet had the switch's policy"
NO_WINDOWS = 'VM of pid .*PVRDMA_RXE_WINDOWS'
TERMINATED = 'terminating with signal 15'
UNREACHABLE = (r'((jsonrpc|reconnect)\|WARN|stream_tcp\|ERR)\|tcp:.*'
               '(timed out|unreachable|No route)')
LINK_CUT = NO_DATABASE + '|' + UNREACHABLE

# Each machine's record for logs.py, by its own clock: "BEGIN END PATTERN".
PROVOKED = '/run/provoked'


@contextlib.contextmanager
def provoking(machines, pattern):
    """Lets the daemons of 'machines' warn of 'pattern' during the block."""
    begun = [machine.run('echo -n $EPOCHREALTIME') for machine in machines]
    try:
        yield
    finally:
        for machine, begin in zip(machines, begun):
            machine.run('echo %s $EPOCHREALTIME %s >>%s'
                        % (begin, shlex.quote(pattern), PROVOKED))


def case(name, title, n_machines, memory_mb=512, warns=None, **options):
    """'warns' matches the warnings that the case provokes."""
    register = runner.case(name, title, n_machines=n_machines,
                           memory_mb=memory_mb, **options)

    def register_provoking(function):
        def run(bed):
            with provoking(bed.machines, warns):
                function(bed)
        return register(run)
    return register_provoking if warns else register


def want_in(word, text):
    want(word in text, 'no "%s" in:\n%s' % (word, text))


# --- What machines are ------------------------------------------------------

def make_rxe(machine):
    """Gives a machine its Ethernet, and an RDMA device over it."""
    machine.run('modprobe -a rdma_rxe ib_uverbs rdma_ucm && '
                'ip link set eth0 mtu 4200 up && '
                'ip addr add %s/24 dev eth0 && '
                'rdma link add rxe0 type rxe netdev eth0' % machine.address)


@case('rxe', 'a machine boots and has an RDMA device', 1)
def test_rxe(bed):
    machine = bed.machines[0]
    make_rxe(machine)
    text = machine.until('ibv_devinfo -d rxe0 -v | grep -A100 hca_id '
                         '| grep PORT_ACTIVE && ibv_devinfo -d rxe0 -v')
    want_in('::ffff:%s' % machine.address, text)


@case('core', 'the verbs core uses a real device', 1)
def test_core(bed):
    machine = bed.machines[0]
    if 'rxe0' not in machine.run('rdma link show 2>/dev/null || true'):
        make_rxe(machine)
    want_in(' passed, 0 failed, 0 skipped', machine.run(
        '%s/tests/hardware/run --build %s --only verbs rxe0'
        % (bed.source, bed.build), 300))


def on_host(command):
    """What 'command' has to be to find a machine's daemons."""
    return '. /run/pv/env && ' + command


def start_host(bed, machine):
    """Makes a machine a host of the switch, with two ports."""
    machine.run('ip addr show dev eth0 | grep -q "inet " || '
                '{ ip link set eth0 up && ip addr add %s/24 dev eth0; }; '
                'modprobe openvswitch' % machine.address)
    machine.start('exec python3 %s/host.py %s %s %s %s %s'
                  % (bed.here, bed.build, machine.name, machine.address,
                     bed.machines[0].address,
                     ' '.join('%sp%d' % (machine.name, n)
                              for n in (1, 2))), RUN_S)
    # The ports may be there before the database first answers.
    with provoking([machine], NO_POLICY):
        machine.until('cat /run/pv/ready', BOOT_S)


def start_hosts(bed, n_hosts=2):
    """Makes each machine a host of one switch, with two ports."""
    hosts = bed.machines[:n_hosts]
    for machine in hosts:
        start_host(bed, machine)
    for machine in hosts:
        machine.until('cat /run/pv/ready && . /run/pv/env && '
                      'test "$(pvrdma-ctl --bare --columns=port list '
                      'Port_Binding | grep -c .)" = %d' % (2 * n_hosts))


@case('sandbox', 'our sandbox runs verbs programs in it', 1)
def test_sandbox(bed):
    machine = bed.machines[0]
    text = machine.run(
        'cd /tmp && %s/utilities/pvrdma-sandbox --ports p1,p2 -- sh -c \''
        'pvrdma-run --port p1 -- ibv_devices && '
        '{ pvrdma-run --port p1 -- ibv_rc_pingpong -g 0 -n 100 & '
        'for i in $(seq 100); do ss -Hltn "sport = :18515" | grep -q . && '
        'break; sleep 0.1; done; '
        'pvrdma-run --port p2 -- ibv_rc_pingpong -g 0 -n 100 127.0.0.1 && '
        'wait $!; }\'' % bed.build, 120)
    want_in('rxe0', text)
    want_in('100 iters', text)


# --- Two hosts --------------------------------------------------------------

def pingpong(server, client, server_port, client_port, *options):
    """Two ports' programs talk; returns what both print."""
    words = 'ibv_rc_pingpong -g 0 %s' % ' '.join(options)
    server_side = server.start(on_host('pvrdma-run --port %s -- %s'
                                       % (server_port, words)))
    server.until('ss -Hltn "sport = :18515" | grep .')
    client_side = client.run(on_host('pvrdma-run --port %s -- %s %s' % (
        client_port, words, server.address)))
    return server_side.wait(60) + client_side


def gid_of(machine, port):
    return machine.run(on_host('ovs-vsctl get Interface %s status:gids'
                               % port)).strip().strip('"').split()[0]


def trace(machine, source, target, machine_of_target):
    return machine.run(on_host('ovs-appctl pvrdma/trace %s %s' % (
        source, gid_of(machine_of_target, target))))


@case('tcp', 'two machines are hosts of one switch, by tcp', 2)
def test_tcp(bed):
    first, second = bed.machines[:2]
    start_hosts(bed)
    text = pingpong(first, second, 'm1p1', 'm2p1', '-n 50')
    want(text.count('50 iters') == 2, 'no round trips:\n' + text)
    want_in('verdict: tcp (tunnel)', trace(second, 'm2p1', 'm1p1', first))


def ipsec_script(bed):
    """The script of Documentation/howto/ipsec.rst."""
    with open(bed.source + '/Documentation/howto/ipsec.rst',
              encoding='utf-8') as howto:
        text = howto.read()
    text = text[text.index('.. ipsec.sh'):text.index('With it, on')]
    return '\n'.join(line[4:] for line in text.splitlines()
                     if line.startswith('    ')) + '\n'


@case('ipsec', 'streams between hosts are encrypted by the howto', 2,
      after='tcp')
def test_ipsec(bed):
    first, second = bed.machines[:2]
    keys = ['0x' + secrets.token_hex(20) for _ in range(2)]
    for machine, other, spis in ((first, second, (0, 1)),
                                 (second, first, (1, 0))):
        machine.run("cat >/run/ipsec.sh <<'END'\n%sEND\n" % ipsec_script(bed))
        machine.run('modprobe -a sha512_generic drbg gcm '
                    'ctr ghash_generic seqiv esp4 xfrm_user && '
                    'sh /run/ipsec.sh %s %s 0x100%d %s 0x100%d %s' % (
                        machine.address, other.address,
                        spis[0], keys[spis[0]], spis[1], keys[spis[1]]))
        if machine is first:    # Whoever has no keys is not heard.
            second.run('! timeout 3 python3 -c "import socket; '
                       'socket.create_connection((\'%s\', 7471))"'
                       % first.address)
    server = first.start(on_host('pvrdma-run --port m1p1 -- '
                                 'ibv_rc_pingpong -g 0 -n 200'))
    first.until('ss -Hltn "sport = :18515" | grep .')
    text = second.run(on_host(
        'python3 %s/tests/support/esp-count.py eth0 7471 '
        'pvrdma-run --port m2p1 -- '
        'ibv_rc_pingpong -g 0 -n 200 %s' % (bed.source, first.address)))
    want(server.wait(60).count('200 iters') == 1, 'no round trips')
    counts = re.search(r'esp (\d+) clear (\d+)', text)
    want(counts and int(counts.group(1)) >= 400
         and int(counts.group(2)) == 0, 'not encrypted:\n' + text)
    for machine in first, second:
        machine.run('ip xfrm policy flush; ip xfrm state flush')


# --- Uplinks ----------------------------------------------------------------

def add_uplink(machine):
    """Gives a host its device as an uplink, and lets its ports use it."""
    machine.run('ls /sys/class/infiniband | grep -q rxe0 || '
                '{ modprobe -a rdma_rxe ib_uverbs && '
                'rdma link add rxe0 type rxe netdev eth0; }; '
                'ip link set eth0 mtu 4200')
    machine.run(on_host(
        'ovs-vsctl add-port dvs0 uplink0 -- set Interface '
        'uplink0 type=hca options:device=rxe0 -- set Interface %sp1 '
        'options:hca=trusted -- set Interface %sp2 options:hca=trusted'
        % (machine.name, machine.name)))


def wait_verdict(machine, source, target, machine_of_target, verdict):
    machine.until(on_host(
        'ovs-appctl pvrdma/trace %s %s | grep -F "verdict: %s"' % (
            source, gid_of(machine_of_target, target), verdict)))


@case('uplinks', 'RDMA devices are uplinks, followed as they change', 2,
      after='tcp', warns=LINK_CUT)
def test_uplinks(bed):
    first, second = bed.machines[:2]
    for machine in (first, second):
        add_uplink(machine)
    for machine in (first, second):
        machine.until(on_host('ovs-vsctl get Interface uplink0 link_state '
                              'status:role | xargs echo | '
                              'grep "up active"'))
        text = machine.run(on_host('ovs-vsctl get Interface uplink0 status'))
        for word in ('gid="::ffff:%s"' % machine.address, 'mtu="4096"',
                     'gid_type="RoCE v2"', 'link_layer=ethernet',
                     'netdev=eth0'):
            want_in(word, text)
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')
    # The cable, then the device: peers know, and the path is another.
    second.set_link(False)
    second.until(on_host('ovs-vsctl get Interface uplink0 status:reason | '
                         'grep "rxe0 is DOWN"'))
    second.set_link(True)
    wait_verdict(first, 'm1p1', 'm2p1', second, 'hca')
    second.run('rdma link delete rxe0; date +%s.%N >/run/deleted')
    second.until(on_host('ovs-appctl pvrdma/show | '
                         'grep "^uplink uplink0.*there is no RDMA device"'))
    wait_verdict(first, 'm1p1', 'm2p1', second, 'tcp')
    second.run('rdma link add rxe0 type rxe netdev eth0')
    wait_verdict(first, 'm1p1', 'm2p1', second, 'hca')


# --- Paths, by real traffic -------------------------------------------------

def packets(machine):
    """How many packets its device has sent and received."""
    return sum(int(word) for word in machine.run(
        'cd /sys/class/infiniband/rxe0/ports/1/hw_counters 2>/dev/null && '
        'cat sent_pkts rcvd_pkts || true').split())


def resources(machine):
    """What user programs hold of the device."""
    return machine.run('rdma resource show qp link rxe0/1 | grep "pid " ; '
                       'rdma resource show mr dev rxe0 | grep "pid "; '
                       'rdma resource show cq dev rxe0 | grep "pid "; true')


def prove(server, client):
    """Has the uplinks probed.  These machines are so slow that their first
    pair starts on tcp."""
    passed = on_host('ovs-appctl pvrdma/trace %sp1 %sp1 | grep "probe passed"'
                     % (server.name, client.name))
    if server.run(passed + ' || true'):
        return
    line = on_host('echo $$ >/run/prover && exec pvrdma-run --port %sp1 -- '
                   'ibv_rc_pingpong -g 0 -e -s 1 -n 10000000 -p 18514 %s')
    server.start(line % (server.name, ''))
    server.until('ss -Hltn "sport = :18514" | grep .')
    client.start(line % (client.name, server.address))
    server.until(passed)
    for machine in server, client:
        machine.run('kill -9 $(cat /run/prover) || true')


def talk(bed, server_port, client_port, path, n=100):
    """Two ports' programs talk and check what they get; packets flow on the
    devices if, and only if, the path is hca."""
    by_name = {machine.name: machine for machine in bed.machines}
    server, client = by_name[server_port[:2]], by_name[client_port[:2]]
    if path == 'hca':
        prove(server, client)
    before = [packets(machine) for machine in (server, client)]
    text = pingpong(server, client, server_port, client_port, '-n', str(n),
                    '-c', '-s', '6000')
    want(text.count('%d iters' % n) == 2, 'no round trips:\n' + text)
    for machine, old in zip((server, client), before):
        new = packets(machine)
        if path == 'hca':
            want(new - old >= 2 * n, '%s: only %d packets by its device'
                 % (machine.name, new - old))
        else:
            want(new == old, '%s: %d packets by its device, though the path '
                 'is %s' % (machine.name, new - old, path))
    history = client.run(on_host('ovs-appctl pvrdma/history'))
    want(any(client_port in line and ': %s, channel' % path in line
             for line in history.splitlines()),
         'no "%s" in:\n%s' % (path, history))


@case('hca', 'programs of two machines use their devices', 2, after='uplinks')
def test_hca(bed):
    first, second = bed.machines[:2]
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')
    talk(bed, 'm1p1', 'm2p1', 'hca')
    for machine in (first, second):
        left = resources(machine)
        want(not left, 'left on %s:\n%s' % (machine.name, left))


@case('memcpy', 'programs of one machine do not use its device', 2,
      after='uplinks')
def test_memcpy(bed):
    first = bed.machines[0]
    talk(bed, 'm1p1', 'm1p2', 'memcpy')
    # One port's policy is enough, until it is gone.
    first.run(on_host('ovs-vsctl set Interface m1p2 '
                      'other_config:pvrdma-path=tcp'))
    wait_verdict(first, 'm1p2', 'm1p1', first, 'tcp')
    talk(bed, 'm1p1', 'm1p2', 'tcp')
    first.run(on_host('ovs-vsctl clear Interface m1p2 other_config'))
    wait_verdict(first, 'm1p2', 'm1p1', first, 'memcpy')
    talk(bed, 'm1p1', 'm1p2', 'memcpy')


@case('ethernet', 'Ethernet crosses the bridge of the ports', 2,
      after='uplinks')
def test_ethernet(bed):
    """Needs upcalls, on one processor, of a switch that started at boot."""
    first = bed.machines[0]
    first.run(on_host(
        'ip netns add far && ip link add veth0 type veth peer name veth1 && '
        'ip link set veth1 netns far && ip link set veth0 up && '
        'ip -n far addr add 10.9.0.2/24 dev veth1 && '
        'ip -n far link set veth1 up && '
        'ovs-vsctl add-port dvs0 veth0 && '
        'ip addr add 10.9.0.1/24 dev dvs0 && ip link set dvs0 up'))
    first.until('busybox ping -c 1 -W 1 10.9.0.2')
    talk(bed, 'm1p1', 'm1p2', 'memcpy', 20)
    first.run(on_host('ovs-vsctl del-port veth0 && '
                      'ip link del veth0 && ip netns del far'))


# --- Programs, and what befalls them ----------------------------------------

# Small: emulated processors are slow, and so is the device on them.
PROGRAMS = ('ib_write_bw -s 65536 -n 20', 'ib_read_bw -s 65536 -n 20',
            'ib_send_bw -s 4096 -n 50', 'ib_send_lat -s 64 -n 50',
            'ib_atomic_lat -n 50', 'ib_write_lat -c UC -s 64 -n 50')


@case('programs', 'perftest by the devices: write, read, send, atomics', 2,
      after='uplinks')
def test_programs(bed):
    first, second = bed.machines[:2]
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')
    prove(first, second)
    for number, program in enumerate(PROGRAMS):
        port = 18600 + number
        words = '%s -F -x 0 -p %d' % (program, port)
        before = packets(first)
        server = first.start(on_host('pvrdma-run --port m1p1 -- ' + words))
        first.until('ss -Hltn "sport = :%d" | grep .' % port)
        second.run(on_host('pvrdma-run --port m2p1 -- %s %s'
                           % (words, first.address)))
        server.wait(60)
        want(packets(first) > before + 20, program + ': not by the device')


def start_traffic(bed):
    """Endless traffic from m2p1 to m1p1; returns both ends."""
    first, second = bed.machines[:2]
    words = 'ib_write_bw -F -x 0 -s 4096 -D 600 -p 18700'
    server = first.start(on_host('echo $$ >/run/server && exec pvrdma-run '
                                 '--port m1p1 -- ' + words), 700)
    first.until('ss -Hltn "sport = :18700" | grep .')
    client = second.start(on_host('echo $$ >/run/client && exec pvrdma-run '
                                  '--port m2p1 -- %s %s'
                                  % (words, first.address)), 700)
    counter = '/sys/class/infiniband/rxe0/ports/1/hw_counters/rcvd_pkts'
    old = int(first.run('cat ' + counter))
    first.until('test $(cat %s) -gt %d' % (counter, old + 200))
    return server, client


def wait_none_held(machine):
    machine.until('! rdma resource show qp link rxe0/1 | grep "pid " && '
                  '! rdma resource show mr dev rxe0 | grep "pid " && '
                  '! rdma resource show cq dev rxe0 | grep "pid "')


@case('killed', 'nothing stays held after kill -9 at any point', 2,
      after='uplinks')
def test_killed(bed):
    first, second = bed.machines[:2]
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')
    start_traffic(bed)
    want(resources(second), 'nothing is held under traffic')
    second.run('kill -9 $(cat /run/client)')
    wait_none_held(second)
    first.run('kill -9 $(cat /run/server) || true')  # It may know by now.
    wait_none_held(first)
    # While they register, connect, send: so long after they open the device.
    words = 'ibv_rc_pingpong -g 0 -s 65536 -n 100000'
    for seconds in 0, 0.05, 0.3:
        server = first.start(on_host('pvrdma-run --port m1p1 -- %s || true'
                                     % words), 60)
        first.until('ss -Hltn "sport = :18515" | grep .')
        second.run(on_host('''true
            pvrdma-run --port m2p1 -- %s %s & pid=$!
            for i in $(seq 500); do
                ls -l /proc/$pid/fd | grep -q uverbs0 && break
                sleep 0.01
            done
            sleep %s; ls -l /proc/$pid/fd | grep uverbs0 && kill -9 $pid'''
                           % (words, first.address, seconds)))
        first.run('pkill -9 ibv_rc_pingpong || true')
        server.wait(60)
    wait_none_held(first)
    wait_none_held(second)
    talk(bed, 'm1p1', 'm2p1', 'hca', 20)


def held_for(machine):
    """How many seconds programs held the device that was deleted last: the
    kernel takes its file away, waits for them, and then deletes it."""
    begun = ended = None
    for line in machine.run(on_host('ovs-appctl pvrdma/history')).splitlines():
        when = line.split()[0]
        if 'it is being removed' in line:
            begun = when
        elif 'there is no RDMA device' in line:
            ended = when
    want(begun and ended, 'nobody noticed that the device was deleted')
    begun, ended = (datetime.datetime.strptime(when, '%Y-%m-%dT%H:%M:%S.%fZ')
                    for when in (begun, ended))
    return (ended - begun).total_seconds()


@case('deleted', 'traffic goes on when its device goes away', 2,
      after='uplinks')
def test_deleted(bed):
    first, second = bed.machines[:2]
    wait_verdict(second, 'm2p1', 'm1p1', first, 'hca')
    start_traffic(bed)
    second.run('rdma link delete rxe0', 30)
    second.until(on_host('ovs-appctl pvrdma/show | '
                         'grep "^uplink uplink0.*there is no RDMA device"'))
    # Within a second, says the promise; this waits for three, as others may
    # want the processor of an emulated machine.
    seconds = held_for(second)
    print('     let go of after %.2f s' % seconds)
    # Neither program notices: they go on by tcp.
    want_in('from hca to tcp', second.run(
        on_host('ovs-appctl pvrdma/history')))
    counter = '/sys/class/net/eth0/statistics/tx_bytes'
    old = int(second.run('cat ' + counter))
    second.until('test $(cat %s) -gt %d' % (counter, old + (1 << 20)))
    first.until('! rdma resource show mr dev rxe0 | grep "pid "')
    for machine, name in ((first, 'server'), (second, 'client')):
        machine.run('kill $(cat /run/%s) || true' % name)
    second.run('rdma link add rxe0 type rxe netdev eth0')
    wait_verdict(first, 'm1p1', 'm2p1', second, 'hca')
    talk(bed, 'm1p1', 'm2p1', 'hca', 20)
    want(seconds < 3, 'the device was held for %.2f s' % seconds)
