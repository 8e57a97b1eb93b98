# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each message of a guest with a value beyond its bound, and with what belongs
to another session.  The right message follows, so no other check answers.

usage: guest-refusals.py TEST...

Runs in a sandbox with the ports p1, p2 and p3.
"""
import contextlib
import errno
import fcntl
import os
import socket
import struct
import sys

sys.dont_write_bytecode = True
import port_client                                      # noqa: E402
import port_messages as pm                              # noqa: E402
from commands import appctl, run_tests, vsctl, wait_for  # noqa: E402
from port_messages import Guest                         # noqa: E402

ALL = pm.DIRECT | pm.VM | pm.ROCE
BITS_24 = 0xffffff
MAX_MEMBERS = 448
IPPROTO_MPTCP = 262
NOBODY = pm.gid_of('fd00::99')


def memfd(seals):
    fd = os.memfd_create('region', os.MFD_ALLOW_SEALING)
    fcntl.fcntl(fd, fcntl.F_ADD_SEALS, seals)
    return [fd]


def new_socket(*words):
    return [socket.socket(*words).detach()]


SEALED, PIPE, TCP = memfd(fcntl.F_SEAL_SHRINK), os.pipe()[:1], new_socket()
MADE = dict(hca_qpn=BITS_24, qpn=BITS_24, peer_qpn=BITS_24)

# A message, its valid members, and changes that end the session.  "+" is one
# above the valid value, and "1" makes a member 1 that has to be 0.
VIOLATIONS = (
    ('connect', dict(peer_qpn=BITS_24, gid_index=0xffff, binding=127,
                     qp_type=3),
     '+peer_qpn +gid_index +binding +qp_type 1qp_type'),
    ('resolve', dict(peer_qpn=BITS_24, gid_index=255), '+peer_qpn +gid_index'),
    ('release', dict(kind=3, count=0), '+kind +count'),
    ('marks', dict(n_marks=128), '+n_marks 0n_marks'),
    ('cm', dict(size=384), '+size', dict(own=b''), dict(own=b'\xff' * 16)),
    ('direct-share', dict(fds=SEALED), '', dict(fds=memfd(0)), dict(fds=PIPE),
     dict(slot=1 << 20)),
    ('socket', dict(fds=TCP), '', dict(fds=PIPE),
     dict(fds=new_socket(socket.AF_UNIX)),
     dict(fds=new_socket(socket.AF_INET, socket.SOCK_DGRAM))),
    ('transport', dict(op=4, lane=3, qpn=BITS_24, bulk_qpn=BITS_24,
                       psn=BITS_24, peer_qpn=BITS_24),
     '+lane +qpn +bulk_qpn +psn +peer_qpn 3op 8op 1error'),
    ('transport', dict(op=7, error=4095), '+error 0error'),
    ('hca-qp', dict(MADE, psn=BITS_24),
     '+qpn +peer_qpn +hca_qpn 0hca_qpn +psn 1error 1goal 1to 0state 9state'),
    ('hca-qp', dict(MADE, state=2, to=BITS_24), '+to 0to'),
    ('hca-qp', dict(state=4, error=4095), '+error 0error 1hca_qpn 1psn'),
    ('hca-qp', dict(MADE, state=5, goal=1),
     '+hca_qpn 0hca_qpn 1psn 1error 0goal'),
    ('hca-qp', dict(MADE, state=7, psn=BITS_24),
     '+hca_qpn 0hca_qpn +psn 1error'),
    ('hca-qp', dict(MADE, state=7, error=4095), '+error'),
    ('hca-qp', dict(MADE, state=8, error=1),
     '+hca_qpn 0hca_qpn 1psn 0error 1goal'),
    ('hca-key', {}, '0op 1hca_rkey 1error'),
    ('hca-key', dict(op=2, error=4095), '+error 1hca_rkey'),
    ('hca-key', dict(op=7), '1error'),
)


def answers(guest, name, **values):
    if 'qpn' in dict(pm.members_of(name)):
        values.setdefault('qpn', guest.qpn)
    guest.say(name, **values)
    return guest.heard()


def is_violation(name, values, flags=ALL, **hello):
    with Guest('p1', flags, **hello) as guest:
        return 'end' in answers(guest, name, **values)


def test_bounds():
    for name, valid, words, *others in VIOLATIONS:
        assert not is_violation(name, valid), (name, valid)
        for change in others + [
                {word[1:]: valid[word[1:]] + 1 if word[0] == '+'
                 else int(word[0])} for word in words.split()]:
            assert is_violation(name, {**valid, **change}), (name, change)

    # Not every kernel has MPTCP, and only root gets a raw socket.
    for kind, protocol in ((socket.SOCK_RAW, socket.IPPROTO_TCP),
                           (socket.SOCK_STREAM, IPPROTO_MPTCP)):
        with contextlib.suppress(OSError):
            fds = new_socket(socket.AF_INET, kind, protocol)
            assert is_violation('socket', dict(fds=fds)), protocol


def test_hello():
    """Messages that the session's hello has not announced."""
    for name, flag in (('direct-unshare', pm.DIRECT),
                       ('vm-state', pm.VM), ('vm-leave', pm.VM),
                       ('vm-stale', pm.VM),
                       ('neighbour', pm.VM), ('roce-denied', pm.ROCE)):
        assert not is_violation(name, {}), name
        assert is_violation(name, {}, ALL - flag), name
    assert is_violation('roce-denied', {}, pm.ROCE)
    for flags in 0, ALL:
        assert is_violation('roce-tap', dict(fds=PIPE), flags)
    for name in 'traffic', 'lease', 'cm-lookup':
        assert is_violation(name, {}, pm.READER) == (name != 'traffic')
    for values in dict(magic=1), dict(low=6, high=6):
        stranger = port_client.Endpoint('p1', hello=False)
        stranger.send(pm.message('hello', **values),
                      [os.pidfd_open(os.getpid())])
        assert stranger.recv()[2] and stranger.is_closed(), values


def test_errors():
    with Guest('p1') as guest:
        for name, values in (('lease', dict(count=0)), ('lease', dict(kind=4)),
                             ('lease', dict(kind=2, count=0)),
                             ('attach', dict(mgid=NOBODY))):
            assert answers(guest, name, **values) == {
                f'{name} {errno.EINVAL}'}, values
        for kind in 1, 2, 3:
            assert answers(guest, 'lease', kind=kind, first=0x1000,
                           count=1 << 23) == {f'lease {errno.ENOMEM}'}
        assert answers(guest, 'cm', own_gid=NOBODY, gid=guest.address) == {
            f'cm {errno.EADDRNOTAVAIL}'}
        first = guest.lease(count=2)[1]
        assert 'end' in answers(guest, 'release', first=first + 1)

    with Guest('p1', qp_type=4) as guest:
        for index in 0, 31:
            answers(guest, 'resolve', gid=guest.address, peer_qpn=guest.qpn,
                    gid_index=index)
            assert bool(guest.word('resolved', 7)) == (not index)
        for row in (guest.qpn + 1, port_client.RTR), (guest.qpn, 0):
            guest.set_qp(0, *row, kind=4)       # Another QP's, and in RESET.
            answers(guest, 'resolve', gid=guest.address, peer_qpn=guest.qpn)
            assert not guest.word('resolved', 7)
        assert not answers(guest, 'disconnect', flags=1)

    with Guest('p1', ALL) as guest:
        answers(guest, 'vm-leave', step=99)
        assert guest.word('vm-leave') == errno.EPROTONOSUPPORT
        answers(guest, 'vm-state', problem=b'a\x1fb\x7fc' + b'd' * 256)
        assert 'a?b?c' + 'd' * 250 + '"' in appctl('pvrdma/show',
                                                   '--format=json')


def test_lowered_limits():
    """A VM above a limit gets no more, and may not leave: it could not get
    its objects again."""
    for kind, option in enumerate(('max-qp', 'max-cq', 'max-mr'), 1):
        with Guest('p2', pm.VM) as guest:
            guest.lease(kind, count=20)
            port_client.set_options('p2', **{option: 10})
            assert answers(guest, 'lease', kind=kind) == {
                f'lease {errno.ENOMEM}'}, option
            answers(guest, 'vm-leave')
            assert guest.word('vm-leave') == errno.ENOSPC, option
            port_client.set_options('p2', **{option: 1000})


def test_leaving():
    """A VM that has begun to leave makes no new connection."""
    with Guest('p2', pm.VM) as vm, Guest('p1') as peer:
        answers(vm, 'cm-listen')
        answers(vm, 'vm-leave')
        assert not vm.word('vm-leave')
        answers(peer, 'cm', own=b'2', own_gid=peer.address, gid=vm.address)
        assert not answers(vm, 'connect', gid=peer.address, peer_qpn=peer.qpn)


def test_others_qps():
    for name in ('connect', 'disconnect', 'resolve', 'attach', 'detach',
                 'release'):
        with Guest('p1') as owner:
            member = 'first' if name == 'release' else 'qpn'
            for qpn in owner.qpn, owner.qpn ^ 0x8000:
                assert is_violation(name, {member: qpn}), name
            assert 'end' not in answers(owner, name, **{member: owner.qpn})


def test_others_services():
    with Guest('p1') as owner, Guest('p1') as other:
        assert answers(owner, 'cm-listen') == {'cm-listen'}
        for guest, own in (other, b'1'), (owner, b'2'):
            assert answers(guest, 'cm-listen', own=own) == {
                f'cm-listen {errno.EEXIST}'}
        answers(other, 'cm-listen', own=b'2', on=0)
        answers(other, 'cm-listen', own=b'2', on=0, service=9)
        assert answers(other, 'cm-listen', own=b'2') == {
            f'cm-listen {errno.EADDRINUSE}'}
        for guest, own in (owner, b'1'), (other, b'2'):     # 0 is no service.
            assert answers(guest, 'cm-listen', own=own, service=0) == {
                'cm-listen'}
        for service in range(1, 1025):
            found = answers(owner, 'cm-listen', service=service)
        assert found == {f'cm-listen {errno.ENOSPC}'}


@contextlib.contextmanager
def connected(port='p2', flags=pm.DIRECT, order=1):
    with Guest('p1', pm.DIRECT) as a, Guest(port, flags) as b:
        for one, other in ((a, b), (b, a))[::order]:
            answers(one, 'connect', gid=other.address, peer_qpn=other.qpn)
        a.heard()
        b.heard()
        yield a, b, a.word('channel')


def check_channel(name, effect, **values):
    """Only an end of the channel can cause 'effect' at its peer."""
    with connected() as (a, b, channel), Guest('p1', ALL) as other:
        assert not answers(other, name, channel=channel, **values), name
        assert not answers(a, name, channel=channel + 1000, **values), name
        assert not b.heard() | other.heard(), name
        answers(a, name, channel=channel, **values)
        assert b.heard() == {effect} - {None}, name


def check_receiver(name, limit, **values):
    """The message does not pile up at a peer that is behind."""
    with connected() as (a, b, channel):
        for _ in range(limit):
            a.say(name, channel=channel, **values)
        a.heard()
        b.call(port_client.ATTRS)
        assert 0 < len(b.notices) < limit, len(b.notices)
        b.heard()


def pin_path(path):
    vsctl('set Interface p1 other_config:pvrdma-path=' + path)
    with Guest('p2') as guest:
        wait_for(path, lambda: 'verdict: ' + path in appctl(
            'pvrdma/trace', 'p1', socket.inet_ntop(socket.AF_INET6,
                                                   guest.address)))


def test_others_channels():
    check_channel('direct-share', None, fds=SEALED)
    for port in 'p1', 'p2':
        port_client.set_options(port, direct_group='g')
    vsctl('clear Port p3 tag')
    wait_for('VLAN 0', lambda: not port_client.shown('p3')['vlan'])
    check_channel('direct-share', 'direct-share', fds=SEALED)
    check_receiver('direct-unshare', 3000)
    check_channel('want-lane', 'lane')
    check_channel('want-lane', None, n_lanes=0)
    check_channel('broken', 'revoke', error=errno.EMFILE)
    for name, values in (('broken', dict(error=errno.EPROTO)), ('marks', {}),
                         ('hca-key', {}), ('transport', dict(op=6)),
                         ('held-stream', dict(fds=TCP))):
        check_channel(name, None, **values)
    with connected('p3', order=-1) as (a, b, channel):
        answers(a, 'direct-share', channel=channel, fds=SEALED)
        assert not b.heard()
    with connected('p3') as (a, b, channel):
        answers(a, 'direct-share', channel=channel, fds=SEALED)
        assert not b.heard()
        for n in range(1, 5):
            assert ('lane' in answers(a, 'want-lane', channel=channel,
                                      n_lanes=n)) == (n < 4)
        assert 'end' in answers(a, 'want-lane', channel=channel, n_lanes=5)

    for port in 'p1', 'p2':
        port_client.set_options(port, max_rate='1G')
        check_channel('direct-share', None, fds=SEALED)
        vsctl(f'remove Interface {port} options max-rate')

    port_client.set_options('p2', direct_group='h')
    check_channel('direct-share', None, fds=SEALED)
    port_client.set_options('p2', direct_group='g')

    pin_path('tcp')
    check_channel('marks', 'marks')
    check_receiver('marks', 3000)
    check_channel('direct-share', None, fds=SEALED)
    check_channel('broken', 'stream')
    check_channel('broken', 'revoke', error=errno.EFAULT)
    check_channel('transport', None, op=6)
    with connected() as (a, b, channel):
        assert answers(a, 'broken', channel=channel) == {'stream'}
        assert not answers(a, 'broken', channel=channel)
        assert not answers(a, 'broken', channel=channel, lane=1)
        assert 'end' in answers(a, 'broken', channel=channel, lane=4)
    for order in 1, -1:                 # Streams do not pile up at 'b'.
        with connected(order=order) as (a, b, channel):
            for _ in range(1000):
                a.say('marks', channel=channel)
            assert not answers(a, 'broken', channel=channel)
    with connected() as (a, b, channel):        # More marks than fit.
        for row in range(1, 131):
            qpns = a.add_qp(), b.add_qp()
            a.say('connect', qpn=qpns[0], gid=b.address, peer_qpn=qpns[1])
            b.say('connect', qpn=qpns[1], gid=a.address, peer_qpn=qpns[0])
            struct.pack_into('II', a.page, 4096 + 64 * a.rows + 8 * row, 1,
                             qpns[0])
        assert 'end' not in a.heard() | b.heard()
        a.close()
        wait_for('the end', lambda: 'revoke' in b.heard())
        assert b.word('marks', 1) == 2
    for wrong in 0, 1:                  # The last mark names another QP.
        with connected() as (a, b, channel):
            struct.pack_into('II', a.page, 4096 + 64 * a.rows, 1,
                             a.qpn + wrong)
            a.close()
            wait_for('the end', lambda: 'revoke' in b.heard())
            assert ('marks' in b.last) == (not wrong)


def test_floods():
    """64 requests wait for a listener, and the next comes back untried."""
    def is_untried():
        for _ in range(65):
            guest.say('cm', own_gid=guest.address, gid=guest.address)
        return (f'cm {errno.ENOBUFS}' in guest.heard()
                and not guest.word('cm', 19))

    with Guest('p3') as guest:          # No VM is awaited on this port.
        wait_for('a request that comes back', is_untried, 5)

    port_client.set_options('p3', max_sessions=500, max_channels=2000,
                            max_shm='64G')
    with contextlib.ExitStack() as stack:
        for _ in range(MAX_MEMBERS + 1):
            guest = stack.enter_context(Guest('p3', qp_type=4))
            answers(guest, 'attach')
        guest.say('resolve', qpn=guest.qpn, gid=b'\xff', peer_qpn=BITS_24)
        wait_for('the members', lambda: 'members' in guest.heard())
        assert guest.word('members', 4) == MAX_MEMBERS, guest.last['members']


def test_claims():
    """A QP says that it is on a channel which does not lead to its peer."""
    vsctl('clear Port p3 tag')
    wait_for('VLAN 0', lambda: not port_client.shown('p3')['vlan'])
    with connected() as (a, b, channel), Guest('p1') as other, \
            Guest('p3') as third:
        for claimed in channel, channel + 1000:
            assert 'revoke' in answers(other, 'connect', gid=b.address,
                                       peer_qpn=b.qpn, channel=claimed)
            assert b'no such channel' in other.last['revoke']
        assert 'resolved' in answers(a, 'resolve', qpn=a.add_qp(4), gid=NOBODY,
                                     channel=channel)
        for guest, peer, claimed in ((other, b, channel), (other, a, channel),
                                     (a, third, channel), (a, b, channel + 9),
                                     (a, b, channel)):
            assert ('resolved' in answers(
                guest, 'resolve', qpn=guest.add_qp(4), gid=peer.address,
                peer_qpn=5, channel=claimed)) == (
                    (guest, peer, claimed) != (a, b, channel))
        pin_path('tcp')
        a.heard()
        assert 'resolved' in answers(a, 'resolve', qpn=a.add_qp(4),
                                     gid=b.address, channel=channel)
    pin_path('memcpy')


port_client.Place.rundir = os.environ['PVRDMA_RUNDIR']
run_tests(globals(), sys.argv[1:])
