# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Claims, moves and bindings of a QP that the guest or another host may not
make.  The right message follows.

usage: far-bindings.py TEST...

Runs in the network of h2.
"""
import errno
import socket
import sys

sys.dont_write_bytecode = True
import port_messages as pm                              # noqa: E402
from commands import (                                  # noqa: E402
    appctl, on, run_tests, scaled, stopped, vsctl, wait_for)
from dialogue import (                                  # noqa: E402
    ID, OTHER_ID, UPLINK, Dialogue, add_uplinks, set_up)
from far import pid_of, restart                         # noqa: E402
from impostor import DATA, H1, QPN                      # noqa: E402
from port_client import BOUND                           # noqa: E402

TRAVELS = MOVES = 1
FAILED = dict(state=4, hca_qpn=0, psn=0, error=errno.EIO, to=0)
UNFIT = dict(FAILED, state=8, hca_qpn=9)


def claim(d, own, **more):
    d.guest.say('connect', **{**d.peer, **own, **more})
    assert 'wish' in d.effects()


def is_bound(d, channel):
    d.host.say('bind', **channel, **d.qpns)
    return 'bound' in d.effects()


def is_moved(d, channel):
    d.host.say('move', **channel, **d.qpns)
    return 'moved' in d.effects()


def test_claims():
    """h1 repeats its wish when it takes a claim."""
    with Dialogue(0) as d:
        d.other.say('connect', **dict(d.peer, qpn=d.other.qpn))
        d.effects()
        d.host_says('open', 'opened', others := d.opening())
        wish = d.wish()
        second, _ = d.open(from_session=OTHER_ID)
        channel, own = d.open()
        claim(d, own, flags=TRAVELS)
        assert not d.host.last['wish']['travels']
        d.in_vain('await', second, d.qpns)
        d.host_says('wish', 'wish', dict(wish, **channel),
                    channel=(OTHER_ID, others['channel']))

    with Dialogue(0) as d:
        wish = d.wish()
        claim(d, d.open()[1])
        d.host_says('wish', 'guest answer', wish)

    # The claimed channel leads to this host, or to a third.
    for is_local in True, False:
        with Dialogue(0) as d:
            d.wish()
            own = d.connect_locally(d.other) if is_local else d.open()[1]
            claim(d, dict(channel=own['channel']), gid=pm.gid_of(d.third.gid))
            d.host, d.third = d.third, d.host
            d.host_says('want', 'open', d.ends('wish'))
            d.in_vain('wish', d.host.end, d.qpns, d.opened(), peer_gid=d.gid,
                      qp_type=2)


def test_past_wishes():
    """A binding is for one session of the peer, and one wish of the QP."""
    with Dialogue(0) as d:
        d.host.say('wish', **d.wish(binding=5))
        assert not is_bound(d, d.open(from_session=OTHER_ID)[0])
        assert is_bound(d, d.open()[0])
        assert d.host.last['bound']['binding'] == 5

    with Dialogue(9) as d:
        d.host_says('wish', 'open', d.wish())
        d.accept()
        d.effects()
        d.host_says('bound', 'guest bound',
                    dict(d.channel, **d.qpns, binding=0), binding=1)


def test_unopened():
    with Dialogue(9) as d:
        number = d.connect_locally(d.other)['channel'] + 1
        d.host_says('wish', 'open', wish := d.wish())
        d.in_vain('wish', wish, d.opened())
        d.guest.say('resolve', **dict(d.peer, qpn=d.guest.add_qp(4)),
                    channel=number)
        assert d.effects() == {'resolve'}


def test_elsewhere():
    """A bound QP says that it is still on a channel which it cannot be on."""
    def is_told_to_move(wish, channel):
        d.guest.say('connect', **dict(wish, channel=channel['channel']))
        assert d.effects() == {'guest bound'}
        return d.guest.last_flags[BOUND] & MOVES

    with Dialogue(0) as d, pm.Guest('h1p1') as third:
        d.host.say('wish', **d.wish())
        channel, far = d.open()
        assert is_bound(d, channel)
        near, beside, loop = map(d.connect_locally, (d.other, third, d.guest))
        guest, d.guest = d.guest, third
        others = d.connect_locally(d.other)
        d.guest = guest
        qpn = guest.add_qp()
        itself = dict(qpn=qpn, gid=guest.address, peer_qpn=qpn)
        d.guest_says('connect', 'guest bound', itself)
        for row in ((d.peer, near), (itself, near), (loop, far),
                    (near, beside), (near, others)):
            assert not is_told_to_move(*row), row


def test_travellers():
    with Dialogue(0) as d:
        wish = d.wish()
        channel, _ = d.open()
        d.guest_says('connect', 'wish', dict(d.peer, flags=TRAVELS))
        d.try_all(d.host, None, 'wish', 'await', dict(wish, **channel),
                  dict(qp_type=3))
        wish['travels'] = True
        for change in dict(travels=False), dict(channel, on_hca=True), {}:
            d.host.say('wish', **{**wish, **change})
            assert is_bound(d, channel) == (not change), change
        d.host_says('wish', 'guest bound', dict(wish, session=OTHER_ID),
                    qp_type=3)

    with Dialogue(0) as d:
        d.host.say('wish', **(wish := d.wish()))
        assert is_bound(d, d.open()[0])
        d.in_vain('unbind', d.channel, d.qpns)
        d.host_says('wish', 'guest answer', wish, qp_type=3)
        assert not is_bound(d, d.channel)


def test_others_wishes():
    """A host's wish or answer is about another QP than it waits for."""
    with Dialogue(9) as d:
        d.host.say('wish', **dict(d.wish(), peer_qpn=d.other.qpn))
        d.guest.say('disconnect', qpn=d.guest.qpn)
        d.effects()
        d.guest.say('connect', **d.peer)
        assert 'open' not in d.effects()
        d.guest.say('connect', **dict(d.peer, gid=d.guest.address))
        d.effects()
        d.host.say('answer', port='h1p1', qpn=d.guest.qpn, answer=3,
                   reason='r', guest_reason='r')
        assert not d.effects()


def test_moves():
    add_uplinks()
    with Dialogue(0, pm.HCA) as d:
        d.host.say('wish', **d.wish(hca=True))
        (tcp, own_tcp), (hca, own_hca) = d.open(), d.open(**UPLINK)
        own = dict(own_hca, qpn=d.guest.qpn, peer_qpn=QPN)
        assert is_bound(d, hca)
        d.in_vain('moved', tcp, d.qpns)
        assert is_moved(d, tcp) and not is_moved(d, hca)

        # What happens on the channel that the QP leaves changes nothing.
        for news in FAILED, UNFIT, dict(UNFIT, state=7):
            d.guest.say('hca-qp', **own, **news)
            d.host.say('hca-qp', **hca, **d.qpns, **news)
            assert d.effects() <= {'hca-qp', 'guest hca-qp', 'guest bound'}
            assert d.guest.word('bound', 2) == own_tcp['channel']
        d.guest.say('connect', **d.peer, **own_tcp)
        assert d.effects() == {'wish'} and d.host.last['wish']['hca']
        assert is_moved(d, hca)

        near = d.connect_locally(d.other)
        d.guest.say('hca-qp', **own_hca, **UNFIT, qpn=near['qpn'],
                    peer_qpn=near['peer_qpn'])
        assert not d.effects()
        d.guest_says('hca-qp', 'hca-qp', dict(own, **UNFIT))
        assert not is_moved(d, hca)

        # A driver that has missed "bound" must get it, or neither can leave.
        assert is_bound(d, hca)

    with Dialogue(0, pm.HCA) as d:
        wish = d.wish(hca=True)
        claim(d, d.open(**UPLINK)[1])
        d.host_says('open', 'opened', d.opening())
        d.host.say('wish', **wish, **d.channel)
        assert d.effects() == {'wish'}


def test_ipsec():
    add_uplinks()
    vsctl('set Interface u1 options:bypass-ipsec=false', host='h1')
    with Dialogue(0, pm.HCA) as d:
        d.host.say('wish', **d.wish(hca=True))
        hca, _ = d.open(**UPLINK)
        assert is_bound(d, hca) and is_moved(d, hca)
        on('h1', *f'ip xfrm policy add dir out dst {d.host.ip} proto tcp '
           f'sport {DATA} tmpl proto esp level use'.split())
        wait_for('the policy', lambda: 'stale' in d.effects())
        assert not is_moved(d, hca) and not is_bound(d, hca)
        d.host.say('open', **d.opening(**UPLINK, from_session=OTHER_ID))
        assert 'refused' in d.effects()
    on('h1', *'ip xfrm policy flush'.split())


def test_silence():
    """h1 hangs up on a stream whose other end says nothing."""
    with Dialogue(9) as d, socket.create_server((d.host.ip, DATA)) as server:
        called = socket.create_connection((H1, DATA), scaled(20),
                                          (d.host.ip, 0))
        d.host_says('wish', 'open', d.wish())
        d.host.say('opened', **d.opened(ticket=ID))
        server.settimeout(scaled(20))
        for stream, size in (called, 0), (server.accept()[0], 64):
            stream.settimeout(scaled(20))
            assert len(d.enter_context(stream).makefile('rb').read()) == size


def test_last_words():
    """Of a dead guest's messages, only a travelling QP's counts."""
    for name, flags, more, is_heard in (
            ('disconnect', TRAVELS, b'', True), ('disconnect', 0, b'', False),
            ('disconnect', TRAVELS, b'x', False),
            ('connect', TRAVELS, b'', False)):
        with Dialogue(0) as d:
            d.host.say('wish', **d.wish())
            assert is_bound(d, d.open()[0])
            d.host.last.clear()
            with stopped(pid_of('h1', 'ovs-pvrdmad')):
                d.guest.say('attrs')            # The answer finds it dead.
                d.guest.send(pm.message(name, flags, qpn=d.guest.qpn) + more)
                d.guest.close()
            wait_for('the end', lambda: 'close' in d.host.heard())
            assert ('await' in d.host.last) == is_heard, (name, flags, more)


def test_refutation():
    """It names only a known channel.  A new agent refutes nothing."""
    def is_refuted(channel):
        d.host.say('wish', **channel, **dict(wish, qp_type=3))
        return 'unbind' in d.effects()

    with Dialogue(0) as d:
        wish = d.wish()
        d.open()
        wait_for('the refutation', lambda: is_refuted(d.channel))
        assert not is_refuted(dict(channel=OTHER_ID))


def test_restart():
    """One end of each channel comes back to a new agent."""
    def note_ticket(name='channel'):
        tickets.append(d.guest.last[name][-256:])

    flags, tickets = pm.HCA | pm.DIRECT, []
    add_uplinks()
    with Dialogue(0, flags) as d:
        d.wish()
        d.open()
        note_ticket()
        d.open(**UPLINK)
        note_ticket('hca-channel')
        for path, order in ('memcpy', 1), ('memcpy', -1), ('tcp', 1):
            other = d.enter_context(pm.Guest('h1p2', flags))
            vsctl(f'set Interface h1p2 other_config:pvrdma-path={path}',
                  host='h1')
            wait_for(path, lambda: f'verdict: {path}' in appctl(
                'pvrdma/trace', 'h1p2', d.gid, host='h1'))
            d.connect_locally(other, order)
            note_ticket()
        restart('h1', 'ovs-pvrdmad')
    add_uplinks()

    with Dialogue(0) as d:
        d.guest = d.enter_context(pm.Guest('h1p1', flags, tickets=tickets))
        tcp, hca, *near = d.guest.resumed
        d.effects()
        for channel in near:
            for name in 'direct-unshare', 'marks', 'broken':
                d.guest.say(name, channel=channel)
        d.guest.say('resolve', **dict(d.peer, qpn=d.guest.add_qp(4)),
                    channel=near[-1])
        assert d.effects() == {'resolve'}
        d.guest.say('transport', channel=tcp, lane=1, op=6)
        for is_first in True, False:    # An ended attempt is not resumed.
            d.guest.say('transport', channel=tcp, lane=1, op=7, error=1)
            d.guest.say('transport', channel=tcp, lane=1, op=6)
            assert ('transport-end' in d.effects()) == is_first
        for channel, op in (hca, 6), (tcp, 4), (tcp, 6):
            d.guest.say('transport', channel=channel, op=op)
            assert 'transport-opened' not in d.effects()
            assert ('(transport)' in appctl('pvrdma/history', host='h1')) == (
                (channel, op) == (tcp, 6))


set_up()
run_tests(globals(), sys.argv[1:])
