#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An agent that follows changes knows what a new agent knows.

usage: fresh-start.py TEST...

Runs in a sandbox with three hosts.  Few names and addresses are drawn from, so
that ports collide.  FRESH_SEED and FRESH_ROUNDS choose other changes, or more.
"""
import difflib
import json
import os
import random
import re
import sys

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, try_ctl  # noqa: E402
from far import FULL, restart, stop  # noqa: E402

SANDBOX = os.environ["PVRDMA_SANDBOX"]
DRAWN = {
    "S": ["s", "s", "s", "t"], "P": list("abcde"), "Q": list("cdefg"),
    "H": ["h1", "h1", "h2", "h3"], "G": ["g1", "g2"], "V": ["0", "0", "7"],
    "A": [f"10.0.0.{i}" for i in range(1, 5)], "C": ["tap1", "tap2"],
    "L": ["a,b", "everybody", "nobody", "group:g1", "10.0.0.2"],
    "W": ["tcp", "auto"], "R": ["1G", "2G", "wrong"],
}
CENTRAL = """\
port-add {S} {P} host={H} ip={A}
port-add {S} {P} host={H} ip={A} portgroup={G}
port-add {S} {P} hosts=h1,h2 ip={A}
port-set {S} {P} host={H}
port-set {S} {P} ip={A}
port-set {S} {P} vlan={V}
port-set {S} {P} peers={L}
port-set {S} {P} portgroup={G}
port-set {S} {P} companion={C}
port-del {S} {P}
set Port {S}/{P} allowed_gids='"::ffff:{A}"'
set Port {S}/{P} external_ids:pvrdma-typo={V}
portgroup-add {S} {G} vlan={V}
portgroup-set {S} {G} vlan={V} peers={L} max-pinned=1G
set Port_Group {G} options:max-qps=10{V}
portgroup-del {S} {G}
switch-add {S} -- switch-add-host {S} h1 h2
switch-add-host {S} {H}
switch-del-host {S} {H}
switch-set {S} path={W}
set Switch {S} options:pvrdma-typo={V}
set Host {H} drain=true
host-undrain {H}
uplink-add {S} {H} mlx5_0
uplink-del {S} {H} mlx5_0
native-add {S} {A}
native-del {S} {A}""".splitlines()
BY_HAND = """\
--may-exist add-br {S} -- set Bridge {S} datapath_type=dummy
add-port {S} {Q} -- set Interface {Q} type=pvrdma options:ip={A}
add-port {S} {Q} -- set Interface {Q} type=pvrdma options:ip={A}
del-port {Q}
del-br t
set Interface {Q} options:ip={A}
set Interface {Q} options:max-rate={R}
set Interface {Q} options:companion={C}
set Interface {Q} other_config:pvrdma-allowed-peers={L}
set Interface {Q} external_ids:iface-id={V}
set Port {Q} tag=7
add-port {S} {C} -- set Interface {C} type=dummy
set Port {C} tag=7 protected=true
set Interface {C} other_config:pvrdma-typo={V}
del-port {C}
set Bridge {S} other_config:pvrdma-path={W}
set Bridge {S} fail_mode=secure
clear Bridge {S} fail_mode""".splitlines()

# These tell of a change itself, which a new agent has not seen.
OF_THE_PAST = re.compile("a change by hand was undone|removed, which admits")

# A new agent counts a VM's port as used until the VM could have come back.
RESUMING = 'in-use=""true"", '


def agent(*words):
    return on("h1", "ovs-appctl", "-t", "ovs-pvrdmad", *words, check=False)


def change(rng):
    """Makes a random change, which may be refused."""
    drawn = {key: rng.choice(values) for key, values in DRAWN.items()}
    if rng.random() < 0.6:
        words = rng.choice(CENTRAL).format(**drawn)
        try_ctl("--end-traffic " + words)
    else:
        words = rng.choice(BY_HAND).format(**drawn)
        on(drawn["H"], "ovs-vsctl", *words.split(), check=False)
        words = f"{drawn['H']}: {words}"
    print(words, flush=True)


def see_ports():
    ports = json.loads(agent("pvrdma/port-changes"))["ports"]
    seen = {}
    for name, port in filter(lambda item: item[1], ports.items()):
        status = seen[name] = port["status"]
        status["warning"] = [
            sentence for sentence in status.get("warning", "").split(".  ")
            if sentence and not OF_THE_PAST.search(sentence)]
        status["verdicts"] = [
            agent("pvrdma/trace", name, target).rpartition("verdict:")[2]
            for target in DRAWN["A"]] if port.get("up") else []
    return seen


def see_file(name):
    with open(f"{SANDBOX}/h1/pvrdma-{name}.state", encoding="utf-8") as file:
        return json.loads(file.read().splitlines()[1])


def see():
    """All that h1 has derived, as lines."""
    rows = [ctl(f"-f csv --columns={columns} find {table}") for table, columns
            in (("Port_Binding host=h1", "switch,port,up,reason,vlan,options"),
                ("Port_Gid host=h1", "switch,port,vlan,gid,claim"),
                ("Host name=h1", "features"))]
    rows += [on("h1", "ovs-vsctl", "-f", "csv", f"--columns=name,{columns}",
                "list", table) for table, columns
             in (("Bridge", "ports"), ("Port", "tag"),
                 ("Interface", "options,other_config,external_ids"))]
    return json.dumps({
        "ports": see_ports(),
        "problems": sorted(
            item["problem"]
            for item in json.loads(agent("pvrdma/show", "--format=json"))
            if "problem" in item),
        "rows": [sorted(table.replace(RESUMING, "").splitlines())
                 for table in rows],
        "files": [see_file(name) for name in ("policy", "options", "host")],
    }, indent=1, sort_keys=True).splitlines()


def see_at_rest():
    last = None
    for _ in range(50):
        try_ctl("sync")
        now = see()
        if now == last:
            return now
        last = now
    raise AssertionError("the agent does not come to rest")


def test_same():
    rng = random.Random(int(os.environ.get("FRESH_SEED", "1")))
    ctl("--wait=hosts switch-add s -- switch-add-host s h1 h2 h3 -- "
        "portgroup-add s g1 -- port-add s a host=h1 ip=10.0.0.1")
    for _ in range(int(os.environ.get("FRESH_ROUNDS", 12 if FULL else 4))):
        for _ in range(rng.randint(5, 25)):
            change(rng)
            if rng.random() < 0.5:
                try_ctl("sync")
        followed = see_at_rest()
        stop("h1", "ovs-pvrdmad")
        restart("h1", "ovs-pvrdmad", lambda *_: None)
        fresh = see_at_rest()
        print("compared", len(fresh), "lines", flush=True)
        assert followed == fresh, "\n".join(difflib.unified_diff(
            followed, fresh, "followed", "fresh", n=8, lineterm=""))


def count_looks(words):
    """How often h1 looks at a port for a command, in checks and in rounds."""
    def read():
        return sum(int(agent("coverage/read-counter", name)) for name
                   in ("registry_port_checked", "active_port_rounds"))

    before = read()
    ctl("--wait=hosts " + words)
    ctl("sync")
    return read() - before


def test_work():
    ctl("--wait=hosts switch-add big -- switch-add-host big h1 h2 " + " ".join(
        f"-- port-add big p{i} host=h1 ip=10.1.0.{i}" for i in range(1, 201)))
    # The switch writes to each new Interface, which is a change too.
    on("h1", "ovs-vsctl", "--timeout=60", *" ".join(
        f"-- wait-until Interface p{i} admin_state=up mac_in_use!=[]"
        for i in range(1, 201)).split())
    ctl("sync")
    ctl("sync")
    for words in ("port-add big here host=h1", "port-add big there host=h2",
                  "portgroup-add big g -- port-set big here portgroup=g",
                  "portgroup-set big g vlan=9", "port-del big here",
                  "switch-add small -- switch-add-host small h1 h2",
                  "port-add small other host=h1", "host-drain h3",
                  "set Host h2 external_ids:rack=4"):
        assert count_looks(words) < 40, words
    assert count_looks("switch-set big path=tcp") >= 400


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
