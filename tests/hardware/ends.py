# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The two ends of a case: verbs programs, on a port or on the plain device.

An end has an 'address', 'has_atomics', and three methods: start() a program as
the server or as a server's client, finish() it, and stop() it.
"""
import os
import re
import signal
import subprocess
import tempfile

from commands import scaled
from machines import Failure, rping, wait_for

SECONDS = scaled(60)
PORT = 18750                    # Of TCP or rdma_cm, where servers listen.

# The command, and what each end prints when all is well.  With -c and -V a
# program compares what it receives; native-peer always does.
PINGPONG = 'ibv_%s_pingpong -d {device} -g {gid} -p {port} -n 50 -c -s %d'
PROGRAMS = {
    'data': ('{build}/tests/native-peer -d {device} -g {gid} -p {port}',
             'data: ok'),
    'data-no-atomics': (
        '{build}/tests/native-peer -A -d {device} -g {gid} -p {port}',
        'data: ok'),
    'rc': (PINGPONG % ('rc', 16384), ' iters in '),
    'uc': (PINGPONG % ('uc', 16384), ' iters in '),
    'srq': (PINGPONG % ('srq', 16384) + ' -q 2', ' iters in '),
    'ud': (PINGPONG % ('ud', 512), ' iters in '),
    'rc-64': (PINGPONG % ('rc', 64) + ' -n 1000', ' iters in '),
    'rc-65536': (PINGPONG % ('rc', 65536) + ' -n 200', ' iters in '),
    'rping': ('rping -p {port} -C 10 -S 4096 -V -v', 'rdma-ping-9:'),
}
COMPLAINTS = 'invalid data|data mismatch'


def listens_by_tcp():
    return bool(subprocess.run(
        ['ss', '-Hltn', 'sport = :%d' % PORT], capture_output=True,
        check=False).stdout)


class Plain:
    """Programs on the device, without any part of this project between."""

    def __init__(self, build, device):
        self.build = build
        self.address = device.address
        self.has_atomics = device.has_atomics
        self.device = device.name
        self.gid = device.gids[device.address]
        self.prefix = []
        self.program = self.process = self.output = None

    def listens_by_cm(self):
        return bool(re.search(r'LISTEN.*:%d\b' % PORT, subprocess.run(
            ['rdma', 'resource', 'show', 'cm_id'], capture_output=True,
            text=True, check=False).stdout))

    def start(self, program, server=None):
        """Without the address of a 'server', is one, and returns when it
        listens."""
        words = [word.format(build=self.build, device=self.device,
                             gid=self.gid, port=PORT)
                 for word in PROGRAMS[program][0].split()]
        if program == 'rping':
            words += ['-c' if server else '-s', '-a', server or self.address]
        elif server:
            words.append(server)
        self.program = program
        self.output = tempfile.TemporaryFile('w+', errors='replace')
        self.process = subprocess.Popen(
            self.prefix + words, stdin=subprocess.DEVNULL, stdout=self.output,
            stderr=subprocess.STDOUT, start_new_session=True)
        if server:
            return
        listens = self.listens_by_cm if program == 'rping' else listens_by_tcp
        wait_for('listening server',
                 lambda: self.process.poll() is not None or listens())
        if self.process.returncode is not None:
            self.finish()

    def finish(self):
        try:
            status = 'status %d' % self.process.wait(SECONDS)
        except subprocess.TimeoutExpired:
            status = 'not ended after %d s' % SECONDS
        self.output.seek(0)
        text = self.output.read()
        if self.process.returncode is None \
                or not rping.succeeded(self.process.returncode, text) \
                or PROGRAMS[self.program][1] not in text \
                or re.search(COMPLAINTS, text):
            raise Failure('%s: %s\n%s' % (
                ' '.join(self.process.args), status,
                '\n'.join(line[:120] for line in text.splitlines()[-12:])))
        return text

    def stop(self):
        if self.process:
            if self.process.poll() is None:
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.output.close()
            self.process = None


class OnPort(Plain):
    """Programs on a port of the sandbox, with the GID of its address."""

    def __init__(self, sandbox, device, port, address):
        super().__init__(sandbox.build, device)
        self.sandbox = sandbox
        self.host, self.port = port[:2], port
        self.address = address
        self.device, self.gid = 'pvrdma0', 1
        self.prefix = sandbox.on(self.host, 'pvrdma-run', '--port', port, '--')

    def listens_by_cm(self):
        return ' listens ' in self.sandbox.appctl(self.host, 'pvrdma/show',
                                                  self.port)


def run_pair(program, server, client, meet_at=None):
    """Runs 'program' on both ends.  'meet_at' is where the client finds the
    server, if not at its address.  Returns what the client prints."""
    try:
        server.start(program)
        client.start(program, meet_at or server.address)
        text = client.finish()
        server.finish()
        return text
    finally:
        client.stop()
        server.stop()
