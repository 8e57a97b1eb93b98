# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--strict and --fail: their values, and the file that carries them.

lib/frontend/testing/board.h has the format of that file."""
import errno
import re
import resource
import struct
import sys
from argparse import ArgumentTypeError
from pathlib import Path
from typing import NamedTuple

# In the order of enum strict_check.
CHECKS = ('slots buffers fields keys rnr gids port-mtu peer-mtu read-depth '
          'memlock arming').split()
OFF_UNLESS_NAMED = {'arming'}           # UCX would hang.

VERBS = ['ibv_' + name for name in (
    'open_device query_device query_port query_gid alloc_pd reg_mr alloc_mw '
    'create_comp_channel create_cq create_srq create_qp modify_qp create_ah '
    'post_send post_recv post_srq_recv poll_cq req_notify_cq destroy_qp '
    'destroy_cq dereg_mr dealloc_pd').split()] + ['rdma_' + name for name in (
        'create_id bind_addr resolve_addr resolve_route listen connect '
        'accept').split()]
ERRNOS = {name: number for name, number in vars(errno).items()
          if name.startswith('E')}
STATUSES = {name + '_ERR': number for number, name in enumerate((
    'LOC_LEN LOC_QP_OP LOC_EEC_OP LOC_PROT WR_FLUSH MW_BIND BAD_RESP '
    'LOC_ACCESS REM_INV_REQ REM_ACCESS REM_OP RETRY_EXC RNR_RETRY_EXC '
    'LOC_RDD_VIOL REM_INV_RD_REQ REM_ABORT INV_EECN INV_EEC_STATE FATAL '
    'RESP_TIMEOUT GENERAL').split(), 1)}
EVENTS = {'CQ_ERR': 0, 'QP_FATAL': 1, 'QP_REQ_ERR': 2, 'QP_ACCESS_ERR': 3,
          'DEVICE_FATAL': 8}

VERSION = 1
MAX_RULES = 16
HEAD = struct.Struct('=IIQ')
RULE = struct.Struct('=24s24sII')
RESULTS = struct.Struct('=II8x')
RESULTS_AT = HEAD.size + MAX_RULES * RULE.size
SIZE = RESULTS_AT + RESULTS.size + 8 * 65536


class Rule(NamedTuple):
    what: str
    n: int
    result_name: str
    result: int

    def __str__(self) -> str:
        return f'{self.what}:{self.n}:{self.result_name}'


def parse_what(text: str) -> str:
    known = ['call', 'request', 'event', *VERBS]
    for prefix in '', 'ibv_', 'rdma_':
        if prefix + text.lower() in known:
            return prefix + text.lower()
    raise ArgumentTypeError(f'"{text}" cannot fail; WHAT is one of '
                            + ', '.join(known))


def parse_result(what: str, text: str) -> tuple[str, int]:
    known = {'request': STATUSES, 'event': EVENTS}.get(what, ERRNOS)
    word = re.sub('^(IBV_)?(WC|EVENT)_', '', text.upper())
    for name, number in known.items():
        if word in (name, name.removesuffix('_ERR'), str(number)):
            return name, number
    raise ArgumentTypeError(
        f'"{text}" is no RESULT for {what}; give '
        + ('an errno, such as ENOMEM' if known is ERRNOS
           else 'one of ' + ', '.join(known)))


def parse_rules(text: str) -> list[Rule]:
    rules = []
    for rule in text.split(','):
        match = re.fullmatch(r'(\w+):([0-9]{1,9}):(\w+)',
                             rule.strip().replace('-', '_'))
        if not match or not int(match[2]):
            raise ArgumentTypeError(f'"{rule}" is not WHAT:N:RESULT with N '
                                    'from 1, such as ibv_reg_mr:2:ENOMEM')
        what = parse_what(match[1])
        rules.append(Rule(what, int(match[2]), *parse_result(what, match[3])))
    return rules


def parse_checks(text: str) -> list[tuple[str, bool]]:
    """Returns the checks that 'text' names, and whether each is to be on."""
    changes = []
    for word in re.split(r'[,\s]+', text.strip().lower().replace('_', '-')):
        name = word.removeprefix('no-')
        if name not in CHECKS:
            raise ArgumentTypeError(f'"{word}" is no check; give NAME or '
                                    'no-NAME of ' + ', '.join(CHECKS))
        changes.append((name, name == word))
    return changes


def write_board(path: Path, strict: bool, changes: list[tuple[str, bool]],
                rules: list[Rule]) -> None:
    checks = sum(
        dict(changes).get(name, strict and name not in OFF_UNLESS_NAMED) << i
        for i, name in enumerate(CHECKS))
    memlock = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] % 2**64
    settings = HEAD.pack(VERSION, checks, memlock) + b''.join(
        RULE.pack(rule.what.encode(), rule.result_name.encode(), rule.n,
                  rule.result) for rule in rules)
    path.write_bytes(settings.ljust(SIZE, b'\0'))


def report(path: Path, rules: list[Rule]) -> bool:
    """Says what the programs have left.  Returns whether a check failed."""
    failed, fired = RESULTS.unpack_from(path.read_bytes().ljust(SIZE, b'\0'),
                                        RESULTS_AT)
    for i, rule in enumerate(rules):
        if not fired >> i & 1:
            print(f'pvrdma-sandbox: --fail {rule} never fired',
                  file=sys.stderr)
    for i, name in enumerate(CHECKS):
        if failed >> i & 1:
            print(f'pvrdma-sandbox: a program failed the check {name}; see '
                  f'its standard error, or give --checks no-{name}',
                  file=sys.stderr)
    return bool(failed)
