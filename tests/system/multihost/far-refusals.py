# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each message of another host with a member that is missing, beyond its bound
or about something else, and from a third host.  The right message follows.

usage: far-refusals.py TEST...

Runs in the network of h2.
"""
import contextlib
import errno
import json
import secrets
import socket
import sys

sys.dont_write_bytecode = True
import port_client                                      # noqa: E402
import port_messages as pm                              # noqa: E402
from commands import (                                  # noqa: E402
    appctl, run_tests, scaled, vsctl, wait_for)
from dialogue import (                                  # noqa: E402
    ANSWER, GID, ID, OTHER_ID, UPLINK, Dialogue, Host, add_uplinks, flip,
    set_up)
from far import pid_of, rundir                          # noqa: E402
from impostor import CONTROL, H1, QPN                   # noqa: E402

GROUP = 'ff0e::1'
BITS_24, BITS_32 = (1 << 24) - 1, (1 << 32) - 1
NOT_ID = ID[2:], ID + '00', 'x' + ID[1:]

# The largest valid value of each member, and others that are not valid.
MEMBERS = {name: values for names, *values in (
    ('channel session from_session to_session endpoint peer', ID, *NOT_ID),
    ('gid peer_gid from_gid to_gid', GID, 'fd00:'), ('mgid', GROUP, GID),
    ('switch port from_port', 'n' * 107, 'n' * 108),
    ('reason guest_reason data', ''), ('members', []),
    ('qpn peer_qpn bulk_qpn psn', BITS_24), ('lid', 0xffff), ('lane', 3),
    ('generation attempt mtu service state hca_qpn to op rkey hca_rkey number '
     'psn. error.', BITS_32),
    ('lanes', 4), ('qp_type', 255), ('tries', 10), ('size', 384),
    ('error', 4095), ('error..', 4095, 0), ('answer', 3, 0), ('count', 128, 0),
) for name in names.split()}
SENDER, PAIR = 'switch port gid session', 'channel qpn peer_qpn'
ENDS = 'switch from_port from_session from_gid to_session to_gid'
CM = 'gid endpoint peer_gid peer service tries size data'
FORMS = {
    'wish': SENDER + ' qpn peer_qpn peer_gid qp_type',
    'unwish': 'switch port qpn',
    'answer': 'port qpn answer reason guest_reason',
    'bind bound await unbind move moved': PAIR,
    'open': 'channel lane generation ' + ENDS,
    'opened later': 'channel lane',
    'refused close stale': 'channel',
    'broken': 'channel lane generation',
    'want': ENDS,
    'want-lane': 'channel lanes',
    'marks': 'channel count',
    'hca-qp': PAIR + ' state hca_qpn psn. error. to',
    'hca-key': 'channel op rkey hca_rkey error.',
    'transport-open transport-opened':
        'channel lane attempt gid lid qpn bulk_qpn psn mtu',
    'transport-end': 'channel lane attempt error',
    'resolve': SENDER + ' qpn peer_qpn peer_gid',
    'resolved': 'session qpn peer_qpn peer_gid',
    'unwanted': 'from_session to_session',
    'mcast unmcast': SENDER + ' mgid',
    'members': 'session mgid members',
    'cm': 'switch port ' + CM,
    'cm-failed': CM + ' error..',
}
WRONG_UPLINK = dict(hca_gid=None, hca_lid=1 << 16, hca_mtu=(1000, 128, 8192))
END = dict(gid=GID, lid=0, qpn=1, bulk_qpn=2, psn=3, mtu=1024)


def test_forms():
    def is_malformed(method, params):
        host.say(method, **params)
        host.heard()
        control.send(b'{"id": 0, "method": "coverage/read-counter", '
                     b'"params": ["peer_message_malformed"]}')
        counts.append(int(json.loads(control.recv(4096))['result']))
        return counts[-1] - counts[-2]

    host, counts, control = Host(0), [0], socket.socket(socket.AF_UNIX)
    control.connect(f'{rundir("h1")}/ovs-pvrdmad.'
                    f'{pid_of("h1", "ovs-pvrdmad")}.ctl')
    for methods, names in FORMS.items():
        members = {name.rstrip('.'): MEMBERS[name] for name in names.split()}
        valid = {name: values[0] for name, values in members.items()}
        for method in methods.split():
            assert not is_malformed(method, valid), method
            for name, (right, *wrong) in members.items():
                wrong += [-1, right + 1] if isinstance(right, int) else []
                for value in {}, *wrong:
                    assert is_malformed(method, {**valid, name: value}), (
                        method, name, value)
                assert is_malformed(method, {key: valid[key] for key in valid
                                             if key != name}), (method, name)


def test_links():
    for method, params in (('close', []), ('close', [1]), ('close', [{}, {}]),
                           ('close', ['close', {}]),
                           ('batch', []), ('batch', [1, {}]),
                           ('batch', ['close', {}, 'close'])):
        for request in (dict(params=params, id=None), dict(params=[{}], id=1),
                        dict(params=['close', {}], id=1)):
            host = Host(0)
            host.heard()
            host.socket.sendall(json.dumps(dict(request,
                                                method=method)).encode())
            host.say('resolve', **host.end, qpn=0, peer_qpn=0, peer_gid='::')
            assert host.hear_until_end()


def count_malformed():
    return appctl('coverage/read-counter', 'peer_message_malformed', host='h1')


def test_greetings():
    before = count_malformed()
    for change in (dict(host=None), dict(host=0), dict(version=None),
                   dict(version='2'), dict(version=3)):
        hello = {name: value for name, value in {
            'version': 2, 'level': 1, 'host': 'h0', **change}.items()
            if value is not None}
        with socket.create_connection((H1, CONTROL), scaled(20)) as link:
            link.sendall(json.dumps(dict(method='hello', params=[hello],
                                         id=None)).encode()
                         + b'{"method": "want", "params": [{}], "id": null}')
            with contextlib.suppress(ConnectionError):
                link.makefile('rb').read()      # Until h1 hangs up.
        assert count_malformed() == before, change
    with socket.create_connection((H1, CONTROL), scaled(20)) as link:
        link.sendall(json.dumps(dict(method='batch', id=None, params=[
            'hello', dict(version=2, level=1, host='h0'),
            'want', {}])).encode())
        with contextlib.suppress(ConnectionError):
            link.makefile('rb').read()
    assert count_malformed() == before
    for at in 0, 11, 15:
        with Dialogue(9) as d:
            d.host_says('wish', 'open', d.wish())
            d.accept(flip(ANSWER, at))


def test_following():
    with Dialogue(0) as d:
        d.callback(port_client.Endpoint('h1p1', hello=False).close)
        d.host.say('wish', **d.wish())
        d.effects()
        answer = dict(port='h1p1', qpn=d.guest.qpn, answer=2, reason='r',
                      guest_reason='r')
        d.host_says('answer', 'guest answer', answer, port=('h1p2', 'none'),
                    qpn=(d.other.qpn, 0x8000))
        opening = d.opening()
        d.host.say('open', **opening, **UPLINK)
        assert 'refused' in d.effects()
        d.host_says('open', 'opened', opening, **d.wrong_ends(), generation=1,
                    lane=1)
        d.in_vain('bind', d.channel, d.qpns)
        d.third.say('open', **dict(opening, from_gid=d.third.gid,
                                   from_port='h9p1'))
        assert 'opened' not in d.effects()
        d.dial(0, 9, 11, 16, 63)
        for method, params in (
                ('unwish', dict(d.host.end, qpn=QPN)),
                ('wish', dict(d.host.end, **d.qpns, peer_gid=GID, qp_type=2))):
            d.host.say(method, **params)
            d.host.say('bind', **d.channel, **d.qpns)
            assert d.effects() & {'unbind', 'guest bound'} == {'unbind'}
        d.host.say('wish', **dict(params, peer_gid=d.gid))
        d.effects()
        d.third.say('unwish', **d.host.end, qpn=QPN)
        d.bind('bind', binding=1)
        d.host.say('answer', **answer)
        assert not d.effects()

        d.host_says('marks', 'guest marks',
                    dict(d.channel, count=1, marks='00' * 12), count=2,
                    marks=None, channel=OTHER_ID)
        for gid in d.host.gid, d.third.gid, d.gid:
            d.guest.say('resolve', **d.own, qpn=d.guest.add_qp(4), peer_qpn=5,
                        gid=pm.gid_of(gid))
            assert bool(d.effects()) == (gid != d.host.gid), gid
        d.in_vain('want-lane', d.channel, lanes=1)
        d.in_vain('opened', opening, ticket=ID)
        d.in_vain('stale', d.channel)
        d.host_says('open', 'opened', dict(opening, generation=1),
                    generation=0)
        d.host.say('want', **dict(d.ends('wish'), from_session=OTHER_ID))
        assert d.effects() == {'unwanted'}
        first = d.channel
        d.host_says('open', 'opened', d.opening(from_session=OTHER_ID))
        d.dial()
        d.in_vain('move', d.pair, **d.channel)
        d.in_vain('await', d.pair, **d.channel)
        d.host.say('bind', **d.qpns, **d.channel)
        assert d.effects() == {'unbind'}
        for channel in d.channel, first:
            d.in_vain('unbind', d.pair, **channel, reason='for a test')
            assert ('for a test' in appctl('pvrdma/history', host='h1')) == (
                channel == first)
        d.host_says('close', 'guest revoke', d.channel, channel=OTHER_ID)


def test_driving():
    with Dialogue(9) as d:
        d.host_says('wish', 'open', d.wish(), switch='dvs1', port='h0p1',
                    gid=(GID, d.third.gid), qpn=QPN + 1, peer_qpn=d.other.qpn,
                    peer_gid=GID, qp_type=3)
        d.in_vain('want-lane', d.opened(), lanes=1)
        d.in_vain('later', d.opened(), generation=7)
        d.accept(generation=7, lane=1, ticket=None)
        d.bind('bound')
        d.in_vain('open', d.ends('wish'), d.opened(), generation=7)
        d.in_vain('move', d.pair)
        d.host_says('want-lane', 'open', dict(d.channel, lanes=1), lanes=0)
        d.host_says('want', 'open',
                    dict(d.ends('wish'), from_session=OTHER_ID),
                    from_session=ID, **d.wrong_ends())


def test_third_channel():
    """A host has a channel to the guest, and binds another's peer to it."""
    with Dialogue(0) as d:
        d.host.say('wish', **d.wish())
        d.third.last['wish'] = d.host.last['wish']
        d.host, d.third = d.third, d.host
        d.host_says('want', 'open', d.ends('wish'))
        d.accept()
        for method in 'bind', 'bound':
            d.host.say(method, **d.channel, **d.qpns)
            assert 'guest bound' not in d.effects()

    # Nor does it get datagrams by the name of the other host's session.
    with Dialogue(0, qp_type=4) as d:
        d.guest_says('resolve', 'resolve', d.peer)
        d.third.last['resolve'] = asked = d.host.last['resolve']
        d.host_says('resolved', 'want', dict(asked, target=ID))
        d.host, d.third = d.third, d.host
        d.host_says('want', 'open', d.ends('resolve'))
        d.accept()
        assert not ('resolved' in d.guest.last and d.guest.word('resolved', 7))


def test_policy():
    """h1p3 allows only the port of h0, whatever h9 says."""
    for n in 0, 9:
        with Dialogue(n, port='h1p3', qp_type=4) as d:
            d.guest.say('attach', qpn=d.guest.qpn, mgid=pm.gid_of(GROUP))
            d.effects()
            d.host.say('mcast', **d.host.end, mgid=GROUP)
            d.host.say('resolve', **d.host.end, **d.qpns, peer_gid=d.gid)
            assert ('resolved' in d.effects()) == (not n)
            assert len(d.host.last['members']['members']) == (not n)


def test_gateway():
    """The gateway on h7 may answer the VM, but may not connect to it."""
    with Dialogue(0) as d:
        d.host = Host(7)
        d.guest_says('cm-listen', 'guest cm-listen', dict(service=1))
        d.host_says('cm', 'guest cm', dict(
            d.host.end, gid='fe80::57', endpoint=ID, peer_gid=d.gid, service=1,
            peer='31' + '00' * 15, tries=0, size=1, data='01'), peer='00' * 16)


def test_changed_wishes():
    """Only a wish that names the guest's QP is bound."""
    with Dialogue(9) as d:
        d.host_says('wish', 'open', wish := d.wish())
        d.host.say('wish', **dict(wish, qp_type=3))
        d.accept()
        d.guest.say('connect', **d.peer)
        d.host.say('bound', **d.channel, **d.qpns)
        assert 'guest bound' not in d.effects() and 'bind' not in d.host.last
        d.host_says('wish', 'bind', dict(wish, **d.channel), channel=OTHER_ID)


def test_waiting():
    """What a guest asks of a silent host does not pile up."""
    with Dialogue(0, qp_type=4) as d:
        silent = pm.gid_of('fd00::55')
        for _ in range(65):
            d.guest.say('cm', own_gid=d.guest.address, gid=silent)
        assert f'cm {errno.ENOBUFS}' in d.guest.heard()

        # Nor do requests that come back wait then.
        d.guest_says('cm', 'cm', dict(own_gid=d.guest.address,
                                      gid=d.peer['gid']))
        d.host_says('cm-failed', f'guest cm {errno.ENOBUFS}',
                    dict(d.host.last['cm'], error=errno.ECONNREFUSED))


def channel_name(guest):
    """A guest can read it from the channel's ticket, and pass it on."""
    return guest.last['channel'][-256:][96:112].hex()


def test_local_channel():
    with Dialogue(0) as d:
        for one, other in (d.guest, d.other), (d.other, d.guest):
            one.say('connect', qpn=one.qpn, gid=one.address,
                    peer_qpn=other.qpn)
        d.effects()
        d.in_vain('close', channel=channel_name(d.guest))


def test_shares():
    """Other hosts get half of a port's channels, and then only those that
    the guest waits for."""
    def is_opened(session=None, host=None):
        host = host or d.host
        host.say('open', **d.opening(
            from_session=session or secrets.token_hex(16),
            from_port=host.end['port'], from_gid=host.gid))
        return 'opened' in d.effects()

    def wish_more():
        d.guest_says('connect', 'wish', dict(d.peer, qpn=d.guest.add_qp()))

    with Dialogue(0, port='h1p2') as d:
        d.wish()
        assert is_opened(ID) and is_opened() and is_opened()
        d.third.say('want', **dict(d.ends('wish'), from_port='h9p1',
                                   from_gid=d.third.gid))
        assert d.effects() == {'unwanted'}
        assert not is_opened(ID) and not is_opened(host=d.third)
        d.host.say('open', **d.opening(from_session=OTHER_ID, from_port='h0p2',
                                       from_gid='fd00::60'))
        assert d.effects() == {'refused'}
        assert is_opened() and not is_opened()

        d.guest_says('resolve', 'resolve', dict(d.peer, qpn=d.guest.add_qp(4)))
        assert not is_opened('00' * 16)
        d.host_says('resolved', 'want',
                    dict(d.host.last['resolve'], target=OTHER_ID))
        assert not is_opened() and not is_opened(OTHER_ID, d.third)
        assert is_opened(OTHER_ID)
        for has_room in True, False:
            wish_more()
            assert is_opened() == has_room

    with Dialogue(0, port='h1p2') as d:         # A bound QP waits for none.
        d.host.say('wish', **d.wish())
        d.open()
        d.bind('bind')
        assert is_opened() and is_opened() and not is_opened()

    with Dialogue(9, port='h1p2') as d:
        wish = d.wish()
        for n in range(7):
            d.host.say('wish', **dict(wish, session=secrets.token_hex(16)))
            assert ('open' in d.effects()) == (n < 6)


def test_others_shares():
    """A session's datagrams make no room for another session's channels."""
    for gid in 'fd00::50', GROUP:
        with Dialogue(0, port='h1p2') as d:
            d.wish()
            d.guest.say('disconnect', qpn=d.guest.qpn)
            d.other.say('resolve', qpn=d.other.add_qp(4), gid=pm.gid_of(gid))
            for n in range(3):
                d.host.say('open', **d.opening(from_session=f'{n + 1:032x}'))
            d.effects()
            asked = d.host.last['mcast' if gid == GROUP else 'resolve']
            d.host_says('members' if gid == GROUP else 'resolved', 'want',
                        dict(asked, target=ID, members=[d.host.end]))
            d.host_says('open', 'opened',
                        d.opening(to_session=asked['session']),
                        to_session=d.host.last['wish']['session'],
                        from_session=OTHER_ID)


def test_lost_address():
    """The port loses a GID while a datagram's destination is looked up."""
    def set_address(words, is_there):
        vsctl(words, host='h1')
        wait_for('the GIDs', lambda: any(d.guest.gid(1)) == is_there)

    with Dialogue(0, port='h1p3', qp_type=4) as d:
        set_address('set Interface h1p3 options:ip=10.8.0.3', True)
        d.guest_says('resolve', 'resolve', dict(d.peer, gid_index=1))
        set_address('remove Interface h1p3 options ip', False)
        d.host.say('resolved', **d.host.last['resolve'], target=ID)
        assert d.effects() == {'guest resolved'}


def fall_behind(d):
    for _ in range(500):
        d.host.say('marks', **d.channel, count=1, marks='00' * 12)


def test_backlogs():
    """A guest that reads nothing gets no lanes that it does not use."""
    with Dialogue(0) as d:
        d.wish()
        d.host_says('open', 'opened', opening := d.opening())
        d.dial()
        fall_behind(d)
        for change in dict(lane=1), dict(generation=1):
            d.host.say('open', **{**opening, **change})
            assert d.host.heard() & {'later', 'opened'} == {'later'}, change
    with Dialogue(9) as d:
        d.wish()
        d.host_says('want', 'open', d.ends('wish'))
        d.accept()
        fall_behind(d)
        d.host.say('want-lane', **d.channel, lanes=1)
        assert 'open' not in d.host.heard() | d.host.heard()
        d.host.say('want', **dict(d.ends('wish'), from_session=OTHER_ID))
        assert d.host.heard() == {'unwanted'}


def test_direct():
    """The guest is told to connect only to its peer, on a high port."""
    offer = dict(address='::ffff:10.1.0.59', tcp_port=1024, greeting=2 * ID,
                 proof=2 * ID, relay=0)
    for flags, change in (
            (pm.SOCKETS, {}), (0, {}), *((pm.SOCKETS, change) for change in (
                dict(address=GID), dict(address=None), dict(tcp_port=1023),
                dict(tcp_port=66560), dict(greeting=ID), dict(proof=ID)))):
        appctl('pvrdma/retry-streams', host='h1')
        with Dialogue(9, flags, 'h1p2') as d:
            d.host_says('wish', 'open', d.wish())
            assert ('direct' in d.host.last['open']) == bool(flags), change
            d.host.say('opened', **d.opened(**{**offer, **change}))
            assert ('guest socket' in d.effects()) == bool(flags
                                                           and not change)
    with Dialogue(0, pm.SOCKETS, 'h1p2') as d:
        d.wish()
        d.open(from_session=OTHER_ID)
        fall_behind(d)
        d.host.say('open', **d.opening(direct=4, relay=0))
        assert 'guest socket' not in d.effects()
    appctl('pvrdma/retry-streams', host='h1')
    with Dialogue(9, pm.SOCKETS, 'h1p2') as d:  # The peer offers a relay.
        d.host_says('wish', 'open', d.wish())
        d.accept()
        d.bind('bound')
        assert 'another release' in appctl('pvrdma/show', host='h1')
    for version in 4, 5:
        appctl('pvrdma/retry-streams', host='h1')
        with Dialogue(0, pm.SOCKETS, 'h1p2') as d:
            d.host.say('wish', **d.wish())
            d.host.say('open', **d.opening(direct=version, relay=0))
            assert ('guest socket' in d.effects()) == (version == 4)
            if version == 4:    # The guest listens at another host's address.
                server = d.enter_context(
                    socket.create_server((d.third.ip, 7500)))
                d.guest.say('socket', [server.fileno()],
                            serial=d.guest.word('socket'))
                wait_for('the answer',
                         lambda: d.effects() & {'opened', 'later'})
                assert 'address' not in d.host.last.get('opened', ())


def test_datagrams():
    with Dialogue(0, qp_type=4) as d:
        d.host_says('resolve', 'resolved',
                    dict(d.host.end, **d.qpns, peer_gid=d.gid), switch='dvs1',
                    port='h9p1', gid=GID, peer_gid=GID, peer_qpn=d.other.qpn)
        d.guest_says('resolve', 'resolve', d.peer)
        asked = d.host.last['resolve']
        d.in_vain('unwanted', from_session='00' * 16,
                  to_session=asked['session'])
        d.host_says('resolved', 'want', dict(asked, target=ID), qpn=1,
                    peer_qpn=1, peer_gid=GID, session=OTHER_ID)
        d.in_vain('resolved', asked)
        d.host.last['wish'] = asked
        d.open(from_session=OTHER_ID)
        d.other.say('connect', **dict(d.peer, qpn=d.other.qpn))
        d.effects()
        d.host_says('open', 'opened', d.opening())
        d.in_vain('close', d.channel)
        assert 'resolved' not in d.guest.last
        d.host_says('unwanted', 'guest resolved', d.ends('resolve'),
                    from_session=OTHER_ID, to_session=OTHER_ID)

        d.guest_says('attach', 'guest attach',
                     dict(qpn=d.guest.qpn, mgid=pm.gid_of(GROUP)))
        for change in dict(port='h9p1'), dict(gid=GID), {}:
            d.host.say('mcast', **{**d.host.end, **change}, mgid=GROUP)
            d.effects()
            assert len(d.host.last.pop('members')['members']) == (not change)
        d.third.say('unmcast', **d.host.end, mgid=GROUP)
        d.effects()
        d.guest_says('detach', 'members',
                     dict(qpn=d.guest.qpn, mgid=pm.gid_of(GROUP)))
        d.guest_says('resolve', 'mcast', dict(d.peer, gid=pm.gid_of(GROUP)))
        d.host.say('members', session=asked['session'], mgid='ff0e::2',
                   members=[d.host.end])
        d.effects()
        d.guest.say('resolve', **dict(d.peer, gid=pm.gid_of(GROUP)))
        assert 'want' not in d.effects()
        d.host_says('members', 'want',
                    dict(session=asked['session'], mgid=GROUP,
                         members=[d.host.end]),
                    session=OTHER_ID, mgid='ff0e::2', members=(
                        [1], [d.third.end], *([{**d.host.end, member: None}]
                                              for member in ('port', 'gid',
                                                             'session'))))


def test_most():
    """A host leaves half of a table here, and the next host still has room."""
    def sender(host, n):
        return dict(host.end, mgid=f'ff0e::1:{n:x}')

    def wish(host, n):
        return dict(host.end, qpn=n, peer_qpn=1, peer_gid=GID, qp_type=2)

    def is_answered(host, numbers):
        for n in numbers:
            host.say(method, **make(host, n))
        return bool(host.heard())

    for method, make, most in ('mcast', sender, 50000), ('wish', wish, 500000):
        first = Host(0)
        for start in range(1, most, 1000):
            is_answered(first, range(start, min(start + 1000, most)))
        assert is_answered(first, [most]), method
        assert not is_answered(first, [most + 1]), method
        assert is_answered(Host(9), [1]), method


def test_cm():
    with Dialogue(0) as d:
        d.guest_says('cm-listen', 'guest cm-listen', dict(service=1))
        request = dict(d.host.end, endpoint=ID, peer_gid=d.gid, peer='00' * 16,
                       service=1, tries=0, size=1, data='01')
        d.host_says('cm', 'guest cm', request, switch='dvs1', port='h9p1',
                    gid=GID, peer_gid=GID, peer=OTHER_ID, service=2, gone=True,
                    endpoint='ff' * 16, data=('0102', 'xx'))
        d.guest_says('cm', 'cm', dict(own_gid=d.guest.address,
                                      gid=d.peer['gid']), own_gid=b'1')
        d.host_says('cm-failed', f'guest cm {errno.EIO}',
                    dict(d.host.last['cm'], error=errno.EIO), gid=GID,
                    endpoint=OTHER_ID, peer_gid=d.third.gid, data='00')

        d.in_vain('cm', request, gone=True, port='h0p2', gid='fd00::60')

        # The agent notes 2,048 partners, of whose end the guest then hears.
        for n in range(1, 2049):
            d.host.say('cm', **dict(request, endpoint=f'{n:032x}'))
            if not n % 256:
                d.effects()
        d.host_says('cm', 'guest cm',
                    dict(request, gone=True, endpoint=f'{2047:032x}'),
                    endpoint=f'{2048:032x}')


def check_goals(d, made):
    """A QP cannot leave for a channel that is unknown, or is another's."""
    d.other.say('connect', qpn=d.other.qpn, gid=d.other.address,
                peer_qpn=d.other.qpn)
    d.effects()
    for number, name in ((BITS_24, OTHER_ID),
                         (d.other.word('channel'), channel_name(d.other))):
        d.guest_says('hca-qp', 'hca-qp',
                     dict(d.own, qpn=d.guest.qpn, peer_qpn=QPN, state=5,
                          hca_qpn=9, goal=number))
        assert 'goal' not in d.host.last['hca-qp']
        d.host_says('hca-qp', 'guest hca-qp',
                    {**d.pair, **made, 'state': 5, 'goal': name})
        assert d.guest.word('hca-qp', 7) == d.own['channel']
    d.in_vain('hca-qp', d.pair, made, state=5)
    d.host_says('hca-qp', 'guest hca-qp', dict(d.pair, **made, goal=OTHER_ID))


def test_offload():
    add_uplinks()
    for flags, port in (0, 'h1p1'), (pm.HCA, 'h1p2'):
        with Dialogue(0, flags, port) as d:
            d.wish()
            d.host.say('open', **d.opening(**UPLINK))
            assert d.effects() == {'refused'}, port
    with Dialogue(0, pm.HCA) as d:
        d.host.say('wish', **d.wish(hca=True))
        d.host_says('open', 'guest hca-channel', d.opening(**UPLINK),
                    **WRONG_UPLINK)
        made = dict(state=1, hca_qpn=9, psn=0, error=0, to=0)
        d.in_vain('hca-qp', d.channel, d.qpns, made, state=7)
        d.bind('bind')
        d.host_says('hca-qp', 'guest hca-qp', dict(d.pair, **made), state=9,
                    **d.wrong_pair)
        d.guest_says('hca-qp', 'hca-qp',
                     dict(d.own, **made, qpn=d.guest.qpn, peer_qpn=QPN),
                     qpn=d.other.qpn, peer_qpn=1, channel=0)
        check_goals(d, made)
        d.guest_says('hca-key', 'hca-key', d.own, channel=0)
        d.host_says('hca-key', 'guest hca-key', d.host.last['hca-key'], op=11)
        d.in_vain('marks', d.channel, count=1, marks='00' * 12)
        d.in_vain('broken', d.channel, lane=0, generation=0)
        d.in_vain('opened', d.channel, UPLINK, lane=0)
        d.guest.say('want-lane', **d.own)
        assert not d.effects()
        d.host.say('transport-open', **d.channel, **END, lane=0, attempt=1)
        assert 'guest transport' not in d.effects()
        d.host.say('open', **d.channel, **d.ends('wish'), **UPLINK, lane=0,
                   generation=0)
        assert d.effects() == {'opened'}
        d.host_says('open', 'guest hca-channel',
                    d.opening(**UPLINK, from_session=OTHER_ID))
        d.in_vain('hca-qp', d.channel, d.qpns, made)
        d.in_vain('hca-qp', d.channel, d.qpns, made, state=8, error=errno.EIO)
        d.host.say('open', **dict(d.opening(**UPLINK, from_session='07' * 16),
                                  lane=1))
        assert 'guest hca-channel' not in d.effects()
        d.in_vain('opened', d.channel, UPLINK, lane=0)
    with Dialogue(9, pm.HCA) as d:
        d.host_says('wish', 'open', d.wish(hca=True))
        d.in_vain('hca-key', d.opened(), op=1, rkey=0, hca_rkey=0, error=0,
                  qpn=0, peer_qpn=0, number=0)
        for channel in range(200):      # The guest guesses the number.
            d.guest.say('hca-key', channel=channel)
        assert not d.effects()
        d.host.say('open', **d.ends('wish'), **d.opened(**UPLINK))
        assert 'guest hca-channel' not in d.effects()
        d.host_says('opened', 'guest hca-channel', d.opened(**UPLINK),
                    **WRONG_UPLINK)
        d.in_vain('opened', d.opened(**UPLINK))
        d.in_vain('want-lane', d.channel, lanes=1)


def test_floods():
    """What only a host can repeat ends no session, and does not pile up.
    floods.py has what its guests can repeat."""
    def check(method, params):
        d.flood(method, params)
        d.guest.gid()
        assert 4096 < len(d.guest.notices) < 5000, method
        d.effects()

    with Dialogue(0) as d:
        d.wish()
        check('answer', dict(switch='dvs0', port='h1p1', qpn=d.guest.qpn,
                             answer=2, guest_reason='', reason=''))
        assert b'floods it' in d.guest.last['answer']
        d.wish()
        d.guest_says('cm', 'cm', dict(own_gid=d.guest.address,
                                      gid=d.peer['gid']))
        check('cm-failed', dict(d.host.last['cm'], error=errno.EIO))


def test_transport():
    add_uplinks()
    for flags in 0, pm.HCA:
        with Dialogue(0, flags) as d:
            d.host.say('wish', **d.wish(transport=True))
            d.host_says('open', 'opened', d.opening())
            d.dial()
            d.bind('bind')
            attempt = dict(d.channel, lane=0, attempt=5)
            d.guest.say('transport', **d.own, op=6)
            d.host_says('transport-open',
                        'guest transport' if flags else 'transport-end',
                        dict(attempt, **END), mtu=(1000, 8192),
                        lane=1 if flags else ())
            assert ('transport' in d.guest.last) == bool(flags)
            if flags:
                d.in_vain('transport-opened', attempt, END)
                d.guest_says('transport', 'transport-opened',
                             dict(d.own, op=4, attempt=5), attempt=6, lane=1,
                             channel=0, op=5)
                for op in 6, 4:         # It carries, and is made again.
                    d.guest.say('transport', **d.own, op=op, attempt=5)
                assert 'transport-opened' not in d.effects()
                d.host_says('transport-end', 'guest transport',
                            dict(attempt, error=errno.ECANCELED), attempt=6,
                            lane=1)
                d.in_vain('transport-end', attempt, error=errno.ECANCELED)
                fall_behind(d)
                d.host.say('transport-open', **attempt, **END)
                assert 'transport-end' in d.host.heard()
    with Dialogue(9, pm.HCA) as d:
        d.host_says('wish', 'open', d.wish(transport=True))
        d.accept()
        d.host.say('bound', **d.channel, **d.qpns)
        wait_for('a probe', lambda: 'transport' in d.guest.last
                 or 'guest transport' in d.effects())
        attempt = dict(d.channel, lane=0, attempt=d.guest.word('transport', 1))
        d.host.say('transport-open', **attempt, **END)
        assert not d.effects() & {'guest transport', 'transport-end'}
        d.host_says('transport-opened', 'guest transport',
                    dict(attempt, **END), attempt=attempt['attempt'] + 1,
                    lane=1, mtu=1000)
        d.flood('transport-opened', dict(attempt, **END))
        assert d.effects() & {'guest end', 'guest revoke'} == {'guest revoke'}


set_up()
run_tests(globals(), sys.argv[1:])
