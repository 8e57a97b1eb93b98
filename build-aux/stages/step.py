# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The recipe of one stage: python3 -m stages.step DIRECTORY NAME"""
import json
import os
import signal
import subprocess
import sys
import textwrap
import time
from pathlib import Path

from . import BLOCKED, Error, count_processors, is_ci, kinds, schedule, table
from .job import Job


def check_features(job: Job) -> None:
    """Each case that stands for a feature must exist, and in CI must run as
    far as QEMU lets it."""
    ran = job.names_of('pass', 'fail') + [
        name.partition(f' ({BLOCKED}')[0] for name in job.names_of('skip')
        if BLOCKED in name]
    if is_ci() or not job.names_of('skip'):
        for feature, case in job.stage.features:
            if not any(table.matches(name, [case]) for name in ran):
                job.count('fail', f'feature {feature}: no case "{case}" ran')


def describe_failure(job: Job) -> str:
    tail = job.log.read_text(errors='replace').splitlines()[-40:]
    return textwrap.indent('\n'.join([
        *(job.details.splitlines() or tail), *job.names_of('fail')[:10],
        f'(all of it: {job.log})\n']), '    ')


def run(job: Job, label: str) -> bool:
    """Returns whether the stage passed."""
    print(f'{label} ...\n', end='', flush=True)
    started = time.monotonic()
    try:
        kinds.RUNNERS[job.stage.kind](job)
    except (Error, OSError, subprocess.CalledProcessError) as error:
        job.count('fail', str(error))
    if not job.names_of('fail'):
        check_features(job)
    seconds = time.monotonic() - started
    job.results.with_suffix('.time').write_text(
        f'{seconds} {sum(os.times()[:4])}')
    failed = bool(job.names_of('fail'))
    verdict = ('FAILED' if failed else 'skipped'
               if job.names_of('skip') and not job.names_of('pass')
               else 'done')
    print(f'{label}: {verdict} ({seconds:.0f} s)\n'
          + (describe_failure(job) if failed else ''), end='', flush=True)
    return not failed


def main(directory: Path, name: str) -> int:
    stages = table.Table((directory / 'table').read_text(encoding='utf-8'))
    names, n_steps = json.loads((directory / 'plan').read_text())
    stage = stages.stages[name]
    number = schedule.wait_for_turn(stage, stages.with_needs(names), directory,
                                    count_processors())
    for variable in 'MAKEFLAGS', 'MFLAGS', 'MAKELEVEL', 'PYTHONPATH':
        os.environ.pop(variable, None)
    job = Job(stages, stage, directory)
    signal.signal(signal.SIGTERM, job.cancel)
    os.environ.pop('PVRDMA_STALL', None)
    stalls = f', --stall={job.seed}' if job.seed else ''
    return 0 if run(job, f'[{number}/{n_steps}] {stage.title}{stalls}') else 1


if __name__ == '__main__':
    try:
        sys.exit(main(Path(sys.argv[1]), sys.argv[2]))
    except KeyboardInterrupt:
        sys.exit(130)
