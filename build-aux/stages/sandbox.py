# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs a stage's share of the Autotest suite, in directories of its own."""
import re
import shutil
import tempfile
from pathlib import Path
from typing import NamedTuple

from . import SOURCE, Error
from .job import Job, Word, output

POLLS = 'busy-poll'             # The keyword of tests that spin in pairs.
SANITIZER = re.compile('ERROR: (Address|Leak)Sanitizer|: runtime error: ')


class Test(NamedTuple):
    number: str
    title: str
    keywords: str


def choose_tests(job: Job) -> list[Test]:
    """Reads the script's own index, since its --list wraps lines."""
    script = (job.build / 'tests/testsuite').read_text()
    index = script.partition('\nat_help_all="')[2].partition('\n"')[0]
    tests = [Test(*row) for row
             in re.findall(r'^(\d+);[^;]*;(.*);([^;]*);$', index, re.M)]
    if len(tests) != len(index.splitlines()):
        raise Error('tests/testsuite: at_help_all has an unknown format')
    titles = job.table.cases_of(job.stage, [test.title for test in tests])
    return [test for test in tests if test.title in titles]


def collect(job: Job, tests: list[Test], directory: Path) -> None:
    printed, log, times = (directory / name for name
                           in ('output', 'testsuite.log', 'times'))
    job.count('autotest', printed)

    # Autotest leaves a killed test out of its lines and of its summary.
    listed = re.findall(r'^ *(\d+): ', printed.read_text(errors='replace'),
                        re.M)
    for test in tests:
        if test.number not in listed:
            job.count('fail', f'{test.title}: left no result, so it was '
                      f'killed or never started; see {job.files}')
    with open(job.log, 'ab') as file:
        file.write(printed.read_bytes())
    if log.exists() and SANITIZER.search(log.read_text(errors='replace')):
        job.count('fail', 'sanitizer report')
    job.details += output(SOURCE / 'build-aux/show-failed', directory)
    titles = {test.number: test.title for test in tests}
    for line in times.read_text().splitlines() if times.exists() else ():
        number, began, ended = line.split()
        job.note_time(titles[number], float(ended) - float(began))


def run_tests(job: Job, place: Path, *command: Word) -> None:
    """Most tests wait more than they compute, so two share a processor.  Those
    that poll follow in a second pass, with two processors each."""
    chosen = choose_tests(job)
    for name, polls, n_jobs in (('waiting', False, 2 * job.n_processors),
                                ('polling', True, job.n_processors // 2 or 1)):
        tests = [test for test in chosen
                 if (POLLS in test.keywords.split()) == polls]
        if tests:
            directory = place / name
            directory.mkdir(parents=True)
            for file in 'atconfig', 'atlocal':
                shutil.copy(job.build / 'tests' / file, directory)
            job.run(*command, f'-j{n_jobs}', *(test.number for test in tests),
                    log=directory / 'output', cwd=directory)
            collect(job, tests, directory)


def run_in_build(job: Job) -> None:
    """Long repetitions belong to one build only."""
    run_tests(job, job.files, 'env',
              *['PVRDMA_FULL=no'] * (job.stage.build != 'gcc'),
              'bash', job.build / 'tests/testsuite')


def run_installed(job: Job) -> None:
    """The user may be unable to read the source tree, so this runs in /tmp."""
    with tempfile.TemporaryDirectory(prefix='pvrdma-ci.', dir='/tmp') as name:
        run_tests(job, Path(name, 'runs'), SOURCE / '.ci/as-user', name)
        output('mv', Path(name, 'runs'), job.files)
