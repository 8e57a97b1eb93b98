# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs each kind of stage, and counts its results."""
import concurrent.futures
import re
import time
from typing import Callable, Sequence

from . import SOURCE, is_full, sandbox
from .job import Job, Word, output
from .table import CI_TIERS, REST, Stage

SKIPPED = 77
CONFORMANCE = 'tests/conformance/test-conformance'
FUZZ_S = 120
SANITIZER_OPTIONS = ('ASAN_OPTIONS=detect_leaks=1:abort_on_error=0',
                     'UBSAN_OPTIONS=print_stacktrace=1',
                     'TSAN_OPTIONS=halt_on_error=0:exitcode=66')


def run_shell(job: Job) -> int:
    """Runs the column "run".  A test that cannot run counts as skipped.  If a
    prerequisite cannot, the stages that need it find the reason themselves."""
    status = job.run('sh', '-ec', job.stage.run)
    if status == SKIPPED and job.stage.tier:
        found = re.search(r'^SKIP: ([a-z]+): (.*)',
                          job.log.read_text(errors='replace'), re.M)
        job.count('skip', ' - '.join(found.groups()) if found
                  else job.stage.title)
    return status


def run_command(job: Job) -> None:
    status = run_shell(job)
    if status not in (0, SKIPPED):
        job.count('fail', f'{job.stage.title} ended with status {status}')
    elif not status and job.stage.tier:
        job.count('pass', job.stage.title)


def run_suite(job: Job) -> None:
    """The suite prints what tests/support/runner.py does."""
    status = run_shell(job)
    if status == SKIPPED:
        return
    job.count('autotest', job.log)
    if status and not job.names_of('fail'):
        job.count('fail', f'the suite ended with status {status}')
    text = job.log.read_text(errors='replace')
    for title, seconds in re.findall(
            r'^ *\d+: (.+?) +(?:ok|FAILED .*)\n +\(([\d.]+) s\)', text, re.M):
        job.note_time(title, float(seconds))
    job.details = ''.join(re.findall(
        r'^ *\d+: .* FAILED .*\n(?: {5}.*\n){0,60}', text, re.M)[:5])


def note_conformance_times(job: Job, text: str) -> None:
    suite = case = ''
    for found in re.finditer(r'^Suite: (.+)|^  Test: (\S+)|\((\d+) ms\) ',
                             text, re.M):
        suite, case = found[1] or suite, found[2] or case
        if found[3]:
            job.note_time(f'{suite}/{case}', int(found[3]) / 1000)


def run_programs(job: Job, commands: dict[str, Sequence[Word]]) -> None:
    """Runs one of 'commands' on each processor, and leaves for each name what
    automake's test driver would.  A command may begin with variables."""
    def run_one(name: str) -> str:
        log = job.files / f'tests/{name}.log'
        started = time.monotonic()
        status = job.run('env', *SANITIZER_OPTIONS, *commands[name], log=log,
                         cwd=job.build)
        seconds = time.monotonic() - started
        verdict = {0: 'PASS', SKIPPED: 'SKIP'}.get(status, 'FAIL')
        log.with_suffix('.trs').write_text(f':global-test-result: {verdict}\n')
        with open(job.log, 'a', encoding='utf-8') as file:
            file.write(f'{verdict}: {log} ({seconds:.1f} s)\n')
        if job.stage.kind == 'conformance':
            note_conformance_times(job, log.read_text(errors='replace'))
        else:
            job.note_time(name, seconds)
        if status:
            with open(log, 'a', encoding='utf-8') as file:
                file.write(f'\nit ended with status {status}\n')
        return output(SOURCE / 'build-aux/show-reports', log)

    (job.files / 'tests').mkdir(parents=True)
    with concurrent.futures.ThreadPoolExecutor(job.n_processors) as pool:
        job.details = ''.join(pool.map(run_one, commands))

    # Without CUnit the stage that takes all other tests would shrink silently.
    names_its_tests = job.stage.kind == 'unit' and REST not in job.stage.cases
    job.count('scripts' if names_its_tests else 'cunit', job.files,
              *(f'tests/{name}' for name in commands))


def run_unit(job: Job) -> None:
    """Scripts are in the source tree, and programs in the build tree.  The
    scripts are the same for all builds, so only one build has them."""
    paths = [SOURCE / name if (SOURCE / name).exists() else job.build / name
             for name in job.ask_make('print-tests') if name != CONFORMANCE
             and (job.stage.build == 'gcc' or not (SOURCE / name).exists())]
    names = job.table.cases_of(job.stage, [path.name for path in paths])
    run_programs(job, {path.name: [path] for path in paths
                       if path.name in names})


def choose_short_cases(stage: Stage) -> list[str]:
    """Returns the variables with which conformance runs without --full."""
    return [f'PVRDMA_TEST_OMIT={" ".join(stage.long)}',
            f'PVRDMA_TEST_ONLY={" ".join(stage.only)}']


def run_conformance(job: Job) -> None:
    program = job.build / (CONFORMANCE + '-tsan' * (job.stage.build == 'tsan'))
    modes = job.table.cases_of(job.stage, output(program, '--modes').split())
    choice = [] if is_full() else choose_short_cases(job.stage)
    run_programs(job, {mode: [f'PVRDMA_TEST_MODES={mode}', *choice, program]
                       for mode in modes})


def run_coverage(job: Job) -> None:
    """Fails for each conformance case that CI runs in no mode.
    ThreadSanitizer's program lacks some cases, and so does not count."""
    program = job.build / CONFORMANCE
    known = output(program, '--modes').split()
    left_out = []
    for stage in job.table.in_tiers(CI_TIERS):
        if stage.kind == 'conformance' and stage.build != 'tsan':
            modes = ' '.join(job.table.cases_of(stage, known))
            left_out.append(set(output(
                'env', f'PVRDMA_TEST_MODES={modes}',
                *choose_short_cases(stage), program, '--not-run').split()))
    for case in sorted(set.intersection(*left_out)):
        job.count('fail', f'CI runs {case} in no mode')
    if not job.names_of('fail'):
        job.count('pass', job.stage.title)


def run_fuzz(job: Job) -> None:
    for result in job.build.glob('tests/fuzz/*.trs'):
        result.unlink()
    job.run(SOURCE / 'tests/fuzz/run', '--build', job.build,
            f'--seconds={FUZZ_S}' if is_full() else '--check')
    job.count('fuzz', job.build, *job.ask_make('print-fuzzers'))


RUNNERS: dict[str, Callable[[Job], None]] = {
    'command': run_command,
    'conformance': run_conformance,
    'coverage': run_coverage,
    'fuzz': run_fuzz,
    'installed': sandbox.run_installed,
    'sandbox': sandbox.run_in_build,
    'suite': run_suite,
    'unit': run_unit,
}
