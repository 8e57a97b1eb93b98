# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A stage that runs: its commands, its log and its results."""
import contextlib
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Optional, Union

from . import (BUILD, COUNT_TESTS, SOURCE, count_processors, is_full,
               schedule)
from .table import Stage, Table

LIMIT_S = 2700                  # Of one command.
LONG_LIMIT_S = 4 * 3600         # With --full or stalls, or on spare time.
N_TRIES = 5
STALL = SOURCE / 'tests/support/stall'

Word = Union[str, Path]


def output(*command: Word) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True,
                          errors='replace', check=True).stdout


def yield_to_tests() -> None:
    """Linux may schedule each session as a group, and a sandbox's daemons have
    their own, so the group needs a low priority too.  Containers may forbid
    that, and the kernel refuses an ordinary user two changes in 0.1 s."""
    os.setsid()
    os.nice(19)
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    for _ in range(N_TRIES):
        with contextlib.suppress(OSError):
            Path('/proc/self/autogroup').write_text('19')
            return
        time.sleep(0.1)


def choose_seed(stage: Stage) -> str:
    """The option --stall sets the variable, to a seed or to "any"."""
    wanted = os.environ.get('PVRDMA_STALL', 'any' * (stage.stall == 'yes'))
    if not stage.tier:
        return ''
    return str(random.randrange(1 << 32)) if wanted == 'any' else wanted


class Job:
    def __init__(self, table: Table, stage: Stage, directory: Path) -> None:
        self.table = table
        self.stage = stage
        self.n_processors = (schedule.share(stage, count_processors())
                             or count_processors())
        self.build = BUILD / stage.build
        self.results = directory / f'{stage.name}.results'
        self.results.touch()
        self.log = BUILD / f'log/{stage.name}.log'
        self.log.write_text('')
        self.files = self.log.with_suffix('')   # For what the cases leave.
        shutil.rmtree(self.files, ignore_errors=True)
        self.details = ''                       # Shown if the stage fails.
        self.children: list[subprocess.Popen[bytes]] = []
        self.is_cancelled = False
        self.seed = choose_seed(stage)          # Of stalls; empty without.

    def run(self, *command: Word, log: Optional[Path] = None,
            cwd: Path = SOURCE) -> int:
        """Appends the output of 'command' to 'log', by default the stage's.
        Returns its exit status.  Several threads may call this."""
        if self.is_cancelled:
            raise KeyboardInterrupt
        if self.seed:
            command = STALL, '--seed', self.seed, '--', *command
        is_spare = self.stage.processors == 'spare'
        limit_s = ((LONG_LIMIT_S if is_spare or is_full() or self.seed
                    else LIMIT_S)
                   * float(os.environ.get('PVRDMA_TIME_FACTOR', 1)))
        with open(log or self.log, 'ab') as file:
            child = subprocess.Popen(
                ['timeout', '--verbose', '--kill-after=10', str(limit_s),
                 *command], cwd=cwd, stdin=subprocess.DEVNULL, stdout=file,
                stderr=file, preexec_fn=yield_to_tests if is_spare else None)
        self.children.append(child)
        child.wait()
        if self.is_cancelled:
            raise KeyboardInterrupt
        return child.returncode

    def cancel(self, *_: object) -> None:
        """A signal handler.  timeout(1) has a process group of its own, to
        which it passes the signal."""
        self.is_cancelled = True
        for child in self.children:
            child.terminate()

    def ask_make(self, target: str) -> list[str]:
        return output('make', '-s', '--no-print-directory', '-o', 'Makefile',
                      '-C', self.build, target).split()

    def count(self, how: str, *arguments: Word) -> None:
        output(sys.executable, COUNT_TESTS, how, self.results,
               self.stage.name, *arguments)

    def names_of(self, *verdicts: str) -> list[str]:
        """Returns the counted cases that have one of 'verdicts'."""
        rows = [line.split('\t')
                for line in self.results.read_text().splitlines()]
        return [row[3] for row in rows if row[1] in verdicts]

    def note_time(self, case: str, seconds: float) -> None:
        with open(self.results.with_suffix('.cases'), 'a',
                  encoding='utf-8') as file:
            file.write(f'{seconds:.1f} {self.stage.name}: {case}\n')
