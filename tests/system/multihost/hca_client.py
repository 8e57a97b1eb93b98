# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Endpoints of both hosts of a sandbox that use RDMA devices, as far as their
agents can tell: nothing opens a device."""
import copy
import os
import struct

from commands import scaled
from hca_probes import Prober, drop
from port_client import (
    ANSWER, BOUND, CHANNEL, HELLO, REVOKE, Endpoint, Place, packet)

HCA_QP, HCA_KEY, HCA_CHANNEL, HCA_AGAIN = 26, 27, 42, 43
VM_SETTINGS, STREAM, VM_DHCP, VM_PORT = 31, 41, 51, 55
PEER_HCA_QPN = 0x654321                 # Whom READY names.
MADE, READY, SEALED, FAILED, LEAVING, DRAINED, LEFT, UNFIT = range(1, 9)
ASK, REPLY, INVALIDATE, INVALIDATED, TELL, TOLD = 1, 2, 3, 4, 7, 8
PATH_HCA, PATH_TCP = 2, 3
MAX_PINNED = 1 << 30
SECONDS = 20


class HcaEndpoint(Endpoint):
    """One that can open devices, or not; 'hca' may be all flags of HELLO."""

    def __init__(self, host, port, hca=True):
        self.hca = hca
        Place.rundir = os.path.join(os.environ["PVRDMA_SANDBOX"], host)
        super().__init__(port)

    def connect(self):
        super().connect()
        self.sock = Prober(self.sock).outside

    def skips(self, m):
        if m[0] == STREAM:
            drop(m[4])
        return super().skips(m) or m[0] in (STREAM, VM_DHCP, VM_PORT,
                                            VM_SETTINGS)

    def call(self, kind, body=b"", fds=()):
        if kind == HELLO and self.hca:
            self.xid += 1
            data = bytearray(packet(kind, body, self.xid))
            struct.pack_into("=H", data, 6, self.hca)
            self.send(bytes(data), fds)
            return self.recv()
        return super().call(kind, body, fds)

    def next(self, want, seconds=SECONDS):
        """The next notice, but for answers, which say how it stands, and for
        words that something may be lost."""
        while True:
            m = self.notice(timeout=seconds)
            if m[0] == want or m[0] not in (ANSWER, HCA_AGAIN):
                assert m[0] == want, "got %d not %d" % (m[0], want)
                return m

    def hca_channel(self):
        """Its members, by name."""
        body = self.next(HCA_CHANNEL)[3]
        names = ("channel side native mtu device port gid_index peer_lid "
                 "tell_keys max_pinned gid peer_hca_gid peer_gid "
                 "peer_port").split()
        values = dict(zip(names, struct.unpack_from(
            "=IBBH64sBBHIQ16s16s16s64s", body)))
        for name in ("device", "peer_port"):
            values[name] = values[name].split(b"\0")[0].decode()
        values["ticket"] = body[-256:]
        return values

    def bound_to(self):
        qpn, peer, channel, path, _ = struct.unpack_from(
            "=IIIBB", self.next(BOUND)[3])
        return qpn, peer, channel, path

    def say_qp(self, channel, qpn, peer, state, hca_qpn, psn, error=0,
               goal=0, flags=0):
        to = PEER_HCA_QPN if state == READY else 0
        data = bytearray(packet(HCA_QP, struct.pack(
            "=9I", channel, qpn, peer, state, hca_qpn, psn, error, goal, to)))
        struct.pack_into("=H", data, 6, flags)
        self.send(bytes(data))

    def hear_qp(self):
        m = struct.unpack("=9I", self.next(HCA_QP)[3])
        assert m[8] == (PEER_HCA_QPN if m[3] == READY else 0), m
        return m[:7]

    def hear_leaving(self):
        """State and goal."""
        m = struct.unpack("=9I", self.next(HCA_QP)[3])
        return m[3], m[7]

    def next_end(self, channel, seconds=None):
        """Is 'channel' over within so long?  Takes what comes before."""
        while not self.silent(seconds or scaled(SECONDS)):
            m = self.notice()
            if m[0] == REVOKE:
                assert struct.unpack_from("=I", m[3])[0] == channel["channel"]
                return True
            assert m[0] in (ANSWER, HCA_AGAIN, HCA_QP, BOUND), m
        return False

    def say_key(self, channel, op, rkey, hca_rkey=0, error=0):
        self.send(packet(HCA_KEY, struct.pack("=5I12x", channel, op, rkey,
                                              hca_rkey, error)))

    def hear_key(self, seconds=SECONDS):
        return struct.unpack("=5I12x", self.next(HCA_KEY, seconds)[3])

    def ask_until_heard(self, channel, key, other):
        """As endpoints do, who say again what the agents may have lost."""
        for _ in range(SECONDS):
            self.say_key(channel, ASK, key)
            try:
                return other.hear_key(1)
            except TimeoutError:
                pass
        raise TimeoutError("key %d was not heard" % key)


class Pair:
    """Endpoints of both hosts with QPs that name each other."""

    def __init__(self, hca=(True, True), far_port="h2p1"):
        self.a = HcaEndpoint("h1", "h1p1", hca[0])
        self.b = HcaEndpoint("h2", far_port, hca[1])
        self.connect()

    def connect(self):
        self.qa, _, self.ticket_a = self.a.qp()
        self.qb, _, self.ticket_b = self.b.qp()
        self.a.wish(self.qa, self.b.gid(), self.qb)
        self.b.wish(self.qb, self.a.gid(), self.qa)

    def another(self):
        """The same endpoints with further QPs."""
        other = copy.copy(self)
        other.connect()
        return other

    def join(self):
        """By path hca; returns what both are told of the channel."""
        channels = self.a.hca_channel(), self.b.hca_channel()
        assert self.a.bound_to() == (self.qa, self.qb,
                                     channels[0]["channel"], PATH_HCA)
        assert self.b.bound_to() == (self.qb, self.qa,
                                     channels[1]["channel"], PATH_HCA)
        return channels

    def expect_tcp(self):
        """Returns the channels' numbers."""
        channels = []
        for end in (self.a, self.b):
            m = end.next(CHANNEL)
            end.tcp_ticket = m[3][-256:]
            assert m[3][4] == PATH_TCP and len(m[4]) == 1
            os.close(m[4][0])
            bound = end.bound_to()
            assert bound[3] == PATH_TCP
            channels.append(bound[2])
        return channels

    def leave(self, olds, news, ends_old=True):
        """Both QPs leave the channels 'olds', which then end unless others may
        use them, for 'news'."""
        ends = ((self.a, self.qa, self.qb), (self.b, self.qb, self.qa))
        for state in (LEAVING, DRAINED, LEFT):
            for n, (end, qpn, peer) in enumerate(ends):
                end.say_qp(olds[n]["channel"], qpn, peer, state, 9, 0,
                           goal=news[n])
                heard = ends[1 - n][0].hear_leaving()
                assert heard == (state, news[1 - n]), heard
        self.a.wish(self.qa, self.b.gid(), self.qb, news[0])
        if ends_old:
            # The first may have to repeat LEFT until the second has arrived.
            assert not self.a.next_end(olds[0], 0.3)
            assert not self.b.next_end(olds[1], 0.1)
        # One that has not arrived is still told of, and then all is over.
        self.b.say_qp(olds[1]["channel"], self.qb, self.qa, LEFT, 9, 0,
                      goal=news[1])
        self.b.wish(self.qb, self.a.gid(), self.qa, news[1])
        if ends_old:
            assert self.a.next_end(olds[0]) and self.b.next_end(olds[1])

    def arrive(self, channels):
        """Both QPs are on 'channels'."""
        self.a.wish(self.qa, self.b.gid(), self.qb, channels[0])
        self.b.wish(self.qb, self.a.gid(), self.qa, channels[1])

    def close(self):
        self.a.close()
        self.b.close()
