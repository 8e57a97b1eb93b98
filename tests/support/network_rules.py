# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Guests with a companion, and the networks whose rules they obey.

A trace needs no packet, so a companion is a port of any kind with a MAC."""
import contextlib
import itertools
import json
import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

import far
from commands import TIMEOUT, appctl, on, scaled, vsctl, wait_for
from verbs_peer import SUCCESS, Peer, connect

HOSTS = 'h1', 'h2'
PASSES = 'RoCEv2 passes both ways'
DENIED = 'RoCEv2 is dropped'
LONGER_THAN_A_DENIAL_S = 4


def shell(host, script):
    return on(host, 'sh', '-ec', script)


class Guest:
    """The port 'name' with the companion e-NAME.  'sh' runs a host's script.
    """

    def __init__(self, name, host, number, bridge='dvs0', sh=shell):
        self.name, self.host, self.bridge, self.sh = name, host, bridge, sh
        self.companion = 'e-' + name
        self.ip = f'10.9.0.{number}'
        self.mac = f'52:54:00:00:00:{number:02x}'

    def plug(self):
        """Returns the words of ovs-vsctl that add the companion."""
        return (f' -- add-port {self.bridge} {self.companion} -- set '
                f'Interface {self.companion} type=internal '
                f'external_ids:iface-id={self.name} '
                f'external_ids:attached-mac={self.mac}')

    def add(self):
        """Returns the same for both ports."""
        return (f'{self.plug()} -- add-port {self.bridge} {self.name} -- set '
                f'Interface {self.name} type=pvrdma options:ip={self.ip} '
                f'options:companion={self.companion}')

    def ask(self, words):
        return self.sh(self.host, f'ovs-appctl -t ovs-pvrdmad {words} || :')

    def trace(self, target):
        """Returns what the rule on the network has found, if it was asked."""
        text = self.ask(f'pvrdma/trace {self.name} {target} --format=json')
        return ' '.join(step['found'] for step
                        in json.loads(text or '{}').get('steps', [])
                        if step['rule'] == "network's rules")

    def expect(self, target, *phrases):
        """Waits until the trace to a guest or an address has 'phrases'."""
        target = getattr(target, 'ip', target)
        with contextlib.suppress(AssertionError):
            wait_for('the verdict', lambda: all(
                one in self.trace(target) for one in phrases), 20)
            return
        raise AssertionError(f'{self.name} to {target} lacks {phrases}: '
                             + self.ask(f'pvrdma/trace {self.name} {target}'))


def add(*guests):
    for host in {one.host for one in guests}:
        guests[0].sh(host, 'ovs-vsctl ' + ''.join(
            one.add() for one in guests if one.host == host))
    return guests


def add_flows(host, bridge, *flows, sh=shell):
    sh(host, f"ovs-ofctl add-flows {bridge} - <<'END'\n" + '\n'.join(flows)
       + '\nEND')


def drop(source, target, match='udp,tp_dst=4791'):
    """Returns a flow."""
    return f'{match},nw_src={source.ip},nw_dst={target.ip},actions=drop'


def program(guest, gid=1):
    return Peer(guest.name, [
        'on', guest.host, 'env', f'PVRDMA_PEER_GID={gid}',
        'PVRDMA_PEER_PAUSE_US=1000', 'pvrdma-run', '--port', guest.name, '--'])


class Connection:
    def __init__(self, a, b, gid=1):
        self.a, self.b = program(a, gid), program(b, gid)
        self.qa, self.qb = connect(self.a, self.b, 64)

    def send(self):
        self.a.start('send', self.qa, 1, 64, scaled(60) * 1000)

    def has_arrived(self):
        done = self.a.answer()['status'] == SUCCESS
        got = self.b('wait', self.qb, 1, 64, 5000 * done)
        assert got['done'] == done and not got['bad'], got
        return done

    def passes(self):
        self.send()
        return self.has_arrived()

    def ends(self):
        wait_for('the end of a connection', lambda: not self.passes(), 10)


class Crowd:
    """Guests of h1 of which every two are a pair in use."""

    def __init__(self, n):
        self.guests = add(*(Guest(f'g{i}', 'h1', 10 + i) for i in range(n)))
        self.guests[0].expect(self.guests[-1], PASSES)

    def use_all(self):
        """A trace is a use, and is cheaper than a connection."""
        with socket.socket(socket.AF_UNIX) as agent:
            agent.connect(f'{far.rundir("h1")}/ovs-pvrdmad.'
                          f'{far.pid_of("h1", "ovs-pvrdmad")}.ctl')
            for a, b in itertools.combinations(self.guests, 2):
                agent.sendall(json.dumps({'id': 0, 'method': 'pvrdma/trace',
                                          'params': [a.name, b.ip]}).encode())
                assert b'verdict: ' in agent.recv(1 << 16)

    @staticmethod
    def count_traces():
        return int(appctl('coverage/read-counter', 'rules_trace'))

    def cut(self, i):
        """Returns the seconds from a new rule to the end of a connection."""
        a, b = self.guests[i:i + 2]
        connection = Connection(a, b)
        assert connection.passes()
        add_flows('h1', 'dvs0', drop(a, b))
        since = time.monotonic()
        wait_for('its end', lambda: not connection.passes(), 30)
        seconds = time.monotonic() - since
        connection.a.kill()
        connection.b.kill()
        return seconds


# --- Each kind of uplink ---

BOND = ('add-bond {bridge} bond{n} l{n}a l{n}b -- set Port bond{n} '
        'other_config:lacp-time=fast ')
TUNNEL = ('add-port {bridge} t{n} -- set Interface t{n} ofport_request=9 '
          'options:remote_ip={remote} ')

# As OVN does: the receiver is in an option, and its ACL tracks connections.
OVERLAY = (
    'ip,actions=set_field:7->tun_id,set_field:0x10002->tun_metadata0,'
    'ct(table=2)', 'table=2,ip,actions=ct(commit),9',
    'priority=40000,in_port=9,actions=drop',
    'priority=40001,in_port=9,tun_id=7,tun_metadata0=0x10002,ip,'
    'actions=ct(table=1)')
UPLINKS = (
    BOND + 'bond_mode=active-backup',
    BOND + 'bond_mode=balance-slb',
    BOND + 'bond_mode=balance-tcp lacp=active',
    BOND + 'bond_mode=balance-tcp lacp=active other_config:lb-output-action='
    'true',
    TUNNEL + 'type=vxlan options:key=99',
    TUNNEL + 'type=gre options:key=98',
    TUNNEL + 'type=geneve options:key=flow')


def try_uplinks(addresses, join, sh=shell):
    """Only the receiver's host drops, and only what comes by the uplink.  The
    hosts have the 'addresses' for tunnels; join(NAME) makes them a link."""
    for n, uplink in enumerate(UPLINKS):
        bridge, is_overlay = f'net{n}', 'geneve' in uplink
        for name in (f'l{n}a', f'l{n}b') if 'bond' in uplink else ():
            join(name)
        a, b, c = guests = [
            Guest(f'{name}{n}', host, number, bridge, sh) for number,
            (name, host) in enumerate(zip('abc', ('h1', 'h2', 'h2')), 1)]
        for host, remote in zip(HOSTS, addresses[::-1]):
            own = [one for one in guests if one.host == host]
            sh(host, f'ovs-vsctl add-br {bridge} -- set Bridge {bridge} '
               'datapath_type=$(ovs-vsctl get Bridge dvs0 datapath_type) -- '
               + uplink.format(bridge=bridge, n=n, remote=remote) + ''.join(
                   f'{one.add()} -- set Port {one.companion} tag=5'
                   for one in own) + ''.join(
                       f'; ip link set {one.companion} up' for one in own))
            if is_overlay:
                sh(host, f'ovs-ofctl add-tlv-map {bridge} "{{class=0x102,'
                   'type=0x80,len=4}->tun_metadata0"')
                add_flows(host, bridge, *OVERLAY, *(
                    f'table=1,dl_dst={one.mac},actions={one.companion}'
                    for one in own), sh=sh)
        add_flows('h2', bridge, *(
            drop(a, c, 'priority=50000,udp,' + match) for match in (
                ['table=1,ct_state=+trk+new'] if is_overlay
                else [f'in_port=l{n}{x},dl_vlan=5' for x in 'ab']
                if 'bond' in uplink else ['in_port=9,dl_vlan=5'])), sh=sh)
        a.expect(b, PASSES)
        b.expect(a, PASSES)
        a.expect(c, f'from {a.name} to {c.name} on host h2', 'priority 50000')
        print('passes and drops:', uplink.format(bridge=bridge, n=n,
                                                 remote='...'))
        for host in HOSTS:
            sh(host, 'ovs-vsctl del-br ' + bridge)


# --- OVN ---

@contextlib.contextmanager
def running(*command):
    with open('background.log', 'ab') as log, subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log,
            stderr=log) as process:
        try:
            yield process
        finally:
            process.kill()


class Ovn(contextlib.ExitStack):
    """Debian's OVN in 'root', with Geneve between the dummy datapaths of the
    sandbox's hosts."""

    hosts = HOSTS

    def __init__(self, root, bridge='br-int'):
        super().__init__()
        self.dir = here = Path(os.environ['PVRDMA_SANDBOX'])
        os.environ['PATH'] += f':{root}/usr/bin'
        for name in 'nb', 'sb':
            file, path = here / f'{name}.db', here / f'{name}.sock'
            os.environ[f'OVN_{name.upper()}_DB'] = f'unix:{path}'
            on('', 'ovsdb-tool', 'create', file,
               f'{root}/usr/share/ovn/ovn-{name}.ovsschema')
            self.start('fabric', 'ovsdb-server', file,
                       f'--remote=punix:{path}',
                       f'--unixctl={here}/{name}.ctl')
            wait_for(name, path.exists)
        on('', 'ovn-nbctl', TIMEOUT, 'init')
        self.start('fabric', 'ovn-northd')
        self.controllers = {}
        for host in self.hosts:
            self.make_underlay(host)
            vsctl(f'set Open_vSwitch . external_ids:ovn-remote=unix:{path} '
                  f'external_ids:ovn-bridge={bridge} '
                  'external_ids:ovn-encap-type=geneve '
                  f'external_ids:ovn-encap-ip=10.2.0.{host[1]}', host=host)
            self.start_controller(host)
        for host in self.hosts:
            vsctl(f'wait-until Bridge {bridge} fail_mode=secure', host=host)

    def start(self, host, program, *arguments):
        return self.enter_context(running(
            'on', host, 'env', f'OVN_RUNDIR={self.dir}', shutil.which(program),
            *arguments))

    def make_underlay(self, host):
        script = self.dir / host / 'ovs-vswitchd.start'     # For real tunnels.
        script.write_text(script.read_text().replace('dummy=override',
                                                     'dummy=system'))
        far.restart(host, 'ovs-vswitchd', far.stop)
        vsctl('add-br under -- add-port under nic', host=host)
        self.raise_underlay(host)

    @staticmethod
    def raise_underlay(host):
        n = int(host[1])
        shell(host, f'''ovs-appctl netdev-dummy/ip4addr under 10.2.0.{n}/24
            ovs-appctl ovs/route/add 10.2.0.0/24 under
            ovs-appctl tnl/neigh/set under 10.2.0.{3 - n} 2:0:0:0:0:{n}''')

    def start_controller(self, host):
        self.controllers[host] = self.start(
            host, 'ovn-controller', f'unix:{self.dir}/{host}/db.sock')

    def stop_controller(self, host):
        """It gives up the host's tunnels and logical ports."""
        process = self.controllers[host]
        on(host, 'ovs-appctl', '-t',
           f'{self.dir}/ovn-controller.{process.pid}.ctl', 'exit')
        process.wait()

    @staticmethod
    def nbctl(words):
        return shell('', f'ovn-nbctl {TIMEOUT} --wait=hv {words}')

    def add_ports(self, switch, *guests):
        self.nbctl(f'--may-exist ls-add {switch}' + ''.join(
            f' -- lsp-add {switch} {one.name} -- lsp-set-addresses {one.name} '
            f'"{one.mac} {one.ip}" -- lsp-set-port-security {one.name} '
            f'"{one.mac} {one.ip}"' for one in guests))
