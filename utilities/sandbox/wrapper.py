# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--exec: the command runs as it would without the sandbox around it."""
import os
import signal
import subprocess
from pathlib import Path
from typing import Any, Callable

PASSED_ON = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM,
             signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGABRT}
# The signals that the caller ignores.  No handler is set yet at this import.
IGNORED = {number for number in PASSED_ON
           if signal.getsignal(number) == signal.SIG_IGN}
SI_KERNEL = 0x80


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


def is_only_ours(info: signal.struct_siginfo) -> bool:
    """A terminal's keys reach the command by themselves."""
    return info.si_code != SI_KERNEL or info.si_signo not in (signal.SIGINT,
                                                              signal.SIGQUIT)


def await_end(pid: int, note_death: Callable[[int, int], Any]) -> int:
    """Passes signals on until 'pid' has ended, and returns its wait status."""
    while True:
        ended, status = os.waitpid(-1, os.WNOHANG)
        if ended == pid:
            return status
        if ended:
            note_death(ended, status)
            continue
        info = signal.sigwaitinfo({signal.SIGCHLD, *PASSED_ON})
        if info.si_signo in PASSED_ON and is_only_ours(info):
            try:
                os.kill(pid, info.si_signo)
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
    child = subprocess.Popen(command, env=env, preexec_fn=prepare,
                             close_fds=False)
    guard = start_guard(child.pid)
    child.returncode = status = await_end(child.pid, note_death)
    guard.kill()
    guard.wait()
    return status
