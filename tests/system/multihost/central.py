#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What agents make of a switch that pvrdma-ctl defines.

usage: central.py TEST...

Runs in a sandbox with several hosts.  Each change is made with --wait=hosts,
and what follows it is checked without further waiting.
"""
import contextlib
import json
import os
import re
import sys

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, try_ctl, vsctl, wait_for  # noqa: E402
from far import FLUSHED, restart, stop  # noqa: E402
from refill import start_empty_database, stop_database  # noqa: E402
from verbs_peer import (    # noqa: E402
    SUCCESS, Mix, Peer, Stream, connect, talk)

SANDBOX = os.environ["PVRDMA_SANDBOX"]
DEFINITION = """switch-add dvs0 -- switch-add-host dvs0 %s
    -- portgroup-add dvs0 storage vlan=20 max-pinned=8G
    -- port-add dvs0 vm1 portgroup=storage host=h1 ip=10.0.20.1
    -- port-add dvs0 vm2 portgroup=storage host=h2 ip=10.0.20.2"""


def change(words, status=0):
    """Returns what pvrdma-ctl prints on both of its outputs."""
    done = try_ctl("--wait=hosts " + words)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def agent(host, words):
    return on(host, "ovs-appctl", "-t", "ovs-pvrdmad", *words.split())


def ports(host, bridge="dvs0"):
    return vsctl("list-ports " + bridge, host=host).split()


def verdict(host, source, target):
    word = agent(host, "pvrdma/trace %s %s" % (source, target)).split(
        "verdict: ")[1].split()[0].strip(":,")
    return word if word in ("memcpy", "hca", "tcp") else "none"


def outcomes():
    """(state, detail) by (switch, name)."""
    return {(row[0], row[2]): (row[4], row[6]) for row
            in json.loads(ctl("-f json definition-list"))["data"]}


def names(table):
    return sorted(ctl("--bare --columns=name list " + table).split())


def log_of(host):
    with open("logs/%s-ovs-pvrdmad.log" % host, encoding="utf-8") as log:
        return log.read()


def comparisons(host):
    return int(agent(host, "coverage/read-counter realise_compare"))


def test_defined():
    assert not change(DEFINITION % "h1 h2" + " -- uplink-add dvs0 h1 mlx5_0")
    assert ports("h1") == ["mlx5_0", "vm1"] and ports("h2") == ["vm2"]
    assert not vsctl("list-br", host="h3")
    assert "host h9 was not added" in change("port-add dvs0 typo host=h9")
    change("port-del dvs0 typo")
    assert vsctl("get Port vm1 tag") == "20"
    assert vsctl("get Interface vm1 type options") \
        == 'pvrdma\n{ip="10.0.20.1", max-pinned="8G"}'
    assert set(outcomes().values()) == {("realised", ""), ("", "")}
    assert "defined on h1 (portgroup=storage ip=10.0.20.1): realised\n" \
        in ctl("show")
    assert verdict("h1", "vm1", "10.0.20.2") == "tcp"

    change("--end-traffic portgroup-set dvs0 storage peers=vm1,vm2 path=tcp"
           " -- port-add dvs0 vm3 portgroup=storage host=h1 max-pinned=1G")
    assert vsctl("get Interface vm3 options:max-pinned") == '"1G"'
    assert verdict("h1", "vm1", "vm3") == "none"
    change("portgroup-set dvs0 storage peers=everybody")
    assert verdict("h1", "vm1", "vm3") == "tcp"
    change("portgroup-unset dvs0 storage path")
    assert verdict("h1", "vm1", "vm3") == "memcpy"

    # A host that was not added compares nothing, whatever others define.
    before = comparisons("h3")
    change("--end-traffic port-del dvs0/vm3")
    assert ports("h1") == ["mlx5_0", "vm1"] and "vm3" not in names("Port")
    assert comparisons("h3") == before


def test_drift():
    def state():
        return on("h1", "ovs-vsctl", "port-to-br", "vm1", "--", "get", "Port",
                  "vm1", "tag", "trunks", "--", "get", "Interface", "vm1",
                  "type", "options", "other_config", check=False)

    right = state()
    vsctl("add-br other")
    for number, drift in enumerate((
            "set Port vm1 tag=99", "set Port vm1 trunks=5",
            "set Interface vm1 options:trust=host",
            "set Interface vm1 other_config:pvrdma-path=tcp",
            "del-port vm1", "del-br dvs0"), 1):
        vsctl("--no-wait " + drift)
        wait_for("the repair of " + drift, lambda n=number: len(re.findall(
            "vm1 was .* put back", log_of("h1"))) == n and state() == right)
    assert ports("h1") == ["mlx5_0", "vm1"]


def test_entrusted():
    vsctl("remove Open_vSwitch . external_ids pvrdma-allow-options")
    said = change("port-set dvs0 vm1 trust=HOST hca=off direct-group=g")
    remedy = "external_ids:pvrdma-allow-options=direct-group,trust"
    assert remedy in said and remedy in ctl("show"), said
    options = vsctl("get Interface vm1 options")
    assert "hca=off" in options and "trust" not in options, options
    assert "direct-group" not in options, options

    vsctl("set Open_vSwitch . external_ids:pvrdma-allow-options=Trust")
    change("sync")
    options = vsctl("get Interface vm1 options")
    assert "trust" in options and "direct-group" not in options, options
    vsctl("set Open_vSwitch . external_ids:pvrdma-allow-options=none")
    change("sync")
    assert "trust" not in vsctl("get Interface vm1 options")


def test_removed():
    """Also what was deleted while the agent was away."""
    change("--end-traffic uplink-del dvs0 h1 mlx5_0")
    assert ports("h1") == ["vm1"]
    restart("h2", "ovs-pvrdmad", lambda *daemon: (
        stop(*daemon), ctl("--end-traffic switch-del-host dvs0 h2")))
    change("sync")
    assert not vsctl("list-br", host="h2")
    change("--end-traffic switch-del dvs0")
    assert vsctl("list-br") == "other"
    assert not names("Switch") and not names("Port")


def peer(port, host):
    return Peer(port, ["on", host, "pvrdma-run", "--port", port, "--"])


@contextlib.contextmanager
def exact(*pairs):
    """No message of these pairs is lost or damaged while the body runs."""
    connected = [(a, b) + connect(a, b) for a, b in pairs]
    for a, b, qa, qb in connected:
        talk(a, qa, b, qb, n=10)
    mixes = [Mix(a, qa, b, qb, seconds=150) for a, b, qa, qb in connected]
    yield
    for mix in mixes:
        mix.stop()
    for mix in mixes:
        mix.end_exact()
    for a, b, qa, qb in connected:
        talk(a, qa, b, qb, n=10)


def test_running():
    os.environ["PVRDMA_PEER_TIMEOUT"] = "18"    # Eight seconds in all.
    change(DEFINITION % "h1 h2 h3"
           + " -- port-add dvs0 vm3 portgroup=storage host=h1")
    far = peer("vm1", "h1"), peer("vm2", "h2")
    near = peer("vm1", "h1"), peer("vm3", "h1")
    with exact(far, near):
        for vlan in "30", "0", "40":
            change("--end-traffic portgroup-set dvs0 storage vlan=" + vlan)
            tag = vsctl("get Port vm2 tag", host="h2")
            assert tag == ("[]" if vlan == "0" else vlan), tag
        assert ": down" not in log_of("h1") + log_of("h2")
        restart("h1", "ovs-pvrdmad")
        change("sync")

    # A port that leaves the VLAN loses its peer, also behind the agent's back.
    a, b = near
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    Stream(a, qa, b, qb, seconds=40)
    restart("h1", "ovs-pvrdmad", lambda *daemon: (
        stop(*daemon), ctl("--end-traffic port-set dvs0 vm3 vlan=41")))
    assert a.answer()["status"] != SUCCESS
    change("sync")
    assert verdict("h1", "vm1", "vm3") == "none"

    # A port that moves flushes its program and takes its identity along.
    a, b = far
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    Stream(a, qa, b, qb, seconds=40)
    identity = ("--columns=mac find Port_Binding port=vm2"
                " -- get Port vm2 namespace")
    before = ctl(identity)
    change("sync")
    assert "vm2 of switch dvs0: moved" in change(
        "--end-traffic port-set dvs0 vm2 host=h3")
    got = b.answer()
    assert got["status"] == FLUSHED and not got["bad"], got
    assert a.answer()["status"] != SUCCESS
    assert not ports("h2") and ports("h3") == ["vm2"]
    assert ctl(identity) == before
    wait_for("the first claim to the addresses", lambda: ctl(
        "--bare --columns=host,claim find Port_Gid port=vm2").split()
        == ["h3", "h3"])
    assert "belongs to vm2 on h3" in agent("h1", "pvrdma/trace vm1 10.0.20.2")
    b = peer("vm2", "h3")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)


def test_by_hand():
    def hand_made():
        return vsctl("--columns=_uuid,datapath_type,external_ids list"
                     " Bridge dvs0 -- --columns=_uuid,tag,external_ids list"
                     " Port h1p1 -- --columns=options,external_ids list"
                     " Interface h1p1")

    before = hand_made()
    change(DEFINITION % "h1 h2")
    assert ports("h1") == ["h1p1", "h1p2", "vm1"]
    assert "made by hand" in outcomes()["dvs0", "h1"][1]
    assert "ovs-vsctl del-port h1p1" in change(
        "port-add dvs0 h1p1 host=h1 max-qp=5", status=1)
    assert hand_made() == before

    # The name of another switch's port, and of a port for a bridge.
    assert "switch dvs0 defines the name vm1" in change(
        "switch-add a -- switch-add-host a h1 -- port-add a vm1 host=h1", 1)
    assert "has a port named h1p2" in change(
        "switch-add h1p2 -- switch-add-host h1p2 h1", 1)
    assert vsctl("port-to-br vm1") == "dvs0"

    # A port by hand keeps the agent's bridge.
    vsctl("add-port a mine -- set Interface mine type=internal")
    change("switch-del a -- switch-del h1p2 -- switch-del-host dvs0 h1")
    assert ports("h1", "a") == ["mine"] and ports("h1") == ["h1p1", "h1p2"]
    assert hand_made() == before
    vsctl("del-port mine")
    wait_for("the bridge's end", lambda: vsctl("list-br") == "dvs0")

    change("switch-add-host dvs0 h1")
    vsctl("del-port h1p1")
    wait_for("the defined h1p1",
             lambda: outcomes()["dvs0", "h1p1"] == ("realised", ""))
    assert vsctl("get Interface h1p1 options") == '{max-qp="5"}'


def test_lost():
    def rows():
        return vsctl("get Port vm1 _uuid tag -- get Interface vm1"
                     " other_config -- get Port vm3 _uuid")

    change(DEFINITION % "h1 h2" + " -- portgroup-set dvs0 storage peers=vm1,"
           "vm2 -- port-add dvs0 vm3 host=h1")
    before = rows()
    stop_database()
    vsctl("set Port vm1 tag=99")
    wait_for("the repair without a database", lambda: rows() == before)
    restart("h1", "ovs-pvrdmad")
    wait_for("the ports", lambda: "vm3" in agent("h1", "pvrdma/show"))

    start_empty_database()
    wait_for("the hosts", lambda: names("Port") == ["vm1", "vm2", "vm3"])
    change("switch-add dvs0 -- switch-add-host dvs0 h1 h2")
    assert rows() == before
    assert "are kept" in outcomes()["dvs0", "h1"][1]
    assert verdict("h1", "vm1", "vm3") == "none"

    # What is defined again is adopted, and then follows this database.
    change("port-add dvs0 vm1 host=h1 vlan=20 peers=vm1,vm2")
    assert rows() == before
    change("--end-traffic port-del dvs0 vm1 -- port-add dvs0 vm3 host=h2")
    assert not ports("h1") and ports("h2") == ["vm2", "vm3"]


def as_host(host, operation):
    """Returns the server's answer to 'operation' from 'host'."""
    pki = SANDBOX + "/pki/"
    return on(host, "ovsdb-client", "--private-key=%s%s-privkey.pem"
              % (pki, host), "--certificate=%s%s-cert.pem" % (pki, host),
              "--ca-cert=%sswitchca/cacert.pem" % pki, "transact",
              "ssl:10.1.0.254:6646", json.dumps(["Pvrdma", operation]))


def test_forged():
    def insert(table, **row):
        return as_host("h2", {"op": "insert", "table": table, "row": row})

    def update(table, name, **row):
        return as_host("h2", {"op": "update", "table": table, "row": row,
                              "where": [["name", "==", name]]})

    change(DEFINITION % "h1" + " -- uplink-add dvs0 h1 mlx5_0"
           " -- port-del dvs0 vm2")
    trust = ["map", [["trust", "host"]]]
    for answer in (
            insert("Port_Group", switch="dvs0", name="g"),
            insert("Uplink_Definition", switch="dvs0", host="h2", name="u"),
            insert("Port", switch="dvs0", name="x", requested_host="h1"),
            insert("Switch", name="x", hosts="h1"),
            update("Port_Group", "storage", vlan=1),
            update("Uplink_Definition", "mlx5_0", options=trust),
            update("Switch", "dvs0", hosts="h2"),
            update("Port", "vm1", options=trust),
            update("Port", "vm1", port_group="g"),
            as_host("h2", {"op": "delete", "table": "Port_Group",
                           "where": []})):
        assert "permission error" in answer, answer

    # Rows in its own name define nothing, even after an operator's change.
    def forge(*_):
        stop("h2", "ovs-pvrdmad")       # It would collect them.
        for answer in (insert("Switch", name="x", hosts="h1", created_by="h2"),
                       insert("Port", switch="dvs0", name="x", namespace=1,
                              requested_host="h1", options=trust,
                              created_by="h2")):
            assert "error" not in answer, answer
        ctl("port-add dvs0 seen host=h1")
        wait_for("a later port", lambda: "seen" in ports("h1"))
        assert "x" not in ports("h1") and vsctl("list-br") == "dvs0"
        ctl("set Port x vlan=5 -- set Switch x external_ids:a=b")

    restart("h2", "ovs-pvrdmad", forge)
    change("sync")
    assert "x" not in ports("h1") and vsctl("list-br") == "dvs0"
    assert ctl("get Port x requested_host options vlan") == "[]\n{}\n5\n"


def test_collected():
    add = " -- add-port %s %s -- set Interface %s type=pvrdma"
    vsctl("add-br b" + add % ("b", "gone", "gone")
          + add % ("dvs0", "kept", "kept") + add % ("dvs0", "moved", "moved"),
          host="h2")
    wait_for("the rows", lambda: {"gone", "moved"} <= set(names("Port")))
    vsctl(add % ("dvs0", "moved", "moved"))
    change("--end-traffic port-set dvs0 kept vlan=0"
           " -- port-set dvs0 h2p1 vlan=0")
    before = set(names("Port"))
    vsctl("del-br b -- del-port kept -- del-port moved", host="h2")
    wait_for("the collection", lambda: "b" not in names("Switch"))
    assert set(names("Port")) == before - {"gone"}

    # Those of a host that is gone go with it.
    stop("h2", "ovs-pvrdmad")
    vsctl("del-port moved")
    wait_for("the binding's end",
             lambda: not ctl("find Port_Binding port=moved"))
    ctl("--force host-del h2")
    assert set(names("Port")) == before - {"gone", "moved"}
    restart("h2", "ovs-pvrdmad", lambda *_: None)


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
