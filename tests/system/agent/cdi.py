#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-ctl cdi.  Bubblewrap stands in for the container runtime.

usage: cdi.py TEST...
"""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import RPING_STATUS, run_tests, scaled, wait_for  # noqa: E402
from verbs_peer import Peer, connect, talk    # noqa: E402

PORTS = Path(os.environ["OVS_RUNDIR"], "pvrdma")


def cdi(*args, status=0):
    done = subprocess.run(["pvrdma-ctl", "cdi", *args], capture_output=True,
                          text=True, check=False)
    assert done.returncode == status, done
    return done


def add_port(name):
    subprocess.run(["ovs-vsctl", "add-port", "dvs0", name, "--", "set",
                    "Interface", name, "type=pvrdma"], check=True)
    wait_for(name, (PORTS / name / "sock").exists)


def container(*names):
    """Returns the command that runs a program with the devices 'names'."""
    spec = json.loads(cdi().stdout)
    devices = {x["name"]: x for x in spec["devices"]}
    command = ["bwrap", "--unshare-all", "--die-with-parent", "--clearenv",
               "--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp",
               "--ro-bind", os.environ["PVRDMA_PEER"], "/peer"]
    for image in "/usr", "/bin", "/lib", "/lib64", "/etc/alternatives":
        command += ["--ro-bind-try", image, image]
    for part in [spec] + [devices[name] for name in names]:
        for mount in part["containerEdits"]["mounts"]:
            assert {"ro", "bind"} <= set(mount["options"])
            command += ["--ro-bind", mount["hostPath"], mount["containerPath"]]
        for variable in part["containerEdits"].get("env", []):
            command += ["--setenv", *variable.split("=", 1)]
    return command


class Contained(Peer):
    def run(self, command):
        super().run(command[:-1] + ["/peer"])


def test_file():
    valid, invalid = ["7", "a:b.c"], ["a b", "a+b", "_x", "x_", "\x1b[2J",
                                      "\xe9"]
    for name in valid + invalid:
        add_port(name)
    done = cdi()
    assert "\x1b" not in done.stdout + done.stderr
    spec = json.loads(done.stdout)
    assert set(spec) == {"cdiVersion", "kind", "devices", "containerEdits"}
    assert (spec["cdiVersion"], spec["kind"]) == ("0.5.0", "ovs-pvrdma/port")
    ports = {}
    for device in spec["devices"]:
        name = device["name"]
        (mount,) = device["containerEdits"]["mounts"]
        assert re.fullmatch(r"(?a)[^\W_]([\w.:-]*[^\W_])?", name), name
        assert name not in ports
        ports[name] = Path(mount["hostPath"]).name
        assert (PORTS / ports[name]).samefile(mount["hostPath"])
        assert (name != ports[name]) == (ports[name] in invalid)
        assert ("=%s\n" % name in done.stderr) == (ports[name] in invalid)
    assert sorted(ports.values()) == sorted(valid + invalid + ["p1", "p2"])

    assert not cdi("generate", "--output=etc/").stdout
    file = Path("etc/ovs-pvrdma.json")
    assert json.loads(file.read_text(encoding="utf-8")) == spec
    assert file.stat().st_mode & 0o777 == 0o644
    cdi("--output", str(file), "p2")
    for wrong, words in (("p9", "no port"), ("..", "no port"),
                         ("--output=etc/x.txt", ".json"), ("--x", "usage"),
                         ("--output=", "needs a file"),
                         ("--preload=yes", "LD_PRELOAD")):
        assert words in cdi("--output=%s" % file, wrong, status=1).stderr
    assert list(file.parent.iterdir()) == [file]
    assert [x["name"] for x in json.loads(file.read_text())["devices"]] \
        == ["p2"]


def test_containers():
    add_port("a:b")
    for names in ["p1"], ["p2", "a:b"]:
        listed = subprocess.check_output(
            container(*names) + ["env", "-i", "/usr/bin/ibv_devinfo"],
            text=True)
        assert listed.count("PORT_ACTIVE") == len(names), listed
        seen = subprocess.check_output(
            container(*names) + ["find", "/run", "/tmp", "-type", "s"],
            text=True)
        assert {Path(x).parent.name for x in seen.split()} == set(names)

    a, b = (Contained(port, container(port)) for port in ("p1", "p2"))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    subprocess.run(["sh", "restart.sh"], check=True)
    talk(a, qa, b, qb)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    a.kill()
    b.kill()

    for i in 1, 2:
        subprocess.run(["ovs-vsctl", "set", "Interface", "p%d" % i,
                        "options:ip=10.9.0.%d" % i], check=True)

    def shown(words):
        wait_for(words, lambda: re.search(words, subprocess.check_output(
            ["ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/show",
             "--format=json"], text=True)))

    shown("10.9.0.2")
    rping = ["rping", "-V", "-C", "100", "-a", "10.9.0.2"]
    server = subprocess.Popen(RPING_STATUS + container("p2") + rping + ["-s"])
    shown(r'"listens":\[[^]]')
    pings = subprocess.check_output(
        RPING_STATUS + container("p1") + rping + ["-c", "-v"], text=True,
        timeout=scaled(60))
    assert pings.count("ping data: rdma-ping-") == 100, pings
    assert server.wait(scaled(60)) == 0


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
