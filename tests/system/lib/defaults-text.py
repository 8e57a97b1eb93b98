# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Names that others choose stay text.

usage: defaults-text.py TEST...
"""
import os
import re
import sys
from pathlib import Path

from commands import appctl, ctl, on, try_ctl, vsctl, wait_for
from tenants import add_by_hand, change, run_each, state

NAMES = 'a$(>ran)', "b';>ran;'", 'c`>ran`', 'd *'
TAB = '''. "$0"; COMP_WORDS=(pvrdma-ctl port-del dvs0 "$1"); COMP_CWORD=3
         _pvrdma_ctl; eval "set -- ${COMPREPLY[*]}"; printf "%s\\n" "$@"'''
QUOTED = r'"(?:[^"\\\n]|\\[\\"n])*"'


def words_of(command):
    """Returns the words that a shell makes of it."""
    words = on('', 'sh', '-c', f'printf "%s\\n" {command}').splitlines()
    assert not Path('ran').exists(), command
    return words


def test_completion():
    for name in NAMES:
        ctl('port-add', 'dvs0', name)
    script = (os.environ['PVRDMA_TESTDIR']
              + '/../utilities/pvrdma-ctl-completion.bash')
    for typed, wanted in ('', NAMES), ('b', NAMES[1:2]):
        offered = on('', 'bash', '-c', TAB, script, typed).splitlines()
        assert tuple(sorted(offered)) == wanted, offered
    assert not Path('ran').exists()


def test_remedies():
    for n, name in enumerate(NAMES, 1):
        add_by_hand('h1', name, f'10.0.0.{n}')
        refusal = try_ctl('port-del', 'dvs0', name).stderr
        assert words_of(re.search(r'there \((.*)\), or', refusal)[1]) == [
            'ovs-vsctl', 'del-port', 'dvs0', name]

        ctl('--wait=hosts', 'port-set', 'dvs0', name, 'peers=nobody')
        trace = appctl('pvrdma/trace', name, f'10.0.0.{n}')
        assert words_of(re.search(r'\((pvrdma-ctl .*)\)', trace)[1]) == [
            'pvrdma-ctl', 'add', 'Port', name, 'allowed_peers', f'"{name}"']

        vsctl('set', 'Port', name, 'trunks=5')
        reason = wait_for('it', lambda name=name: state('h1', name).get(
            'reason'))
        assert words_of(re.search(r'\((.*)\) and', reason)[1]) == [
            'ovs-vsctl', 'clear', 'Port', name, 'trunks', 'vlan_mode']
        vsctl('del-port', name)


def test_metrics():
    names = 'b\u200e', 'b\\xe2\\x80\\x8e', 'c"\\', 'd\n<&>'
    for name in names:
        ctl('port-add', 'dvs0', name, 'host=h1')
    change('sync')
    lines = appctl('pvrdma/metrics').split('\n')[:-1]
    for line in lines:
        assert re.fullmatch(rf'#.*|\w+(\{{(\w+={QUOTED},?)*\}})? \S+', line)
    assert len({line for line in lines
                if line.startswith('pvrdma_port_up{')}) == len(names)


run_each(globals(), sys.argv[1:])
