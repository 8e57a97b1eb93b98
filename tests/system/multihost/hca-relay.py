#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What agents do for endpoints that use RDMA devices.

usage: hca-relay.py TEST...

Runs in a sandbox with the hosts h1 and h2 and files that look like sysfs with
the devices hca1 and hca2.  The endpoints are hca_client.py's: nothing opens a
device.
"""
import errno
import functools
import os
import shutil
import socket
import struct
import sys

sys.dont_write_bytecode = True
from commands import on, run_tests, wait_for  # noqa: E402
from far import restart                                 # noqa: E402
from hca_client import (                                # noqa: E402
    ASK, FAILED, HCA_AGAIN, HCA_CHANNEL, HCA_QP, INVALIDATE, INVALIDATED,
    LEAVING, LEFT, MADE, MAX_PINNED, PATH_HCA, PATH_TCP, READY, REPLY, SEALED,
    TELL, TOLD, UNFIT, HcaEndpoint, Pair)
from port_client import CHANNEL, REVOKE  # noqa: E402


def set_link(number, state):
    with open(os.path.join(device(number), "ports/1/state"), "w",
              encoding="ascii") as out:
        out.write(state + "\n")


def device(number):
    return os.path.join(os.environ["PVRDMA_SYSFS"], "class/infiniband",
                        "hca%d" % number)


def have_uplinks():
    """Each host has one, and its ports may use it."""
    for n in (1, 2):
        host = "h%d" % n
        on(host, "ovs-vsctl", "--may-exist", "add-port", "dvs0",
           "uplink%d" % n, "--", "set", "Interface", "uplink%d" % n,
           "type=hca", "options:device=hca%d" % n, "--", "set", "Interface",
           host + "p1", "options:hca=trusted")
    wait_verdict("hca")


def have_standbys():
    """Each host has another one, of hca3 or hca4."""
    for n in (1, 2):
        name = "uplink%d-b" % n
        on("h%d" % n, "ovs-vsctl", "--may-exist", "add-port", "dvs0", name,
           "--", "set", "Interface", name, "type=hca",
           "options:device=hca%d" % (n + 2))
        wait_role(n, name, "standby")


def wait_role(n, uplink, role):
    wait_for(uplink, lambda: role in on(
        "h%d" % n, "ovs-vsctl", "--if-exists", "get", "Interface", uplink,
        "status:role"))


def gids(host):
    return on(host, "ovs-vsctl", "--if-exists", "get", "Interface",
              host + "p1", "status:gids").strip('"\n').split()


def wait_verdict(verdict):
    for here, there in (("h1", "h2"), ("h2", "h1")):
        wait_for("a GID of " + there, lambda there=there: gids(there))
        wait_for("verdict " + verdict, lambda here=here, there=there:
                 "verdict: %s " % verdict in on(
                     here, "ovs-appctl", "pvrdma/trace", here + "p1",
                     gids(there)[0]))


def wait_proved():
    """Uplinks that have changed carry no QP before that."""
    wait_for("the driver's probe", lambda: "a probe passed" in on(
        "h1", "ovs-appctl", "pvrdma/trace", "h1p1", gids("h2")[0]))


def hca_gid(n):
    return socket.inet_pton(socket.AF_INET6, "::ffff:10.9.0.%d" % n)


def test_exchange():
    """What both ends are told, and may tell each other."""
    have_uplinks()
    pair = Pair()
    a, b = pair.a, pair.b
    ca, cb = pair.join()
    for c, n in ((ca, 1), (cb, 2)):
        assert (c["device"], c["port"], c["gid_index"], c["native"]) \
            == ("hca%d" % n, 1, 0, 0), c
        assert c["mtu"] == 1024 and c["max_pinned"] == MAX_PINNED
        assert c["gid"] == hca_gid(n)
        assert c["peer_hca_gid"] == hca_gid(3 - n)
        assert c["peer_port"] == "h%dp1" % (3 - n)
    assert (ca["side"], cb["side"]) == (0, 1)
    assert ca["peer_gid"] == b.gid() and cb["peer_gid"] == a.gid()

    ia, ib = ca["channel"], cb["channel"]
    for state, psn in ((MADE, 0xfffffe), (READY, 0xfffffe), (SEALED, 3)):
        a.say_qp(ia, pair.qa, pair.qb, state, 0x123456, psn)
        assert b.hear_qp() == (ib, pair.qb, pair.qa, state, 0x123456, psn, 0)
    b.say_qp(ib, pair.qb, pair.qa, MADE, 0x11, 5)
    assert a.hear_qp() == (ia, pair.qa, pair.qb, MADE, 0x11, 5, 0)

    b.say_key(ib, ASK, 0x80000001)
    assert a.hear_key() == (ia, ASK, 0x80000001, 0, 0)
    a.say_key(ia, REPLY, 0x80000001, 0xfedcba98)
    assert b.hear_key() == (ib, REPLY, 0x80000001, 0xfedcba98, 0)
    a.say_key(ia, INVALIDATE, 0x80000001)
    assert b.hear_key() == (ib, INVALIDATE, 0x80000001, 0, 0)
    b.say_key(ib, INVALIDATED, 0x80000001)
    assert a.hear_key() == (ia, INVALIDATED, 0x80000001, 0, 0)
    a.say_key(ia, TELL, 0x80000002, 0xfedcba99)
    assert b.hear_key() == (ib, TELL, 0x80000002, 0xfedcba99, 0)
    b.say_key(ib, TOLD, 0x80000002)
    assert a.hear_key() == (ia, TOLD, 0x80000002, 0, 0)
    b.say_key(ib, ASK, 7)
    a.hear_key()
    a.say_key(ia, REPLY, 7, error=errno.EINVAL)
    assert b.hear_key() == (ib, REPLY, 7, 0, errno.EINVAL)

    # About a QP that is not bound, or another's: nobody hears of it.
    other = a.qp()[0]
    a.say_qp(ia, other, pair.qb, MADE, 9, 9)
    a.say_qp(ia, pair.qa, pair.qb ^ 1, MADE, 9, 9)
    a.say_qp(ia + 1000, pair.qa, pair.qb, MADE, 9, 9)
    a.say_key(ia + 1000, ASK, 9)
    a.say_qp(ia, pair.qa, pair.qb, MADE, 10, 10)
    assert b.hear_qp()[4] == 10
    pair.close()


def test_flags():
    """Each endpoint gets its own uplink's defaults, also when they change, and
    hears that its peer's device has no atomic operations."""
    have_uplinks()
    on("h1", "ovs-vsctl", "set", "Interface", "uplink1",
       "options:traffic-class=AF31", "options:service-level=3")
    wait_for("the options", lambda: "traffic-class 104 service-level 3 up"
             in on("h1", "ovs-appctl", "pvrdma/show"))
    pair = Pair()
    channel = pair.join()[0]["channel"]
    assert pair.a.last_flags[HCA_CHANNEL] == 0x8368
    assert pair.b.last_flags[HCA_CHANNEL] == 0x8000
    for flags in (1, 0):
        pair.a.say_qp(channel, pair.qa, pair.qb, MADE, 9, 9, flags=flags)
        pair.b.hear_qp()
        assert pair.b.last_flags[HCA_QP] == flags
    on("h1", "ovs-vsctl", "remove", "Interface", "uplink1", "options",
       "traffic-class")
    while pair.a.last_flags.get(HCA_AGAIN) != 0x8300:
        pair.a.next(HCA_AGAIN)
    pair.close()


def test_failed():
    """What the device cannot carry takes tcp, whoever finds out."""
    have_uplinks()
    for failing in (0, 1):
        pair = Pair()
        channels = pair.join()
        ends = (pair.a, pair.b)
        qpns = (pair.qa, pair.qb)
        ends[failing].say_qp(channels[failing]["channel"], qpns[failing],
                             qpns[1 - failing], FAILED, 0, 0, errno.ENOMEM)
        heard = ends[1 - failing].hear_qp()
        assert heard[3] == FAILED and heard[6] == errno.ENOMEM, heard
        pair.expect_tcp()
        pair.close()


def test_lost():
    """What the device can carry no more goes on by tcp, whoever finds out."""
    have_uplinks()
    for n in (0, 1):
        pair = Pair()
        channels = pair.join()
        ends, qpns = (pair.a, pair.b), (pair.qa, pair.qb)
        ends[n].say_qp(channels[n]["channel"], qpns[n], qpns[1 - n], LEFT, 9,
                       0)
        assert ends[1 - n].hear_leaving() == (LEFT, 0)
        pair.expect_tcp()
        pair.close()


def test_unfit():
    """What a QP is to do and its device cannot takes the device as a
    transport, also where policy demands the device.  Trace says why."""
    have_uplinks()
    for n, error, why in ((0, errno.EMSGSIZE, "larger than"),
                          (1, errno.ENOMEM, "options:max-pinned")):
        pair = Pair()
        channels = pair.join()
        ends, qpns = (pair.a, pair.b), (pair.qa, pair.qb)
        ends[n].say_qp(channels[n]["channel"], qpns[n], qpns[1 - n], UNFIT, 9,
                       0, error)
        pair.leave(channels, pair.expect_tcp(), False)
        for host, there, qpn in (("h1", "h2", pair.qa), ("h2", "h1", pair.qb)):
            words = "but qp 0x%x by hca (transport): " % qpn
            trace = functools.partial(on, host, "ovs-appctl", "pvrdma/trace",
                                      host + "p1", gids(there)[0])
            wait_for(words, lambda: words in trace())
            text = trace()
            assert "verdict: hca " in text and why in text, text
            text = on(host, "ovs-appctl", "pvrdma/history")
            assert "are offloaded when" not in text, text       # Not ever.
        pair.close()

    on("h1", "ovs-vsctl", "set", "Interface", "h1p1",
       "other_config:pvrdma-path=hca")
    pair = Pair()
    channels = pair.join()
    pair.a.say_qp(channels[0]["channel"], pair.qa, pair.qb, UNFIT, 9, 0,
                  errno.EOPNOTSUPP)
    pair.leave(channels, pair.expect_tcp(), False)
    wait_for("the transport", lambda: "hca (transport)" in on(
        "h1", "ovs-appctl", "pvrdma/trace", "h1p1", gids("h2")[0]))
    pair.close()


def test_ids():
    """Operators see which number a QP has on the device, and how much memory
    is pinned there."""
    have_uplinks()
    on("h1", "ovs-vsctl", "set", "Interface", "h1p1", "options:hw-version=13")
    pair = Pair()
    channels = pair.join()
    assert [c["tell_keys"] for c in channels] == [1, 0]
    pair.a.say_qp(channels[0]["channel"], pair.qa, pair.qb, MADE, 0xabc, 1)
    pair.b.hear_qp()
    pair.b.say_qp(channels[1]["channel"], pair.qb, pair.qa, MADE, 0xdef, 1)
    pair.a.hear_qp()
    text = on("h1", "ovs-appctl", "pvrdma/ids", "h1p1")
    assert "qp 0x%x is 0xabc on hca1, its peer 0x%x is 0xdef" % (
        pair.qa, pair.qb) in text, text
    # One port is in mode translated, the other has a namespace.
    wait_for("rows", lambda: sorted(rows(
        "port,host,kind,virtual_id,physical_id,peer").split()) == [
            "h1p1,h1,qp,%d,%d,h2p1" % (pair.qa, 0xabc),
            "h2p1,h2,qp,%d,%d,h1p1" % (pair.qb, 0xdef)])
    wait_for("status", lambda: '"0x%x=0xabc"' % pair.qa in on(
        "h1", "ovs-vsctl", "--if-exists", "get", "Interface", "h1p1",
        "status:hca_qps"))
    struct.pack_into("=Q", pair.a.pins, 16 + 16 * pair.a.slot + 8, 12582912)
    wait_for("pinned bytes", lambda: on(
        "h1", "ovs-vsctl", "--if-exists", "get", "Interface", "uplink1",
        "status:pinned") == '"12582912"\n')
    pair.close()
    wait_for("no rows", lambda: rows("port") == "")


def rows(columns):
    return on("h1", "pvrdma-ctl", "-f", "csv", "--no-heading",
              "--columns=" + columns, "list", "Translation").strip()


def test_incapable():
    """An endpoint that cannot open devices is never asked to."""
    have_uplinks()
    for hca in ((False, True), (True, False), (False, False)):
        pair = Pair(hca)
        pair.expect_tcp()
        pair.close()


def test_vms():
    """The VM user's devices need no option, and nobody else gains by them."""
    vm, process = 1 | 4, 1      # Flags of HELLO.

    def takes(path, *flags):
        pair = Pair(flags)
        if path == "hca":
            pair.join()
        else:
            pair.expect_tcp()
        pair.close()

    def on_both(*command):
        for host in ("h1", "h2"):
            on(host, "ovs-vsctl", *(w.replace("@", host) for w in command))

    have_uplinks()
    on_both("remove", "Interface", "@p1", "options", "hca")
    wait_verdict("tcp")
    devices = [HcaEndpoint(host, host + "p1", vm) for host in ("h1", "h2")]
    takes("tcp", vm, vm)

    on_both("set", "Open_vSwitch", ".",
            "external_ids:pvrdma-vm-user=" + on("h1", "id", "-u").strip())
    wait_verdict("hca")
    takes("hca", vm, vm)
    takes("tcp", process, vm)
    takes("tcp", vm, process)
    for key, value in (("hca", "off"), ("trust", "none")):
        on("h1", "ovs-vsctl", "set", "Interface", "h1p1",
           "options:%s=%s" % (key, value))
        wait_verdict("tcp")
        takes("tcp", vm, vm)
        on("h1", "ovs-vsctl", "remove", "Interface", "h1p1", "options", key)
        wait_verdict("hca")

    # A new agent knows it before the device is back.
    restart("h1", "ovs-pvrdmad")
    wait_verdict("hca")
    for each in devices:
        each.close()


def test_garbage():
    """Impossible values end the session, and the peer hears nothing."""
    have_uplinks()
    for say in (lambda e, c, q, p: e.say_qp(c, q, p, 9, 1, 0),
                lambda e, c, q, p: e.say_qp(c, q, p, UNFIT, 1, 0),
                lambda e, c, q, p: e.say_qp(c, q, p, LEAVING, 1, 0),
                lambda e, c, q, p: e.say_qp(c, q, p, MADE, 1 << 24, 1),
                lambda e, c, q, p: e.say_qp(c, q, p, FAILED, 0, 0, 0),
                lambda e, c, q, p: e.say_key(c, 11, 1),
                lambda e, c, q, p: e.say_key(c, ASK, 1, 1)):
        pair = Pair()
        channels = pair.join()
        say(pair.a, channels[0]["channel"], pair.qa, pair.qb)
        assert pair.a.is_closed()
        pair.b.next(REVOKE)
        pair.close()


def test_removed():
    """QPs leave with the device, and with the right to use it."""
    have_uplinks()
    pair = Pair()
    channels = pair.join()
    shutil.move(device(1), device(1) + ".away")
    pair.leave(channels, pair.expect_tcp())
    shutil.move(device(1) + ".away", device(1))
    pair.close()
    wait_verdict("hca")

    pair = Pair()
    channels = pair.join()
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1", "options:hca=off")
    pair.leave(channels, pair.expect_tcp())
    pair.close()


def test_stuck():
    """Who does not leave a device that is gone is cut off."""
    have_uplinks()
    pair = Pair()
    pair.join()
    shutil.move(device(1), device(1) + ".away")
    pair.expect_tcp()
    for end in (pair.a, pair.b):
        end.next(REVOKE)
    shutil.move(device(1) + ".away", device(1))
    pair.close()


def test_link_down():
    """QPs leave a device whose link is down."""
    have_uplinks()
    pair = Pair()
    channels = pair.join()
    set_link(2, "1: DOWN")
    wait_verdict("tcp")
    tcp = pair.expect_tcp()
    pair.a.say_key(channels[0]["channel"], ASK, 1)
    assert pair.b.hear_key()[:3] == (channels[1]["channel"], ASK, 1)
    pair.leave(channels, tcp)
    set_link(2, "4: ACTIVE")
    pair.close()
    assert "from hca to tcp" in on("h1", "ovs-appctl", "pvrdma/history")


def test_failover():
    """QPs go to the uplink that stands by, whichever host lost its own, and
    however."""
    have_uplinks()
    have_standbys()
    for n, lose, restore in (
            (1, lambda: set_link(1, "1: DOWN"),
             lambda: set_link(1, "4: ACTIVE")),
            (2, lambda: shutil.move(device(2), device(2) + ".away"),
             lambda: shutil.move(device(2) + ".away", device(2)))):
        pair = Pair()
        old = pair.join()
        lose()
        tcp = pair.expect_tcp()
        # New ones of the same sessions go there at once...
        wait_proved()
        other = pair.another()
        new = other.join()
        assert new[n - 1]["device"] == "hca%d" % (n + 2), new
        assert new[2 - n]["device"] == "hca%d" % (3 - n), new
        # ...and those that left when they may.
        pair.leave(old, tcp)
        assert pair.a.bound_to()[2:] == (new[0]["channel"], PATH_HCA)
        assert pair.b.bound_to()[2:] == (new[1]["channel"], PATH_HCA)
        pair.close()
        restore()
        wait_role(n, "uplink%d" % n, "active")


def move_gid(n, old, new):
    for part in ("gid_attrs/types", "gid_attrs/ndevs", "gids"):
        folder = os.path.join(device(n), "ports/1", part)
        os.rename(os.path.join(folder, str(old)),
                  os.path.join(folder, str(new)))


def test_moved_gid():
    """An address that went and came back has another index: no QP stays with
    the old one, which the device refuses."""
    have_uplinks()
    pair = Pair()
    old = pair.join()
    move_gid(1, 0, 1)
    tcp = pair.expect_tcp()
    wait_proved()
    new = pair.another().join()
    assert [c["gid_index"] for c in new] == [1, 0], new
    pair.leave(old, tcp)
    assert pair.a.bound_to()[2:] == (new[0]["channel"], PATH_HCA)
    assert pair.b.bound_to()[2:] == (new[1]["channel"], PATH_HCA)
    pair.close()


def test_new_mtu_and_lid():
    """Pairs leave a channel with old values, and new ones get the new."""
    def put(path, text):
        with open(path + ".new", "w", encoding="ascii") as out:
            print(text, file=out)
        os.rename(path + ".new", path)

    have_uplinks()
    for path, key, old, new in (
            (device(1) + "/../../net/eth-hca1/mtu", "mtu", 1024, 512),
            (device(1) + "/ports/1/lid", "peer_lid", 0, 9)):
        pair = Pair()
        channels = pair.join()
        assert channels[1][key] == old, channels
        put(path, 1000 if key == "mtu" else hex(new))
        pair.expect_tcp()
        wait_proved()
        channels = pair.another().join()
        assert channels[1][key] == new, channels
        pair.close()


def wait_words(words):
    """Waits until both agents say so of their QP."""
    for host in ("h1", "h2"):
        wait_for(words, lambda host=host: words in on(
            host, "ovs-appctl", "pvrdma/history"))


def test_back():
    """QPs go back to a device whose link is up again, and stays up; who is
    not taken stays where it is, for twice as long."""
    have_uplinks()
    pair = Pair()
    channels = pair.join()
    set_link(2, "1: DOWN")
    tcp = pair.expect_tcp()
    pair.leave(channels, tcp)
    set_link(2, "4: ACTIVE")
    wait_words("offloaded when that is possible for 2 s (left it 1 time in")
    channels = pair.join()
    pair.b.say_qp(channels[1]["channel"], pair.qb, pair.qa, FAILED, 0, 0,
                  errno.ENOMEM)
    assert pair.a.hear_qp()[3] == FAILED
    assert pair.a.bound_to()[2:] == (tcp[0], PATH_TCP)
    assert pair.b.bound_to()[2:] == (tcp[1], PATH_TCP)
    pair.arrive(tcp)
    wait_words("possible for 4 s (left it 2 times in")

    # The same channels, since nobody ended them.
    ids = [c["channel"] for c in channels]
    assert pair.a.bound_to()[2:] == (ids[0], PATH_HCA)
    assert pair.b.bound_to()[2:] == (ids[1], PATH_HCA)
    pair.a.say_qp(ids[0], pair.qa, pair.qb, MADE, 5, 1)
    assert pair.b.hear_qp()[3:5] == (MADE, 5)
    pair.arrive(ids)
    text = on("h1", "ovs-appctl", "pvrdma/history")
    assert text.count("from tcp to hca, ") == 2, text
    assert text.count("stays by tcp") == 1, text

    # Policy counts as the link does.
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1",
       "other_config:pvrdma-path=tcp")
    assert pair.a.bound_to()[2:] == (tcp[0], PATH_TCP)
    assert pair.b.bound_to()[2:] == (tcp[1], PATH_TCP)
    on("h2", "ovs-vsctl", "clear", "Interface", "h2p1", "other_config")
    pair.close()


def test_agent_restarts():
    """Both ends keep the channel, and are told to repeat themselves."""
    have_uplinks()
    have_standbys()
    pair = Pair()
    channels = pair.join()
    ends = ((pair.a, pair.qa, pair.ticket_a), (pair.b, pair.qb,
                                               pair.ticket_b))
    for n, (end, qpn, ticket) in enumerate(ends):
        other = ends[1 - n]
        restart("h%d" % (n + 1), "ovs-pvrdmad")
        end.connect()
        end.hello()
        row = end.resume(ticket)[3]
        channel = end.resume(channels[n]["ticket"])[1]
        end.next(HCA_AGAIN)
        end.set_qp(row, qpn)
        end.wish(qpn, channels[n]["peer_gid"], other[1], channel)
        other[0].next(HCA_AGAIN)
        channels[n]["channel"] = channel
    heard = pair.a.ask_until_heard(channels[0]["channel"], 1, pair.b)
    assert heard[:3] == (channels[1]["channel"], ASK, 1)
    # The new ones know by which uplinks it is.
    set_link(2, "1: DOWN")
    m = pair.a.next(CHANNEL)
    os.close(m[4][0])
    assert m[3][4] == PATH_TCP and pair.a.bound_to()[3] == PATH_TCP
    pair.close()


def test_restart_while_leaving():
    """A new agent finds its QP on the HCA, and the peer bound to tcp."""
    have_uplinks()
    for n in 0, 1:
        pair = Pair()
        olds = pair.join()
        ends, qpns = (pair.a, pair.b), (pair.qa, pair.qb)
        end, other = ends[n], ends[1 - n]
        other.say_qp(olds[1 - n]["channel"], qpns[1 - n], qpns[n], UNFIT, 9, 0,
                     errno.EMSGSIZE)
        news = pair.expect_tcp()
        restart(f"h{n + 1}", "ovs-pvrdmad")
        end.connect()
        end.hello()
        end.set_qp(end.resume((pair.ticket_a, pair.ticket_b)[n])[3], qpns[n])
        olds[n]["channel"] = end.resume(olds[n]["ticket"])[1]
        news[n] = end.resume(end.tcp_ticket)[1]
        end.wish(qpns[n], olds[n]["peer_gid"], qpns[1 - n], olds[n]["channel"])
        assert end.bound_to()[2:] == (news[n], PATH_TCP)
        end.next(HCA_AGAIN)
        pair.leave(olds, news, ends_old=False)
        pair.close()


def test_ipsec():
    """A policy takes offloaded QPs to tcp, unless the operator has chosen."""
    have_uplinks()
    pair = Pair()
    channels = pair.join()
    on("h2", *"ip xfrm policy add dir out dst 10.1.0.1 proto tcp sport 7471 "
       "tmpl proto esp level use".split())
    pair.leave(channels, pair.expect_tcp(), ends_old=False)
    name = on("h2", *"ovs-vsctl --bare --columns=name find Interface type=hca"
              .split()).strip()
    on("h2", "ovs-vsctl", "set", "Interface", name, "options:bypass-ipsec=yes")
    wait_words("from tcp to hca, ")
    pair.close()
    on("h2", "ovs-vsctl", "remove", "Interface", name, "options",
       "bypass-ipsec")
    on("h1", *"ovs-vsctl set Interface h1p1 other_config:pvrdma-path=hca"
       .split())
    wait_verdict("hca")
    Pair().join()


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
