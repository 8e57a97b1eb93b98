# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The events of a round.  Each undoes itself, and none but crash(),
gateways(), controller(), cut_write() and rule() may cost a connection.  A
feature that brings a new event adds it.

An event takes the bed and its drawn arguments, and may return a remark.  Two
events that use the same thing do not share a round.
"""
import collections
import contextlib
import json
import os
import signal
import subprocess
import threading
import time

import far
import network_faults as net
import versions
from commands import attempt, on, scaled, try_ctl, vsctl, wait_for
from network_rules import PASSES

STEPS = 'begun', 'paused', 'saved', 'loaded', 'runs'
MOVERS = 'va', 'vb', 'vi', 'vd'
LONGEST_OUTAGE_S = 4
RULED = 'vb-pb'                 # The link that rule() cuts.

Event = collections.namedtuple('Event', 'function weight uses choices')
EVENTS = {}

# A crash fails a QP that is being connected, and its guest would then exit.
CONNECTING = threading.Lock()


def event(weight, uses, *choices):
    """Registers a function.  A choice is a sequence, the name of one of the
    bed's, or the most seconds.  'uses' is a format for the arguments."""
    def register(function):
        EVENTS[function.__name__] = Event(function, weight, uses, choices)
        return function
    return register


def kill(host, daemon, number=signal.SIGKILL):
    pid = versions.pid_of(host, daemon)
    os.kill(pid, number)
    wait_for('the end of ' + daemon, lambda: far.ended(pid))


@event(6, 'agent {}', 'hosts', ('term', 'kill', 'hang'), 1)
def agent(bed, host, how, seconds):
    """One that hangs first has not read the last news when it is killed."""
    if how == 'hang':
        os.kill(versions.pid_of(host, 'ovs-pvrdmad'), signal.SIGSTOP)
        time.sleep(seconds)
    kill(host, 'ovs-pvrdmad',
         signal.SIGTERM if how == 'term' else signal.SIGKILL)
    time.sleep(seconds * (how != 'hang'))
    versions.start(host, 'ovs-pvrdmad', bed.version_of(host))


@event(3, 'relay {}', 'hosts', (1, 3))
def relay(_, host, times):
    for _ in range(times):
        with contextlib.suppress(AssertionError, ProcessLookupError):
            os.kill(far.relay_of(host), signal.SIGKILL)
        time.sleep(0.2)


@event(1, 'database', 3)
def leader(bed, seconds):
    host, *_ = wait_for('a leader', lambda: [
        host for host in bed.hosts[:3] if 'Role: leader' in on(
            host, 'ovs-appctl', '-t', versions.control_of(host, 'pvrdma-db'),
            'cluster/status', 'Pvrdma', check=False)])
    kill(host, 'pvrdma-db')
    time.sleep(seconds)
    versions.start(host, 'pvrdma-db', bed.today)


def change_links(bed, hosts, bad, good, seconds):
    """One process makes both changes, so that a busy machine adds little."""
    with subprocess.Popen(['on', 'fabric', 'bridge', '-batch', '-'], bufsize=0,
                          stdin=subprocess.PIPE) as bridge:
        started = time.monotonic()
        for setting, pause in (bad, seconds), (good, 0):
            for host in hosts:
                bridge.stdin.write(f'link set dev v-{host} {setting}\n'
                                   .encode())
            time.sleep(pause)
    assert not bridge.returncode
    if time.monotonic() - started >= LONGEST_OUTAGE_S:
        bed.excuse('the outage was too long', *bed.ends)


@event(2, 'network', 'hosts', 3.5)
def outage(bed, host, seconds):
    change_links(bed, [host], 'state 0', 'state 3', seconds)


@event(3, 'network', 1)
def cut_write(bed, seconds):
    """The VM vs gives a path up while its link is cut under writes.  It has
    written newer data by its other path when the link returns."""
    stop = threading.Timer(0.2, bed.ends['vs'].ask, ['lose path=0'])
    stop.start()
    outage(bed, bed.far_controller, 2.5 + seconds)
    stop.join()


@event(2, 'network', 'host_pairs', 3.5)
def partition(bed, hosts, seconds):
    """Two hosts reach all but each other."""
    change_links(bed, hosts, 'isolated on', 'isolated off', seconds)


@event(1, 'network', 'hosts', 6)
def firewall(_, host, seconds):
    """Drops direct streams, and leaves the tunnel open."""
    with net.rules('tcp sport 7500-7755 drop', 'tcp dport 7500-7755 drop',
                   hosts=[host]):
        time.sleep(seconds)


@event(2, 'rate {}', ('pa', 'pb', 'po', 'va', 'vb'), ('50M', '1G'), 2)
def rate(_, port, limit, seconds):
    for value, pause in (limit, seconds), (0, 0):
        wait_for('the database', lambda: not try_ctl(
            f'port-set dvs0 {port} max-rate={value}').returncode)
        time.sleep(pause)


@event(2, 'path {}', 'hosts', 2)
def path(_, host, seconds):
    vsctl('--no-wait set Bridge dvs0 other_config:pvrdma-path=tcp', host=host)
    time.sleep(seconds)
    vsctl('--no-wait remove Bridge dvs0 other_config pvrdma-path', host=host)


@event(3, 'switch', ('vb', 'pb'))
def rule(bed, sender):
    """Drops RoCEv2 one way, until the connections of RULED have ended."""
    def have_ended():
        counts = pb.counts()
        return all(counts[pair.qps[1]['i']].status
                   for pair in bed.pairs[RULED])

    vb, pb = bed.ends['vb'], bed.ends['pb']
    source, target = (vb, pb) if sender == 'vb' else (pb, vb)
    match = f'udp,nw_src={source.address},nw_dst={target.address}'
    bed.excuse('a rule has dropped them', RULED)
    for host in bed.new_hosts:
        on(host, 'ovs-ofctl', 'add-flow', 'dvs0', match + ',actions=drop')
    wait_for('the end of ' + RULED, have_ended, 120, pause_s=0.3)
    for host in bed.new_hosts:
        on(host, 'ovs-ofctl', 'del-flows', 'dvs0', match)
    for end, other in (pb, vb), (vb, pb):
        wait_for('the verdict', lambda end=end, other=other: PASSES
                 in versions.agent(end.host, 'pvrdma/trace', end.name,
                                   other.address))


@event(2, 'switch', 'new_hosts', 3)
def switch(bed, host, seconds):
    kill(host, 'ovs-vswitchd')
    time.sleep(seconds)
    versions.start(host, 'ovs-vswitchd', bed.today)


@event(3, 'rows {}', 'new_hosts', ('ports', 'uplinks', 'both', 'bridge'))
def vanish(_, host, what):
    """Deletes defined rows, as ifreload does.  The last release would end
    their connections.  The bridge is san, since dvs0 has companions."""
    def find(*types):
        return {name for kind in types for name in vsctl(
            f'--bare --columns=name find Interface type={kind}',
            host=host).split()}

    ports, uplinks = find('pvrdma'), find('hca')
    names = {'ports': ports, 'uplinks': uplinks}.get(what, ports | uplinks)
    vsctl('--no-wait ' + ('del-br san' if what == 'bridge' else ' -- '.join(
        'del-port ' + name for name in names)), host=host)
    wait_for('the rows', lambda: find('pvrdma', 'hca') == ports | uplinks)


@event(3, '{}', MOVERS)
def reload(bed, name):
    device = bed.ends[name].device
    start = len(device.log())
    device.device.send_signal(signal.SIGUSR2)
    wait_for('the reload', lambda: 'reloaded' in device.log()[start:])
    return 'refused' * ('not reloaded' in device.log()[start:])


@event(1, '{}', ('va', 'vb'))
def crash(bed, name):
    bed.excuse('its device has crashed', name)
    with CONNECTING:
        bed.ends[name].device.crash()


@event(7, '{}', MOVERS, 'new_hosts', 0.4, ('move',) * 4 + ('cancel', 'spoil'))
def migrate(bed, name, host, seconds, outcome):
    """A VM that is on 'host' goes to another.  Each step takes 'seconds'."""
    def reach(step):
        bed.steps[f'{name} {step}'].set()
        time.sleep(seconds)

    vm = bed.ends[name]
    host = bed.new_hosts[bed.new_hosts.index(host) - (host == vm.host)]
    vm.qemu.paths[1] = vm.devices[host].socket
    try:
        with vm.qemu.second_qemu() as destination:
            if not vm.qemu.source.begin_log():
                vm.qemu.source.end_log()
                return 'refused at the start'
            reach('begun')
            with vm.lock, vm.qemu.paused():
                reach('paused')
                if not (image := vm.qemu.source.save()):
                    return 'refused at the save'
                reach('saved')
                if not destination.load(image[:-8] if outcome == 'spoil'
                                        else image):
                    return 'refused at the load'
                reach('loaded')
                if outcome == 'cancel':
                    return 'cancelled'
                vm.qemu.swap()
                vm.host = host
            bed.steps[f'{name} runs'].set()
    finally:
        for step in STEPS:
            bed.steps[f'{name} {step}'].set()
    return None


@event(3, 'renew', 'links', range(1, 9))
def renew(bed, link, n):
    """Destroys busy connections, and makes as many."""
    for pair in bed.pairs[link][:n]:
        with CONNECTING:
            pair.renew()


@event(2, 'spin', ('pa', 'pb', 'po', 'va', 'vb'), 3)
def spin(bed, name, seconds):
    bed.ends[name].ask('spin', 1)
    time.sleep(seconds)
    bed.ends[name].ask('spin', 0)


@event(2, 'nvme', 2)
def nvme(bed, seconds):
    """I/O on a connection of rdma_cm between two VMs."""
    bed.ends['vi'].ask('start n=0 op=mix size=16384 depth=2 timeout=60')
    time.sleep(seconds)
    bed.ends['vi'].ask('stop')


def find_gateways(host):
    """Returns the pids of those on 'host', if its agent answers."""
    ports = json.loads(versions.agent(host, 'pvrdma/show', '--format=json')
                       or '[]')
    return [session['pid'] for port in ports if port.get('gateway_for')
            for session in port['sessions']]


@event(4, 'gateways', ('replace', 'replace', 'kill'))
def gateways(bed, how):
    """Either leaves the VM vd a path to its array."""
    for host in bed.new_hosts:
        if how == 'replace':
            versions.agent(host, 'pvrdma/replace-gateways')
        elif pids := find_gateways(host):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pids[0], signal.SIGKILL)
            return


@event(4, 'controller', range(4))
def controller(bed, path):
    bed.ends['vd'].reset_controller(path)


@event(2, 'connect', ('pa', 'po'))
def connect(bed, name):
    """A new connection of rdma_cm may time out, but must end."""
    done = attempt('timeout', str(scaled(90)), *bed.ends[name].prefix,
                   bed.cm_peer, 'once', bed.ends['pb'].address, '7174')
    assert done.returncode != 124 and 'memcmp' not in done.stdout, done
    return 'failed' * ('echo ok' not in done.stdout)
