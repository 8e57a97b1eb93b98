# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs a command on another host, by ssh(1).

A host that is silent fails after a time.  What the login prints before the
command, such as a banner or the greeting of a shell's profile, is dropped."""
import os
import shlex
import subprocess
from typing import Sequence

from . import Unavailable

FAILURE = 255                   # The exit status of ssh's own errors.
OPTIONS = ('-oConnectTimeout=15', '-oServerAliveInterval=10',
           '-oServerAliveCountMax=3')
START = 'ovs-pvrdma-output-follows'


def localize(destination: str) -> str:
    """Returns '' for a name of this machine."""
    own = os.uname().nodename
    here = own, own.partition('.')[0], 'localhost'
    return '' if destination in here else destination


def run(host: str, command: Sequence[str],
        text_in: str = '') -> subprocess.CompletedProcess[str]:
    """Raises Unavailable, with a remedy, if the login or the link fails."""
    line = shlex.join(['sh', '-c', f'echo {START}; echo {START} >&2; '
                       'exec "$@"', 'sh', *command])
    try:
        done = subprocess.run(['ssh', *OPTIONS, '--', host, line],
                              input=text_in, capture_output=True, check=False,
                              encoding='utf-8', errors='surrogateescape')
    except FileNotFoundError:
        raise Unavailable('ssh is missing: install the package '
                          'openssh-client') from None
    greeting, has_started, done.stdout = done.stdout.partition(START + '\n')
    done.stderr = done.stderr.split(START + '\n', 1)[-1]
    if done.returncode == FAILURE or not has_started:
        cause = (done.stderr.strip() or greeting.strip()
                 or f'exit status {done.returncode}')
        raise Unavailable(
            f'{cause.rstrip(".")}.  The command needs SSH to {host}: check '
            f'that the host is up, and give "{shlex.join(["ssh", host])}" '
            'once, to accept its key and to try the login')
    return done
