# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs the cases of a suite that boots machines, and prints what Autotest
would.  The exit status is 77, with the reason, where it cannot run.

The cases share a bed, which the suite makes: a subclass of Bed.
"""
import argparse
import collections
import os
import shutil
import sys
import time
import traceback
from pathlib import Path

from commands import scaled

SOURCE = Path(__file__).resolve().parents[2]
os.environ.setdefault('PVRDMA_VMS_TIMEOUT', str(scaled(120)))
sys.path[1:1] = [str(SOURCE / 'utilities'), str(SOURCE / 'build-aux')]
import qemu_blocker                                     # noqa: E402
from machines import Blocked, Failure, Unavailable      # noqa: E402
from stages import table                                # noqa: E402

SKIPPED = 77

# When a case runs, other than if it is named.  stages.ini lists the long ones.
ALWAYS, LONG, BENCHMARK = '', ' (with --all)', ' (with --benchmarks)'

Case = collections.namedtuple('Case', 'name title when after needs function')
CASES = []


class Skip(Exception):
    """The reason why one case cannot run here."""


class Bed:
    directory = None            # Of the logs; removed if all goes well.
    notes = ()                  # Lines that the present case reports.

    def after_test(self):
        """Raises Failure if the case has left harm behind."""

    def after_failure(self, label):
        """Keeps what tells of the failure; returns lines to show."""
        return ''

    def close(self):
        """Ends the machines."""


def case(name, title, when=ALWAYS, after=None, before=None, **needs):
    """Makes a case of the function that follows.  It goes on with what the one
    called 'after' left.  It is the last so far, or precedes 'before'."""
    def register(function):
        names = [one.name for one in CASES]
        CASES.insert(names.index(before) if before else len(CASES),
                     Case(name, title, when, after, needs, function))
        return function
    return register


def want(condition, problem):
    if not condition:
        raise Failure(problem)


def skip_for(reason):
    if reason:
        raise Skip(reason)


class Report:
    def __init__(self):
        self.verdicts = []

    def add(self, title, verdict):
        self.verdicts.append(verdict.split()[0])
        print(f'{len(self.verdicts):3}: {title:<52} {verdict}', flush=True)

    def note(self, started, lines):
        print(f'     ({time.monotonic() - started:.1f} s)')
        for line in '\n'.join(lines).splitlines():
            print(f'     | {line}')
        sys.stdout.flush()

    def finish(self, logs, keep):
        """Prints the totals, and returns the exit status."""
        n_failed, n_skipped = map(self.verdicts.count, ('FAILED', 'skipped'))
        n_run = len(self.verdicts) - n_skipped
        print(f'{n_run} tests were run, {n_failed} failed.' if n_failed
              else f'{n_run} tests were successful.')
        if n_skipped:
            print(f'{n_skipped} tests were skipped.')
        if n_failed or keep:
            print(f'The logs are in {logs}.')
        else:
            shutil.rmtree(logs, ignore_errors=True)
        return 1 if n_failed else 0


def run_case(bed, report, one, build):
    started = time.monotonic()
    bed.notes = []
    try:
        one.function(bed)
        bed.after_test()
        verdict = 'ok'
    except Skip as reason:
        verdict = f'skipped ({reason})'
    except Blocked as refusal:
        reason = qemu_blocker.find(build)
        verdict = f'skipped ({reason})' if reason else f'FAILED ({one.name})'
        bed.notes += [str(refusal), bed.after_failure(f'blocked-{one.name}')]
    except Exception as failure:
        verdict = f'FAILED ({one.name})'
        bed.notes += [str(failure) if isinstance(failure, Failure)
                      else traceback.format_exc(),
                      bed.after_failure(f'failed-{one.name}')]
    report.add(one.title, verdict)
    report.note(started, bed.notes)


def make_parser(suite, description):
    parser = argparse.ArgumentParser(prog=f'tests/{suite}/run',
                                     description=description)
    parser.add_argument('--build', type=lambda text: Path(text).absolute(),
                        default=SOURCE / '_build/gcc', metavar='DIR',
                        help='what to test (default: _build/gcc)')
    parser.add_argument('--keep', action='store_true',
                        help='keep the logs also if all went well')
    group = parser.add_mutually_exclusive_group()
    group.add_argument('--all', action='store_true',
                       help='also run the tests that take longer')
    group.add_argument('--benchmarks', action='store_true',
                       help='run the benchmarks instead of the tests')
    parser.add_argument('--list', action='store_true',
                        help='say what tests there are')
    parser.add_argument('cases', nargs='*', metavar='TEST',
                        help='run these only, and what they come after')
    parser.set_defaults(suite=suite)
    return parser


def mark_long_cases(parser, suite):
    names = [one.name for one in CASES]
    for name in table.load().stages[suite].long:
        if name not in names:
            parser.error(f'{table.PATH}: [{suite}] lists "{name}" as long, '
                         'and there is no such test')
        CASES[names.index(name)] = CASES[names.index(name)]._replace(when=LONG)


def choose(parser, options):
    known = [one.name for one in CASES]
    for name in options.cases:
        if name not in known:
            parser.error(f'no test "{name}": there are {", ".join(known)}')
    kinds = ([BENCHMARK] if options.benchmarks
             else [ALWAYS] + [LONG] * options.all)
    names = set(options.cases
                or (one.name for one in CASES if one.when in kinds))
    for one in reversed(CASES):
        if one.name in names:
            names.add(one.after)
    return [one for one in CASES if one.name in names]


def main(parser, make_bed):
    """make_bed(options, chosen) may change the list 'chosen' of cases.
    Returns the exit status."""
    options = parser.parse_args()
    mark_long_cases(parser, options.suite)
    if options.list:
        for one in CASES:
            print(f'{one.name:<16} {one.title}{one.when}')
        return 0
    chosen = choose(parser, options)
    if not (options.build / 'tests/verbs-peer').exists():
        parser.error(f'{options.build} is not built: run ./quickstart build')
    report = Report()
    try:
        qemu_blocker.put_in_path_if_wanted()
        bed = make_bed(options, chosen)
        try:
            for one in chosen:
                run_case(bed, report, one, options.build)
        finally:
            bed.close()
    except Unavailable as reason:
        print(f'SKIP: {options.suite}: {reason}')
        return SKIPPED
    except Failure as failure:
        print(f'failed: {failure}')
        return 1
    return report.finish(bed.directory, options.keep)
