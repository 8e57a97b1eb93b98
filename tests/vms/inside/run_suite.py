# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs unittest cases on one RDMA device, in a guest.

usage: run_suite.py DIRECTORY DEVICE [TEST...]

DIRECTORY has rdma-core's suite as "tests".  provider_tests.py runs too.  Each
test has a process of its own, since one may crash or hang, and gives a line of
JSON: its name, its verdict, and the reason.
"""
import gc
import importlib
import json
import os
import random
import signal
import sys
import unittest
from pathlib import Path

LIMIT_S = int(os.environ['TEST_LIMIT_S'])
OF_OTHER_DEVICES = ('test_mlx5', 'test_efa', 'test_cuda')


def flatten(suite):
    for member in suite:
        if isinstance(member, unittest.TestSuite):
            yield from flatten(member)
        else:
            yield member


def load(directory, device):
    """The package's __init__.py would import the other devices' tests, which
    takes long under emulation."""
    package = sys.modules['tests'] = type(sys)('tests')
    package.__path__ = [str(directory / 'tests')]
    sys.path.insert(1, package.__path__[0])
    sys.argv[1:] = ['--dev', device]
    importlib.import_module('args_parser').parser.parse_args()
    names = [f'tests.{file.stem}'
             for file in sorted(directory.glob('tests/test_*.py'))
             if not file.stem.startswith(OF_OTHER_DEVICES)]
    for name in *names, 'provider_tests':
        yield from flatten(unittest.defaultTestLoader.loadTestsFromModule(
            importlib.import_module(name)))


def report(test, verdict, reason=''):
    print(json.dumps([test.id().removeprefix('tests.'), verdict,
                      reason[-600:]]), flush=True)


def run(test):
    if not os.fork():
        signal.alarm(LIMIT_S)
        random.seed(test.id())          # Tests draw sizes and flags.
        result = unittest.TestResult()
        test.run(result)
        for verdict, reasons in (('failed', result.errors + result.failures),
                                 ('skipped', result.skipped),
                                 ('passed', [(test, '')])):
            if reasons:
                report(test, verdict, reasons[0][1])
                os._exit(0)
    status = os.wait()[1]
    if status:
        report(test, 'failed', f'its process ended with wait status {status}')


def main():
    directory, device, *chosen = sys.argv[1:]

    # The collector can have pyverbs destroy a CQ after its context.
    gc.disable()
    for test in list(load(Path(directory), device)):
        if not chosen or test.id().removeprefix('tests.') in chosen:
            run(test)


if __name__ == '__main__':
    main()
