# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--exec: the command runs as it would without the sandbox around it."""
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any, Callable

PASSED_ON = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM,
             signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGABRT}
# The signals that the caller ignores.  No handler is set yet at this import.
IGNORED = {number for number in PASSED_ON
           if signal.getsignal(number) == signal.SIG_IGN}
WITNESS = """if True:
    import os, signal
    while asked := os.read(0, 1):
        os.write(1, b'y' if signal.sigtimedwait(asked, 0) else b'n')"""


def restore_locale(env: dict[str, str]) -> None:
    """Takes back the LC_CTYPE that Python sets in the C locale."""
    env.pop('LC_CTYPE', None)
    for entry in Path('/proc/self/environ').read_bytes().split(b'\0'):
        if entry.startswith(b'LC_CTYPE='):
            env['LC_CTYPE'] = os.fsdecode(entry.partition(b'=')[2])


def start_guard(pid: int) -> subprocess.Popen[bytes]:
    """Starts a process that kills 'pid' if we are killed.  The kernel would
    forget PR_SET_PDEATHSIG when the command changes its user."""
    return subprocess.Popen(
        ['/bin/sh', '-c', f'read line; kill -KILL {pid}'],
        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL, start_new_session=True)


class Witness:
    """A process in our group that keeps its signals pending.  A signal that it
    has too was sent to the whole group; the kernel does not tell that."""

    def __init__(self) -> None:
        self.process = subprocess.Popen(
            [sys.executable, '-ISc', WITNESS], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0,
            preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK,
                                                      signal.valid_signals()))

    def take(self, number: int) -> bool:
        """Linux signals a group's younger members first, so the witness has
        its copy by now."""
        assert self.process.stdin and self.process.stdout
        try:
            self.process.stdin.write(bytes([number]))
        except BrokenPipeError:
            return False
        return self.process.stdout.read(1) == b'y'

    def was_for_group(self, number: int) -> bool:
        if not self.take(number):
            return False
        # Two signals in a row may have merged in the witness, and not here.
        while signal.sigtimedwait([number], 0):
            self.take(number)
        return True


def await_end(pid: int, witness: Witness,
              note_death: Callable[[int, int], Any]) -> int:
    """Passes signals on until 'pid' has ended, and returns its wait status."""
    while True:
        ended, status = os.waitpid(-1, os.WNOHANG)
        if ended == pid:
            return status
        if ended:
            note_death(ended, status)
            continue
        number = signal.sigwait({signal.SIGCHLD, *PASSED_ON})
        if number in PASSED_ON and not (witness.was_for_group(number)
                                        and os.getpgid(pid) == os.getpgrp()):
            try:
                os.kill(pid, number)
            except PermissionError:     # The sender could not do it either.
                continue


def run(command: list[str], env: dict[str, str], setup: Callable[[], None],
        note_death: Callable[[int, int], Any]) -> int:
    """Returns the wait status of 'command', whose process calls setup() first.
    The ends of our other children go to note_death().  The signals stay
    blocked, so that none cuts the sandbox's clean-up short."""
    mask = signal.pthread_sigmask(signal.SIG_BLOCK,
                                  {signal.SIGCHLD, *PASSED_ON})

    def prepare() -> None:
        setup()
        for number in PASSED_ON:
            signal.signal(number, signal.SIG_IGN if number in IGNORED
                          else signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    restore_locale(env)
    witness = Witness()
    for early in signal.sigpending() & PASSED_ON:
        witness.take(early)
    child = subprocess.Popen(command, env=env, preexec_fn=prepare,
                             close_fds=False)
    guard = start_guard(child.pid)
    child.returncode = status = await_end(child.pid, witness, note_death)
    for helper in guard, witness.process:
        helper.kill()
        helper.wait()
    return status
