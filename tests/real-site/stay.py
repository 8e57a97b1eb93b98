# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--stay: the site stays up, and takes the requests of the script "on"."""
import contextlib
import importlib
import json
import socket
import sys
import traceback

import runner

SOCKET = runner.SOURCE / '_build/real-site.sock'


def run_cases(bed, names):
    """Reads cases.py anew, so that a case can be mended on a running site."""
    runner.CASES.clear()
    importlib.reload(sys.modules['cases'])
    known = {one.name: one for one in runner.CASES}
    report = runner.Report()
    for name in names:
        runner.run_case(bed, report, known[name], bed.options.build)
    return int('FAILED' in report.verdicts)


def answer(bed, first, *words):
    """Prints the output, and returns the exit status."""
    if first == '--cases':
        return run_cases(bed, words)
    if first not in bed.machines():
        print(f'no machine "{first}": there are', ', '.join(bed.machines()))
        return 2
    status, text = bed.machines()[first].attempt(' '.join(words))
    print(text)
    return status


def serve(bed):
    SOCKET.unlink(missing_ok=True)
    with socket.create_server(str(SOCKET), family=socket.AF_UNIX) as server:
        print('The site stays up: see tests/real-site/on --help', flush=True)
        words = None
        while words != ['--end']:
            with contextlib.suppress(OSError), server.accept()[0] as client, \
                    client.makefile('rw') as stream, \
                    contextlib.redirect_stdout(stream):
                words = json.loads(stream.readline())
                try:
                    status = 0 if words == ['--end'] else answer(bed, *words)
                except Exception:
                    traceback.print_exc(file=stream)
                    status = 1
                print(f'\0{status}')
    SOCKET.unlink()
