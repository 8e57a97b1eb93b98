# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs rdma-core's own tests on the device, and judges their results.

usage: rdma-core.py DIRECTORY"""
import gc
import os
import shutil
import subprocess
import sys
import unittest

# We have no uverbs descriptor to give away.  Datagrams can complete after a CQ
# is resized that is said to be full of their completions.
CANNOT_PASS = {'test_imported_rc_ex_rdma_write', 'test_resize_cq'}

# The cycle collector is off, also at the end: it can have pyverbs destroy a CQ
# after the CQ's context, which is a use after free.
gc.disable()
shutil.copytree(sys.argv.pop(), 'tests')
subprocess.run(['gunzip', '-qr', 'tests'], check=False)
sys.path[:0] = [os.getcwd(), os.path.abspath('tests')]
__import__('args_parser').parser.parse_args()
result = unittest.main('tests', exit=False).result
failed = {test.id().split()[0].rpartition('.')[2]
          for test, _ in result.failures + result.errors}
n_passed = result.testsRun - len(result.skipped) - len(failed)
print(f'{n_passed} passed; failed: {sorted(failed)}', flush=True)
os._exit(not (n_passed > 85 and failed <= CANNOT_PASS))
