# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs pvrdma-ctl, and reads the manual's commands, for tests."""
import os
import re
import shlex
import subprocess
import textwrap
from pathlib import Path


def call(words, data=None):
    """'words' is a list, or a line as for a shell.  'data' is the input."""
    words = shlex.split(words) if isinstance(words, str) else words
    done = subprocess.run(
        ['pvrdma-ctl', '--timeout=150', *words], capture_output=True,
        input=data.encode() if isinstance(data, str) else data, check=False)
    done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
    return done


def ctl(words, data=None):
    done = call(words, data)
    assert done.returncode == 0, done
    return done.stdout


def warned(words, *texts, data=None):
    """The command succeeds with these warnings, or without any."""
    done = call(words, data)
    assert done.returncode == 0 and bool(done.stderr) == bool(texts), done
    assert all(text in done.stderr for text in texts), (texts, done)


def refused(words, *texts, data=None):
    """The command fails with these words, and changes no definition."""
    before = ctl('export')
    done = call(words, data)
    assert done.returncode == 1, done
    assert all(text in done.stderr for text in texts), (texts, done)
    assert ctl('export') == before, done


def libexec(name):
    """Returns the path of an installed helper script, or of its source."""
    path = Path(os.environ['PVRDMA_BINDIR'], '../libexec/ovs-pvrdma', name)
    return path if path.exists() else Path(os.environ['PVRDMA_TESTDIR'],
                                           '../utilities', name)


def howto_blocks(page):
    """Returns each literal block of a how-to, after the text before it."""
    tests = Path(os.environ['PVRDMA_TESTDIR'])
    path = tests / page
    if not path.exists():
        path = tests / '../Documentation/howto' / page
    parts = re.split(r'::\n\n((?:    .*\n|\n)+)', path.read_text())
    return [(' '.join(text.split()), textwrap.dedent(block).rstrip() + '\n')
            for text, block in zip(parts[::2], parts[1::2])]
