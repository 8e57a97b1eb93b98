#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Compares "ovs-appctl --format=json COMMAND" with "COMMAND --format=json",
for each pvrdma command that a daemon lists with that option.

It runs in a sandbox with the ports p1 and p2.
"""
import json
import re
import subprocess

from commands import appctl

ARGUMENTS = {'pvrdma/trace': ['p1', 'p2'], 'pvrdma/top': ['--interval=100'],
             'pvrdma/show': ['p1'], 'pvrdma/find-qp': ['17']}
OPTION = '--format=json'


def shape(value):
    """Returns 'value' without its scalars, some of which are times."""
    if isinstance(value, dict):
        return {key: shape(member) for key, member in value.items()}
    if isinstance(value, list):
        return [shape(element) for element in value]
    return type(value).__name__


def check(daemon):
    commands = re.findall(r'(pvrdma/\S+) .*' + OPTION,
                          appctl('list-commands', daemon=daemon))
    assert set(ARGUMENTS) < set(commands), commands
    for command in commands:
        words = [command, *ARGUMENTS.get(command, [])]
        expected = shape(json.loads(appctl(*words, OPTION, daemon=daemon)))
        for more in [], [OPTION]:
            value = json.loads(appctl(OPTION, *words, *more, daemon=daemon))
            assert shape(value) == expected, (daemon, words, value)

    refusal = subprocess.run(
        ['ovs-appctl', '-t', daemon, OPTION, 'pvrdma/show', 'p9'],
        capture_output=True, text=True, check=False)
    assert refusal.returncode == 2 and 'p9' in refusal.stderr, refusal


check('ovs-pvrdmad')
check('ovs-vswitchd')
assert 'reply-format' not in appctl(OPTION, 'pvrdma/port-changes')
