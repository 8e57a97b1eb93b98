# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Shares the processors among the stages of a run.

make starts a stage as soon as its prerequisites are done.  make's own limit
counts recipes and not processors, so each recipe waits here for its share."""
import fcntl
import os
import time
from pathlib import Path
from typing import Optional, Sequence

from .table import Stage

N_SPARE = 2                     # One fills the serial steps of the other.
PAUSE_S = 0.2


def share(stage: Stage, n_processors: int) -> int:
    """Returns how many processors no other stage may count on."""
    if (number := stage.processors.rstrip('+')).isdecimal():
        return min(int(number), n_processors)
    return 0 if stage.processors == 'spare' else n_processors


def fits(stage: Stage, running: Sequence[Stage], n_processors: int) -> bool:
    together = [stage, *running]
    demands = [one.processors for one in together]
    return not running or (
        'alone' not in demands and demands.count('spare') <= N_SPARE
        and demands.count('1+') <= max(n_processors // 2, 1)
        and sum(share(one, n_processors) for one in together) <= n_processors)


def choose_next(plan: Sequence[Stage], statuses: dict[str, Optional[int]],
                n_processors: int) -> Optional[Stage]:
    """Returns the first stage that is ready and fits.  'statuses' has the exit
    status of each stage that has started, and None while it runs."""
    running = [one for one in plan if statuses.get(one.name, 0) is None]
    return next((one for one in plan if one.name not in statuses
                 and all(statuses.get(need) == 0 for need in one.needs)
                 and fits(one, running, n_processors)), None)


def read_statuses(directory: Path) -> dict[str, Optional[int]]:
    statuses: dict[str, Optional[int]] = {
        path.stem: None for path in directory.glob('*.started')}
    for path in directory.glob('*.status'):
        statuses[path.stem] = int(path.read_text())
    return statuses


def wait_for_turn(stage: Stage, plan: Sequence[Stage], directory: Path,
                  n_processors: int) -> int:
    """Marks 'stage' as started, and returns its number in the run.  The time
    limits of the other stages bound the wait."""
    while True:
        with open(directory / 'Makefile', 'rb') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            seen = os.listdir(directory)
            statuses = read_statuses(directory)
            if choose_next(plan, statuses, n_processors) is stage:
                (directory / f'{stage.name}.started').touch()
                return len(statuses) + 1
        while os.listdir(directory) == seen:
            time.sleep(PAUSE_S)
