# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs many commands on the sandbox's hosts, with few processes."""
import collections
import contextlib
import json
import os
import re
import resource
import socket
import subprocess
from pathlib import Path

import far
from commands import TIMEOUT, scaled, vsctl
from network import Command, format_command

CALLS_AT_ONCE = 100             # Their requests fit into a socket's buffer.


def list_pairs():
    sandbox = os.environ.get('PVRDMA_SANDBOX')
    n = len(list(Path(sandbox).glob('h*/env'))) if sandbox else 0
    return [(f'h{i}', f'h{i + 1}') for i in range(1, n, 2)]


def prepare(hosts, switch):
    """Restarts each ovs-vswitchd with real tunnels, as the program 'switch' if
    that is given.  Its datapath caches no flow, so that no packet meets those
    of an earlier network.  The bridge keeps the datapath open."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    for host in hosts:
        script = Path(far.rundir(host), 'ovs-vswitchd.start')
        text = script.read_text().replace('dummy=override', 'dummy=system')
        if switch:
            text = re.sub(r"'[^']*/ovs-vswitchd'", f"'{switch}'", text)
        script.write_text(text)
        far.restart(host, 'ovs-vswitchd', far.stop)
        vsctl('set Open_vSwitch . other_config:flow-limit=0 -- --may-exist '
              'add-br idle -- set Bridge idle datapath_type=dummy', host=host)


def read_replies(connection, n):
    decoder, text = json.JSONDecoder(), ''
    while n:
        data = connection.recv(1 << 20)
        if not data:
            raise ConnectionResetError('it has closed the connection')
        text += data.decode()
        with contextlib.suppress(json.JSONDecodeError):
            while text:
                reply, end = decoder.raw_decode(text)
                text, n = text[end:], n - 1
                yield reply


def connect(host, daemon):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(f'{far.rundir(host)}/{daemon}.'
                       f'{far.pid_of(host, daemon)}.ctl')
    return connection


def request(connection, calls):
    connection.sendall(''.join(
        json.dumps({'id': 0, 'method': words[0], 'params': words[1:]})
        for words in calls).encode())


def call(host, daemon, calls):
    """Does what ovs-appctl does for each list of words in 'calls'.  Returns
    the results."""
    replies = []
    try:
        with connect(host, daemon) as connection:
            connection.settimeout(scaled(20))
            for i in range(0, len(calls), CALLS_AT_ONCE):
                part = calls[i:i + CALLS_AT_ONCE]
                request(connection, part)
                replies += read_replies(connection, len(part))
    except OSError as error:
        if isinstance(error, TimeoutError):
            far.kill(host, daemon)      # It may be taking all memory.
        raise AssertionError(f'{daemon} of {host} does not answer '
                             f'{calls[0][0]}: {error}') from None
    for words, reply in zip(calls, replies):
        assert not reply.get('error'), (host, words, reply)
    return [reply['result'] for reply in replies]


class Question:
    """A call of an agent whose answer may take seconds, and does not matter.
    """

    def __init__(self, host, *words):
        self.connection = connect(host, 'ovs-pvrdmad')
        request(self.connection, [words])

    def is_over(self):
        if self.connection:
            with contextlib.suppress(BlockingIOError):
                self.connection.recv(1 << 20, socket.MSG_DONTWAIT)
                self.connection.close()
                self.connection = None
        return not self.connection


def run_together(commands):
    """A turn of the switch's main loop takes time for each bridge, so the
    programs get their input at once, and share the turns."""
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(subprocess.Popen(
            [f'ovs-{one.tool}', TIMEOUT, *one.words], text=True,
            stdin=subprocess.PIPE, stderr=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            env={**os.environ, 'OVS_RUNDIR': far.rundir(one.host)}))
            for one in commands]
        for process, command in zip(processes, commands):
            process.stdin.write('\n'.join(command.lines))
            process.stdin.close()
        for process, command in zip(processes, commands):
            errors = process.stderr.read()
            assert not process.wait(), (errors, format_command(command)[:2000])


def join_vsctl(host, commands):
    """ovs-vsctl lists all ports anew at each add-port that follows a set."""
    ordered = sorted(commands,
                     key=lambda one: not one.words[0].startswith('add-'))
    return Command(host, 'vsctl',
                   [word for one in ordered for word in ('--', *one.words)])


def run(commands):
    """Runs those of ovs-vsctl first, as one transaction for each host, then
    those of ovs-appctl, and then those of ovs-ofctl: the ones with input last,
    and otherwise in any order."""
    by_tool = collections.defaultdict(lambda: collections.defaultdict(list))
    for command in commands:
        by_tool[command.tool][command.host].append(command)
    run_together([join_vsctl(*one) for one in by_tool['vsctl'].items()])
    for host, batch in by_tool['appctl'].items():
        call(host, 'ovs-vswitchd', [one.words for one in batch])
    for has_input in False, True:
        for batch in by_tool['ofctl'].values():
            run_together([one for one in batch
                          if bool(one.lines) == has_input])
