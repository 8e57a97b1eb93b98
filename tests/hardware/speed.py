# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Figures of both kinds of path hca, beside path tcp."""
import re
import subprocess

from commands import scaled
from ends import run_pair
from machines import Failure

# What is set on a port, and what the agent then notes.  A rate limit keeps a
# program's QPs from being offloaded, and this one is never reached.
WAYS = (('offload', 'ingress_policing_rate=0', ': hca, channel|to hca'),
        ('transport', 'options:max-rate=1000G', r'to hca \(transport\)'),
        ('tcp', 'other_config:pvrdma-path=tcp', ': tcp'))


def programs(bed):
    """Returns the round trips of ibv_rc_pingpong."""
    server, client = bed.proved_ports()
    sandbox, lines = bed.sandbox, []
    try:
        for way, setting, event in WAYS:
            sandbox.vsctl('h1', 'set Interface h1p1 ' + setting)
            sandbox.run('h1', 'pvrdma-ctl', 'sync')
            for program in 'rc-64', 'rc-65536':
                before = set(sandbox.history())
                text = run_pair(program, server, client, '127.0.0.1')
                events = '\n'.join(set(sandbox.history()) - before)
                if not re.search(event, events):
                    raise Failure(f'the data did not go by {way}:\n{events}')
                us = re.search(r'(\S+) usec/iter', text)[1]
                lines.append(f'{way:<10}{program[3:]:>6} B {us:>10} us')
    finally:
        sandbox.vsctl('h1', 'clear Interface h1p1 other_config -- remove '
                      'Interface h1p1 options max-rate')
    return '\n'.join(lines)


def vms(bed):
    """Returns the table of pvrdma-bench, which takes minutes if the host is
    emulated."""
    result = subprocess.run(
        [bed.options.build + '/utilities/pvrdma-bench', '--device',
         '--rounds=1', f'--tests=hca={bed.device.name},read-4k-1x32,'
         'read-128k-1x8'], stdin=subprocess.DEVNULL, capture_output=True,
        text=True, timeout=scaled(600), check=False)
    if result.returncode:
        raise Failure(result.stdout + result.stderr)
    return result.stdout
