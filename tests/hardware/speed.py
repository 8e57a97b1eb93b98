# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Figures of both kinds of path hca, beside path tcp, and of both kinds of a
kernel's doorbells."""
import os
import re
import subprocess

from commands import scaled
from ends import run_pair
from machines import Failure
from runner import Skip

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


def run_bench(bed, *words):
    """Returns the table of pvrdma-bench, which takes minutes if the host is
    emulated."""
    result = subprocess.run(
        [bed.options.build + '/utilities/pvrdma-bench', *words],
        stdin=subprocess.DEVNULL, capture_output=True, text=True,
        timeout=scaled(1200), check=False)
    if result.returncode:
        raise Failure(result.stdout + result.stderr)
    return result.stdout


def vms(bed):
    return run_bench(bed, '--device', '--rounds=1',
                     f'--tests=hca={bed.device.name},read-4k-1x32,'
                     'read-128k-1x8')


def doorbells(bed):
    """A signal costs the guest an exit, whose price only real KVM shows."""
    if not os.access('/dev/kvm', os.R_OK | os.W_OK):
        raise Skip('needs /dev/kvm')
    if not os.path.exists('/usr/bin/qemu-system-x86_64.distrib'):
        raise Skip('needs the QEMU of "pvrdma-ctl qemu-build"')
    table = run_bench(bed, '--vms', '--rounds=3', '--tests=auto,mapped,'
                      'one-host,nvme-4k,nvme-4k-32,nvme-lone')
    if table.count('wakes by signal') != 1:
        raise Failure(table + 'this QEMU offers no signal; run "pvrdma-ctl '
                      'qemu-build" again')
    return table
