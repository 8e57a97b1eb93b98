# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Keeps the OOM killer away from a node's daemons.

The kubelet gives a pod with small requests nearly the highest score, unless
its class is system-node-critical, which would preempt the users' pods."""
import contextlib
import ctypes
import logging
from pathlib import Path

SCORE = Path('/proc/self/oom_score_adj')
CRITICAL = -997                 # What the kubelet gives that class.
CAP_SYS_RESOURCE = 24
CAPABILITY_VERSION_3 = 0x20080522


def drop_capability() -> None:
    """Without privilege escalation, exec() does not bring it back."""
    libc = ctypes.CDLL(None, use_errno=True)
    header = (ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3, 0)
    sets = (ctypes.c_uint32 * 6)()      # Three low words, then the high ones.
    if not libc.capget(header, sets):
        for i in range(3):
            sets[i] &= ~(1 << CAP_SYS_RESOURCE)
        if not libc.capset(header, sets):
            return
    raise OSError(ctypes.get_errno(), 'cannot drop CAP_SYS_RESOURCE')


def protect() -> None:
    """To be called before any thread is started."""
    try:
        SCORE.write_text(str(CRITICAL))
    except OSError as error:
        with contextlib.suppress(OSError):      # As on a rootless node.
            SCORE.write_text(str(min(0, int(SCORE.read_text()))))
        logging.info('oom_score_adj is %s, and not %d (%s); that takes the '
                     "node's CAP_SYS_RESOURCE", SCORE.read_text().strip(),
                     CRITICAL, error.strerror)
    drop_capability()
