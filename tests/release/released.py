# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds the last release from the repository's history, into the cache."""
import fcntl
import os
import re
import shutil
import subprocess
import zlib
from typing import NamedTuple, Sequence

from runner import Failure, Skip

LAST = '0bef2674fa4998a2688e9ad7294e1cc00ee04607'

# What a host runs; no tests.
TARGETS = ['libpvrdma-ibverbs.la', 'utilities/pvrdma-cluster',
           'utilities/pvrdma-ctl', 'utilities/pvrdma-run',
           'utilities/pvrdma-sandbox', 'vswitchd-plugin/ovs-pvrdma-relay',
           'vswitchd-plugin/ovs-pvrdmad', 'vswitchd-plugin/ovs-vswitchd',
           'utilities/pvrdma-vm', 'vswitchd-plugin/ovs-pvrdma-nvme']

STEPS = r'''
git -C "$1" archive "$2" | tar -x -C src
autoreconf --install src
cd build
CONFIG_SHELL=/bin/sh ../src/configure -q --disable-dependency-tracking \
    CC=gcc CFLAGS=%s --with-ovs-source="$3" --with-ovs-build="$4"
jobs=$5
shift 5
echo 'generated: $(BUILT_SOURCES)' | make -f Makefile -f - generated
make -j"$jobs" "$@"
'''


class Recipe(NamedTuple):
    commit: str = LAST
    optimization: str = '-O0'
    targets: Sequence[str] = tuple(TARGETS)


def make_variable(build, name):
    """Returns the value that the Makefile in 'build' gives to 'name'."""
    with open(os.path.join(build, 'Makefile'), encoding='utf-8') as makefile:
        return re.search(r'^%s = (.*)$' % name, makefile.read(), re.M)[1]


def check_history(source, commit=LAST):
    """Raises Skip unless the repository at 'source' has the release."""
    if not shutil.which('git'):
        raise Skip('no history: git is not installed')
    found = subprocess.run(
        ['git', '-C', source, 'cat-file', '-e', commit + '^{tree}'],
        capture_output=True, text=True, check=False)
    if found.returncode:
        raise Skip('no history: git does not find %s in this tree (%s); use '
                   'a full clone'
                   % (commit[:7], found.stderr.partition('\n')[0]))


def build_into(folder, source, recipe, ovs_source, ovs_build):
    shutil.rmtree(folder, ignore_errors=True)
    for name in 'src', 'build':
        os.makedirs(os.path.join(folder, name))
    jobs = os.environ.get('JOBS') or str(len(os.sched_getaffinity(0)))
    log_name = os.path.join(folder, 'build.log')
    with open(log_name, 'wb') as log:
        done = subprocess.run(
            ['sh', '-ec', STEPS % recipe.optimization, 'sh', source,
             recipe.commit, ovs_source, ovs_build, jobs, *recipe.targets],
            cwd=folder,
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
    if done.returncode:
        raise Failure('%s does not build; see %s'
                      % (recipe.commit[:7], log_name))


def find(source, build, recipe=Recipe()):
    """Returns the build tree of the release, made if the cache has none.

    It uses the Open vSwitch of today's build tree 'build'.  An entry without
    the file 'complete' was interrupted and is made again."""
    ovs_source = make_variable(build, 'OVSDIR')
    ovs_build = make_variable(build, 'OVSBUILDDIR')
    cache = os.path.join(os.environ.get('XDG_CACHE_HOME')
                         or os.path.expanduser('~/.cache'), 'ovs-pvrdma')
    key = zlib.crc32(' '.join([ovs_build, STEPS % recipe.optimization,
                               *recipe.targets]).encode())
    folder = os.path.join(cache, 'release-%s-%d' % (recipe.commit[:7], key))
    complete = os.path.join(folder, 'complete')
    os.makedirs(cache, exist_ok=True)
    with open(os.path.join(cache, 'release.lock'), 'wb') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(complete):
            check_history(source, recipe.commit)
            print('Building %s, once, in %s ...' % (recipe.commit[:7], folder),
                  flush=True)
            build_into(folder, source, recipe, ovs_source, ovs_build)
            with open(complete, 'wb'):
                pass
    return os.path.join(folder, 'build')
