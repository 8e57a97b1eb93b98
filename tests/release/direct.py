# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Direct copies between a library that adopts memory and one that does not."""
import re
from fractions import Fraction

from commands import vsctl, wait_for
from exchange import peers
from verbs_peer import Mix, connect, talk
from versions import agent


def join_group(one, other):
    for port in one, other:
        vsctl('set Interface %s options:direct-group=g' % port)
    wait_for('the group', lambda: 'direct copies: yes' in agent(
        '', 'pvrdma/trace', one, other))


def has_copied(end):
    return re.search(r'direct: regions [1-9]\d* copies [1-9]',
                     agent('', 'pvrdma/show', end.port))


def compare_copies(old, new):
    """The old end offers private memory, and the new one a sealed memfd."""
    with peers(old, new) as (a, b):
        qa, qb = connect(a, b)
        b('target', qb, 'sealed')
        talk(a, qa, b, qb, n=20)
        for _ in range(100):
            for ends in (a, qa, b, qb), (b, qb, a, qa):
                Mix(*ends, seconds=Fraction(1, 10)).end_exact()
            if has_copied(old) and has_copied(new):
                return
        raise AssertionError(agent('', 'pvrdma/show'))
