#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent says to endpoints in native mode, and to others that want a
native endpoint.

Runs in a sandbox whose port p1 is in native mode, with files that look like
sysfs with the device hca1.  Nothing opens a device.
"""
import errno
import os
import struct
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import appctl, ctl, vsctl, wait_for  # noqa: E402
from ctl import warned  # noqa: E402
from port_client import (                               # noqa: E402
    ANSWER, ATTRS, BOUND, CHANGED, HELLO, QP, REFUSED, REVOKE, Endpoint, Place,
    packet, run)

HCA_QP, HCA_CHANNEL, HCA_AGAIN = 26, 42, 43
RESOLVE, RESOLVED = 19, 37
FAILED, PATH_HCA = 4, 2
HELLO_HCA, HELLO_RESUMES = 1, 2
SECONDS = 20


def gid(address):
    return bytes(10) + b"\xff\xff" + bytes(int(x) for x in
                                           address.split("."))


ARRAY = gid("10.9.0.50")        # The native endpoint that there is.


def delete_array():
    """Takes ARRAY off the list, which warns of the traffic that it ends."""
    ctl("--end-traffic native-del dvs0 10.9.0.50")


class Native(Endpoint):
    """An endpoint that can open devices, or not."""

    def __init__(self, port="p1", hca=True, flags=0):
        self.flags = flags | (HELLO_HCA if hca else 0)
        super().__init__(port)
        self.mtu, = struct.unpack_from("=H", self.call(ATTRS)[3], 146)
        self.channels = [m for m in self.notices if m[0] == HCA_CHANNEL]
        self.notices = []

    def call(self, kind, body=b"", fds=()):
        if kind == HELLO:
            self.xid += 1
            data = bytearray(packet(kind, body, self.xid))
            struct.pack_into("=H", data, 6, self.flags)
            self.send(bytes(data), fds)
            return self.recv()
        return super().call(kind, body, fds)

    def native_qp(self, qpn):
        """A QP whose number a device chose."""
        _, first, count, row, _ = self.lease(QP, qpn, 1)
        assert (first, count) == (qpn, 1)
        self.set_qp(row, qpn)
        return qpn

    def next(self, want):
        while True:
            m = self.notice(timeout=SECONDS)
            if m[0] == want:
                return m
            assert m[0] in (CHANGED, ANSWER), m

    def refused(self):
        """The errno for which the last wish was."""
        answer = 0
        while answer != REFUSED:
            _, answer, error = struct.unpack_from("=III",
                                                  self.next(ANSWER)[3])
        return error


    def ud_qp(self, qpn):
        """The same of type UD."""
        _, first, _, row, ticket = self.lease(QP, qpn, 1)
        self.set_qp(row, first, kind=4)
        return ticket

    def resolve(self, qpn, index=1, channel=0):
        """Wants to send datagrams from a GID to the native endpoint."""
        self.send(packet(RESOLVE, struct.pack("=II16sII", qpn, 0x777, ARRAY,
                                              index, channel)))

    def resolved(self):
        """Channel, the device's GID and errno that it was told."""
        channel, _, index, error = struct.unpack_from(
            "=IBBH", self.next(RESOLVED)[3], 28)
        return channel, index, error


def trace(port="p1", qp_type="RC"):
    return appctl("pvrdma/trace", port, "::ffff:10.9.0.50",
                  "--qp-type=" + qp_type)


def wait_trace(text, port="p1"):
    wait_for(text, lambda: text in trace(port))


def test_bound():
    """The session gets one channel, before anything else, and a wish for the
    native endpoint is bound to it at once."""
    a = Native()
    assert len(a.channels) == 1, a.channels
    channel, side, native, mtu, device, port, index = struct.unpack_from(
        "=IBBH64sBB", a.channels[0][3])
    assert (side, native, mtu, port, index) == (0, 1, 1024, 1, 0)
    assert a.mtu == 1024        # What programs may agree on with the array.
    assert device.rstrip(b"\0") == b"hca1"
    qpn = a.native_qp(0x1234)
    a.wish(qpn, ARRAY, 0x777, index=1)
    assert struct.unpack_from("=IIIBBB", a.next(BOUND)[3]) == (
        qpn, 0x777, channel, PATH_HCA, 0, 3)
    ids = subprocess.run(("ovs-appctl", "pvrdma/qps", "p1"), check=True,
                         capture_output=True, text=True).stdout
    assert "native endpoint" in ids, ids
    # Its GID 0 is not on the device.
    other = a.native_qp(0x1235)
    a.wish(other, ARRAY, 0x777, index=0)
    assert a.refused() == errno.EADDRNOTAVAIL
    # Off the list: its binding ends.
    delete_array()
    assert struct.unpack_from("=II", a.next(REVOKE)[3]) == (channel, qpn)
    # With a bridge that admits any it does not have to be on it.
    vsctl("set", "Bridge", "dvs0", "other_config:pvrdma-native=any")
    wait_trace("verdict: hca (native endpoint)")
    third = a.native_qp(0x1236)
    a.wish(third, ARRAY, 0x777, index=1)
    assert struct.unpack_from("=III", a.next(BOUND)[3]) == (
        third, 0x777, channel)
    vsctl("remove", "Bridge", "dvs0", "other_config", "pvrdma-native")
    warned("native-add dvs0 10.9.0.50")
    a.close()


def test_device_refuses():
    """What the device says becomes the errno of the wish."""
    a = Native()
    channel, = struct.unpack_from("=I", a.channels[0][3])
    qpn = a.native_qp(0x1300)
    a.wish(qpn, ARRAY, 0x777, index=1)
    a.next(BOUND)
    a.send(packet(HCA_QP, struct.pack("=9I", channel, qpn, 0x777, FAILED, 0,
                                      0, errno.EHOSTUNREACH, 0, 0)))
    assert a.refused() == errno.EHOSTUNREACH
    a.wish(qpn, ARRAY, 0x777, index=1)
    assert a.refused() == errno.EHOSTUNREACH
    a.close()


def logged(text, port):
    """How often the agent's log has 'text' for the port's refused wishes."""
    with open("logs/ovs-pvrdmad.log", encoding="utf-8") as log:
        return sum("|INFO|%s qp " % port in line and text in line
                   and "no path to native endpoint ::ffff:10.9.0.50: " in line
                   for line in log)


def refusal(error, text, port="p1", hca=True, index=1):
    """A new endpoint's wish fails with 'error', and trace and the log, once,
    say 'text'."""
    wait_trace(text, port)
    a = Native(port, hca)
    qpn = a.native_qp(0x1400)
    for _ in range(2):
        a.wish(qpn, ARRAY, 0x777, index=index)
        assert a.refused() == error
    assert logged(text, port) == 1, logged(text, port)
    a.close()


def test_refused():
    """Each condition that fails has its errno, and its sentence."""
    def options(*words):
        vsctl("set", "Interface", "p1", *("options:" + w for w in words))

    refusal(errno.EOPNOTSUPP, "options:ids=native", "p2", index=0)
    options("hca=off")
    refusal(errno.EACCES, "options:hca=trusted")
    options("hca=trusted", "ids=auto", "hw-version=17")
    refusal(errno.EPROTONOSUPPORT, "need hardware version 18")
    options("hw-version=18", "ids=native")
    wait_trace("verdict: hca (native endpoint)")
    a = Native("p1", hca=False)
    qpn = a.native_qp(0x1500)
    a.wish(qpn, ARRAY, 0x777, index=1)
    assert a.refused() == errno.ENODEV
    a.close()
    gids = os.path.join(os.environ["PVRDMA_SYSFS"],
                        "class/infiniband/hca1/ports/1")
    # On another VLAN the GID does not count...
    vlan = os.path.join(os.environ["PVRDMA_SYSFS"], "proc/net/vlan")
    os.makedirs(vlan)
    with open(vlan + "/eth-hca1", "w", encoding="ascii") as out:
        out.write("eth-hca1  VID: 7\t REORDER_HDR: 1  dev->priv_flags: 1\n")
    refusal(errno.EADDRNOTAVAIL, "no GID of p1 is on hca1, VLAN 0")
    os.unlink(vlan + "/eth-hca1")
    wait_trace("verdict: hca (native endpoint)")
    # ...and without a link nothing does.
    with open(gids + "/state", "w", encoding="ascii") as out:
        out.write("1: DOWN\n")
    refusal(errno.ENETDOWN, "is DOWN")
    with open(gids + "/state", "w", encoding="ascii") as out:
        out.write("4: ACTIVE\n")
    wait_trace("verdict: hca (native endpoint)")


def test_datagrams():
    """A UD QP is told of the channel and the device's GID, or why not, and
    when that is no longer true."""
    a, b = Native(), Native("p2")
    channel, = struct.unpack_from("=I", a.channels[0][3])
    for e, qpn in (a, 0x1700), (b, 0x1701):
        e.ud_qp(qpn)
    assert "verdict: hca (native endpoint)" in trace(qp_type="UD")
    assert b.mtu == 4096
    a.resolve(0x1700)
    assert a.resolved() == (channel, 3, 0)
    qps = subprocess.run(("ovs-appctl", "pvrdma/qps", "p1", "--format=json"),
                         check=True, capture_output=True, text=True).stdout
    assert '"peer_port":"native endpoint"' in qps, qps
    # GID 0 is not on the device, and p2 is not in native mode.
    a.resolve(0x1700, index=0)
    assert a.resolved() == (0, 0, errno.EADDRNOTAVAIL)
    b.resolve(0x1701, index=0)
    assert b.resolved() == (0, 0, errno.EOPNOTSUPP)
    assert "options:ids=native" in trace("p2", "UD")
    # Nobody is there any more, which is no error.
    delete_array()
    assert a.resolved() == (0, 0, 0)
    a.resolve(0x1700)
    assert a.resolved() == (0, 0, 0)
    assert "pvrdma-ctl native-add" in trace(qp_type="UD")
    warned("native-add dvs0 10.9.0.50")
    wait_trace("verdict: hca (native endpoint)")
    a.resolve(0x1700)
    assert a.resolved() == (channel, 3, 0)
    a.close()
    b.close()


def test_late():
    """An uplink that comes later is offered then; with the port's right to it
    the channel ends."""
    vsctl("del-port", "up0")
    wait_trace("has no uplink of this switch")
    a = Native()
    assert not a.channels
    vsctl("add-port", "dvs0", "up0", "--", "set", "Interface", "up0",
          "type=hca", "options:device=hca1")
    channel, = struct.unpack_from("=I", a.next(HCA_CHANNEL)[3])
    vsctl("set", "Interface", "p1", "options:ids=auto")
    assert struct.unpack_from("=II", a.next(REVOKE)[3]) == (channel, 0)
    vsctl("set", "Interface", "p1", "options:ids=native")
    a.next(HCA_CHANNEL)
    a.close()


def test_qos():
    """The channel has the uplink's defaults, and follows them."""
    vsctl("set", "Interface", "up0", "options:traffic-class=106")
    wait_for("the status", lambda: "106" in subprocess.run(
        ("ovs-vsctl", "--if-exists", "get", "Interface", "up0",
         "status:traffic_class"),
        check=True, capture_output=True, text=True).stdout)
    a = Native()
    assert a.last_flags[HCA_CHANNEL] == 0x806a
    vsctl("set", "Interface", "up0", "options:service-level=3")
    a.next(HCA_AGAIN)
    assert a.last_flags[HCA_AGAIN] == 0x836a
    a.close()


def test_restart(late_database=False):
    """The agent's successor takes the channel and the binding over."""
    a = Native()
    channel, = struct.unpack_from("=I", a.channels[0][3])
    ticket = a.channels[0][3][-256:]
    _, qpn, _, row, lease = a.lease(QP, 0x1600, 1)
    a.set_qp(row, qpn)
    a.wish(qpn, ARRAY, 0x777, index=1)
    a.next(BOUND)
    ud_lease = a.ud_qp(0x1601)
    a.resolve(0x1601)
    assert a.resolved()[0] == channel
    if late_database:
        vsctl("set", "Open_vSwitch", ".", "external_ids:pvrdma-remote="
              '"unix:%s/absent"' % Place.rundir)
    subprocess.run(Place.restart, shell=True, check=True,
                   stdout=subprocess.DEVNULL)
    wait_trace("no port has gid" if late_database
               else "verdict: hca (native endpoint)")
    a.connect()
    a.flags |= HELLO_RESUMES
    a.hello()
    a.call(ATTRS)
    assert not [m for m in a.notices if m[0] == HCA_CHANNEL]
    row = a.resume(lease)[3]
    channel = a.resume(ticket)[1]
    a.next(HCA_AGAIN)           # With the uplink's defaults.
    a.set_qp(row, qpn)
    a.wish(qpn, ARRAY, 0x777, channel, index=1)
    a.set_qp(a.resume(ud_lease)[3], 0x1601, kind=4)
    a.resolve(0x1601, channel=channel)
    if late_database:
        a.call(ATTRS)
        assert not [m for m in a.notices if m[0] in (RESOLVED, REVOKE)]
        vsctl("remove", "Open_vSwitch", ".", "external_ids", "pvrdma-remote")
    wait_for("the binding", lambda: "native endpoint" in subprocess.run(
        ("ovs-appctl", "pvrdma/qps", "p1"), check=True, capture_output=True,
        text=True).stdout)
    # The agent knows again what it takes back.
    delete_array()
    kinds = []
    while len(kinds) < 2:
        kinds += {a.notice(timeout=SECONDS)[0]} - {CHANGED}
    assert set(kinds) == {RESOLVED, REVOKE}, kinds
    # And which device it is on.
    device = os.path.join(os.environ["PVRDMA_SYSFS"], "class/infiniband/hca1")
    os.rename(device, device + ".away")
    assert struct.unpack_from("=II", a.next(REVOKE)[3]) == (channel, 0)
    a.close()


def test_restart_early():
    """It also does if the endpoint is back before the admissions are read."""
    test_restart(late_database=True)


if __name__ == "__main__":
    run(globals(), sys.argv)
