#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma/metrics and pvrdma-write-metrics.

usage: metrics.py TEST...
"""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import on, run_tests, wait_for  # noqa: E402
from ctl import libexec     # noqa: E402
from far import peer  # noqa: E402
from verbs_peer import connect, talk    # noqa: E402


def parse(text):
    samples = [line.rsplit(" ", 1) for line in text.splitlines()
               if not line.startswith("#")]
    result = {series: float(value) for series, value in samples}
    assert len(result) == len(samples), "a series occurs twice"
    return result


def promtool(text):
    return subprocess.run(["promtool", "check", "metrics"], input=text,
                          text=True, check=False).returncode


def test_format():
    labels = {'a"b': r'a\"b', "a\\b": r"a\\b", "a\nb": r"a\nb",
              "a\x1bb": r"a\\x1bb", "a\\x1bb": r"a\\x5cx1bb",
              "a\x9bb": r"a\\xc2\\x9bb", "\xe9 {x}": "\xe9 {x}"}
    for name in labels:
        subprocess.run(["ovs-vsctl", "--", "--id=@i", "create", "Interface",
                        "name=" + json.dumps(name), "type=pvrdma", "--",
                        "--id=@p", "create", "Port", "interfaces=@i",
                        "name=" + json.dumps(name), "--", "add", "Bridge",
                        "dvs0", "ports", "@p"], check=True)
    subprocess.run("ovs-vsctl add-port dvs0 up0 -- set Interface up0 type=hca "
                   "options:device=hca0".split(), check=True)

    def scrape():
        return subprocess.check_output(["ovs-appctl", "pvrdma/metrics"],
                                       encoding="utf-8")

    uplink = 'pvrdma_uplink_active{switch="dvs0",uplink="up0",device="hca0"}'
    wait_for("the uplink", lambda: parse(scrape()).get(uplink) == 1)
    text = scrape()
    assert promtool(text) == 0
    assert promtool(text.replace(r'\"', '"')) != 0
    for label in labels.values():
        assert 'pvrdma_port_up{switch="dvs0",port="%s"}' % label in parse(text)

    script = libexec("pvrdma-write-metrics")
    file = Path("textfile/pvrdma.prom")
    file.parent.mkdir()
    inode = None
    for up, rundir in (1, os.environ["OVS_RUNDIR"]), (0, str(file.parent)):
        status = subprocess.call([script, file],
                                 env=dict(os.environ, OVS_RUNDIR=rundir))
        written = file.read_text(encoding="utf-8")
        assert status == 1 - up and parse(written)["pvrdma_up"] == up
        assert (uplink in written) == up and promtool(written) == 0
        assert list(file.parent.iterdir()) == [file]
        assert file.stat().st_mode & 0o777 == 0o644
        assert file.stat().st_ino != inode
        inode = file.stat().st_ino

    # The disk has room for a part of the text.
    done = subprocess.run(["sh", "-c", 'trap "" XFSZ; ulimit -f 1; "$0" "$1"',
                           script, file], stderr=subprocess.PIPE, text=True)
    assert done.returncode == 1 and "its disk has room" in done.stderr, done
    assert list(file.parent.iterdir()) == [file]
    assert file.read_text(encoding="utf-8") == written


def test_traffic():
    last = {}

    def value(name, port="h1p1", label=""):
        now = parse(on("h1", "ovs-appctl", "pvrdma/metrics"))
        for series, before in last.items():
            assert "_total{" not in series or now[series] >= before, series
        last.update(now)
        return now['pvrdma_port_%s{switch="dvs0",port="%s"%s}' % (
            name, port, re.sub("(.+)=(.+)", r',\1="\2"', label))]

    def expect(rounds):
        for path, n, size in ("memcpy", 30, 1000), ("tcp", 20, 3000):
            for way in "transmit", "receive":
                assert value(way + "_messages_total",
                             label="path=" + path) == rounds * n, last
                assert value(way + "_bytes_total",
                             label="path=" + path) == rounds * n * size, last
        assert value("transmit_bytes_total", label="path=hca") == 0

    expect(0)
    assert last["pvrdma_database_connected"] == value("up") == 1
    for rounds in 1, 2:
        a, near, far = peer("h1p1"), peer("h1p2"), peer("h2p1")
        for b, n, size in (near, 30, 1000), (far, 20, 3000):
            qa, qb = connect(a, b)
            talk(a, qa, b, qb, n, size)
        expect(rounds)
        assert (value("sessions"), value("qps")) == (1, 2)
        assert value("connected_qps", label="path=tcp") == 1
        assert last['pvrdma_peer_connected{host="h2"}'] == 1
        for each in a, near, far:
            each.kill()
        wait_for("the session's end", lambda: not value("sessions"))
        expect(rounds)

    on("h1", "ovs-vsctl", "set", "Interface", "h1p1", "options:max-sessions=1")
    a = peer("h1p1")
    assert value("refusals_total", label="resource=sessions") == 0

    def refused():
        on("h1", "pvrdma-run", "--port", "h1p1", "ibv_devinfo", check=False)
        return value("refusals_total", label="resource=sessions")

    wait_for("a refusal", refused)
    a.kill()


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
