#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Faults are reported with cause and remedy, and names stay text.

usage: diagnosis.py TEST...

Runs in a sandbox with the hosts h1 and h2, each with the ports p1 and p2.
"""
import csv
import json
import os
import re
import signal
import struct
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, scaled, vsctl, wait_for)
from far import endpoint, path_of, peer, rundir, stop, ud  # noqa: E402
from verbs_peer import connect    # noqa: E402

SANDBOX = Path(os.environ["PVRDMA_SANDBOX"])
GROUP = "ff12::7"
EVIL = "evil\x1b[2J\x9b\x7f\u202e\r\nFORGED\"\\\u00e9"
UNSAFE = re.compile(
    "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]|\nFORGED")


def quoted(s):
    return json.dumps(s)


def set_id(key, value, host="h1"):
    vsctl("set", "Open_vSwitch", ".",
          "external_ids:%s=%s" % (key, quoted(value)), host=host)


def get_remote():
    return json.loads(vsctl("get", "Open_vSwitch", ".",
                            "external_ids:pvrdma-remote"))


def log_of(host="h1"):
    return Path("logs/%s-ovs-pvrdmad.log" % host).read_text()


def problems(host="h1"):
    return "\n".join(row.get("problem", "") for row in json.loads(
        appctl("pvrdma/show", "--format=json", host=host))).strip()


def problem(pattern, host="h1"):
    try:
        wait_for(pattern, lambda: re.search(pattern, problems(host)), 30)
    finally:
        print(problems(host))
    assert re.search("problem: .*" + pattern, path_of(host))


def outage(remote, cause):
    """The outage at 'remote' is explained, and warned of once."""
    set_id("pvrdma-remote", remote)
    problem(re.escape(remote) + " is not reached.*" + cause)
    assert log_of().count("|WARN|the cluster database %s is" % remote) == 1


def test_database():
    good = get_remote()
    assert not problems()
    outage(good[len("tcp:"):], "tcp:IP:PORT")
    outage(good.rpartition(":")[0] + ":1", "no server listens")
    outage("ssl" + good[len("tcp"):], "pvrdma-private-key")
    outage("unix:%s/db.sock" % rundir("h1"), "has no database Pvrdma")
    set_id("pvrdma-remote", good)
    wait_for("no problem", lambda: not problems())

    # A connection that is lost and comes back, with no row changed.
    ctl("--wait=hosts", "sync")
    connection = ctl("--bare", "--columns=target", "list", "Connection")
    ctl("set", "Connection", ".", "target=" + quoted("punix:elsewhere"))
    problem("no server listens")
    ctl("set", "Connection", ".", "target=" + quoted(connection.strip()))
    wait_for("no problem", lambda: not problems())
    assert "answers again" in appctl("pvrdma/history")
    os.kill(int((SANDBOX / "pvrdma-db.pid").read_text()), signal.SIGKILL)
    problem("no server listens")


def test_keys():
    good = get_remote()
    assert not problems()
    outage("tcp" + good[len("ssl"):], "if it listens with pssl:")
    set_id("pvrdma-remote", good)
    set_id("system-id", "other")
    problem('is for "h1", but external_ids:system-id is "other".*set system')
    assert log_of().count("|WARN|the certificate") == 1
    set_id("system-id", "h1")
    wait_for("no problem", lambda: not problems())


def test_stream_bytes():
    a, b = peer("h1p1"), peer("h2p1")
    qa, qb = connect(a, b)
    ms = scaled(20) * 1000
    b.start("wait", qb, 10, 1000, ms)
    assert a("send", qa, 10, 1000, ms)["done"] == b.answer()["done"] == 10
    for host in "h1", "h2":
        wait_for("the bytes", lambda host=host: " bytes 10000 " in appctl(
            "pvrdma/channels", host=host), 20)
    a.kill()
    b.kill()


def refused(kind, n):
    """h1p1 has been refused 'n' times, the last time for 'kind'."""
    pattern = "h1p1: refused %s to .*give both ports one tag" % kind
    wait_for("refusal %d: %s" % (n, kind), lambda: appctl(
        "pvrdma/history").count("h1p1: refused") >= n, 30)
    lines = re.findall("h1p1: refused.*", appctl("pvrdma/history"))
    assert len(lines) == n and re.match(pattern, lines[-1]), lines
    wait_for("the log", lambda: re.search(pattern, log_of()))


def test_refusals():
    vsctl("set", "Interface", "h1p1", "options:ip=10.9.0.1")
    n = 0
    for port, ip in ("h1p2", "10.9.0.2"), ("h2p2", "10.9.0.3"):
        vsctl("set", "Port", port, "tag=5", "--", "set", "Interface", port,
              "options:ip=" + ip, host=port[:2])
        wait_for("the tag", lambda ip=ip: "one tag" in appctl(
            "pvrdma/trace", "h1p1", ip))
        a, b = peer("h1p1"), peer(port)
        connect(a, b)
        refused("RC", n + 1)
        sends, receives = ud(a), ud(b)
        a("to", sends["qp"], receives["qpn"], receives["gid"])
        for _ in range(3):
            a("send", sends["qp"], 5, 100, 5000)
        refused("UD", n + 2)
        on("h1", "pvrdma-run", "--port", "h1p1", "--",
           "rping", "-c", "-C", "1", "-a", ip, check=False)
        refused("rdma_cm", n + 3)
        n += 3
        b("join", receives["qp"], GROUP)
        a("to", sends["qp"], 0xffffff, GROUP)
        a("send", sends["qp"], 5, 100, 5000)
        if port == "h1p2":
            n += 1
            refused("multicast", n)
        else:
            wait_for("the member's host", lambda: "refused multicast from"
                     in appctl("pvrdma/history", host="h2"), 20)
        a.kill()
        b.kill()
    wait_for("the counter", lambda: vsctl(
        "--if-exists", "get", "Interface", "h1p1",
        "statistics:rdma_refused") == str(n))
    assert "refused %d connections" % n in path_of("h1")


def test_silent_host():
    a, b = peer("h1p1"), peer("h2p1")
    qa, qb = a("qp"), b("qp")
    stop("h2", "ovs-pvrdmad")
    a("connect", qa["qp"], qb["qpn"], qb["gid"])
    wait_for("the remedy", lambda: re.search(
        "host h2 not reached.*check that its ovs-pvrdmad runs", path_of("h1")))
    a.kill()
    b.kill()


def test_down():
    reason = "the cluster has port h1p2 in VLAN 20"
    ctl("--end-traffic", "set", "Port", "h1p2", "vlan=20")
    for listing in (["show"], ["qps"], ["channels"], ["ids"],
                    ["top", "--interval=100"], ["trace", "h1p1", "h1p2"],
                    ["top", "--interval=100", "--format=json"]):
        wait_for(listing[0], lambda words=listing: reason in appctl(
            "pvrdma/" + words[0], *words[1:]))
    for listing in "show", "port-list", "graph":
        wait_for(listing, lambda word=listing: reason in ctl(word))
    wait_for("ovs-vsctl show", lambda: reason in vsctl("show"))
    ctl("clear", "Port", "h1p2", "vlan")
    wait_for("no error", lambda: "error" not in vsctl("show"))


def scan(what, data):
    text = data.decode()
    assert not UNSAFE.search(text), (what, text)
    return text


def output(*command):
    done = subprocess.run(command, capture_output=True, timeout=scaled(100),
                          check=False)
    scan(command, done.stderr)
    return scan(command, done.stdout)


def test_names():
    long_name = "evil" + "\u20ac" * 19
    set_id("hostname", EVIL)
    set_id("pvrdma-" + "evil", EVIL)
    for name in EVIL, long_name, "=evil()":
        vsctl("add-port", "dvs0", name, "--", "set", "Interface", name,
              "type=pvrdma")
    vsctl("set", "Port", long_name, "tag=7")
    vsctl("set", "Interface", "h1p2", "options:max-qp=" + quoted(EVIL))
    ctl("native-add", "dvs0", "10.9.9.9")
    ctl("set", "Native_Endpoint", ".", "description=" + quoted(EVIL))
    wait_for("the rows", lambda: output("pvrdma-ctl", "port-list").count(
        "evil") >= 3 and "hostname evil" in output("pvrdma-ctl", "show"))

    on_h1 = "on", "h1", "ovs-appctl"
    for words in (["show"], ["qps"], ["channels"], ["ids"], ["history"],
                  ["top", "--interval=100"], ["trace", EVIL, long_name],
                  ["trace", long_name, "=evil()"]):
        command = *on_h1, "pvrdma/" + words[0], *words[1:]
        output(*command)
        json.loads(output(*command, "--format=json"))
    assert "evil\\x1b[2J\\xc2\\x9b" in output(*on_h1, "pvrdma/show")
    assert EVIL in [row.get("port") for row in json.loads(
        output(*on_h1, "pvrdma/show", "--format=json"))]
    output(*on_h1, "pvrdma/show", EVIL + "?")
    wait_for("the status", lambda: "FORGED" in output(
        "on", "h1", "ovs-vsctl", "get", "Interface", "h1p2", "status"))

    for words in (["show"], ["graph"], ["--oneline", "show"], [EVIL],
                  ["get", "Host", "h1", "hostname"], ["-fjson", "show"],
                  ["-fjson", "graph"], ["host-list"], ["native-list"],
                  [b"port-list", EVIL.encode() + b"\xff"]):
        output("pvrdma-ctl", *words)
    assert 'FORGED\\"\\\\' in output("pvrdma-ctl", "graph")
    for words in ["port-list"], ["list", "Host"], ["find", "Port"]:
        for options in (["-ftable"], ["-fhtml"], ["--bare"], ["-djson"],
                        ["-ftable", "--max-column-width=9"]):
            assert output("pvrdma-ctl", *options, *words)
        json.loads(output("pvrdma-ctl", "-fjson", *words))
    cells = [cell for row in csv.reader(output(
        "pvrdma-ctl", "-fcsv", "port-list").splitlines()) for cell in row]
    assert "'=evil()" in cells, cells

    output("on", "h1", "pvrdma-run", "--port", EVIL, "--", EVIL)
    output("on", "h1", "pvrdma-vm", "--port", EVIL + "?")
    output("pvrdma-bench", "--" + EVIL.replace("\n", ""))
    for log in Path("logs").glob("*-ovs-pvrdmad.log"):
        scan(log, log.read_bytes())
    assert "evil\\x1b" in log_of()
    assert b"\x1b" not in Path("logs/h1-ovs-vswitchd.log").read_bytes()


def test_blocked_lane():
    """Writes struct counters_blockage as a library would."""
    end = endpoint("h1p1", "h1")
    struct.pack_into("=4I", end.page, 2016, 7, 5, 2, 0x31)
    words = "lane 2 of channel 5 has been blocked for 7 s .* QP 0x31"
    problem("h1p1, .*" + words)
    assert re.search(words, on("h1", "pvrdma-ctl", "doctor", check=False))
    struct.pack_into("=I", end.page, 2016, 1)
    assert not problems()
    end.close()


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
