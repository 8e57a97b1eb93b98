# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A peer repeats each request that can reach a session which does not read.
That costs at most the peer's channel.  far-refusals.py has what only another
host's agent can repeat.

usage: floods.py TEST...

Runs in a sandbox with the hosts h1 and h2, their ports p1 to p4, and files
that look like sysfs with the devices hca1 and hca2.
"""
import contextlib
import errno
import fcntl
import os
import socket
import struct
import sys

sys.dont_write_bytecode = True
import port_client as pc                                # noqa: E402
import port_messages as pm                              # noqa: E402
from commands import appctl, run_tests, stopped, vsctl, wait_for  # noqa: E402
from far import pid_of, rundir                          # noqa: E402
from hca_client import Pair                             # noqa: E402
from verbs_peer import Peer, connect, talk              # noqa: E402

VICTIM, THIRD = 'h1p1', 'h1p3'
MEMCPY, NEAR_TCP, FAR_TCP, HCA = 'h1p2', 'h1p4', 'h2p1', 'h2p2'

# More than a socket holds and a session may have of its own.
N = 50000 if os.environ.get('PVRDMA_FULL') == 'yes' else 5000

# An agent reads no request while its answers wait for room, and another host's
# may come at any time.  So many requests leave a socket writable meanwhile.
BATCH = 20
MAX_FDS = 1024 + 100            # Half of a port's pool, and the sessions' own.
TRAVELS, UD = 1, 4
GROUP = pm.gid_of('ff0e::1')
REGION = os.memfd_create('region', os.MFD_ALLOW_SEALING)
fcntl.fcntl(REGION, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK)


class End(pm.Guest):
    """Keeps no descriptors."""

    def __init__(self, port):
        pc.Place.rundir = rundir(port[:2])
        super().__init__(port, pm.DIRECT | pm.HCA)

    def recv_any(self, timeout):
        *message, fds = super().recv_any(timeout)
        while fds and message[0] != pc.HELLO:
            os.close(fds.pop())
        return *message, fds

    def name(self, gid, qpn):
        self.target = dict(qpn=self.qpn, gid=gid, peer_qpn=qpn)
        self.say('connect', **self.target)
        self.channel = wait_for('the binding', self.binding)

    def binding(self):
        """Returns the channel, or 0 if the agent has nothing more to say."""
        while not self.silent(1):
            kind, _, _, body, _ = self.notice()
            if kind == pc.BOUND:
                return struct.unpack_from('=III', body)[2]
        return 0

    def tell(self, name, **values):
        self.say(name, channel=self.channel, **values)

    def travel(self):
        self.say('disconnect', flags=TRAVELS, qpn=self.qpn)
        self.say('connect', flags=TRAVELS, **self.target)
        return self.binding()

    def request(self):
        self.say('cm', own=b'%d' % self.id, own_gid=self.address,
                 gid=self.target['gid'])


def is_cut_off():
    return 'floods it' in appctl('pvrdma/show', VICTIM) + appctl(
        'pvrdma/history')


def travel(peer):
    assert not all(peer.travel() for _ in range(N)) and is_cut_off()


def travel_by_sessions(peer):
    """Each round has a new channel, whose descriptors wait."""
    port, qpn, target = peer.path.split('/')[-2], peer.qpn, peer.target
    for _ in range(N):
        with peer:
            peer.say('disconnect', flags=TRAVELS, qpn=qpn)
            peer.say('release', first=qpn)
            peer.heard()
        peer = End(port)
        if peer.qpn != qpn:
            peer.set_qp(peer.lease(first=qpn)[3], qpn)
        peer.say('connect', flags=TRAVELS, **target)
        if not peer.binding():
            break
    peer.close()


def repeat(request):
    def flood(peer):
        for n in range(N):
            request(peer, n)
            if not n % BATCH:
                peer.heard()
        assert 'end' not in peer.heard()
    return flood


def reconnect(peer, n):
    peer.say('connect', binding=n % 2 + 1, **peer.target)


def resolve(peer, n):
    peer.say('resolve', **dict(peer.target, peer_qpn=peer.victims_ud_qpn))
    if not n % 8 and 'resolved' in peer.heard():
        peer.say('broken', channel=peer.word('resolved', 7),
                 error=errno.EMFILE)


def join_group(peer, n):
    peer.say('detach' if n % 2 else 'attach', qpn=peer.qpn, mgid=GROUP)


def share(peer, _):
    peer.tell('direct-share', fds=[REGION])
    peer.tell('direct-unshare')


def break_stream(peer, _):
    peer.tell('broken', error=errno.ECONNRESET,
              generation=peer.word('stream', 1) if 'stream' in peer.last
              else 0)
    peer.heard()


def announce_qp(peer, _):
    peer.tell('hca-qp', qpn=peer.qpn, peer_qpn=peer.target['peer_qpn'],
              hca_qpn=9)


# The requests, the peer's ports, its flood, and what the victim gets of it.
FLOODS = (
    ('disconnect', (MEMCPY, FAR_TCP), travel, 'bound'),
    ('hello release', (MEMCPY, FAR_TCP), travel_by_sessions, 'channel'),
    ('connect', (MEMCPY, FAR_TCP), repeat(reconnect), 'answer'),
    ('resolve', (MEMCPY, FAR_TCP), repeat(resolve), 'channel'),
    ('attach detach', (MEMCPY, FAR_TCP), repeat(join_group), 'members'),
    ('cm', (MEMCPY, FAR_TCP), repeat(lambda peer, _: peer.request()), 'cm'),
    ('want-lane', (MEMCPY, FAR_TCP),
     repeat(lambda peer, _: peer.tell('want-lane', n_lanes=3)), 'lane'),
    ('broken', (NEAR_TCP, FAR_TCP), repeat(break_stream), 'stream'),
    ('marks', (NEAR_TCP, FAR_TCP),
     repeat(lambda peer, _: peer.tell('marks')), 'marks'),
    ('direct-share direct-unshare', (MEMCPY,), repeat(share), 'direct-share'),
    ('hca-qp', (HCA,), repeat(announce_qp), 'hca-qp'),
    ('hca-key', (HCA,), repeat(lambda peer, _: peer.tell('hca-key')),
     'hca-key'),
)

# "transport" is in far-refusals.py.  "vm-leave" is a "disconnect" for each QP,
# and "resume" succeeds once for a channel.  The others reach no other session.
NOT_HERE = """transport vm-leave resume attrs lease cm-listen cm-lookup traffic
    vm-stale vm-state neighbour socket failed held-stream roce-denied
    roce-tap"""


def count_agents_fds():
    return len(os.listdir(f'/proc/{pid_of("h1", "ovs-pvrdmad")}/fd'))


def check_flood(stack, port, flood, effect):
    victim, peer, sibling, third = (stack.enter_context(End(one))
                                    for one in (VICTIM, port, port, THIRD))
    channels = {}
    for end in peer, sibling, third:
        qpn = victim.add_qp()
        victim.say('connect', qpn=qpn, gid=end.address, peer_qpn=end.qpn)
        end.name(victim.address, qpn)
        channels[end] = wait_for('the binding', victim.binding)
    peer.victims_ud_qpn = victim.add_qp(UD)
    victim.say('cm-listen')
    victim.say('resolve', qpn=peer.victims_ud_qpn, gid=GROUP)
    wait_for('the group', lambda: 'members' in victim.heard())

    n_fds = count_agents_fds()
    flood(peer)
    assert count_agents_fds() < n_fds + MAX_FDS

    # The others bring more while the queue is at its longest.
    third.request()
    assert not third.heard()
    sibling.tell('hca-key' if port == HCA else 'marks')
    third.say('disconnect', flags=TRAVELS, qpn=third.qpn)
    third.say('connect', flags=TRAVELS, **third.target)
    assert wait_for('the binding', third.binding) == channels[third]

    def bodies(name):
        victim.call(pc.ATTRS)
        return [body for kind, _, _, body, _ in victim.notices
                if victim.NAMES.get(kind) == name]

    n_others = {'bound': 2, 'cm': 1, 'marks': 1, 'hca-key': 1}.get(effect, 0)
    wait_for(effect, lambda: len(bodies(effect)) > n_others, 10)
    assert any(third.address in body for body in bodies('cm'))
    assert not {channels[sibling], channels[third]} & {
        struct.unpack_from('=I', body)[0] for body in bodies('revoke')}


def test_requests():
    assert set(' '.join([NOT_HERE, *(row[0] for row in FLOODS)]).split()
               ) == set(pm.LAYOUTS)
    for requests, ports, flood, effect in FLOODS:
        for port in ports:
            print(requests, 'from', port, flush=True)
            with contextlib.ExitStack() as stack:
                check_flood(stack, port, flood, effect)


def test_program():
    """The library reads a whole flood, and its other QP carries data."""
    program, friend = (
        Peer(port, ['on', 'h1', 'pvrdma-run', '--port', port, '--'])
        for port in (VICTIM, THIRD))
    ours, theirs = connect(program, friend)
    talk(program, ours, friend, theirs, 5)
    for port, flood in (FAR_TCP, travel), (MEMCPY, travel_by_sessions):
        with End(port) as peer:
            qp = program('qp')
            program('connect', qp['qp'], peer.qpn,
                    socket.inet_ntop(socket.AF_INET6, peer.address))
            peer.name(pm.gid_of(qp['gid']), qp['qpn'])
            with stopped(program.pid):
                flood(peer)
        new = connect(program, friend)          # Its answer comes last.
        talk(program, new[0], friend, new[1], 5)
        talk(program, ours, friend, theirs, 5)
    program.kill()
    friend.kill()


def set_up():
    for n, port in (1, VICTIM), (2, HCA):
        vsctl(f'add-port dvs0 u{n} -- set Interface u{n} type=hca '
              f'options:device=hca{n} -- set Interface {port} '
              'options:hca=trusted', host=f'h{n}')
    vsctl(f'set Interface {VICTIM} options:direct-group=g -- set Interface '
          f'{MEMCPY} options:direct-group=g -- set Interface {NEAR_TCP} '
          'other_config:pvrdma-path=tcp')
    for ends, path in (((VICTIM, NEAR_TCP), 'tcp'), ((VICTIM, HCA), 'hca'),
                       ((HCA, VICTIM), 'hca')):
        wait_for(path, lambda: f'verdict: {path}' in appctl(
            'pvrdma/trace', *ends, host=ends[0][:2]))
    provers = Pair(far_port=HCA)        # An End answers no probe.
    provers.join()
    provers.close()


set_up()
run_tests(globals(), sys.argv[1:])
