#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the rows of the cluster database allow hosts and ports, and what
happens to those that are something else.

usage: far-rows.py TEST...

As far.py.
"""
import json
import os
import re
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import TIMEOUT, ctl, on, run_tests, wait_for  # noqa: E402
from far import (  # noqa: E402
    FLUSHED, WITHIN_S, datagrams, ended, exact_meanwhile, kill, pair, path_of,
    peer, pid_of, processor_time, restart, rundir, ud, wait_for_traffic)
from verbs_peer import RETRY_EXC, Stream, connect, talk     # noqa: E402


def status(port, host=None):
    return on(host or port[:2], "ovs-vsctl", "get", "Interface", port,
              "status")


def reason_is(port, words, host=None):
    """Port's host says so in Interface.status, pvrdma/show and the cluster."""
    host = host or port[:2]
    wait_for("status: " + words, lambda: words in status(port, host))
    shown = path_of(host)
    assert words in shown, shown
    wait_for("the cluster's view: " + words, lambda: words in ctl(
        "--bare", "--columns=reason", "find", "Port_Binding", "port=" + port,
        "host=" + host))


def is_up(port, host=None):
    wait_for(port + " up", lambda: "state=up" in status(port, host))


def verdict(source, target):
    return on(source[:2], "ovs-appctl", "pvrdma/trace", source, target,
              check=False)


def dies(stream):
    sent = stream.a.answer(60)
    assert sent["status"] in (RETRY_EXC, FLUSHED), sent
    stream.receiver.end()


def test_port_vlan():
    """A port whose tag is not what its row says does not get it."""
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    stream = Stream(a, qa, b, qb, seconds=30)
    wait_for_traffic(a)
    started = time.monotonic()
    ctl("--end-traffic", "set", "Port", "h2p1", "vlan=20")
    sent = stream.a.answer(60)          # It is cut off, at both ends.
    assert sent["status"] in (RETRY_EXC, FLUSHED), sent
    assert time.monotonic() - started < 2 * WITHIN_S
    reason_is("h2p1", "the cluster has port h2p1 in VLAN 20, but here it has "
              "no tag")
    assert "memcpy" not in verdict("h2p1", "h2p2")
    shown = ctl("show")
    assert "claimed by h2, on another VLAN" in shown, shown
    # The remedy that it names, for both ends.
    for port in "h1p1", "h2p1":
        on(port[:2], "ovs-vsctl", "set", "Port", port, "tag=20")
    is_up("h2p1")
    wait_for("a path", lambda: "verdict: tcp" in verdict("h1p1", "h2p1"))
    stream.receiver.end()
    a.kill()
    b.kill()
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    # Untagged again, by the cluster.
    ctl("--end-traffic", "set", "Port", "h2p1", "vlan=0")
    reason_is("h2p1", "but here its tag is 20: change that (ovs-vsctl clear "
              "Port h2p1 tag)")
    ctl("--end-traffic", "clear", "Port", "h2p1", "vlan")
    is_up("h2p1")


def test_port_gids():
    """A port with a GID that its row does not allow does not get it."""
    own = on("h2", "ovs-vsctl", "get", "Interface", "h2p1",
             "status:gids").strip().strip('"')
    ctl("--end-traffic", "set", "Port", "h2p1",
        'allowed_gids="%s","10.0.0.7"' % own)
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1", "options:ip=10.0.0.7")
    wait_for("the address", lambda: "10.0.0.7" in status("h2p1"))
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    stream = Stream(a, qa, b, qb, seconds=30)
    wait_for_traffic(a)
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1", "options:ip=10.0.0.8")
    dies(stream)
    reason_is("h2p1", "but here it has ::ffff:10.0.0.8: change that")
    assert "no path" in verdict("h1p1", "10.0.0.8")
    ctl("--end-traffic", "add", "Port", "h2p1", "allowed_gids",
        '"::ffff:10.0.0.8"')
    is_up("h2p1")
    wait_for("a path", lambda: "verdict: tcp" in verdict("h1p1", "10.0.0.8"))
    # Another host that has what is wanted gets the port instead.
    on("h1", "ovs-vsctl", "add-port", "dvs0", "h2p1", "--", "set",
       "Interface", "h2p1", "type=pvrdma", "options:ip=10.0.0.7")
    reason_is("h2p1", "host h2 holds port h2p1", "h1")
    ctl("--end-traffic", "remove", "Port", "h2p1", "allowed_gids",
        '"::ffff:10.0.0.8"')
    is_up("h2p1", "h1")
    reason_is("h2p1", "but here it has ::ffff:10.0.0.8")


def test_pairs():
    """Whom a port may reach, and how: the cluster's word holds."""
    def says(words, source="h1p1", target="h2p1"):
        wait_for(words, lambda: words in verdict(source, target))

    def policy(*settings):
        on("h1", "ovs-vsctl", "set", "Interface", "h1p1", *settings)

    # The host's own list does not widen the cluster's, seen from either end...
    policy("other_config:pvrdma-allowed-peers=\"h1p2,h2p1\"")
    says("each is an allowed peer")
    ctl("--end-traffic", "set", "Port", "h1p1", "allowed_peers=h1p2,h2p2")
    for ends in ("h1p1", "h2p1"), ("h2p1", "h1p1"):
        says("the cluster's allowed peers of h1p1 do not include h2p1", *ends)
    says("verdict: memcpy", "h1p1", "h1p2")
    # ...but narrows it.
    for ends in ("h1p1", "h2p2"), ("h2p2", "h1p1"):
        says("the allowed peers of h1p1 do not include h2p2", *ends)
    ctl("clear", "Port", "h1p1", "allowed_peers")
    says("verdict: tcp")

    policy("other_config:pvrdma-path=memcpy")
    ctl("--end-traffic", "set", "Switch", "dvs0", "options:pvrdma-path=tcp")
    for ends in ("h1p1", "h1p2"), ("h1p1", "h2p1"), ("h2p1", "h1p1"):
        says("pinned by pvrdma-path of Switch dvs0", *ends)
        says("verdict: tcp (pinned)", *ends)
    ctl("--end-traffic", "set", "Switch", "dvs0", "options:pvrdma-path=hca")
    says("pvrdma-path=hca of Switch dvs0 cannot be")
    ctl("clear", "Switch", "dvs0", "options")
    says("verdict: memcpy (pinned)", "h1p1", "h1p2")


def transact(*operations):
    subprocess.run(["ovsdb-client", TIMEOUT, "transact",
                    os.environ["PVRDMA_DB"],
                    json.dumps(["Pvrdma"] + list(operations))], check=True)


def test_hosts_do_not_decide():
    """A host may make the row of a port or a switch, and delete it to make
    another: what it sets there counts no more than before."""
    def made_by_h2(table, **columns):
        transact({"op": "delete", "table": table,
                  "where": [["name", "==", columns["name"]]]},
                 {"op": "insert", "table": table,
                  "row": dict(columns, created_by="h2")})

    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    made_by_h2("Switch", name="dvs0",
               options=["map", [["pvrdma-path", "memcpy"]]])
    made_by_h2("Port", switch="dvs0", name="h1p1", namespace=5,
               requested_host="h2", vlan=9, allowed_peers="nobody")
    wait_for("the log", lambda: "settings that host h2 made are ignored"
             in open("logs/h1-ovs-pvrdmad.log", encoding="utf-8").read())
    ctl("--wait=hosts", "sync")
    is_up("h1p1")
    talk(a, qa, b, qb)
    # An operator does, and the row is his.
    ctl("--end-traffic", "set", "Port", "h1p1", "vlan=8")
    assert not ctl("--bare", "--columns=created_by", "find", "Port",
                   "name=h1p1").strip()
    reason_is("h1p1", "the cluster has port h1p1 in VLAN 8")


def test_vlan_changes():
    """A tag that changes under traffic: cut at both ends; and back."""
    a, b, qa, qb = pair()
    c, d = peer("h1p2"), peer("h2p2")
    qc, qd = connect(c, d)
    stream = Stream(a, qa, b, qb, seconds=20)
    other = Stream(c, qc, d, qd, seconds=3)
    wait_for_traffic(a)
    on("h2", "ovs-vsctl", "set", "Port", "h2p1", "tag=30")
    dies(stream)
    sent, got = other.end()             # Others do not notice.
    assert sent["done"] == got["done"] > 0 and not got["bad"], (sent, got)
    assert not sent["status"], sent
    wait_for("the reason", lambda: "other VLAN" in verdict("h1p1", "h2p1")
             or "no such gid" in verdict("h1p1", "h2p1"))
    on("h2", "ovs-vsctl", "clear", "Port", "h2p1", "tag")
    wait_for("a path", lambda: "verdict: tcp" in verdict("h1p1", "h2p1"))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)


def test_gid_on_two_vlans():
    """Two ports of a host have one GID, on two VLANs: each is reached by the
    port of the other host that is on its own."""
    for number, tag in ("1", "tag=10"), ("2", "tag=20"):
        port = "h1p" + number
        on("h1", "ovs-vsctl", "set", "Port", port, tag, "--", "set",
           "Interface", port, "options:mac=\"02:00:00:00:00:01\"")
        on("h2", "ovs-vsctl", "set", "Port", "h2p" + number, tag)
    for ports in ("h1p1", "h2p1"), ("h1p2", "h2p2"):
        a, b = map(peer, ports)
        gid = a("qp")["gid"]
        for source, target in (ports[0], b("qp")["gid"]), (ports[1], gid):
            wait_for("a path", lambda source=source, target=target:
                     "verdict: tcp" in verdict(source, target))
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        qa, qb = ud(a), ud(b)
        b("to", qb["qp"], qa["qpn"], gid)
        datagrams(b, qb["qp"], [(a, qa["qp"])])
        a.kill()
        b.kill()


def test_gid_stays():
    """A port that is down keeps its address, until it is deleted."""
    def set_address(port):
        on(port[:2], "ovs-vsctl", "set", "Interface", port,
           "options:ip=10.9.9.8")

    set_address("h1p2")
    wait_for("the address", lambda: "verdict: tcp" in verdict(
        "h2p1", "10.9.9.8"))
    on("h1", "ovs-ofctl", "mod-port", "dvs0", "h1p2", "down")
    reason_is("h1p2", "administratively down")
    set_address("h2p2")
    reason_is("h2p2", "port h1p2 of host h1 has gid ::ffff:10.9.9.8")
    on("h1", "ovs-ofctl", "mod-port", "dvs0", "h1p2", "up")
    is_up("h1p2")
    on("h1", "ovs-vsctl", "del-port", "h1p2")
    is_up("h2p2")
    wait_for("the way there", lambda: "verdict: tcp" in verdict(
        "h1p1", "10.9.9.8"))
    a, b = peer("h1p1"), peer("h2p2")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)


def host_row(column):
    return ctl("--bare", "--columns=" + column, "find", "Host",
               "name=h1").strip()


def test_one_name():
    """Of two hosts with one system-id the first keeps it; both say so; and a
    third host that both have channels to takes neither for the other."""
    a, b = peer("h2p1"), peer("h3p1")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    with exact_meanwhile("h1p1", "h3p1"):
        before = set(seen_of_h1())      # Of which the oldest may go.
        take_name()
        assert set(seen_of_h1()) <= before, (before, seen_of_h1())
    for each in a, b:
        each.kill()
    # The remedy.
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:system-id=h4")
    is_up("h2p1")
    wait_for("h2p1 on h4", lambda: "h4" in ctl(
        "--bare", "--columns=host", "find", "Port_Binding", "port=h2p1"))
    wait_for("a path", lambda: "verdict: tcp" in verdict("h1p1", "h2p1"))
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)


def seen_of_h1():
    """When h3 came to reach h1, and when it did not."""
    history = on("h3", "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/history")
    return [line for line in history.splitlines() if "host h1 is" in line]


def new_pairs_talk(seconds):
    """One after the other, between h1 and h3."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        a, b = peer("h1p2"), peer("h3p2")
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        for each in a, b:
            each.kill()


def take_name():
    before = host_row("instance"), host_row("encap_ip")
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:system-id=h1")
    new_pairs_talk(8)                   # Until long after its owner answered.
    words = "has this host's name, h1"
    wait_for("the loser's reason", lambda: words in status("h2p1"))
    shown = path_of("h2")
    assert "problem: host " in shown and "10.1.0.1" in shown, shown
    shown = path_of("h1")
    assert words + ", too, and is kept out" in shown, shown
    assert "10.1.0.2" in shown and "system-id=NAME" in shown, shown
    # Nothing goes back and forth, and the rightful one works on.
    assert (host_row("instance"), host_row("encap_ip")) == before
    assert "rival" not in host_row("features")
    is_up("h1p1")
    wait_for("h1's own path", lambda: "memcpy" in verdict("h1p1", "h1p2"))


def test_name_of_the_dead():
    """A name whose owner is gone is taken over."""
    a, b = peer("h1p1"), peer("h3p1")   # Who knows its old address.
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    for each in a, b:
        each.kill()
    for daemon in "ovs-pvrdmad", "ovs-vswitchd":
        pid = pid_of("h1", daemon)
        subprocess.run(["kill", "-9", str(pid)], check=True)
        wait_for("its end", lambda pid=pid: ended(pid))
    before = host_row("instance")
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:system-id=h1")
    wait_for("h2 as h1", lambda: host_row("encap_ip") == "10.1.0.2", 60)
    assert host_row("instance") != before
    is_up("h2p1")
    # Others find the name at its new address.
    a, b = peer("h2p1"), peer("h3p1")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, seconds=60)


def test_one_address():
    """Two hosts that give one address: both say so; the right one works."""
    with exact_meanwhile():
        take_address()
    a, b, qa, qb = pair()
    talk(a, qa, b, qb, seconds=60)


def take_address():
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:pvrdma-encap-ip=10.1.0.1")
    for host, other in ("h1", "h2"), ("h2", "h1"):
        words = "host %s has the same pvrdma-encap-ip 10.1.0.1" % other
        wait_for(words, lambda host=host, words=words: words in path_of(host))
    shown = path_of("h2")
    assert "cannot listen" in shown, shown
    # What dials the address for h2 finds h1, and does not take it for h2.
    trace = verdict("h1p1", "h1p2")
    assert "verdict: memcpy" in trace, trace
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:pvrdma-encap-ip=10.1.0.2")
    for host in "h1", "h2":
        wait_for("no problem", lambda host=host: "problem:" not in path_of(
            host))


def add_to_dvs1(host, port):
    on(host, "ovs-vsctl", "add-br", "dvs1", "--", "add-port", "dvs1", port,
       "--", "set", "Interface", port, "type=pvrdma")
    is_up(port, host)


def test_monitor_all():
    """A host sees the ports of its own switches, and all if it is told to."""
    add_to_dvs1("h2", "q2")
    gid = on("h2", "ovs-vsctl", "get", "Interface", "q2",
             "status:gids").strip().strip('"')
    unseen = "no port has gid " + gid
    seen = "gid %s belongs to q2 on switch dvs1" % gid
    ctl("--wait=hosts", "switch-add", "dvs2")   # h1 would know by now.
    trace = verdict("h1p1", gid)
    assert unseen in trace, trace
    on("h1", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:pvrdma-monitor-all=true")
    wait_for(seen, lambda: seen in verdict("h1p1", gid))
    on("h1", "ovs-vsctl", "remove", "Open_vSwitch", ".", "external_ids",
       "pvrdma-monitor-all")
    wait_for(unseen, lambda: unseen in verdict("h1p1", gid))
    add_to_dvs1("h1", "q1")             # It takes part.
    wait_for(seen, lambda: seen in verdict("h1p1", gid))


def test_address_of_third():
    """A host wants one that gives a third one's address: it finds the third,
    and stays connected to that as itself."""
    a, b = peer("h1p1"), peer("h2p1")
    sends, receives = ud(a), ud(b)
    with exact_meanwhile("h1p1", "h3p1"):
        on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
           "external_ids:pvrdma-encap-ip=10.1.0.3")
        words = "host h2 has the same pvrdma-encap-ip 10.1.0.3"
        wait_for(words, lambda: words in path_of("h3"))
        ctl("--wait=hosts", "sync")
        before, started = set(seen_of_h1()), time.monotonic()
        a("to", sends["qp"], receives["qpn"], receives["gid"])
        a("send", sends["qp"], 30, 2000, 20000)
        wait_for("h1 to try", lambda: re.search(
            "host h2 not reached.* has another name", path_of("h1")))
        new_pairs_talk(5)
        with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as f:
            n = f.read().count("10.1.0.3:7472: connecting")
        # It dials about once a second, of which the log has two lines.
        assert n < 10 + 4 * (time.monotonic() - started), n
        assert "host h2 not reached" in path_of("h1")
        assert set(seen_of_h1()) <= before, (before, seen_of_h1())
    on("h2", "ovs-vsctl", "set", "Open_vSwitch", ".",
       "external_ids:pvrdma-encap-ip=10.1.0.2")
    wait_for("a path", lambda: "verdict: tcp" in verdict("h1p1", "h2p1"))
    datagrams(a, sends["qp"], [(b, receives["qp"])])


def rows_of(port):
    return [ctl("--bare", "--columns=_uuid", "find", table,
                "port=" + port).split()
            for table in ("Port_Binding", "Port_Gid")]


def test_stale_rows():
    """Rows of a port that went while there was no agent go with the next; an
    agent that ends for good leaves none, no sockets, and others in peace."""
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    assert all(rows_of("h2p1") + rows_of("h2p2"))
    restart("h2", "ovs-pvrdmad", end=delete_port_without_agent)
    wait_for("no rows of h2p1", lambda: not any(rows_of("h2p1")))
    assert all(rows_of("h2p2"))
    sock = rundir("h2") + "/pvrdma/h2p2/sock"
    assert os.path.exists(sock)
    pid = pid_of("h2", "ovs-pvrdmad")
    on("h2", "ovs-appctl", "-t", "ovs-pvrdmad", "exit", "--cleanup")
    wait_for("its end", lambda: ended(pid))
    assert not os.path.exists(sock)
    assert not any(rows_of("h2p2"))
    wait_for("h1 to know", lambda: "host h2 is not reached" in on(
        "h1", "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/history"))
    agent = pid_of("h1", "ovs-pvrdmad")
    before = processor_time(agent)
    time.sleep(1)
    assert processor_time(agent) - before < 0.2


def delete_port_without_agent(host, daemon):
    kill(host, daemon)
    on(host, "ovs-vsctl", "--no-wait", "del-port", "h2p1")


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
