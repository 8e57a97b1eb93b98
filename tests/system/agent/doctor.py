#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-ctl doctor, with each thing broken in turn.

usage: doctor.py TEST...
"""
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    attempt, ctl, on, run_tests, scaled, vsctl, wait_for)
from far import ended, limit_descriptors, pid_of, stop  # noqa: E402

RUNDIR = Path(os.environ["OVS_RUNDIR"])
H1 = ("on", "h1")


def doctor(*args, prefix=(), timeout=scaled(60)):
    """Returns the findings, each as "STATUS CHECK MESSAGE"."""
    done = attempt(*prefix, "pvrdma-ctl", "-t", str(timeout), "doctor",
                   "--format=json", *args)
    lines = ["{status} {check} {message}".format(**finding)
             for finding in json.loads(done.stdout)]
    print(*lines, "", sep="\n")
    assert done.returncode == any(x.startswith("fail") for x in lines), done
    assert not done.stderr, done
    return lines


def finds(*patterns, args=(), **options):
    def found():
        text = "\n".join(doctor(*args, **options))
        return all(re.search("^" + x, text, re.M) for x in patterns)

    wait_for(str(patterns), found, 30)


def healthy(*args, **options):
    wait_for("health", lambda: not any(
        x.startswith("fail") for x in doctor(*args, **options)), 30)


def pid(daemon):
    return int((RUNDIR / (daemon + ".pid")).read_text())


@contextlib.contextmanager
def frozen(*pids):
    for each in pids:
        os.kill(each, signal.SIGSTOP)
    try:
        yield
    finally:
        for each in pids:
            os.kill(each, signal.SIGCONT)


def test_ports():
    healthy()
    assert json.loads(ctl("--format=json doctor"))
    finds("ok port p1 is up", "ok socket", "ok version", args=["dvs0/p1"])
    finds("fail port p1 is on switch dvs0", args=["other/p1"])
    done = subprocess.run(["pvrdma-ctl", "doctor", "x\x1b[2J"], check=False,
                          capture_output=True, text=True)
    assert done.returncode == 1 and "\x1b" not in done.stdout, done
    assert re.search("^FAIL +port .*no port x.*; remedy: ", done.stdout, re.M)

    vsctl("set Interface p2 options:max-qp=many")
    finds("fail port p2 .*max-qp")
    vsctl("remove Interface p2 options max-qp")
    healthy()

    socket = RUNDIR / "pvrdma/p2/sock"
    mode = socket.stat().st_mode
    socket.chmod(0)
    finds("fail socket .*p2/sock is closed")
    healthy("p1")
    socket.chmod(mode)


def test_native():
    for change, finding in (
            ("set Interface p1 options:ids=native", "fail native .*trusted"),
            ("set Interface p1 options:hca=trusted", "fail native .*uplink"),
            ("add-port dvs0 up0 -- set Interface up0 type=hca "
             "options:device=none", "fail uplink up0 is down: .*none"),
            ("set Interface up0 options:device=hca0", "fail native .*hca0"),
            ("set Interface p1 options:ip=10.9.0.1", "ok native p1")):
        vsctl(change)
        finds(finding, args=["p1"])


def test_limits():
    small = ("prlimit", "--memlock=0")
    finds("fail memlock", args=["p1"], prefix=small)
    healthy("p2", prefix=small)
    finds("fail descriptors programs", prefix=("prlimit", "--nofile=64"))
    agent = pid("ovs-pvrdmad")
    limit_descriptors(agent, len(os.listdir("/proc/%d/fd" % agent)) + 30)
    finds("fail descriptors the agent")
    limit_descriptors(agent, 1000)


def test_daemons():
    daemons = "ovs-pvrdmad", "ovs-vswitchd", "ovsdb-server"
    with frozen(*map(pid, daemons)):
        finds(*["fail %s no answer" % x for x in daemons], timeout=1)
    for daemon in daemons[:2]:
        number = pid(daemon)
        subprocess.run(["ovs-appctl", "-t", daemon, "exit"], check=True)
        wait_for("its end", lambda: ended(number))
        finds("fail %s does not run" % daemon, "ok ovsdb-server",
              "fail socket", args=["p2"])
    finds("fail ovsdb-server does not run", "skip database",
          prefix=("env", "-u", "PVRDMA_DB", "OVS_RUNDIR=" + os.getcwd()))


def test_cluster():
    healthy()
    healthy(prefix=H1)
    finds("ok keys", "ok database ssl:", "ok peer h2, data",
          "ok peer h2, control", prefix=H1)

    mine, other = ([on(host, "ovs-vsctl", "get", "SSL", ".", x).strip('"\n')
                    for x in ("private_key", "certificate", "ca_cert")]
                   for host in ("h1", "h2"))
    remote = "external_ids:pvrdma-remote"
    good = on("h1", "ovs-vsctl", "get", "Open_vSwitch", ".", remote).strip()
    on("h1", "ovs-vsctl", "set", "Open_vSwitch", ".",
       remote + "=ssl:10.1.0.2:1")
    finds("fail database ssl:10.1.0.2:1: .*refused",
          "fail database the agent is not connected", prefix=H1)
    on("h1", "ovs-vsctl", "set", "Open_vSwitch", ".", remote + "=" + good)
    healthy(prefix=H1)

    with frozen(pid_of("h2", "ovs-pvrdmad")):
        finds("fail peer h2, control .*no answer", prefix=H1, timeout=3)
    stop("h2", "ovs-pvrdmad")
    stop("h1", "ovs-pvrdmad")
    finds("fail ovs-pvrdmad", "ok database", "fail peer h2, data .*refused",
          "fail peer h2, control .*refused", prefix=H1)

    Path("empty").touch()
    empty = os.path.abspath("empty")

    # Open vSwitch takes this name in UTF-16 for an empty one.
    wide = os.path.abspath("wide.pem")
    Path("wide.cnf").write_text("[req]\nstring_mask = MASK:0x800\n", "ascii")
    on("h1", "openssl", "req", "-x509", "-config", os.path.abspath("wide.cnf"),
       "-key", mine[0], "-subj", "/CN=h1", "-out", wide)
    for keys, words in ((other, 'names "h2", but this host is "h1"'),
                        ([mine[0], wide, wide], 'names "", but'),
                        (other[:1] + mine[1:], "is not the key of"),
                        (mine[:2] + other[1:2], "is not valid under"),
                        ([empty] + mine[1:], "holds no"),
                        ([empty + "x"] + mine[1:], "No such file")):
        on("h1", "ovs-vsctl", "--no-wait", "set-ssl", *keys)
        finds("fail keys .*" + words, prefix=H1)


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
