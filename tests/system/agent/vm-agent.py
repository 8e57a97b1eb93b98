#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent does for the devices of VMs.

usage: vm-agent.py TEST...

Runs in a sandbox with the hosts h1 and h2.  Layouts: lib/wire/port-msg-vm.h.
"""
import ipaddress
import json
import os
import pwd
import socket
import struct
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import on, run_tests, vsctl, wait_for  # noqa: E402
from far import kill, restart, rundir  # noqa: E402
from port_client import (   # noqa: E402
    ATTRS, CHANNEL, HELLO, Endpoint, Place, packet)

VM_STATE, NEIGHBOUR, STREAM = 29, 30, 41
HELLO_VM = 4
GUEST_MAC = "52:54:00:00:00:01"


class Device(Endpoint):
    """An endpoint whose HELLO has 'flags'."""

    def __init__(self, port, flags=HELLO_VM):
        Place.rundir = rundir(port[:2])
        super().__init__(port, hello=False)
        pidfd = os.pidfd_open(os.getpid())
        self.send(packet(HELLO, self.hello_body(), 1, flags=flags), [pidfd])
        os.close(pidfd)
        self.xid = 1
        _, kind, _, _, status = struct.unpack_from(
            "=IHHII", self.sock.recv(4096))
        assert (kind, status) == (HELLO, 0)

    def report(self, version, problem=b""):
        self.send(packet(VM_STATE, struct.pack("=I4x256s", version, problem)))
        self.call(ATTRS)

    def ask(self, address):
        """Returns the MAC of the port that has 'address', or None."""
        gid = ipaddress.IPv6Address(
            address if ":" in address else "::ffff:" + address).packed
        self.notices = []
        self.send(packet(NEIGHBOUR, gid + bytes(8)))
        self.call(ATTRS)        # An answer would come before this reply.
        for kind, _, _, body, _ in self.notices:
            if kind == NEIGHBOUR:
                assert body[:16] == gid
                return body[16:22].hex(":")
        return None

    def stream_family(self, kind):
        """The address family of the stream in the next notice of 'kind'."""
        while True:
            notice = self.notice(timeout=60)
            if notice[0] == kind:
                self.stream = socket.socket(fileno=notice[4][0])
                return self.stream.family


def show(host, *args):
    return on(host, "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/show", *args)


def shown(port):
    return json.loads(show(port[:2], port, "--format=json"))[0]


def shown_vm(port):
    session, = shown(port)["sessions"]
    return session.get("vm")


def log(host):
    with open("logs/%s-ovs-pvrdmad.log" % host, encoding="utf-8") as f:
        return f.read()


def set_user(user):
    on("h1", "ovs-vsctl", "set", "Open_vSwitch", ".",
       'external_ids:pvrdma-vm-user="%s"' % user)


def settle():
    """Returns when the agent of h1 has seen what the database has now."""
    tag = shown("h1p2")["vlan"] + 1
    vsctl("set Port h1p2 tag=%d" % tag)
    wait_for("the agent", lambda: shown("h1p2")["vlan"] == tag)


def give_addresses():
    for port, n in ("h1p1", 1), ("h1p2", 2), ("h2p1", 3):
        vsctl("set Interface %s options:ip=10.9.0.%d,fd09::%d"
              % (port, n, n), host=port[:2])
        wait_for("addresses", lambda: "fd09::%d" % n in shown(port)["gids"])


def test_shown():
    set_user(on("h1", "id", "-u").strip())
    settle()

    # An endpoint that does not ask may not use the messages.
    for kind, size in (VM_STATE, 264), (NEIGHBOUR, 24):
        process = Device("h1p2", flags=0)
        assert shown_vm("h1p2") is None
        process.send(packet(kind, bytes(size)))
        assert process.is_closed()

    vm = Device("h1p1")
    assert "\n    vm\n" in show("h1", "h1p1")
    vm.report(20, b"set options:ip")
    assert shown_vm("h1p1") == {"device_version": 20, "relayed": False,
                                "problem": "set options:ip"}
    assert ("    vm, device version 20\n    problem: set options:ip\n"
            in show("h1", "h1p1"))
    vm.report(20, b"set options:ip")
    assert log("h1").count("reports: set options:ip") == 1

    vm.report(18, b"\n\x1b\xff" + b"x" * 253)           # No final null.
    assert shown_vm("h1p1")["problem"] == "???" + "x" * 252
    vm.report(18)
    assert shown_vm("h1p1") == {"device_version": 18, "relayed": False}

    vsctl("set Interface h1p1 options:ids=native")
    wait_for("the problem", lambda: "port_problem" in shown_vm("h1p1"))
    assert "    problem: native endpoints are reached" in show("h1", "h1p1")
    assert "h1p1: the VM reaches no native endpoints" in log("h1")


def test_neighbours():
    give_addresses()
    vm = Device("h1p1")
    wait_for("the other host", lambda: vm.ask("fd09::3"))
    for port in "h1p2", "h2p1":
        other = shown(port)
        assert len(other["gids"]) == 3
        for gid in other["gids"]:
            assert vm.ask(gid) == other["mac"], (port, gid)
    for address in shown("h1p1")["gids"] + ["10.9.0.9", "ff02::1", "::"]:
        assert vm.ask(address) is None, address

    for port, address in ("h1p2", "10.9.0.2"), ("h2p1", "10.9.0.3"):
        for hide, undo in (
                ("set Port %s tag=5", "clear Port %s tag"),
                ("set Port %s trunks=5", "clear Port %s trunks"),   # Down.
                ("set Interface %s other_config:pvrdma-allowed-peers=x",
                 "clear Interface %s other_config")):
            vsctl(hide % port, host=port[:2])
            wait_for(hide, lambda: vm.ask(address) is None)
            vsctl(undo % port, host=port[:2])
            wait_for(undo, lambda: vm.ask(address))
        vsctl("set Interface %s options:mac=%s" % (port, GUEST_MAC),
              host=port[:2])
        wait_for("the new MAC", lambda: vm.ask(address) == GUEST_MAC)
        vsctl("remove Interface %s options mac" % port, host=port[:2])


def test_trust():
    uid = int(on("h1", "id", "-u"))
    vsctl(f"set Open_vSwitch . external_ids:pvrdma-vm-user={uid}", host="h2")
    settle()

    def relayed():
        trace = on("h1", "ovs-appctl", "pvrdma/trace", "h1p1", "h2p1")
        return "verdict: tcp (relayed)" in trace

    def expect(family):
        assert vm.stream_family(STREAM) == family
        assert relayed() == (family == socket.AF_UNIX)
        assert shown_vm("h1p1")["relayed"] == (family == socket.AF_UNIX)

    # Neither the claim to be a VM nor root counts.
    vm = Device("h1p1")
    wait_for("the other host", relayed)
    Place.rundir = rundir("h2")
    peer = Endpoint("h2p1")
    qpn, peer_qpn = vm.lease()[1], peer.qp()[0]
    vm.wish(qpn, peer.gid(), peer_qpn)
    peer.wish(peer_qpn, vm.gid(), qpn)
    assert vm.stream_family(CHANNEL) == socket.AF_UNIX
    assert "    vm, tcp by a relay\n" in show("h1", "h1p1")

    set_user(uid)
    expect(socket.AF_INET)
    vsctl("set Interface h1p1 options:trust=none")
    expect(socket.AF_UNIX)
    vsctl("remove Interface h1p1 options trust")
    expect(socket.AF_INET)

    for other in "", "no-such-user", 2**32 + uid, "-1", "%dx" % uid:
        set_user(other)
        expect(socket.AF_UNIX)
        complaint = 'this host has no user "%s"' % other
        assert (complaint in show("h1")) == bool(other)
        assert (complaint in log("h1")) == bool(other)
        set_user(pwd.getpwuid(uid).pw_name)
        expect(socket.AF_INET)
    assert "pvrdma-vm-user" not in show("h1")


def may_open(uid, port="h1p1"):
    """May a process of 'uid' connect to the socket of 'port'?"""
    directory = "%s/pvrdma/%s" % (rundir("h1"), port)
    pid = os.fork()
    if not pid:
        os.chdir(directory)
        os.setgroups([])
        os.setgid(uid)
        os.setuid(uid)
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
            os._exit(s.connect_ex("sock"))
    error = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    assert error in (0, 13), os.strerror(error)         # EACCES.
    return not error


def test_socket_access():
    def admitted():
        settle()
        return [uid for uid in (60001, 60002, 60003) if may_open(uid)]

    assert admitted() == []
    set_user(60001)
    assert admitted() == [60001]
    restart("h1", "ovs-pvrdmad")
    wait_for("the ports", lambda: "h1p2" in on(
        "h1", "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/show", check=False))
    assert admitted() == [60001]
    set_user(60002)
    assert admitted() == [60002]

    vsctl("set Interface h1p1 options:socket-owner=60003")
    assert admitted() == [60003]
    assert may_open(60002, "h1p2")
    vsctl("remove Interface h1p1 options socket-owner")
    assert admitted() == [60002]
    vsctl("remove Open_vSwitch . external_ids pvrdma-vm-user")
    assert admitted() == []
    assert os.stat(rundir("h1") + "/pvrdma/h1p1/sock").st_mode & 0o777 == 0o660

    # A port that is added later.
    set_user(60001)
    vsctl("add-port dvs0 h1p9 -- set Interface h1p9 type=pvrdma")
    settle()
    assert may_open(60001, "h1p9")


# The companion is one end of a veth pair.  The kernel of h1 plays the guest on
# the other end, so that a real stack judges the answers.

def ip(command):
    return on("h1", "ip", *command.split())


def make_tap():
    ip("link add tap1 type veth peer name guest address " + GUEST_MAC)
    ip("address add 10.9.0.1/24 dev guest")
    ip("address add fd09::1/64 dev guest nodad")
    ip("link set tap1 arp off up")      # The host does not answer there.
    ip("link set guest up")


def resolve(address):
    """Returns the MAC that the guest finds for 'address', or None."""
    def entry():
        entries = json.loads(ip("-j neigh show dev guest to " + address))
        return entries[0] if entries else {"state": ["INCOMPLETE"]}

    ip("neigh flush dev guest nud all")
    ip("neigh replace %s dev guest use" % address)
    wait_for(address, lambda: "INCOMPLETE" not in entry()["state"])
    return entry().get("lladdr")


# Runs on h1.  Sends ARP requests as the guest and prints the replies to them.
ARP_SCRIPT = """
import socket, sys
guest, bridge = (socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
                 for _ in range(2))
guest.bind(("guest", 0x0806))
bridge.bind(("tap1", 0))
guest.settimeout(0.5)

def arp(operation, mac, sender, target, tag=b""):
    mac = bytes([2, 0, 0, 0, 0, mac])
    return (b"\\xff" * 6 + mac + tag + bytes.fromhex("0806 0001 0800 0604 00")
            + bytes([operation]) + mac + bytes([10, 9, 0, sender]) + bytes(6)
            + bytes([10, 9, 0, target]))

for _ in range(int(sys.argv[1])):
    guest.send(arp(1, 1, 1, 99))
for sender in map(int, sys.argv[2:]):
    guest.send(arp(1, 1, sender, 99))           # It takes no room.
    guest.send(arp(1, 1, sender, 3))
guest.send(arp(1, 1, 51, 2))
bridge.send(arp(2, 77, 2, 51))                  # The owner answers.
bridge.send(arp(1, 1, 52, 3))                   # Not the guest's question.
guest.send(arp(1, 1, 53, 3, b"\\x81\\0\\0\\5"))    # On another VLAN.
guest.send(arp(1, 1, 54, 1))                    # The port's own address.
for _ in range(100):    # Answers come in order, so this one is the last.
    guest.send(arp(1, 1, 55, 3))
    try:
        while True:
            frame = guest.recv(99)
            if frame[21] == 2:
                print(frame[41], frame[22:28].hex(":"))
                if frame[41] == 55:
                    sys.exit()
    except socket.timeout:
        pass
"""


def packet_sockets():
    return len(on("h1", "cat", "/proc/net/packet").splitlines()) - 1


def test_companion():
    def problem():
        return shown_vm("h1p1").get("companion_problem", "")

    give_addresses()
    vsctl("add-port dvs0 tap1 -- set Interface tap1 external_ids:"
          "attached-mac=%s -- set Interface h1p1 options:companion=tap1"
          % GUEST_MAC)
    wait_for("the tap's MAC", lambda: shown("h1p1")["mac"] == GUEST_MAC)
    assert shown("h1p1")["gids"][0] == "fe80::5054:ff:fe00:1"

    vm = Device("h1p1")
    wait_for("the other host", lambda: vm.ask("fd09::3"))
    assert "no such network device" in problem()
    assert "companion tap1 are not answered" in log("h1")
    near, far = shown("h1p2"), shown("h2p1")
    for _ in range(2):          # QEMU makes a new tap at each start.
        make_tap()
        wait_for("the socket", lambda: not problem())
        for other in near, far:
            for gid in other["gids"]:
                assert resolve(gid.replace("::ffff:", "")) == other["mac"], gid
        ip("link del tap1")
        wait_for("the tap's end", problem)

    make_tap()
    wait_for("the socket", lambda: not problem())
    replies = on("h1", sys.executable, "-c", ARP_SCRIPT, "0").splitlines()
    assert replies == ["51 02:00:00:00:00:4d", "55 " + far["mac"]], replies
    replies = on("h1", sys.executable, "-c", ARP_SCRIPT, "50000")
    assert "55 " + far["mac"] in replies, replies

    # Equal questions get one answer, and 128 can wait.  A slow agent may
    # answer some before it has read all.
    for senders, n in ([60] * 9, 1), (range(60, 200), 128):
        wait_for("the answers", lambda: on(
            "h1", sys.executable, "-c", ARP_SCRIPT, "0",
            *map(str, senders)).count(far["mac"]) == n + 1)

    # Only a VM's companion is watched.
    assert packet_sockets() == 1
    process = Device("h1p1", flags=0)
    vm.close()
    wait_for("the socket's end", lambda: not packet_sockets())
    process.close()

    kill("h1", "ovs-pvrdmad")
    subprocess.Popen(
        ["on", "h1", "setpriv", "--bounding-set=-net_raw",
         "--inh-caps=-net_raw", rundir("h1") + "/ovs-pvrdmad.start"],
        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL)
    wait_for("the new agent", lambda: "h1p1" in on(
        "h1", "ovs-appctl", "-t", "ovs-pvrdmad", "pvrdma/show", check=False))
    vm = Device("h1p1")
    assert "lacks CAP_NET_RAW" in problem()
    assert "    problem: ARP and neighbour discovery" in show("h1", "h1p1")
    assert "lacks CAP_NET_RAW" in log("h1")


if __name__ == "__main__":
    run_tests(globals(), sys.argv[1:])
