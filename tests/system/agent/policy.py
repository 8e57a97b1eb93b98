#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Restrictions after mistakes, restarts and the loss of the database.

usage: policy.py TEST...

Runs in a sandbox with the hosts h1 and h2, each with the ports p1 to p3.
"""
import hashlib
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, try_ctl, vsctl, wait_for)
from far import (  # noqa: E402
    datagrams, ended, path_of, peer, restart, rundir, stop, ud)
from verbs_peer import connect, talk    # noqa: E402

SANDBOX = Path(os.environ["PVRDMA_SANDBOX"])
GROUP = "ff12::7"
HELD = "makes no new connection"
PEERS = "other_config:pvrdma-allowed-peers"


def central(command):
    """Returns the exit status and the standard error of pvrdma-ctl."""
    done = try_ctl(command)
    return done.returncode, done.stderr


def verdict(words, source="h1p1", target="h1p2"):
    """Waits for 'words' in the verdict for each type of QP."""
    for qp_type in "RC", "UC", "UD":
        wait_for("%s to %s: %s" % (source, target, words), lambda: re.search(
            "verdict: .*" + words, appctl(
                "pvrdma/trace", source, target, "--qp-type=" + qp_type,
                host=source[:2], check=False)))


def shown(words, host="h1"):
    wait_for("pvrdma/show: " + words, lambda: words in path_of(host))


def logged(words):
    log = Path("logs/h1-ovs-pvrdmad.log")
    wait_for("the log: " + words, lambda: re.search(
        r"\|WARN\|.*" + re.escape(words), log.read_text()))


def told(words, port="h1p1"):
    """All three places where an operator looks have 'words'."""
    shown(words)
    logged(words)
    wait_for("status: " + words,
             lambda: words in vsctl("get Interface %s status" % port))


def set_switch_option(key, value):
    """Writes it as another client than pvrdma-ctl would, unchecked."""
    subprocess.run(
        ["ovsdb-client", "transact", "unix:%s/pvrdma-db.sock" % SANDBOX,
         json.dumps(["Pvrdma", {
             "op": "update", "table": "Switch", "where": [], "row": {
                 "created_by": "", "options": ["map", [[key, value]]]}}])],
        check=True)


def stop_database():
    pid = int((SANDBOX / "pvrdma-db.pid").read_text())
    os.kill(pid, signal.SIGKILL)
    wait_for("the end of the database", lambda: ended(pid))


def start_database():
    with open("server.restart", "ab") as log:
        subprocess.Popen([SANDBOX / "pvrdma-db.start"],
                         stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    wait_for("the database", lambda: not central("list Global")[0])


def restart_agent(meanwhile=lambda: None):
    restart("h1", "ovs-pvrdmad", lambda *daemon: (stop(*daemon), meanwhile()))


def policy_file():
    return Path(rundir("h1"), "pvrdma-policy.state")


def make_version_1():
    state = read_state(policy_file())
    inherited = {key: state["rules"][key] for key in state.pop("kept")}
    del state["known"], state["awaited"]
    write_state(policy_file(), dict(state, version=1, inherited=inherited))


def test_outlives():
    def in_force():
        verdict("peer not allowed")
        shown("the cluster has port h1p3 in VLAN 20")
        verdict("pinned", "h1p2", "h1p2")

    ctl("--end-traffic", "--wait=hosts", "set", "Port", "h1p1",
        "allowed_peers=h2p1", "--", "set", "Port", "h1p3", "vlan=20",
        "--", "set", "Switch", "dvs0", "options:pvrdma-path=TCP")
    target = ctl("--bare", "--columns=target", "list", "Connection").strip()
    stop_database()
    restart_agent()
    in_force()
    assert HELD not in path_of("h1")

    # A mistyped remote does not lift it, nor does an empty database.
    remote = vsctl("get Open_vSwitch . external_ids:pvrdma-remote")
    vsctl("set Open_vSwitch . external_ids:pvrdma-remote=nowhere")
    shown("must list remotes")
    in_force()
    file = SANDBOX / "pvrdma.db"
    schema = subprocess.check_output(["head", "-n2", file])
    file.write_bytes(schema)
    start_database()
    ctl("init", target)
    vsctl("set Open_vSwitch . external_ids:pvrdma-remote=" + remote)
    shown("lacks 3 of the old one's restrictions")
    for meanwhile in lambda: None, make_version_1:
        restart_agent(meanwhile)
        ctl("wait-until", "Port", "h1p1")
        ctl("sync")
        in_force()

    # The new database's word replaces the old one's, setting by setting.
    ctl("--end-traffic", "set", "Port", "h1p1", "allowed_peers=h1p2")
    shown("lacks 2 of")
    verdict("pinned")
    on("h1", "ovs-appctl", "pvrdma/forget-policy")
    verdict("memcpy")
    verdict("peer not allowed", target="h1p3")

    vsctl("remove Open_vSwitch . external_ids pvrdma-remote")
    verdict("memcpy", target="h1p3")
    logged("restrictions are lifted")
    wait_for("the removal", lambda: not policy_file().exists())


def read_state(path):
    return json.loads(path.read_text().partition("\n")[2])


def write_state(path, state):
    body = json.dumps(state) + "\n"
    digest = hashlib.sha1(body.encode()).hexdigest()
    path.write_text("PVRDMA STATE %s\n%s" % (digest, body))


def make_wrong_ports(records):
    """Makes the sample's Interfaces anew, with their UUIDs and a mistake."""
    operations = []
    for name in "version", "kept":
        vsctl("--if-exists del-port " + name)
        uuid = records[name]["uuid"]
        operations += [
            {"op": "insert", "table": "Interface", "uuid": uuid, "row": {
                "name": name, "type": "pvrdma",
                "options": ["map", [["max-qp", "lots"]]]}},
            {"op": "insert", "table": "Port", "uuid-name": name,
             "row": {"name": name, "interfaces": ["uuid", uuid]}},
            {"op": "mutate", "table": "Bridge", "where": [],
             "mutations": [["ports", "insert", ["named-uuid", name]]]}]
    answer = on("h1", "ovsdb-client", "transact",
                json.dumps(["Open_vSwitch", *operations]))
    assert "error" not in answer, answer


def test_versions():
    """released-state has the files as the releases' agents wrote them."""
    def in_force():
        verdict("peer not allowed")
        verdict("memcpy", target="h1p3")
        for port, n in ("version", 50), ("kept", 60):
            wait_for(port + "'s options", lambda port=port, n=n: re.search(
                r"max_qp:\s+%d\n" % n, on("h1", "pvrdma-run", "--port", port,
                                          "--", "ibv_devinfo", "-v",
                                          check=False)))

    def install(sample):
        for file in files:
            file.write_bytes((sample / file.name).read_bytes())
        make_wrong_ports(read_state(options))

    def make_later():
        for file in files:
            write_state(file, dict(read_state(file), version=3))
            later[file] = file.read_bytes()

    options = policy_file().with_name("pvrdma-options.state")
    files, later = (options, policy_file()), {}
    ctl("sync")
    assert [read_state(file)["version"] for file in files] == [1, 2]
    stop_database()
    for release in "0.2.0", "0.3.0":
        sample = Path(__file__).with_name("released-state") / release
        restart_agent(lambda sample=sample: install(sample))
        in_force()
        shown("peers of Interface kept was removed")

    # Today's file has the version and a port of that name.  The other records
    # are where the releases look for them.
    assert read_state(options)["version"] == 1
    assert read_state(options)["kept"]["options"] == {"max-qp": "60"}
    restart_agent()
    in_force()

    restart_agent(make_later)
    verdict("no policy")
    for file in files:
        logged(file.name + ": the file has format version 3")
    start_database()
    verdict("memcpy")
    ctl("sync")
    assert [read_state(file)["version"] for file in files] == [1, 2]
    for file in files:
        assert Path(f"{file}.v3").read_bytes() == later[file]
    assert "kept" not in read_state(options)


def test_held():
    a, b = peer("h1p1"), peer("h1p2")
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    sends, receives = ud(a), ud(b)
    a("to", sends["qp"], receives["qpn"], receives["gid"])
    datagrams(a, sends["qp"], [(b, receives["qp"])])
    to_group, member = ud(a), ud(b)
    b("join", member["qp"], GROUP)
    a("to", to_group["qp"], 0xffffff, GROUP)
    datagrams(a, to_group["qp"], [(b, member["qp"])])
    stop_database()

    # Damage that leaves valid JSON; then no file, as after an upgrade.
    file = policy_file()
    restart_agent(lambda: file.write_text(
        file.read_text().replace('"database":"', '"database":"0')))
    verdict("no policy")
    logged("the file is damaged")
    restart_agent(file.unlink)
    verdict("no policy")
    told(HELD)
    wait_for("the old pair", lambda: appctl("pvrdma/qps").count("memcpy") > 1)
    talk(a, qa, b, qb)
    datagrams(a, sends["qp"], [(b, receives["qp"])])

    c = peer("h1p3")
    qc, qd = connect(c, b)
    wait_for("the new pair's reason, beside the port's",
             lambda: appctl("pvrdma/show", "h1p3",
                            check=False).count(HELD) > 1)
    late = ud(c)
    c("join", late["qp"], GROUP)
    datagrams(a, to_group["qp"], [(b, member["qp"])])
    c("to", late["qp"], receives["qpn"], receives["gid"])
    c("send", late["qp"], 1, 100, 20000)
    assert "h1p3" not in appctl("pvrdma/channels")

    start_database()
    verdict("memcpy")
    talk(c, qc, b, qd)
    talk(a, qa, b, qb)
    assert HELD not in path_of("h1")
    for each in a, b, c:
        each.kill()


def test_held_cm():
    def rping(port, *options):
        return ["on", "h1", "pvrdma-run", "--port", port, "--", "rping", "-d",
                "-C", "1", "-a", "10.9.0.2", *options]

    def client():
        return attempt(*rping("h1p1", "-c"))

    vsctl("set Interface h1p1 options:ip=10.9.0.1 "
          "-- set Interface h1p2 options:ip=10.9.0.2")
    shown("10.9.0.2")
    with subprocess.Popen(rping("h1p2", "-s", "-P"),
                          stdout=subprocess.DEVNULL) as server:
        try:
            wait_for("a connection", lambda: not client().returncode)
            stop_database()
            restart_agent(policy_file().unlink)
            verdict("no policy")
            done = client()
            assert done.returncode and "ESTABLISHED" not in done.stdout, done
            start_database()
            wait_for("a connection again", lambda: not client().returncode)
        finally:
            server.kill()


def test_last_good():
    def limits_are(qps, cqs):
        def got():
            info = on("h1", "pvrdma-run", "--port", "h1p1", "--",
                      "ibv_devinfo", "-v", check=False)
            return "PORT_ACTIVE" in info and re.findall(
                r"max_(?:qp|cq):\s+(\d+)", info) == [str(qps), str(cqs)]
        wait_for("%d QPs and %d CQs" % (qps, cqs), got)

    vsctl("set Interface h1p1 options:max-qp=50 options:max-cq=60 "
          + PEERS + "=h1p3 -- add-port dvs0 up0 -- set Interface up0 type=hca "
          "options:device=none7")
    limits_are(50, 60)
    vsctl("set Interface h1p1 options:max-qp=lots options:max-cq=40 "
          "-- set Interface up0 options:port=first")
    limits_are(50, 40)
    vsctl("set Interface h1p1 options={max_qp=20,max-cq=30} "
          "other_config={pvrdma-allowed_peers=h1p3}")
    limits_are(50, 30)

    restart_agent()
    restart("h1", "ovs-vswitchd", stop)
    limits_are(50, 30)
    verdict("peer not allowed")
    told("the nearest is options:max-qp")
    assert vsctl("get Interface h1p1 error") == "[]"
    shown("none7")

    # A new Interface of that name has no last good options.
    restart_agent(lambda: (
        vsctl("del-port h1p1"),
        vsctl("add-port dvs0 h1p1 -- set Interface h1p1 type=pvrdma "
              "options:max-qp=lots")))
    shown("down: h1p1: options:max-qp must")


def test_widening():
    restrict = "--end-traffic --wait=hosts set Port h1p1 allowed_peers=h1p3"
    assert central(restrict) == (0, "")
    for command, words in (
            ("remove Port h1p1 allowed_peers h1p3", "allowed_peers=nobody"),
            ("add Port h1p1 allowed_peers everybody", "beside other peers"),
            ("add Port h1p1 allowed_peers 10.0.0.*", "addresses and subnets")):
        status, error = central(command)
        assert status == 1 and words in error, (command, error)
    for command in ("clear Port h1p1 allowed_peers", "destroy Port h1p1",
                    "set Port h1p1 allowed_peers=[]", "set Port h1p1 name=x",
                    "-- --force port-del dvs0 h1p1",
                    "-- --force switch-del dvs0"):
        error = central("--dry-run " + command)[1]
        assert "warning: port h1p1" in error, (command, error)

    assert central("portgroup-add dvs0 g peers=h1p2 -- port-add dvs0 own "
                   "portgroup=g peers=h1p3 -- port-add dvs0 heir portgroup=g"
                   ) == (0, "")
    for command, status, words in (
            ("remove Port own allowed_peers h1p3", 1, "admit more peers"),
            ("remove Port_Group g allowed_peers h1p2", 1, "every peer"),
            ("clear Port_Group g allowed_peers", 0, "port heir"),
            ("clear Port heir port_group", 0, "every peer")):
        result = central("--dry-run " + command)
        assert result[0] == status and words in result[1], (command, result)
    verdict("peer not allowed")

    assert "admits every peer" in central("clear Port h1p1 allowed_peers")[1]
    told("allowed_peers of Port h1p1 were removed")
    for word, result in ("Nobody", "not allowed"), ("everybody", "memcpy"):
        status, error = central("set Port h1p1 allowed_peers=" + word)
        assert not status and ("widens" in error) == (word == "everybody")
        verdict(result)
    assert "warning" not in path_of("h1")

    vsctl("set Interface h1p1 %s=nobody" % PEERS)
    verdict("not allowed", "h2p1", "h1p1")
    restart_agent(lambda: vsctl("clear Interface h1p1 other_config"))
    told("of Interface h1p1 was removed")
    vsctl("set Interface h1p1 %s=everybody" % PEERS)
    wait_for("no warning", lambda: "warning" not in path_of("h1"))
    verdict("tcp", "h2p1", "h1p1")


def test_complaints():
    vsctl("set Port h1p1 protected=true -- set Port h1p2 protected=true")
    vsctl("set Port h2p1 protected=true", host="h2")
    for source, target in ("h1p1", "h1p2"), ("h1p1", "h2p1"), ("h2p1", "h1p2"):
        verdict("peer not allowed", source, target)
    verdict("memcpy", target="h1p3")
    verdict("memcpy", target="h1p1")

    vsctl("set Port h1p1 {0}=x qos=@q -- --id=@q create QoS type=linux-htb "
          "-- set Bridge dvs0 {0}=x -- set Interface h1p1 "
          "external_ids:pvrdma-pth=tcp ingress_policing_kpkts_rate=1000 "
          "-- set Interface dvs0 {0}=x "
          "-- set Open_vSwitch . other_config:pvrdma-remote=x".format(PEERS))
    set_switch_option("pvrdma_path", "tcp")
    for words in ("peers of Port h1p1 is ignored", "Bridge dvs0 is ignored",
                  "the nearest is other_config:pvrdma-path of the Interface",
                  "qos of Port h1p1 is not applied",
                  "ingress_policing_kpkts_rate of Interface h1p1 is not",
                  "pvrdma_path of Switch dvs0 is ignored"):
        told(words)
    shown("the nearest is external_ids:pvrdma-remote of the Open_vSwitch")
    shown("non-pvrdma Interface dvs0 is ignored")

    vsctl("set Interface h1p2 options:companion=dvs0 "
          "-- set Port dvs0 trunks=5")
    told("trunks of Port dvs0 is not applied", "h1p2")

    # A wrong value leaves the switch's last good path in force.
    ctl("set", "Switch", "dvs0", "options:pvrdma-path=tcp")
    verdict("pinned", target="h1p3")
    set_switch_option("pvrdma-path", "tpc")
    told("must be memcpy, hca or tcp")
    verdict("pinned", target="h1p3")


def test_spellings():
    vsctl("add-port dvs0 a:b -- set Interface a:b type=pvrdma "
          "options:ip=10.9.0.1/24 options:hw-version=vmx-17 "
          "options:trust=Host options:max-shm=4GiB")
    wait_for("a:b", lambda: "10.9.0.1" in on(
        "h1", "pvrdma-run", "--port", "a:b", "--port", "h1p2", "--",
        "ibv_devinfo", "-v", check=False))

    vsctl("set Open_vSwitch . external_ids:pvrdma-encap-port=7500/tcp "
          "external_ids:pvrdma-encap-ip=10.1.0.2/24", host="h2")
    wait_for("the address", lambda: "10.1.0.2:7500" in ctl("host-list"))
    vsctl("set Open_vSwitch . external_ids:pvrdma-encap-ip=0.0.0.0 "
          "external_ids:pvrdma-monitor-all=maybe", host="h2")
    shown("pvrdma-encap-ip must be a unicast", "h2")
    shown("pvrdma-monitor-all must be true or false", "h2")
    wait_for("no address", lambda: ":7500" not in ctl("host-list"))


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
