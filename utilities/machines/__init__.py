# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Boots machines under QEMU, for pvrdma-demo and for the tests.

This module has what all others use: failures, commands and waiting."""
import contextlib
import os
import subprocess
import time
from pathlib import Path
from typing import Callable, Iterator, Optional, Sequence, TypeVar, Union

import tool

# Generous, since emulated machines share the processors.
TIMEOUT_S = int(os.environ.get('PVRDMA_VMS_TIMEOUT', '120'))
TOOL_TIMEOUT_S = 1800
PATH = tool.SYSTEM_PATH

T = TypeVar('T')
Word = Union[str, Path]
Unavailable = tool.Unavailable  # This machine lacks what booting needs.


class Failure(Exception):
    """A step did not have the result that it should."""


class Blocked(Exception):
    """QEMU refuses to migrate or save a machine, which runs on."""


@contextlib.contextmanager
def step(title: str) -> Iterator[None]:
    """Shows the progress of a long step, as quickstart does."""
    started = time.monotonic()
    verdict = 'FAILED'
    print(f'{title} ... ', end='', flush=True)
    try:
        yield
        verdict = 'done'
    finally:
        print(f'{verdict} ({time.monotonic() - started:.0f} s)', flush=True)


def find_tool(name: str, package: str) -> str:
    return tool.find_program(name, package, PATH)


def output(*command: Word, cwd: Optional[Path] = None,
           timeout_s: float = TOOL_TIMEOUT_S) -> str:
    """Runs 'command' and returns its output; raises Failure if it fails."""
    name = ' '.join(str(word) for word in command)
    try:
        done = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False,
                              errors='replace', timeout=timeout_s,
                              env={**os.environ, 'LC_ALL': 'C'})
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f'{name}: {error}') from None
    if done.returncode:
        lines = (done.stdout + done.stderr).strip().splitlines()[-10:]
        raise Failure('\n'.join([f'{name}: status {done.returncode}'] + lines))
    return done.stdout


def wait_for(what: str, condition: Callable[[], Optional[T]],
             timeout_s: float = TIMEOUT_S, pause_s: float = 0.05) -> T:
    """Returns the first true value of condition()."""
    deadline = time.monotonic() + timeout_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise Failure(f'waited {timeout_s:.0f} s in vain for {what}')
        time.sleep(pause_s)


def spawn(command: Sequence[str], log: Path) -> 'subprocess.Popen[bytes]':
    """Starts 'command', out of reach of the terminal's signals.  The sandbox
    ends it if the caller does not.

    It stays in the caller's session.  Linux may schedule each session as a
    group, and "nice" would then not rank a build below a machine."""
    with open(log, 'ab') as file:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file,
                                stderr=file, process_group=0)
