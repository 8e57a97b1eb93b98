# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Drives tests/programs/verbs-peer.c, an unprivileged user of a port."""
import os
import select
import subprocess
import time

from commands import scaled

SUCCESS, RETRY_EXC = 0, 12              # enum ibv_wc_status
DEPTH = 64
KINDS = 4                       # Of requests in a mix.


def parse(line):
    """Returns the words of an answer by name; it must be a good one."""
    words = line.split()
    assert words[0] == "ok", line
    return {name: int(value) if value.isdigit() else value
            for name, value in (word.split("=", 1) for word in words[1:])}


class Peer:
    """A process on a port; 'command' runs it there if not pvrdma-run."""

    def __init__(self, port, command=None):
        command = command or ["pvrdma-run", "--port", port, "--"]
        self.port = port
        self.log = open("peer-%s.err" % port, "ab")
        self.run(command + [os.environ["PVRDMA_PEER"]])

    def run(self, command):
        """Starts it."""
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=self.log)
        self.pid = self.process.pid
        self.buffer = b""
        try:
            self.answer()
        except Exception:
            self.kill()
            raise

    def start(self, *words):
        """Sends a command; answer() gets what it comes to."""
        self.process.stdin.write(" ".join(map(str, words)).encode() + b"\n")
        self.process.stdin.flush()

    def answer(self, timeout=60):
        deadline = time.monotonic() + scaled(timeout)
        while b"\n" not in self.buffer:
            left = deadline - time.monotonic()
            assert left > 0, "no answer"
            if select.select([self.process.stdout], [], [], left)[0]:
                data = os.read(self.process.stdout.fileno(), 4096)
                assert data, "it ended with status %s" % self.process.wait()
                self.buffer += data
        line, self.buffer = self.buffer.split(b"\n", 1)
        return parse(line.decode())

    def __call__(self, *words, timeout=60):
        self.start(*words)
        return self.answer(timeout)

    def kill(self):
        self.process.kill()
        self.process.wait()
        for f in self.process.stdin, self.process.stdout, self.log:
            try:
                f.close()
            except OSError:
                pass


class Receiver:
    """What 'b' receives until it is told that nothing more is to come: it may
    take a busy machine longer than the sender was to send."""

    def __init__(self, b, qb, size, seconds):
        self.b = b
        b.start("wait", qb, 10 ** 9, size, (seconds + scaled(100)) * 1000)

    def end(self, n_sent=0):
        """It ends sooner if it knows 'n_sent', and has just so many."""
        self.b.start("enough", n_sent)
        return self.b.answer(90)


class Stream:
    """Traffic from a to b, for some seconds or until it fails."""

    def __init__(self, a, qa, b, qb, size=4096, seconds=60):
        self.a, self.b = a, b
        self.receiver = Receiver(b, qb, size, seconds)
        a.start("send", qa, 0, size, seconds * 1000)

    def end(self):
        sent = self.a.answer()
        return sent, self.receiver.end(0 if sent["status"] else sent["done"])

    def end_exact(self):
        """Nothing was lost, doubled or damaged."""
        sent, got = self.end()
        assert sent["status"] == got["status"] == SUCCESS, (sent, got)
        assert sent["done"] == got["done"] > 0 and not got["bad"], (sent, got)


class Mix:
    """What tests/programs/mix.h has, from a to b, for some seconds or until
    it fails.  'before' is called when b has registered its memory."""

    def __init__(self, a, qa, b, qb, size=4096, seconds=6, before=None):
        self.a, self.b, self.qb, self.size = a, b, qb, size
        self.a_end = None               # Taken already?
        target = b("target", qb)
        self.rkey = target["rkey"]
        self.counter = b("verify", qb, 0, size)["counter"]
        self.receiver = Receiver(b, qb, size, seconds)
        if before:
            before()
        a.start("mix", qa, size, seconds * 1000, target["addr"],
                target["rkey"])

    def stop(self):
        """No more of it, as soon as what is under way has ended."""
        self.a.start("enough")
        self.a_end = self.a.answer()

    def end(self, timeout=60):
        """Returns what was sent, received, and what the memory holds."""
        sent = self.a_end or self.a.answer(timeout)
        got = self.receiver.end(0 if sent["status"] else sent["sends"])
        return sent, got, self.b("verify", self.qb, sent["writes"], self.size)

    def end_exact(self):
        """Nothing was lost, doubled or damaged."""
        sent, got, held = self.end()
        print(sent, got, held)
        assert sent["status"] == got["status"] == SUCCESS, (sent, got)
        assert sent["sends"] == got["done"] > 0 and not got["bad"], (sent, got)
        assert sent["writes"] > 0 and not held["bad"], (sent, held)
        assert not sent["wrong"], sent
        assert held["counter"] - self.counter == sent["adds"] > 0, (sent, held)
        return sent

    def end_failed(self):
        """It failed past the retry budget.  What was acknowledged was done;
        all that was done, in order and once."""
        sent = self.a_end or self.a.answer(90)
        got = self.receiver.end()
        added = self.b("verify", self.qb, 0, self.size)["counter"] \
            - self.counter
        check_prefix(self.b, self.qb, self.size, sent, got["done"], added)
        assert not sent["wrong"] and not got["bad"], (sent, got)
        return sent


def check_prefix(b, qb, size, sent, received, added):
    """What 'b' executed of a mix that failed is all that came before some
    request, and nothing else: of each kind as many, or one SEND more than
    fetch-adds, and perhaps the WRITE behind it."""
    held = b("verify", qb, added, size, received - added)
    print(sent, received, added, held)
    assert sent["status"] == RETRY_EXC, sent
    assert added <= received <= added + 1, (received, added)
    assert 0 < sent["sends"] <= received, (sent, received)
    assert 0 < sent["adds"] <= added <= sent["posted"] // KINDS, (sent, added)
    assert not held["bad"], held


def join(a, qa, b, qb, size=4096):
    """Connects two QPs, as "qp" answers; both can receive."""
    for me, mine, its in (a, qa, qb), (b, qb, qa):
        me("connect", mine["qp"], its["qpn"], its["gid"])
        me("recv", mine["qp"], DEPTH, size)


def connect(a, b, size=4096):
    """Connects a new QP of each.  Returns their numbers."""
    qa, qb = a("qp"), b("qp")
    join(a, qa, b, qb, size)
    return qa["qp"], qb["qp"]


def talk_alike(pairs, alike=True, seconds=2):
    """The second processes of the 'pairs' are on different ports, and each is
    the first there: their QPs' numbers and their keys are the same, or not
    'alike' where they are a device's.  All pairs talk at once, exact."""
    qps = [b("qp") for _, b in pairs]
    numbers = {qb["qpn"] for qb in qps}
    assert len(numbers) == (1 if alike else len(pairs)), qps
    mixes = []
    for (a, b), qb in zip(pairs, qps):
        qa = a("qp")
        join(a, qa, b, qb)
        mixes.append(Mix(a, qa["qp"], b, qb["qp"], seconds=seconds))
    keys = {mix.rkey for mix in mixes}
    assert len(keys) == (1 if alike else len(pairs)), keys
    for mix in mixes:
        mix.end_exact()


def talk(a, qa, b, qb, n=200, size=4096, seconds=30):
    """n messages from a to b, and as many back; checks every byte."""
    for src, qs, dst, qd in (a, qa, b, qb), (b, qb, a, qa):
        dst.start("wait", qd, n, size, scaled(seconds) * 1000)
        sent = src("send", qs, n, size, scaled(seconds) * 1000)
        got = dst.answer()
        assert sent["done"] == n and sent["status"] == SUCCESS, sent
        assert got == {"done": n, "bad": 0, "status": SUCCESS}, got
