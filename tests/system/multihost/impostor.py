# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""For far-impostor.py: host h0, with the port h0p1, in the namespace of h2."""
import json
import os
import random
import socket
import ssl
import subprocess
import sys
import time

from commands import TIMEOUT, on, scaled, wait_for
from far import peer, pid_of

ADDRESS, H1 = "10.1.0.50", "10.1.0.1"
DATA, CONTROL = 7471, 7472
GID = "fe80::50"
QPN = 77
REFUSED = 3                             # PORT_ANSWER_REFUSED
IMPATIENCE_S = 0.1                      # The kernel tries again after 1 s.


class Agent:
    """A control connection to the agent of h1."""

    def __init__(self, name="h0", keys=None, newest=None, raw=None):
        raw = raw or socket.create_connection((H1, CONTROL), scaled(20))
        if keys:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.load_cert_chain(keys + "-cert.pem",
                                    keys + "-privkey.pem")
            context.load_verify_locations(os.path.join(
                os.path.dirname(keys), "switchca", "cacert.pem"))
            if newest:
                context.set_ciphers("ALL:@SECLEVEL=0")
                context.minimum_version = ssl.TLSVersion.TLSv1
                context.maximum_version = newest
            raw = context.wrap_socket(raw)
            assert raw.version() in ("TLSv1.2", "TLSv1.3"), raw.version()
        self.socket = raw
        self.text = ""
        self.batch = []         # Methods and their objects, in turn.
        self.say("hello", version=2, level=1, host=name)

    def say(self, method, **params):
        self.socket.sendall(json.dumps(
            {"method": method, "params": [params], "id": None}).encode())

    def hear(self, timeout=scaled(20)):
        """The next notification, or None at the connection's end."""
        deadline = time.monotonic() + timeout
        while not self.batch:
            try:
                message, end = json.JSONDecoder().raw_decode(self.text)
            except ValueError:
                self.socket.settimeout(max(0.01,
                                           deadline - time.monotonic()))
                try:
                    more = self.socket.recv(65536)
                except ConnectionError:
                    return None
                if not more:
                    return None
                self.text += more.decode()
                continue
            self.text = self.text[end:].lstrip()
            if message.get("method") == "echo":
                self.socket.sendall(json.dumps(
                    {"id": message["id"], "result": message["params"],
                     "error": None}).encode())
            elif message.get("method") == "batch":
                self.batch = message["params"]
            elif message.get("method"):
                return message["method"], message["params"][0]
        return self.batch.pop(0), self.batch.pop(0)

    def hear_of(self, *methods, timeout=scaled(20)):
        """The next one of these methods."""
        deadline = time.monotonic() + timeout
        while True:
            heard = self.hear(deadline - time.monotonic())
            assert heard, "the connection was closed"
            if heard[0] in methods:
                return heard

    def hear_until_end(self):
        """Is the connection closed soon, and nothing said but hello?"""
        while True:
            heard = self.hear()
            if not heard:
                return True
            assert heard[0] == "hello", heard


def inside(name):
    return subprocess.Popen(
        ["on", "h2", sys.executable, os.path.abspath(sys.argv[0]),
         "--inside", name], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        text=True)


def become_h0():
    """A host with a port, for the database and for the network."""
    on("h2", "ip", "address", "add", ADDRESS + "/24", "dev", "eth0")
    subprocess.run(
        ["pvrdma-ctl", TIMEOUT, "--", "create", "Host", "name=h0",
         'encap_ip="%s"' % ADDRESS, "encap_port=%d" % DATA, "--", "create",
         "Port", "switch=dvs0", "name=h0p1", "namespace=50", "--", "create",
         "Port_Binding", "switch=dvs0", "port=h0p1", "host=h0", "up=true",
         "hw_version=18", "ids=namespace", "claimed_at=1", "--", "create",
         "Port_Gid", "switch=dvs0", "port=h0p1", "host=h0",
         'gid="%s"' % GID, "type=rocev2", "claimed_at=1"],
        check=True, stdout=subprocess.DEVNULL)
    wait_for("h0p1", lambda: "belongs to h0p1" in on(
        "h1", "ovs-appctl", "pvrdma/trace", "h1p1", GID, check=False))


def run_inside(name, before_end=lambda child: None, seconds=60):
    child = inside(name)
    assert child.stdout.readline() == "ready\n"
    before_end(child)
    assert child.wait(scaled(seconds)) == 0


def want_h0p1():
    p = peer("h1p1")
    q = p("qp")
    p("connect", q["qp"], QPN, GID)
    return p


def crowd_in(port, hello, total):
    """So many come to 'port' at once that most are not let wait: with garbage,
    a hello, half of one, or nothing.  All come, unless a sanitizer makes the
    agent slow to turn them away."""
    with open("/proc/%d/exe" % pid_of("h1", "ovs-pvrdmad"), "rb") as f:
        patient = b"__asan_init" not in f.read()
    garbage = random.Random(1)
    crowd = []
    end = time.monotonic() + 45
    came = 0
    while came < total and (patient or time.monotonic() < end):
        try:
            crowd.append(socket.create_connection((H1, port), IMPATIENCE_S))
            crowd[-1].sendall((garbage.randbytes(64), hello, hello[:20],
                               b"")[came % 4])
        except TimeoutError:
            continue                    # It did not get in: another one.
        except OSError:
            pass                        # Turned away already.
        came += 1
        if len(crowd) > 20:
            crowd.pop(0).close()
    assert came > 500, came
    for s in crowd:
        s.close()
