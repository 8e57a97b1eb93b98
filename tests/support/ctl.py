# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Checks pvrdma-ctl's answers, and reads the manual's commands, for tests."""
import os
import re
import textwrap
from pathlib import Path

from commands import ctl, try_ctl


def warned(words, *texts, data=b''):
    """The command succeeds with these warnings, or without any.  Many tests
    have no agents, so a host that has not joined may be warned of."""
    done = try_ctl(words, data=data)
    others = re.sub('.* no host has joined .*\n', '', done.stderr)
    assert done.returncode == 0 and (texts or not others), done
    assert all(text in done.stderr for text in texts), (texts, done)


def refused(words, *texts, data=b''):
    """The command fails with these words, and changes no definition."""
    before = ctl('export')
    done = try_ctl(words, data=data)
    assert done.returncode == 1, done
    assert all(text in done.stderr for text in texts), (texts, done)
    assert ctl('export') == before, done


def definitions(*switch):
    """Returns the export as an operator would write it, without ids."""
    return re.sub(r' external-ids:definition-id=\w+', '',
                  ctl('export', *switch))


def libexec(name):
    """Returns the path of an installed helper script, or of its source."""
    path = Path(os.environ['PVRDMA_BINDIR'], '../libexec/ovs-pvrdma', name)
    return path if path.exists() else Path(os.environ['PVRDMA_TESTDIR'],
                                           '../utilities', name)


def without_id(argument):
    """Returns an argument of QEMU as "--print qemu" has it."""
    return re.sub(r'^(vmxnet3,|ivshmem-plain,|\{"driver":"[\w-]+",)'
                  r'(id=|"id":")pvrdma[\w-]*"?,', r'\1', argument)


def howto_blocks(page):
    """Returns each literal block of a how-to, after the text before it."""
    tests = Path(os.environ['PVRDMA_TESTDIR'])
    path = tests / page
    if not path.exists():
        path = tests / '../Documentation/howto' / page
    parts = re.split(r'::\n\n((?:    .*\n|\n)+)', path.read_text())
    return [(' '.join(text.split()), textwrap.dedent(block).rstrip() + '\n')
            for text, block in zip(parts[::2], parts[1::2])]
