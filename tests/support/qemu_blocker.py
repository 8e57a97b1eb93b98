# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A QEMU that blocks the migration of each VM with a vfio-user device.

A case whose migration QEMU refuses is skipped only if the doctor finds such a
blocker in that QEMU.  With PVRDMA_TEST_BLOCKER=yes all suites get a stand-in.
built_qemu.py has the QEMU that lifts the blocker.
"""
import json
import os
import shlex
import tempfile
from pathlib import Path

import built_qemu
from machines import cache, image, output
from stages import BLOCKED

VARIABLE = built_qemu.VARIABLE
IS_WANTED = os.environ.get(VARIABLE) == 'yes'
PROGRAM = 'qemu-system-x86_64'
DOCTOR = 'pvrdma-ctl -t 240 doctor --format=json --qemu=%s 2>/dev/null || :'

# This device stands in for the blocker, without a build of QEMU.
DEVICE = ['-object', 'memory-backend-memfd,id=blocker,size=4096,share=on',
          '-device', 'ivshmem-plain,memdev=blocker,master=off']


def wrap(qemu, more=DEVICE):
    """Returns a script that gives 'more' to each machine with vfio-user."""
    return ('#!/bin/sh\ncase $* in *vfio-user-pci*) '
            f'set -- "$@" {shlex.join(more)}; esac\n'
            f'exec {shlex.join(qemu)} "$@"\n')


def install(path, script):
    path.write_text(script)
    path.chmod(0o755)
    return path


def make_stand_in(qemu, more=DEVICE):
    """The cache is visible in booted hosts too."""
    script = wrap(qemu, more)
    return cache.entry('blocker', script, lambda target, _: install(
        target / PROGRAM, script)) / PROGRAM


def put_in_path_if_wanted():
    """A suite starts once more in its sandbox, with the same PATH."""
    if f'{cache.directory()}/blocker-' in os.environ['PATH']:
        return
    if IS_WANTED:
        program = make_stand_in(image.find_qemu())
    elif built_qemu.exists() and (
            entry := built_qemu.find(image.fetched_tree())):
        program = make_stand_in(built_qemu.command(entry), [])
    else:
        return
    os.environ['PATH'] = f'{program.parent}:{os.environ["PATH"]}'


def ask_doctor(build, qemu):
    """Returns the output of DOCTOR for a command, on a host without a switch.
    """
    with tempfile.TemporaryDirectory() as scratch:
        program = install(Path(scratch, PROGRAM), wrap(qemu, []))
        return output('env', '-u', 'PVRDMA_DB', f'OVS_RUNDIR={scratch}',
                      f'PVRDMA_RUNDIR={scratch}', 'sh', '-c',
                      '"$0"/' + DOCTOR % '"$1"', build / 'utilities', program)


def reason_in(report):
    """Returns the reason for a skip that the output of DOCTOR gives, or ''."""
    for finding in json.loads(report):
        _, found, rest = finding['message'].partition(
            ' blocks migration with a vfio-user device (')
        if found:
            return BLOCKED + rest.rpartition(')')[0]
    return ''


def find(build, qemu=None):
    """Returns that reason for a command, by default the guests' QEMU."""
    return reason_in(ask_doctor(build, qemu or image.find_qemu()))
