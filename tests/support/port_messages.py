# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each message that an endpoint sends on a port socket, by name.

Layouts: lib/wire/port-msg*.h, marks.h and direct.h.
"""
import os
import socket
import struct

from port_client import ATTRS, MAGIC, VERSION, Closed, Endpoint, packet

# Flags of hello.
HCA, RESUMES, VM, SOCKETS, READER = 1, 2, 4, 16, 64
DIRECT, ROCE = 1024, 32768

FIRST_NOTICE = 16               # Lower types are requests, and have an xid.
ATTACH = 'qpn _ mgid:16s'
SHARE = 'channel slot serial _'

# The type, and the members with their formats; the default is I.
LAYOUTS = {
    'hello': (1, 'magic low:H high:H comm:16s'),
    'attrs': (2, ''),
    'lease': (3, 'kind first count _'),
    'resume': (4, 'ticket:256s'),
    'attach': (5, ATTACH),
    'detach': (6, ATTACH),
    'cm-listen': (7, 'own:16s service on'),
    'traffic': (12, ''),
    'cm-lookup': (13, 'gid:16s'),
    'release': (16, 'kind first count _'),
    'connect': (17, 'qpn peer_qpn gid:16s gid_index qp_type:B binding:B _:H '
                    'channel'),
    'disconnect': (18, 'qpn _'),
    'resolve': (19, 'qpn peer_qpn gid:16s gid_index channel'),
    'want-lane': (24, 'channel n_lanes'),
    'broken': (25, 'channel generation error lane'),
    'hca-qp': (26, 'channel qpn peer_qpn state hca_qpn psn error goal to'),
    'hca-key': (27, 'channel op rkey hca_rkey error _:12s'),
    'cm': (28, 'own_gid:16s gid:16s own:16s peer:16s service error size tries '
               'data:384s'),
    'vm-state': (29, 'version presence problem:256s'),
    'neighbour': (30, 'gid:16s _:Q'),
    'socket': (45, 'serial op error _:136s'),
    'transport': (46, 'channel attempt lane:B op:B _:82s mtu _:20s qpn '
                      'bulk_qpn psn _:Q error peer_qpn'),
    'marks': (48, 'channel n_marks marks:1536s'),
    'vm-leave': (49, 'error step image:Q'),
    'vm-disks': (67, 'is_stopping:Q nqn:224s'),
    'failed': (53, ''),
    'held-stream': (54, 'channel generation lane _'),
    'direct-share': (57, SHARE),
    'direct-unshare': (58, SHARE),
    'vm-stale': (63, 'is_stale _'),
    'roce-denied': (65, 'gid:16s'),
    'roce-tap': (66, ''),
}
DEFAULTS = {'magic': MAGIC, 'low': VERSION, 'high': VERSION, 'kind': 1,
            'count': 1, 'mgid': b'\xff',
            'own': b'1', 'service': 0x1061000, 'on': 1,
            'qp_type': 2, 'n_lanes': 1, 'state': 1, 'op': 1, 'n_marks': 1,
            'serial': 1}


def members_of(name):
    return [(member, form or 'I') for member, _, form
            in (word.partition(':') for word in LAYOUTS[name][1].split())]


def message(name, flags=0, xid=1000, **values):
    """Returns the packet.  Members that are not given have a valid value where
    one is known, or else zeros."""
    kind, members = LAYOUTS[name][0], members_of(name)
    assert set(values) <= set(dict(members)), (name, values)
    values = {**DEFAULTS, **values}
    body = b''.join(
        struct.pack('=' + form, values.get(member, b'' if 's' in form else 0))
        for member, form in members)
    return packet(kind, body, xid * (kind < FIRST_NOTICE), flags=flags)


def gid_of(address):
    return socket.inet_pton(socket.AF_INET6,
                            '::ffff:' * (':' not in address) + address)


class Guest(Endpoint):
    """A session with one QP, which sends messages by name."""
    NAMES = {**{kind: name for name, (kind, _) in LAYOUTS.items()},
             32: 'channel', 33: 'bound', 34: 'answer', 35: 'revoke',
             37: 'resolved', 39: 'members', 40: 'lane', 41: 'stream',
             42: 'hca-channel'}

    def __init__(self, port, flags=0, qp_type=2, tickets=(), has_pidfd=True,
                 **hello):
        self.has_pidfd = has_pidfd
        self.greeting = message('hello', flags, 1, **hello)
        self.last, self.fds = {}, []
        super().__init__(port)
        self.address = self.gid()
        self.resumed = [self.resume(ticket)[1] for ticket in tickets]
        if not flags & READER:
            self.qpn = self.add_qp(qp_type)

    def send(self, data, fds=()):
        if self.greeting:
            data, self.greeting = self.greeting, None
            fds = fds if self.has_pidfd else ()
        super().send(data, fds)

    def add_qp(self, qp_type=2):
        _, qpn, _, row, _ = self.lease()
        self.set_qp(row, qpn, kind=qp_type)
        return qpn

    def say(self, name, fds=(), **values):
        self.send(message(name, **values), fds)

    def heard(self):
        """Returns the names of what the agent has sent since the last call,
        which 'last' then has.  An error is "NAME ERRNO", and the end "end"."""
        try:
            self.call(ATTRS)
        except (Closed, ConnectionError):
            return {'end'}
        names = set()
        while self.notices:
            kind, _, status, body, fds = self.notices.pop(0)
            name = self.NAMES.get(kind, kind)
            if name == 'answer' and not body[12]:
                continue        # Without a reason: a timer has ended a rest.
            if name == 'cm':
                status, = struct.unpack_from('=I', body, 68)
            if kind in self.NAMES:
                names.add(f'{name} {status}' if status else name)
            self.last[name] = body
            self.fds += fds
        return names

    def word(self, name, index=0):
        return struct.unpack_from('=I', self.last[name], 4 * index)[0]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
        while self.fds:
            os.close(self.fds.pop())
