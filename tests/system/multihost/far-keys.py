#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Agents that show each other certificates, and those who have none.

usage: far-keys.py TEST...

As far-impostor.py, in a sandbox with keys, and as the host h2.
"""
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, scaled, wait_for  # noqa: E402
from far import (  # noqa: E402
    exact_meanwhile, kill, pair, path_of, restart, talk)
from impostor import (  # noqa: E402
    CONTROL, H1, QPN, REFUSED, Agent, crowd_in, run_inside)

PKI = os.path.join(os.environ["PVRDMA_SANDBOX"], "pki")


# --- In the namespace of h2 ---

def client_hello():
    """What a TLS client says first."""
    said = ssl.MemoryBIO()
    tls = ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), said,
                                                server_hostname="h1")
    try:
        tls.do_handshake()
    except ssl.SSLWantReadError:
        pass
    return said.read()


def inside_strangers():
    """Who has no certificate of the cluster's, one from elsewhere, or no TLS
    at all, is not heard."""
    print("ready", flush=True)
    foreign = os.path.join(PKI, "foreign")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes",
                    "-subj", "/CN=h2", "-keyout", foreign + "-privkey.pem",
                    "-out", foreign + "-cert.pem"], check=True,
                   stderr=subprocess.DEVNULL)
    # With TLS 1.3 the client learns of the refusal only when it reads.
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        try:
            heard = Agent("h2", foreign, version).hear()
        except (ssl.SSLError, ConnectionError) as error:
            print(error, file=sys.stderr)
        else:
            assert not heard, ("a foreign certificate was accepted", version)
    crowd_in(CONTROL, client_hello(), 1000)
    assert Agent().hear_until_end()
    with socket.create_connection((H1, CONTROL), scaled(20)) as s:
        s.sendall(client_hello()[:20])  # Silent from here on...
        assert Agent("h2", os.path.join(PKI, "h2")).hear()
        assert s.recv(16) == b""        # ...and cut off after a while.


def gid_of(port):
    return ctl("--bare", "--columns=gid", "find", "Port_Gid",
               "port=" + port).split()[0]


def inside_itself():
    """As itself a host is heard, but not for ports that are another's."""
    agent = Agent("h2", os.path.join(PKI, "h2"))
    for port in "h2p1", "h1p2":
        agent.say("wish", switch="dvs0", port=port, session="05" * 16, qpn=QPN,
                  gid=gid_of(port), peer_qpn=1, peer_gid=gid_of("h1p1"),
                  qp_type=2)
        answer = agent.hear_of("answer")[1]
        assert answer["port"] == port and answer["qpn"] == QPN, answer
        assert (answer["answer"] == REFUSED) == (port == "h1p2"), answer
    print("ready", flush=True)


def inside_renewed():
    """h1 shows its new certificate, whether its key is new or not, and however
    long the files take to come."""
    cert = os.path.join(PKI, "h1-cert.pem")
    apart = os.path.join(PKI, "apart")
    seen = set()

    def shown():
        agent = Agent("h2", os.path.join(PKI, "h2"))
        return agent.socket.getpeercert(True)

    def is_shown():
        with open(cert, encoding="ascii") as f:
            text = f.read()
        own = ssl.PEM_cert_to_DER_cert(text[text.index("-----BEGIN"):])
        wait_for("the certificate of h1", lambda: shown() == own)
        assert own not in seen
        seen.add(own)

    def make(*words, where=PKI):
        subprocess.run(["ovs-pki", "--dir=" + PKI, "--log=pki.log", "--force",
                        "--batch", "--unique", *words], cwd=where, check=True,
                       stdout=subprocess.DEVNULL)

    is_shown()
    make("sign", "h1", "switch")
    is_shown()
    make("req", "h1")                   # A new key.
    assert shown() in seen
    make("sign", "h1", "switch")
    is_shown()
    os.mkdir(apart)
    make("req", "h1", where=apart)
    make("sign", "h1", "switch", where=apart)
    shutil.copy(os.path.join(apart, "h1-cert.pem"), PKI)
    assert shown() in seen              # Its key is still to come.
    assert shown() in seen
    shutil.copy(os.path.join(apart, "h1-privkey.pem"), PKI)
    is_shown()
    print("ready", flush=True)


def inside_names():
    keys = os.path.join(PKI, "h2")
    for name in "h3", "h1":             # One that is free; h1's own.
        agent = Agent(name, keys)
        assert agent.hear_until_end(), name
    try:                                # By an old protocol nobody is.
        Agent("h2", keys, ssl.TLSVersion.TLSv1_1)
        raise AssertionError("TLS 1.1 was accepted")
    except OSError as error:
        print(error, file=sys.stderr)
    print("ready", flush=True)


# --- Outside ---

def test_strangers():
    """Nobody gets past the handshake without keys, nor disturbs."""
    with exact_meanwhile(seconds=150):
        run_inside("strangers", seconds=140)


def test_names():
    """A host that says another's name than its certificate."""
    run_inside("itself")
    with exact_meanwhile():
        run_inside("names")
    with open("logs/h1-ovs-pvrdmad.log", encoding="utf-8") as f:
        log = f.read()
    assert re.search("says that it is host h3, but its certificate is for "
                     "h2: refused", log)
    assert re.search("says that it is host h1, but that is this host's name: "
                     "refused", log)


def test_renewed():
    """Keys that are renewed in place."""
    run_inside("renewed")
    restart("h2", "ovs-pvrdmad")        # It connects anew.
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)


def test_given():
    """Keys that agents have from their command lines."""
    def end(host, daemon):
        kill(host, daemon)
        on(host, "ovs-vsctl", "--no-wait", "del-ssl")

    for host in "h1", "h2":
        restart(host, "ovs-pvrdmad", end, "--private-key={0}/{1}-privkey.pem "
                "--certificate={0}/{1}-cert.pem "
                "--ca-cert={0}/switchca/cacert.pem".format(PKI, host))
    a, b, qa, qb = pair()
    talk(a, qa, b, qb)
    shown = path_of("h1")
    assert "host h2 reached" in shown and "unauth" not in shown, shown
    with exact_meanwhile():
        run_inside("names")


if __name__ == "__main__":
    if sys.argv[1] == "--inside":
        run_tests(globals(), sys.argv[2:3], "inside_")
    else:
        run_tests(globals(), sys.argv[1:])
