# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Plays two hosts for h1, from the network of h2: h0, which drives their
channels, and h9, whose channels h1 drives."""
import contextlib
import secrets
import socket
import struct

import port_client
import port_messages as pm
from commands import appctl, ctl, on, scaled, vsctl, wait_for
from far import rundir
from impostor import DATA, H1, QPN, Agent

ID, OTHER_ID, GID = '05' * 16, '06' * 16, 'fd00::99'
ANSWER = b'PVRDMAST' + bytes(8)
UPLINK = dict(path='hca', hca_gid='::ffff:10.9.0.2', hca_lid=0, hca_mtu=1024)


def flip(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


class Host(Agent):
    def __init__(self, number):
        super().__init__(f'h{number}')
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.ip, self.gid = f'10.1.0.5{number}', f'fd00::5{number}'
        self.end = dict(switch='dvs0', port=f'h{number}p1', gid=self.gid,
                        session=ID)
        self.last, self.quiet = {}, []

    def heard(self):
        """Returns the methods that h1 has sent since the last call."""
        methods = set()
        self.say('resolve', **self.end, qpn=0, peer_qpn=0, peer_gid='::')
        for method, params in iter(self.hear, None):
            if params.get('peer_gid') == '::':
                return methods
            if params in self.quiet:    # A timer repeats a quiet wish aloud.
                self.quiet.remove(params)
                continue
            if params.pop('quiet', False):
                self.quiet.append(params)
            methods.add('resolved' if 'target' in params else 'unresolved'
                        if method == 'resolved' else method)
            self.last[method] = params
        raise AssertionError('h1 has hung up')


class Dialogue(contextlib.ExitStack):
    """Between a new guest of h1 and a host.  What the guest hears is named
    "guest NAME"."""

    def __init__(self, number, flags=0, port='h1p1', **hello):
        super().__init__()
        self.host, self.third = Host(number), Host(9 - number)
        self.guest = self.enter_context(pm.Guest(port, flags, **hello))
        self.other = self.enter_context(pm.Guest(port, flags))
        self.gid = socket.inet_ntop(socket.AF_INET6, self.guest.address)
        self.peer = dict(gid=pm.gid_of(self.host.gid), peer_qpn=QPN,
                         qpn=self.guest.qpn)
        self.qpns = dict(qpn=QPN, peer_qpn=self.guest.qpn)
        self.effects()

    def effects(self):
        found = set()
        for _ in range(2):
            assert 'end' not in self.other.heard()
            found |= self.host.heard() | self.third.heard()
            found |= {f'guest {name}' for name in self.guest.heard()}
        return found

    def try_all(self, right, wrong, name, effect, valid, changes):
        """Only 'valid', from the 'right' sender, has 'effect'."""
        trials = [(right, {member: value}) for member,
                  values in changes.items()
                  for value in (values if isinstance(values, tuple)
                                else [values])]
        for sender, change in [(wrong, {})] * bool(wrong) + trials:
            sender.say(name, **{**valid, **change})
            assert effect not in self.effects(), (name, change)
        right.say(name, **valid)
        wait_for(f'{effect} after {name}', lambda: effect in self.effects(),
                 10)

    def host_says(self, method, effect, valid, **changes):
        self.try_all(self.host, self.third, method, effect, valid, changes)

    def guest_says(self, name, effect, valid, **changes):
        self.try_all(self.guest, 'channel' in valid and self.other, name,
                     effect, valid, changes)

    def in_vain(self, method, *parts, **params):
        for part in parts:
            params = {**part, **params}
        self.host.say(method, **params)
        assert not (found := self.effects() - {'guest answer'}), (method,
                                                                  found)

    def flood(self, method, params):
        """Sends more than may wait for the guest, which reads none of it."""
        for _ in range(5000):
            self.host.say(method, **params)
        self.host.heard()

    def ends(self, asked):
        return dict(switch='dvs0', from_port=self.host.end['port'],
                    from_session=ID, from_gid=self.host.gid, to_gid=self.gid,
                    to_session=self.host.last[asked]['session'])

    def wrong_ends(self):
        return dict(switch='dvs1', from_port=self.third.end['port'],
                    from_gid=(GID, self.third.gid), to_gid=GID,
                    to_session=(OTHER_ID, '00' * 16))

    def wish(self, **more):
        self.guest_says('connect', 'wish', self.peer)
        return dict(self.host.end, **self.qpns, peer_gid=self.gid, qp_type=2,
                    **more)

    def opening(self, **more):
        self.channel = dict(channel=secrets.token_hex(16))
        return dict(self.ends('wish'), **self.channel, lane=0, generation=0,
                    **more)

    def dial(self, *wrong_bytes):
        hello = struct.pack('!8sHHI16s16s16x', b'PVRDMAST', 1, 4, 0, *(
            bytes.fromhex(self.host.last['opened'][member])
            for member in ('ticket', 'channel')))
        for data in *(flip(hello, at) for at in wrong_bytes), hello:
            stream = self.enter_context(socket.create_connection(
                (H1, DATA), scaled(20), (self.host.ip, 0)))
            stream.sendall(data)
            assert bool(stream.recv(16)) == (data == hello), data
        wait_for('the stream', lambda: 'guest channel' in self.effects())

    def open(self, **more):
        """Returns a new channel, as the host and as the guest name it."""
        self.host.say('open', **self.opening(**more))
        assert 'opened' in self.effects()
        if 'path' not in more:
            self.dial()
        return self.channel, dict(channel=self.guest.word(
            'hca-channel' if 'path' in more else 'channel'))

    def connect_locally(self, other, order=1):
        """Binds new QPs of the guest and 'other'; returns the guest's wish."""
        own = dict(qpn=self.guest.add_qp(), peer_qpn=other.add_qp(),
                   gid=other.address)
        back = dict(qpn=own['peer_qpn'], peer_qpn=own['qpn'],
                    gid=self.guest.address)
        for guest, wish in ((self.guest, own), (other, back))[::order]:
            guest.say('connect', **wish)
            guest.heard()
        self.effects()
        assert self.guest.word('bound') in (own['qpn'], back['qpn'])
        return dict(own, channel=self.guest.word('bound', 2))

    def opened(self, **more):
        asked = self.host.last['open']
        self.channel = dict(channel=asked['channel'])
        return dict(self.channel, lane=0, generation=asked['generation'],
                    **more)

    def accept(self, answer=ANSWER, **changes):
        """h1 dials only for the right "opened"."""
        valid = self.opened(ticket=ID)
        with socket.create_server((self.host.ip, DATA)) as server:
            for member, value in changes.items():
                self.in_vain('opened', valid,
                             **{'ticket': OTHER_ID, member: value})
            self.host.say('opened', **valid)
            server.settimeout(scaled(20))
            stream = self.enter_context(server.accept()[0])
        assert bytes.fromhex(ID) in stream.recv(64, socket.MSG_WAITALL)
        stream.sendall(answer)
        if answer == ANSWER:
            wait_for('the stream', lambda: 'guest channel' in self.effects())
        else:
            assert 'guest channel' not in self.effects()

    def bind(self, method, **changes):
        self.pair = dict(self.channel, **self.qpns)
        self.wrong_pair = dict(channel=OTHER_ID, qpn=QPN + 1,
                               peer_qpn=self.other.qpn)
        self.host_says(method, 'guest bound', self.pair, **self.wrong_pair,
                       **changes)
        self.own = dict(channel=self.guest.word('bound', 2))


def add_port(host, name, number, prefix='fd00', options=''):
    port = f'switch=dvs0 port={name} host={host} claimed_at=1'
    ctl(*f"""-- create Port switch=dvs0 name={name} namespace={number}
        -- create Port_Binding {port} up=true hw_version=18 ids=namespace
        options:hca=trusted {options}
        -- create Port_Gid {port} gid="{prefix}::{number}"
        type=rocev2""".split())


def add_host(n, *more):
    """Gives h1, or the only host, a neighbour with a port and an uplink."""
    ctl(*f"""-- create Host name=h{n} encap_ip="10.1.0.5{n}" encap_port={DATA}
        features:paths=hca -- create Uplink switch=dvs0 host=h{n} state=up
        name=u port=1 mtu=1024 gid="::ffff:10.9.0.2"
        link_layer=ethernet""".split())
    add_port(f'h{n}', f'h{n}p1', 50 + n, *more)


def add_uplinks():
    vsctl('--may-exist add-port dvs0 u1 -- set Interface u1 type=hca '
          'options:device=hca1 -- set Interface h1p1 options:hca=trusted',
          host='h1')
    wait_for('path hca', lambda: 'verdict: hca' in appctl(
        'pvrdma/trace', 'h1p1', 'fd00::50', host='h1'), 10)


def set_up():
    port_client.Place.rundir = rundir('h1')
    vsctl('set Interface h1p1 options:trust=host -- remove Interface h1p2 '
          'options trust -- set Interface h1p2 options:max-channels=6 -- '
          'add-port dvs0 h1p3 -- set Interface h1p3 type=pvrdma '
          'other_config:pvrdma-allowed-peers=h0p1', host='h1')
    add_host(7, 'fe80', 'options:gateway-for=h1p1')
    add_port('h0', 'h0p2', 60)
    for number in 0, 5, 9:
        on('', *f'ip address add 10.1.0.5{number}/24 dev eth0'.split())
        add_host(number)
    wait_for('the ports', lambda: 'belongs to h9p1' in appctl(
        'pvrdma/trace', 'h1p3', 'fd00::59', host='h1', check=False))
