# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Has "make -j" run stages of tests/stages.ini, and sums them up."""
import argparse
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Sequence

from . import (BUILD, COUNT_TESTS, SOURCE, Error, count_processors, is_ci,
               schedule, table)
from .table import Stage

SCOPES = {'quick': ('quick',), 'check': ('quick', 'check'),
          'deep': ('deep',), 'full': table.TIERS}
N_SLOWEST = 10


def write_makefile(plan: Sequence[Stage], directory: Path) -> None:
    """The shell records the status, so a recipe that is killed has one too."""
    names = ' '.join(stage.name for stage in plan)
    (directory / 'Makefile').write_text('\n'.join([
        f'.PHONY: all {names}', f'all: {names}', f'{names}:',
        f'\t@{shlex.quote(sys.executable)} -B -m stages.step "$$PWD" $@ 2>&1; '
        'status=$$?; echo $$status >$@.tmp; mv $@.tmp $@.status; '
        'exit $$status',
        *(f'{stage.name}: {" ".join(stage.needs)}' for stage in plan), '']))


def run_make(plan: Sequence[Stage], n_steps: int, directory: Path) -> int:
    write_makefile(plan, directory)
    shutil.copy(table.PATH, directory / 'table')
    (directory / 'plan').write_text(
        json.dumps([[stage.name for stage in plan], n_steps]))

    # make would only repeat each failure on its standard error.
    make = subprocess.Popen(
        ['make', '-j', '--keep-going', '--silent'], cwd=directory,
        env={**os.environ, 'MAKEFLAGS': '',
             'PYTHONPATH': str(SOURCE / 'build-aux')},
        stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        preexec_fn=os.setpgrp)
    try:
        return make.wait()
    except KeyboardInterrupt:
        os.killpg(make.pid, signal.SIGTERM)
        make.wait()
        raise


def read(path: Path) -> str:
    return path.read_text(encoding='utf-8') if path.exists() else ''


def print_stage_times(plan: Sequence[Stage], directory: Path) -> None:
    total = 0.0
    print(f'\n{"Stage":<24}{"seconds":>8}{"processor seconds":>19}')
    for stage in plan:
        if times := read(directory / f'{stage.name}.time').split():
            total += float(times[1])
            print(f'{stage.name:<24}{float(times[0]):8.0f}'
                  f'{float(times[1]):19.0f}')
    print(f'{"All":<32}{total:19.0f}')


def print_case_times(plan: Sequence[Stage], directory: Path) -> None:
    cases = [line.split(' ', 1) for stage in plan
             for line in read(directory / f'{stage.name}.cases').splitlines()]
    lines = [f'{seconds:>7} s  {case}\n' for seconds, case
             in sorted(cases, key=lambda case: -float(case[0]))]
    (BUILD / 'log/times').write_text(''.join(lines), encoding='utf-8')
    if lines:
        print('\nThe slowest cases (_build/log/times has the others):')
    print(''.join(lines[:N_SLOWEST]))


def gather_results(plan: Sequence[Stage], directory: Path) -> str:
    """A stage that did not run to its end counts as a failure."""
    statuses = schedule.read_statuses(directory)
    text = ''
    for stage in plan:
        results = read(directory / f'{stage.name}.results')
        if statuses.get(stage.name) != 0 and '\tfail\t' not in results:
            cause = ('it was cut short' if stage.name in statuses
                     else 'a prerequisite failed')
            results += f'{stage.name}\tfail\t1\t{cause}\n'
        text += results
    return text


def check(options: argparse.Namespace, directory: Path) -> int:
    started = time.monotonic()
    stages = table.load()
    stages.check_features(
        page.stem for page in SOURCE.glob('Documentation/howto/*.rst'))
    plan = stages.with_needs(options.names or [
        stage.name for stage in stages.in_tiers(SCOPES[options.scope])
        if stage.kind != 'installed' or is_ci()])
    is_full = options.scope == 'full'
    os.environ.update(PVRDMA_FULL='yes' if is_full else 'no',
                      ALL='--all' * is_full)
    run_make(plan, len(plan), directory)
    print_stage_times(plan, directory)
    print_case_times(plan, directory)
    print(f'All stages took {time.monotonic() - started:.0f} s.', flush=True)

    (BUILD / 'results').write_text(gather_results(plan, directory),
                                   encoding='utf-8')
    return subprocess.call(
        [sys.executable, COUNT_TESTS, 'sum', BUILD / 'results',
         SOURCE / 'tests/allowed-skips', 'ci' if is_ci() else options.strict])


def prepare(options: argparse.Namespace, directory: Path) -> int:
    plan = table.load().with_needs(options.names)
    n_steps = len(plan) + bool(options.then)
    if run_make(plan, n_steps, directory):
        return 1
    if is_ci():
        print_stage_times(plan, directory)
    if options.then:
        print(f'[{n_steps}/{n_steps}] {options.then}')
    return 0


def parse_arguments() -> argparse.Namespace:
    def names(text: str) -> list[str]:
        return text.replace(',', ' ').split()

    parser = argparse.ArgumentParser(prog='stages', description=__doc__)
    commands = parser.add_subparsers(required=True)
    command = commands.add_parser('check', help='run tests')
    command.add_argument('--strict', choices=('yes', 'no'), default='yes',
                         help='whether a skip must be in tests/allowed-skips')
    command.add_argument('scope', choices=SCOPES)
    command.add_argument('names', type=names, nargs='?')
    command.set_defaults(function=check)
    command = commands.add_parser('prepare', help='only build and fetch')
    command.add_argument('--then', help="the title of the caller's last step")
    command.add_argument('names', type=names)
    command.set_defaults(function=prepare)
    return parser.parse_args()


def main() -> int:
    options = parse_arguments()
    for ending in signal.SIGHUP, signal.SIGTERM:
        signal.signal(ending, signal.default_int_handler)
    try:
        count_processors()
        (BUILD / 'log').mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix='run-', dir=BUILD) as name:
            return int(options.function(options, Path(name)))
    except (Error, OSError) as error:
        print(f'quickstart: {error}', file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130


sys.exit(main())
