#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What verbs programs on two hosts notice of what happens between them.

usage: far.py TEST...

Runs in a sandbox with the hosts h1 and h2; the programs are
tests/programs/verbs-peer.c.
"""
import contextlib
import functools
import json
import os
import re
import signal
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, scaled, wait_for)
from port_client import (   # noqa: E402
    BOUND, DISCONNECT, Endpoint, Place, packet)
from verbs_peer import (    # noqa: E402
    RETRY_EXC, SUCCESS, Mix, Peer, Stream, connect, talk)

FULL = os.environ.get("PVRDMA_FULL") == "yes"
FLUSHED = 5                     # IBV_WC_WR_FLUSH_ERR
WITHIN_S = 5                    # Five times the promise, a second.
TUNNEL_PORTS, DIRECT_PORTS = [7471], range(7500, 7756)

# Precedes a peer whose traffic only accompanies an event.  Unless the peer
# sleeps after an empty poll, it takes all processor time until the event ends.
PAUSING = [] if FULL else ["env", "PVRDMA_PEER_PAUSE_US=2000"]


@functools.cache
def rundir(host):
    return on(host, "printenv", "OVS_RUNDIR").strip()


def limit_descriptors(pid, n):
    """Runs as the process's user: root may lack CAP_SYS_RESOURCE."""
    owner = os.stat("/proc/%d" % pid)
    subprocess.run(["prlimit", "--pid", str(pid), "--nofile=%d:" % n],
                   check=True, user=owner.st_uid, group=owner.st_gid)


def peer(port, *prefix):
    return Peer(port, [*prefix, "on", port[:2], "pvrdma-run", "--port", port,
                       "--"])


def pid_of(host, daemon):
    with open("%s/%s.pid" % (rundir(host), daemon), encoding="ascii") as f:
        return int(f.read())


def ended(pid):
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii") as f:
            return (f.read().rsplit(")")[1][1] == "Z"
                    and len(os.listdir("/proc/%d/task" % pid)) <= 1)
    except (FileNotFoundError, ProcessLookupError):
        return True


def processor_time(pid):
    """What a process has taken, in seconds."""
    with open("/proc/%d/stat" % pid, encoding="ascii") as f:
        fields = f.read().rpartition(")")[2].split()
    ticks = int(fields[11]) + int(fields[12])           # User, system.
    return ticks / os.sysconf("SC_CLK_TCK")


def kill(host, daemon):
    pid = pid_of(host, daemon)
    os.kill(pid, signal.SIGKILL)
    wait_for("the end of " + daemon, lambda: ended(pid))


def stop(host, daemon):
    """Stops a daemon in order."""
    pid = pid_of(host, daemon)
    on(host, "ovs-appctl", "-t", daemon, "exit")
    wait_for("the end of " + daemon, lambda: ended(pid))


def restart(host, daemon, end=kill, options=""):
    """Ends a daemon and starts it again, with 'options' added."""
    end(host, daemon)
    with open(host + ".restart", "ab") as log:
        process = subprocess.Popen(
            ["on", host, "sh", "-c",
             'exec "$OVS_RUNDIR/%s.start" %s' % (daemon, options)],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    with open("pids", "a", encoding="ascii") as pids:
        print(process.pid, file=pids)   # For pv_stop of pair.sh.
    wait_for("the new " + daemon, lambda: subprocess.run(
        ["on", host, "ovs-appctl", "-t", daemon, "version"],
        capture_output=True, check=False).returncode == 0)
    if daemon == "ovs-pvrdmad":
        wait_for("the agent to read its database", lambda: (
            "has not yet seen" not in attempt(
                "ovs-appctl", "-t", daemon, "pvrdma/show", host=host).stderr))


def beat(host):
    """Has the agent write a heartbeat, and with it all its pending rows."""
    ctl(f"set Host_Private {host} cfg=-1")
    ctl(f"wait-until Host_Private {host} cfg>=0")


def path_of(host):
    return appctl("pvrdma/show", host=host)


def metric(port, name, label=""):
    """Returns the sample of pvrdma_port_NAME that also has 'label'."""
    return int(re.search(
        rf'^pvrdma_port_{name}{{.*port="{port}".*{label}.*}} (\d+)$',
        appctl("pvrdma/metrics", host=port[:2]), re.M)[1])


def pair():
    a, b = peer("h1p1"), peer("h2p1")
    return (a, b) + connect(a, b)


def wait_for_traffic(*senders):
    """Waits until the agents have counted 500 messages of each of these peers:
    more than one talk() and a full send queue."""
    def n_sent(sender):
        port, = json.loads(appctl("pvrdma/show", sender.port, "--format=json",
                                  host=sender.port[:2]))
        return sum(qp["tx_messages"] for session in port["sessions"]
                   if session["pid"] == sender.pid for qp in session["qp"])
    wait_for("traffic", lambda: all(n_sent(each) >= 500 for each in senders))


@contextlib.contextmanager
def exact_meanwhile(source="h1p1", target="h2p1", seconds=60):
    """Nothing between the two ports, whose QPs are up before, is lost, doubled
    or damaged, either way, while the body runs, which takes less than so many
    seconds."""
    pairs = [(peer(source, *PAUSING), peer(target, *PAUSING))
             for _ in range(2)]
    (a, b), (d, c) = pairs
    (qa, qb), (qd, qc) = (connect(*ends) for ends in pairs)
    talk(a, qa, b, qb)
    mixes = (Mix(a, qa, b, qb, seconds=scaled(seconds)),
             Mix(c, qc, d, qd, seconds=scaled(seconds)))
    wait_for_traffic(a, c)
    yield
    for mix in mixes:
        mix.stop()
    for mix in mixes:
        mix.end_exact()
    talk(a, qa, b, qb)
    for each in a, b, c, d:
        each.kill()


def exact_over(event):
    """The same over what 'event' does, however long that takes, and for a
    second after it."""
    try:
        with exact_meanwhile(seconds=150):
            event()
            time.sleep(1)
    except AssertionError:
        for host in "h1", "h2":
            for command in "history", "show":
                print(host, on(host, "ovs-appctl", "-t", "ovs-pvrdmad",
                               "pvrdma/" + command, check=False))
        raise


FAR_EDGE, NEAR_EDGE = ('"port dvs0/h1p1" -- "port dvs0/' + edge for edge in (
    'h2p1" [label=tcp', 'h1p2" [label=memcpy'))


def graph_edges():
    """The live paths that pvrdma-ctl graph draws."""
    drawn = ctl("graph")
    return {line.split(", color=blue")[0].strip()
            for line in drawn.splitlines() if "color=blue" in line}


def test_both_paths():
    """Two hosts by tcp, one host by memcpy, at once."""
    a, b, qa, qb = pair()
    c, d = peer("h1p2"), peer("h1p1")
    qc, qd = connect(c, d)
    far, near = Stream(a, qa, b, qb, seconds=2), Stream(c, qc, d, qd,
                                                        seconds=2)
    wait_for("a direct stream", lambda: programs_streams(DIRECT_PORTS))
    shown = path_of("h1")
    # The cluster's operator sees it, too; one row for each pair.
    wait_for("the graph", lambda: graph_edges() == {FAR_EDGE, NEAR_EDGE})
    for stream in far, near:
        sent, got = stream.end()
        assert sent["status"] == SUCCESS and sent["done"] == got["done"]
        assert not got["bad"]
    assert "tcp since" in shown and ": direct stream" in shown, shown
    assert "memcpy since" in shown and ": same host" in shown, shown
    for each in a, b, c, d:
        each.kill()
    wait_for("nothing live in the graph", lambda: not graph_edges())


def test_agent_1_restarts():
    """The next one also knows with whom its host talks."""
    def event():
        restart("h1", "ovs-pvrdmad")
        wait_for("the far end's name", lambda: re.search(
            r"^channel \d+ tcp h1p1 session \d+ pid \d+ - h2p1 on host h2 "
            r".*\(resumed\)$", on("h1", "ovs-appctl", "-t", "ovs-pvrdmad",
                                  "pvrdma/channels"), re.M))
        c, d = peer("h1p2"), peer("h1p1")
        connect(c, d)
        wait_for("the graph", lambda: graph_edges() == {FAR_EDGE, NEAR_EDGE})
        c.kill()
        d.kill()
    exact_over(event)


def test_agent_2_restarts():
    exact_over(lambda: restart("h2", "ovs-pvrdmad"))


def test_agent_stops():
    """An ordinary stop withdraws nothing, either."""
    exact_over(lambda: restart("h1", "ovs-pvrdmad", stop))


def test_switch_restarts():
    exact_over(lambda: restart("h1", "ovs-vswitchd"))


def cut_link_for_a_second():
    subprocess.run(["link-cut", "h2"], check=True)
    time.sleep(1)
    subprocess.run(["link-restore", "h2"], check=True)


def programs_streams(ports):
    """Returns the lines of ss for the connections that programs on h1 hold to
    a range of TCP ports."""
    listed = on("h1", "ss", "-Htnp", "state", "established",
                f"dport >= :{ports[0]} and dport <= :{ports[-1]}")
    return [line for line in listed.splitlines() if "verbs-peer" in line]


def test_trusted_ports():
    def event():
        assert programs_streams(TUNNEL_PORTS)
        cut_link_for_a_second()
        for host in "h1", "h2":
            restart(host, "ovs-pvrdmad")
    exact_over(event)


def relay_of(host):
    """The process ID of its relay."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/cmdline" % pid, "rb") as f:
                words = f.read().split(b"\0")
        except OSError:
            continue
        if len(words) > 1 and words[0].endswith(b"ovs-pvrdma-relay") \
                and words[1].startswith(rundir(host).encode()):
            return int(pid)
    raise AssertionError("no relay runs")


def test_relay_dies():
    """Streams that break are made anew."""
    def event():
        os.kill(relay_of("h1"), signal.SIGKILL)
    for host in "h1", "h2":
        on(host, "ovs-vsctl", "set", "Interface", host + "p1",
           "options:trust=none")
    exact_over(event)


def test_killed_peer():
    """What a dead process's peer sends fails within a second."""
    a, b, qa, qb = pair()
    stream = Stream(a, qa, b, qb, seconds=30)
    wait_for_traffic(a)
    b.process.send_signal(signal.SIGKILL)
    started = time.monotonic()
    sent = stream.a.answer()
    assert time.monotonic() - started < WITHIN_S, sent
    assert sent["status"] == RETRY_EXC, sent
    b.kill()
    b = peer("h2p1")
    qa, qb = connect(a, b)              # The next works at once.
    talk(a, qa, b, qb)


def test_link_cut_for_good():
    """Past the retry budget both ends fail, and the counts are exact."""
    os.environ["PVRDMA_PEER_PAUSE_US"] = "1000"     # They wait for 10 s.
    a, b, qa, qb = pair()
    c, d = peer("h2p2"), peer("h1p2")
    qc, qd = connect(c, d)
    mixes = (Mix(a, qa, b, qb, seconds=40), Mix(c, qc, d, qd, seconds=40))
    wait_for_traffic(a, c)
    subprocess.run(["link-cut", "h2"], check=True)
    for mix in mixes:
        mix.a_end = mix.a.answer(90)
    subprocess.run(["link-restore", "h2"], check=True)
    for mix in mixes:
        mix.end_failed()
    # New QPs work as soon as the agents have found each other again.
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, seconds=60)


def test_ipv6():
    """By IPv6, and from IPv4 to it: direct streams, and then the tunnel."""
    def count_by_ipv6(ports):
        return sum("fd00:1::2" in line for line in programs_streams(ports))

    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    for host in "h1", "h2":
        on(host, "ovs-vsctl", "set", "Open_vSwitch", ".",
           'external_ids:pvrdma-encap-ip="fd00:1::%s"' % host[1:])
    wait_for("IPv6", lambda: ctl("--bare", "--columns=encap_ip", "list",
                                 "Host").count("fd00:1::") == 2)
    ctl("--wait=hosts", "sync")
    with exact_meanwhile():
        wait_for("direct streams", lambda: count_by_ipv6(DIRECT_PORTS) >= 2)
        on("h1", "ovs-vsctl", "set", "Interface", "h1p1", "options:trust=host")
        wait_for("the tunnel", lambda: count_by_ipv6(TUNNEL_PORTS) >= 2)


def wait_until_free(port, host, sync=True):
    """Until no host believes that 'host' has 'port': one that got it earlier
    would find it taken, and say so in its log."""
    wait_for("the end of its row", lambda: not ctl(
        "--bare", "--columns=_uuid", "find", "Port_Binding", "port=" + port,
        "host=" + host).strip())
    if sync:
        ctl("--wait=hosts", "sync")


def move_port(port, source, target, *settings):
    on(source, "ovs-vsctl", "del-port", port)
    wait_until_free(port, source)
    on(target, "ovs-vsctl", "add-port", "dvs0", port, "--", "set",
       "Interface", port, "type=pvrdma", *settings)


def test_port_moves():
    """A moved port's old QPs fail; on its new host it works."""
    a, b, qa, qb = pair()
    Stream(a, qa, b, qb, seconds=30)
    wait_for_traffic(a)
    on("h2", "ovs-vsctl", "del-port", "h2p1")
    started = time.monotonic()
    got = b.answer()                    # What was the port's is flushed...
    sent = a.answer()                   # ...and its peers hear of it.
    assert time.monotonic() - started < WITHIN_S, sent
    assert got["status"] == FLUSHED and not got["bad"], got
    assert sent["status"] in (RETRY_EXC, FLUSHED), sent
    assert sent["done"] <= got["done"], (sent, got)
    b.kill()
    wait_until_free("h2p1", "h2")
    on("h1", "ovs-vsctl", "add-port", "dvs0", "h2p1", "--", "set",
       "Interface", "h2p1", "type=pvrdma")
    started = time.monotonic()
    wait_for("h2p1 on h1", lambda: "memcpy" in on(
        "h1", "ovs-appctl", "pvrdma/trace", "h1p1", "h2p1", check=False))
    wait_for("h2p1 on h1, for h2", lambda: "tcp" in on(
        "h2", "ovs-appctl", "pvrdma/trace", "h2p2", "h2p1", check=False))
    assert time.monotonic() - started < WITHIN_S
    b = Peer("h2p1", ["on", "h1", "pvrdma-run", "--port", "h2p1", "--"])
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)


def endpoint(port, host):
    Place.rundir = rundir(host)
    return Endpoint(port)


def until(e, kind):
    """The next notice of that kind."""
    while True:
        m = e.notice(timeout=20)
        if m[0] == kind:
            return m


def channel_of(e):
    """The channel that its QP is bound to, or 0."""
    return struct.unpack_from("=III", until(e, BOUND)[3])[2]


def test_travels():
    """One end goes on in another process, then on another host: its peer
    waits for it, and gets a channel to it."""
    travels = 1
    a, b = endpoint("h1p1", "h1"), endpoint("h2p1", "h2")
    (qa, _, _), (qb, _, _) = a.qp(), b.qp()
    ga, gb = a.gid(), b.gid()
    a.wish(qa, gb, qb)
    b.wish(qb, ga, qa)
    old = channel_of(a)
    assert old and channel_of(b)
    for host in "h2", "h1":
        b.send(packet(DISCONNECT, struct.pack("=II", qb, 0), flags=travels))
        b.close()                       # At once, read or not.
        assert channel_of(a) == 0
        if host == "h1":
            move_port("h2p1", "h2", "h1")
            wait_for("h2p1 on h1", lambda: "memcpy" in on(
                "h1", "ovs-appctl", "pvrdma/trace", "h1p1", "h2p1",
                check=False))
        b = endpoint("h2p1", host)
        _, qpn, _, row, _ = b.lease(first=qb)
        assert qpn == qb and b.gid() == gb
        b.set_qp(row, qpn)
        b.wish(qb, ga, qa, flags=travels)
        new = channel_of(a)
        assert new not in (0, old), (old, new)
        assert channel_of(b)
        old = new
    a.close()
    b.close()


def datagrams(sender, sends, receivers, n=30, size=2000):
    """n datagrams reach each of the receivers, (peer, QP), once."""
    for receiver, receives in receivers:
        receiver.start("wait", receives, n, size, scaled(20) * 1000)
    sent = sender("send", sends, n, size, scaled(20) * 1000)
    assert sent["done"] == n and sent["status"] == SUCCESS, sent
    for receiver, _ in receivers:
        got = receiver.answer()
        source = got.pop("from")
        assert got == {"done": n, "bad": 0, "status": SUCCESS}, got
    return source


def ud(peer_, size=2000):
    qp = peer_("ud")
    peer_("recv", qp["qp"], 64, size)
    return qp


def test_sources():
    """A datagram says by which of its port's addresses it came."""
    ips = ["fd00::9", "fd00::2", "fd00::5"]
    for port in "h1p1", "h2p1":
        subprocess.run(["on", port[:2], "ovs-vsctl", "set", "Interface", port,
                        "options:ip=\"%s\"" % ",".join(
                            ip.replace("::", "::%s:" % port[1])
                            for ip in ips)], check=True)
    wait_for("addresses", lambda: "fd00::1:5" in path_of("h1")
             and "fd00::2:5" in path_of("h2"))
    a, b, c = peer("h1p1"), peer("h2p1"), peer("h1p2")
    for receiver in b, c:
        qa, qr = ud(a), ud(receiver)
        for i, gid in enumerate([qa["gid"]] + ["fd00::1:9", "fd00::1:2",
                                               "fd00::1:5"]):
            a("to", qa["qp"], qr["qpn"], qr["gid"], i)
            source = datagrams(a, qa["qp"], [(receiver, qr["qp"])], 5)
            assert source == gid, (i, source, gid)


def meet_agent(peer_):
    """Returns when 'peer_' and its agent have read each other's messages."""
    wait_for("the session", lambda: "pid %d " % peer_.pid
             in path_of(peer_.port[:2]))
    peer_("join", ud(peer_)["qp"], "ff0e::99")


def test_datagrams():
    """UD and a multicast group, from either host, over agents' restarts and
    a cut link."""
    a, b, c = peer("h1p1"), peer("h2p1"), peer("h1p2")
    # Whose agent opens channels is one of the two: here the other asks first.
    qb, qa = ud(b), ud(a)
    b("to", qb["qp"], qa["qpn"], qa["gid"])
    datagrams(b, qb["qp"], [(a, qa["qp"])])
    a("to", qa["qp"], qb["qpn"], qb["gid"])
    datagrams(a, qa["qp"], [(b, qb["qp"])])
    shown = path_of("h1")
    assert "qp 0x%x (h2p1)  tcp" % qb["qpn"] in shown, shown
    assert "host h2 reached, unauthenticated" in shown, shown

    # A group with a member on each host, and a sender that is none.
    group, qc, qa, qb = "ff0e::1234", ud(c), ud(a), ud(b)
    for member, qp in (a, qa), (b, qb):
        member("join", qp["qp"], group)
    c("to", qc["qp"], 0xffffff, group)
    both = [(a, qa["qp"]), (b, qb["qp"])]
    datagrams(c, qc["qp"], both)
    for host in "h2", "h1":
        restart(host, "ovs-pvrdmad")
        meet_agent(a)
        meet_agent(b)
        ctl("--wait=hosts sync")
        wait_for("both members", lambda: "members in 2" in path_of("h1"))
        meet_agent(c)
        datagrams(c, qc["qp"], both)

    # Who joins later is found soon; who ends does not matter.
    d = peer("h2p2")
    qd = ud(d)
    d("join", qd["qp"], group)
    wait_for("the new member", lambda: "members in 3" in path_of("h1"))
    datagrams(c, qc["qp"], both + [(d, qd["qp"])])
    b.kill()
    wait_for("its end", lambda: "members in 2" in path_of("h1"))
    datagrams(c, qc["qp"], [(a, qa["qp"]), (d, qd["qp"])])
    # A host that is not reached holds nobody up for long.
    subprocess.run(["link-cut", "h2"], check=True)
    a("to", qa["qp"], qd["qpn"], qd["gid"])
    sent = a("send", qa["qp"], 30, 2000, 20000)
    assert sent["done"] == 30 and sent["status"] == SUCCESS, sent
    subprocess.run(["link-restore", "h2"], check=True)
    for p in a, c, d:
        p.kill()


def rows_of(host, claim):
    """The rows, (table, UUID), of its claims to h1p1 and an address that are
    the first ("="), or are not ("!=")."""
    return [(table, uuid)
            for table, which in (("Port_Binding", "port=h1p1"),
                                 ("Port_Gid", 'gid="::ffff:10.9.9.9"'))
            for uuid in ctl("--bare", "--columns=_uuid", "find", table,
                            which, "host=" + host, 'claim%s""' % claim
                            ).split()]


def up_on(port, host):
    return "up" in on(host, "ovs-vsctl", "get", "Interface", port,
                      "status:state")


def test_taken_port():
    """A second host with a port, or an address, that another has does not get
    it, and the rightful one does not notice."""
    with exact_meanwhile("h1p1", "h2p2"):
        take_port()
    # A drained host gives up what another one has, and no more.
    ctl("host-drain", "h1")
    wait_for("h1p1 on h2", lambda: up_on("h1p1", "h2"))
    wait_for("h1p1 not on h1", lambda: not up_on("h1p1", "h1"))
    assert up_on("h1p2", "h1")
    ctl("host-undrain", "h1")
    wait_for("h1p1 on h1", lambda: up_on("h1p1", "h1"))
    wait_for("h1p1 not on h2", lambda: not up_on("h1p1", "h2"))
    # Its holder gives it up: it goes over.
    on("h1", "ovs-vsctl", "del-port", "h1p1")
    wait_for("h1p1 on h2", lambda: up_on("h1p1", "h2"))
    wait_for("it is the first now", lambda: rows_of("h2", "="))


def take_port():
    on("h2", "ovs-vsctl", "add-port", "dvs0", "h1p1", "--", "set",
       "Interface", "h1p1", "type=pvrdma")
    wait_for("the loser's reason", lambda: "host h1 holds port h1p1" in on(
        "h2", "ovs-vsctl", "get", "Interface", "h1p1", "status"))
    # One with an address that another has does not get that.
    on("h1", "ovs-vsctl", "set", "Interface", "h1p1", "options:ip=10.9.9.9")
    wait_for("the address", lambda: "10.9.9.9" in on(
        "h1", "ovs-appctl", "pvrdma/show", "h1p1"))
    wait_for("both rows", lambda: len(rows_of("h1", "=")) == 2)
    on("h2", "ovs-vsctl", "set", "Interface", "h2p1", "options:ip=10.9.9.9")
    wait_for("the loser's reason", lambda: "has gid ::ffff:10.9.9.9" in on(
        "h2", "ovs-vsctl", "get", "Interface", "h2p1", "status"))
    # Nor does saying that it was long ago help.
    assert len(rows_of("h1", "=")) == len(rows_of("h2", "!=")) == 2
    for table, uuid in rows_of("h2", "!="):
        ctl("set", table, uuid, "claimed_at=1")
    ctl("--wait=hosts", "sync")
    for port, words in (("h1p1", "host h1 holds port h1p1"),
                        ("h2p1", "has gid ::ffff:10.9.9.9")):
        said = on("h2", "ovs-vsctl", "get", "Interface", port, "status")
        assert words in said, said
    on("h2", "ovs-vsctl", "clear", "Interface", "h2p1", "options")
    a, b, qa, qb = pair()               # The rightful keep theirs.
    talk(a, qa, b, qb)
    for each in a, b:
        each.kill()


def test_untrusted_guest():
    """What it holds leads nowhere but to its peer."""
    for port in "h1p1", "h2p1":
        on(port[:2], "ovs-vsctl", "set", "Interface", port,
           "options:trust=none")
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    shown = path_of("h1")
    assert "tcp (relayed)" in shown, shown
    trace = on("h1", "ovs-appctl", "pvrdma/trace", "h1p1", "h2p1")
    assert "verdict: tcp (relayed)" in trace, trace
    top = on("h1", "ovs-appctl", "pvrdma/top", "--interval=100")
    assert re.search(r"^h1p1 +h2p1 +tcp \(relayed\) +1 ", top, re.M), top
    for host, p in ("h1", a), ("h2", b):
        held = on(host, "sh", "-c", "ls -l /proc/%d/fd" % p.pid)
        inodes = set(re.findall(r"socket:\[(\d+)\]", held))
        assert inodes
        for table in "tcp", "tcp6", "udp", "udp6", "raw", "packet":
            rows = on(host, "cat", "/proc/net/" + table, check=False)
            own = {word for row in rows.splitlines() for word in row.split()}
            assert not inodes & own, (table, inodes & own)


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
