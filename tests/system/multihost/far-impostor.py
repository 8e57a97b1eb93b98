#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Another host's agent that does not keep to the rules.

usage: far-impostor.py TEST...

As far.py.  It is host h0, with the port h0p1, in the namespace of h2: each
test runs itself there, and has the programs on h1.
"""
import errno
import json
import os
import re
import secrets
import signal
import socket
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    RPING_STATUS, TIMEOUT, on, run_tests, scaled, wait_for)
from far import (  # noqa: E402
    connect, datagrams, exact_meanwhile, pair, path_of, peer, pid_of, talk, ud)
from impostor import (  # noqa: E402
    ADDRESS, CONTROL, DATA, GID, H1, QPN, REFUSED, Agent, become_h0, crowd_in,
    run_inside, want_h0p1)

H0P1, H1P1, H2P1 = "10.9.0.50", "10.9.0.1", "10.9.0.2"      # By rdma_cm.
TLS_HANDSHAKE = b"\x16\x03\x01"
HELLO = struct.Struct("!8sHHI16s16sI12x")
STREAM_VERSION = 4                      # CHAN_STREAM_VERSION.
EXPIRED_S = 6                           # They are good for five.
SILENCE_S = 5                           # PEER_LINK_HELLO_MS
MAX_CHANNELS = 8
CROWD = 8                               # CROWD_MAX_PER_SOURCE
MANY = 30                               # More than that.


def dial(ticket, channel, generation=0, version=STREAM_VERSION, lane=0):
    """Dials the tunnel with a ticket."""
    s = socket.create_connection((H1, DATA), scaled(20))
    s.sendall(HELLO.pack(b"PVRDMAST", 1, version, generation,
                         bytes.fromhex(ticket), bytes.fromhex(channel), lane))
    return s


def is_answered(s):
    """Or is it closed?"""
    try:
        answer = s.recv(16, socket.MSG_WAITALL)
    except ConnectionError:
        answer = b""
    assert answer in (b"", b"PVRDMAST" + bytes(8)), answer
    return answer != b""


def stream(ticket, channel, **changes):
    """Dials the tunnel with a ticket; returns the socket, or None if it was
    closed."""
    s = dial(ticket, channel, **changes)
    if is_answered(s):
        return s
    s.close()
    return None


def open_channel(agent, wish, channel, **changes):
    """Asks for a ticket for 'channel' to the session of 'wish'."""
    request = {"channel": channel, "lane": 0, "generation": 0,
               "switch": "dvs0", "from_port": "h0p1",
               "from_session": "05" * 16, "from_gid": GID,
               "to_session": wish["session"], "to_gid": wish["gid"]}
    request.update(changes)
    agent.say("open", **request)
    while True:
        method, params = agent.hear_of("opened", "refused")
        if params["channel"] == channel:
            return method, params.get("ticket", params.get("reason"))


# --- In the namespace of h2 ---

def streams_at_once(agent, wish):
    """More streams than strangers may wait, and all are let in: they say hello
    before the agent looks."""
    channels = [secrets.token_hex(16) for _ in range(MANY)]
    opened = [open_channel(agent, wish, channel)[1] for channel in channels]
    pid = pid_of("h1", "ovs-pvrdmad")
    os.kill(pid, signal.SIGSTOP)
    try:
        streams = [dial(*each) for each in zip(opened, channels)]
    finally:
        os.kill(pid, signal.SIGCONT)
    for s in streams:
        assert is_answered(s)
        s.close()


def inside_tickets():
    agent = Agent()
    print("ready", flush=True)
    wish = agent.hear_of("wish")[1]
    assert wish["port"] == "h1p1" and wish["peer_gid"] == GID, wish
    channels = [secrets.token_hex(16) for _ in range(3)]
    opened = [open_channel(agent, wish, channel)[1] for channel in channels]
    # Foreign: another channel's.  That also uses it up.
    assert not stream(opened[0], channels[1])
    assert not stream(opened[0], channels[0])
    # Of another version of the stream, another generation, another lane.
    assert not stream(opened[1], channels[1], version=1)
    for wrong in {"generation": 1}, {"lane": 1}:
        ticket = open_channel(agent, wish, channels[1])[1]
        assert not stream(ticket, channels[1], **wrong)
    # Nobody's.
    assert not stream(secrets.token_hex(16), channels[2])
    # The right one; then again.
    s = stream(opened[2], channels[2])
    assert s
    assert not stream(opened[2], channels[2])
    s.close()
    streams_at_once(agent, wish)
    # Expired.
    method, ticket = open_channel(agent, wish, channels[1])
    assert method == "opened", ticket
    time.sleep(EXPIRED_S)
    assert not stream(ticket, channels[1])


def ask_to_connect(agent, wish, victim):
    """One speaks by an address that one has, or not at all."""
    good = {"switch": "dvs0", "port": "h0p1", "gid": GID,
            "endpoint": "05" * 16, "peer_gid": wish["gid"], "peer": "00" * 16,
            "service": 0x01061c06, "tries": 0, "size": 1, "data": "00",
            "gone": False}
    for changes, error in (
            ({}, errno.ECONNREFUSED),   # Nobody listens.
            ({"port": "h2p1", "gid": victim["gid"]}, errno.EHOSTUNREACH),
            ({"gid": victim["gid"]}, errno.EHOSTUNREACH),
            ({"peer_gid": "fe80::99"}, errno.EHOSTUNREACH)):
        agent.say("cm", **{**good, **changes})
        failed = agent.hear_of("cm-failed")[1]
        # An agent that is new may know less than is true.
        assert failed["error"] in (error, errno.ENOBUFS), (changes, failed)
    for changes in ({"size": 385, "data": "00" * 385}, {"size": 2},
                    {"data": "0x"}, {"service": -1}, {"endpoint": None}):
        for method in "cm", "cm-failed":
            agent.say(method, **{**good, **changes}, error=0)
    agent.say("cm-failed", **good, error=errno.ECONNREFUSED)


def inside_claims():
    agent = Agent()
    print("ready", flush=True)
    wish = agent.hear_of("wish")[1]
    victim = json.loads(sys.stdin.readline())   # h2p1, who is with h1p1.
    # A channel in the name of a port, and of a GID, that are h2's.
    for changes in ({"from_port": "h2p1", "from_gid": victim["gid"]},
                    {"from_gid": victim["gid"]}, {"switch": "dvs1"},
                    {"to_session": "00" * 16}):
        method, reason = open_channel(agent, wish, secrets.token_hex(16),
                                      **changes)
        assert method == "refused", (changes, method, reason)
    # A wish in their name, just as h2's own.
    for port in "h2p1", "h0p1":
        agent.say("wish", switch="dvs0", port=port, session="05" * 16,
                  qpn=victim["qpn"], gid=victim["gid"],
                  peer_qpn=victim["peer_qpn"], peer_gid=wish["gid"],
                  qp_type=2)
        answer = agent.hear_of("answer")[1]
        assert answer["port"] == port and answer["answer"] == REFUSED, \
            answer
    # The end of a channel, and of a binding, that it has no part in.
    for method in "close", "broken", "unbind", "refused", "want-lane":
        agent.say(method, channel=victim["channel"], generation=2 ** 32 - 1,
                  lane=0, lanes=4,
                  reason="it is mine", peer_gone=True, qpn=victim["qpn"],
                  peer_qpn=victim["peer_qpn"])
    agent.say("unwish", switch="dvs0", port="h2p1", qpn=victim["qpn"])
    ask_to_connect(agent, wish, victim)
    for count, marks in (1, "00" * 12), (128, "ff" * 12), (129, "ff" * 1548):
        agent.say("marks", channel=victim["channel"], count=count, marks=marks)
    agent.say("nonsense")
    agent.say("wish")
    agent.say("wish", switch="dvs0", port="x" * 10000, session="05" * 16,
              qpn=QPN + 1, gid=GID, peer_qpn=1, peer_gid="fe80::99", qp_type=2)
    # h1 has read all that when it answers this.
    agent.say("wish", switch="dvs0", port="h0p1", session="05" * 16, qpn=QPN,
              gid=GID, peer_qpn=1, peer_gid="fe80::99", qp_type=2)
    answer = agent.hear_of("answer")[1]
    assert answer["qpn"] == QPN, answer
    # Nobody is h1 but h1.
    assert Agent("h1").hear_until_end()


def inside_given_back():
    """What h1p1 asks of us we say h1 to have asked of h2p1, in vain: it is not
    to ask there itself, in the name of h1p1."""
    agent = Agent()
    print("ready", flush=True)
    asked = agent.hear_of("cm")[1]
    for changes in ({"peer_gid": "::ffff:" + H2P1}, {}):
        agent.say("cm-failed", **{**asked, **changes},
                  error=errno.ECONNREFUSED if changes else errno.EHOSTUNREACH)
    # An h1 that had fallen for it would have asked by now.
    time.sleep(1)


def inside_channels():
    agent = Agent()
    print("ready", flush=True)
    wish = agent.hear_of("wish")[1]
    opened = [open_channel(agent, wish, secrets.token_hex(16),
                           from_session=secrets.token_hex(16))
              for _ in range(2 * MAX_CHANNELS)]
    methods = [method for method, _ in opened]
    # Half of them, and one for the QP that names h0p1.
    assert methods.count("opened") == MAX_CHANNELS // 2 + 1, opened
    print("done", flush=True)
    sys.stdin.readline()


def inside_many_hosts():
    agents = [Agent("g%d" % i) for i in range(CROWD)]
    print("ready", flush=True)
    sys.stdin.readline()
    for agent in agents:
        agent.socket.close()


def inside_endless():
    """Messages without an end, from a host that has said hello."""
    with socket.create_server((ADDRESS, CONTROL)) as listener:
        print("ready", flush=True)
        listener.settimeout(scaled(20))
        dialed = Agent(raw=listener.accept()[0])
        assert dialed.hear_of("wish")
        is_cut_off(dialed.socket)
    dialing = Agent()
    assert dialing.hear_of("wish")
    is_cut_off(dialing.socket)


# --- Outside ---

def is_closed(s):
    """Is it, and was nothing said before?"""
    try:
        return s.recv(16) == b""
    except ConnectionResetError:
        return True


def is_cut_off(s):
    """It is while it sends a message without an end."""
    try:
        s.sendall(b'{"method":"' + b"x" * (64 << 20))
    except ConnectionError:
        return
    raise AssertionError("64 MiB were taken")


def is_heard_at_once():
    """Though so many wait at the control port that say nothing?"""
    started = time.monotonic()
    idle = []
    for _ in range(70):
        idle.append(socket.create_connection((H1, CONTROL), scaled(20)))
        time.sleep(0.01)                # Ten may wait to be accepted.
    heard = Agent().hear()
    for s in idle:
        s.close()
    return heard and time.monotonic() - started < SILENCE_S / 2


def inside_strangers():
    """Connects to the other's ports in many ways."""
    hello = HELLO.pack(b"PVRDMAST", 1, STREAM_VERSION, 0, b"\1" * 16,
                       b"\2" * 16, 0)
    print("ready", flush=True)
    with socket.create_connection((H1, CONTROL), scaled(20)) as s:
        s.sendall(TLS_HANDSHAKE)
        s.makefile("rb").read()         # Returns when the agent closes.
    crowd_in(DATA, hello, 10000)
    crowd_in(CONTROL, hello, 1000)
    assert any(is_heard_at_once() for _ in range(3))
    # A ticket that nobody gave: closed without an answer.
    with socket.create_connection((H1, DATA), scaled(20)) as s:
        try:
            s.sendall(hello)
        except ConnectionError:
            pass                        # Too many from this address.
        assert is_closed(s)
    # A hello without an end: cut off long before all of it is there.
    with socket.create_connection((H1, CONTROL), scaled(20)) as s:
        is_cut_off(s)
    # Silence: closed after a while.
    with socket.create_connection((H1, DATA), scaled(20)) as s:
        assert is_closed(s)


def test_strangers():
    """Nobody without a ticket gets past the tunnel port, nor disturbs."""
    with exact_meanwhile(seconds=150):
        run_inside("strangers", seconds=140)
    counts = on("h1", "ovs-appctl", "-t", "ovs-pvrdmad", "coverage/show")
    assert re.search(r"tunnel_bad_hello .*total: [1-9]", counts), counts
    with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as log:
        assert log.read().count("received SSL data") == 1


def test_tickets():
    """Tickets that were used, are another's, or too old."""
    become_h0()
    peers = []
    with exact_meanwhile():
        run_inside("tickets", lambda child: peers.append(want_h0p1()))


def test_channels():
    """A host that opens channels to a port, which wants one."""
    on("h1", "ovs-vsctl", "set", "Interface", "h1p1",
       "options:max-channels=%d" % MAX_CHANNELS)
    become_h0()

    def meanwhile(child):
        victim = want_h0p1()
        assert child.stdout.readline() == "done\n"
        a, b, qa, qb = pair()           # There is still room.
        talk(a, qa, b, qb)
        child.stdin.close()
        for each in victim, a, b:
            each.kill()

    run_inside("channels", meanwhile)
    # More than half of them a port gets for its own QPs: h1 opens these.
    for port in "h2p1", "h2p2":
        on("h2", "ovs-vsctl", "set", "Interface", port,
           "options:max-channels=%d" % MAX_CHANNELS)
    b, c = peer("h2p1"), peer("h2p2")
    sends = ud(c)["qp"]
    for a in [peer("h1p2") for _ in range(MAX_CHANNELS - 1)]:
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        receives = ud(a)
        c("to", sends, receives["qpn"], receives["gid"])
        datagrams(c, sends, [(a, receives["qp"])])
    # Nor do channels for datagrams count against a QP's.
    a = peer("h1p2")
    qa, qc = connect(a, c)
    talk(a, qa, c, qc)


def test_many_hosts():
    """Hosts that come, or go, together are one change to h1, not many."""
    agent = pid_of("h1", "ovs-pvrdmad")

    def refreshes():
        return int(on("h1", "ovs-appctl", "-t", "ovs-pvrdmad",
                      "coverage/read-counter", "registry_refresh"))

    def end_pause(state, n):
        os.kill(agent, signal.SIGCONT)
        wait_for("hosts " + state, lambda: len(re.findall(
            "host g[0-9]+ %s" % state, path_of("h1"))) == n)

    def meanwhile(child):
        end_pause("reached", CROWD)
        came = refreshes()
        os.kill(agent, signal.SIGSTOP)
        child.stdin.close()
        assert child.wait(scaled(20)) == 0
        end_pause("(not )?reached", 0)          # None is dialed back.
        counts.extend((came, refreshes()))

    counts = [refreshes()]
    os.kill(agent, signal.SIGSTOP)
    run_inside("many_hosts", meanwhile)
    before, came, gone = counts
    assert came - before < 5 and gone - came < 5, counts


def test_endless():
    """A host that would have another one's agent run out of memory."""
    become_h0()
    peers = []
    with exact_meanwhile():
        run_inside("endless", lambda child: peers.append(want_h0p1()))


def test_claims():
    """A host that speaks for another's ports."""
    become_h0()
    on("h1", "ovs-appctl", "-t", "ovs-pvrdmad", "vlog/set", "jsonrpc:file:dbg")
    with exact_meanwhile():
        claim_all()


def test_given_back():
    """A connection message that is given back for another than it was for."""
    become_h0()
    subprocess.run(
        ["pvrdma-ctl", TIMEOUT, "--", "create", "Port_Gid",
         "switch=dvs0", "port=h0p1", "host=h0", 'gid="::ffff:%s"' % H0P1,
         "type=rocev2", "claimed_at=1"], check=True,
        stdout=subprocess.DEVNULL)
    for port, ip in ("h1p1", H1P1), ("h2p1", H2P1):
        on(port[:2], "ovs-vsctl", "set", "Interface", port,
           "options:ip=" + ip)
    for to in H0P1, H2P1:
        wait_for(to, lambda to=to: "verdict: tcp" in on(
            "h1", "ovs-appctl", "pvrdma/trace", "h1p1", to, check=False))

    def rping(port, *options):
        return subprocess.Popen(
            [*RPING_STATUS,
             "on", port[:2], "timeout", "50", "pvrdma-run", "--port", port,
             "--", "rping", "-C", "1", *options], stdin=subprocess.DEVNULL)

    # It takes the first that asks, and ends.
    with rping("h2p1", "-s") as server:
        run_inside("given_back", lambda child: rping("h1p1", "-c", "-a",
                                                     H0P1).wait())
        assert server.poll() is None
        with rping("h1p1", "-c", "-a", H2P1) as client:
            assert client.wait() == 0
        assert server.wait() == 0


def overheard_channel():
    """What h1 and h2 call one of their channels, by the log of h1."""
    with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as log:
        return re.search(r'"channel":"(\w{32})"', log.read())[1]


def claim_all():
    shown = json.loads(on("h1", "ovs-appctl", "-t", "ovs-pvrdmad",
                          "pvrdma/show", "h1p1", "--format=json"))
    qp = shown[0]["sessions"][0]["qp"][0]
    victim = {"gid": qp["peer_gid"], "qpn": qp["peer_qpn"],
              "peer_qpn": qp["qpn"], "channel": overheard_channel()}
    peers = []

    def meanwhile(child):
        peers.append(want_h0p1())
        child.stdin.write(json.dumps(victim) + "\n")
        child.stdin.flush()

    run_inside("claims", meanwhile)


if __name__ == "__main__":
    if sys.argv[1] == "--inside":
        run_tests(globals(), sys.argv[2:3], "inside_")
    else:
        run_tests(globals(), sys.argv[1:])
