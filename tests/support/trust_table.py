# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Compares running processes with the tables of topics/trust."""
import re
from pathlib import Path

PAGE = Path(__file__).resolve().parent / '../../Documentation/topics/trust.rst'
HEADER = Path('/usr/include/linux/capability.h')


def parse_status(text):
    return dict(re.findall(r'(?m)^(\w+):\s(\S*)', text))


def status_of(pid):
    return parse_status(Path(f'/proc/{pid}/status').read_text())


def check_status(status, n_inherited=0):
    """Returns the name of the row for a process with that 'status'."""
    text = PAGE.read_text()
    name, listed, has_filter = re.search(
        rf'(?m)^``({status["Name"]}\w?)``  +(\S.*?)  +(yes|no) ',
        text).groups()
    allowed = re.findall(r'(?m)^``(CAP_\w+)',
                         text if listed == 'those below' else listed)
    held = {cap for cap, bit in re.findall(r'(?m)^#define (CAP_\w+)\s+(\d+)',
                                           HEADER.read_text())
            if int(status['CapPrm'], 16) >> int(bit) & 1}
    assert held <= set(allowed) or (
        name == 'pvrdma-inspect' and 'CAP_SYS_PTRACE' not in held), (name,
                                                                     held)
    assert status['NoNewPrivs'] == '1', name
    assert (int(status['Seccomp_filters']) > n_inherited) == (
        has_filter == 'yes'), name
    return name


def check_family(pid):
    """Checks 'pid' and its descendants, and returns their names."""
    children = Path(f'/proc/{pid}/task/{pid}/children').read_text().split()
    return {check_status(status_of(pid),
                         int(status_of('self')['Seccomp_filters']))
            }.union(*map(check_family, children))
