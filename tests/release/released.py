# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds a released commit from the repository's history, into the cache."""
import fcntl
import os
import re
import shutil
import subprocess
import zlib

from runner import Failure, Skip

FIRST = '62e2614c3b0181646393fd3eeaaf47d2bb61a7a9'
SECOND = 'c10a58200e663e0cfb4336ea7b3b3c1a37060a1c'
THIRD = '98ac580ad2843e59fce5ca8a1718cdcd51f866d7'
FOURTH = '4a5c48cc433cfac30eaf1f0fc5211c7875a27b4e'
FIFTH = '5c767f92c2e5068974e6d8029e0c99f47a7e61f4'
SIXTH = 'a645e48c022a23b1682c352fc3bf35d26969ae32'
SEVENTH = '197768e79cf389bb113075cb854d43aaa7abbb63'
LAST = 'db29f40e03bac411c572f894a4c038925822baab'
ALL = LAST, SEVENTH, SIXTH, FIFTH, FOURTH, THIRD, SECOND, FIRST
WITH_GATEWAY = ALL[:ALL.index(SIXTH)]

# What a host runs; no tests.
TARGETS = ['libpvrdma-ibverbs.la', 'utilities/pvrdma-cluster',
           'utilities/pvrdma-ctl', 'utilities/pvrdma-run',
           'utilities/pvrdma-sandbox', 'vswitchd-plugin/ovs-pvrdma-relay',
           'vswitchd-plugin/ovs-pvrdmad', 'vswitchd-plugin/ovs-vswitchd']

STEPS = r'''
git -C "$1" archive "$2" | tar -x -C src
autoreconf --install src
cd build
CONFIG_SHELL=/bin/sh ../src/configure -q --disable-dependency-tracking \
    CC=gcc CFLAGS=-O0 --with-ovs-source="$3" --with-ovs-build="$4"
jobs=$5
shift 5
echo 'generated: $(BUILT_SOURCES)' | make -f Makefile -f - generated
make -j"$jobs" "$@"
'''


def targets(commit):
    return (TARGETS + ['utilities/pvrdma-vm'] * (commit != FIRST)
            + ['vswitchd-plugin/ovs-pvrdma-nvme'] * (commit in WITH_GATEWAY))


def make_variable(build, name):
    """Returns the value that the Makefile in 'build' gives to 'name'."""
    with open(os.path.join(build, 'Makefile'), encoding='utf-8') as makefile:
        return re.search(r'^%s = (.*)$' % name, makefile.read(), re.M)[1]


def check_ovs(ovs_build):
    """Raises Skip unless the first release compiles against 'ovs_build'."""
    version = make_variable(ovs_build, 'PACKAGE_VERSION')
    if [int(n) for n in version.split('.')[:2]] > [3, 1]:
        raise Skip('%s builds with Open vSwitch up to 3.1 (Debian 12), and '
                   'this build uses %s' % (FIRST[:7], version))


def check_history(source, commit):
    """Raises Skip unless the repository at 'source' has 'commit'."""
    if not shutil.which('git'):
        raise Skip('no history: git is not installed')
    found = subprocess.run(
        ['git', '-C', source, 'cat-file', '-e', commit + '^{tree}'],
        capture_output=True, text=True, check=False)
    if found.returncode:
        raise Skip('no history: git does not find %s in this tree (%s); use '
                   'a full clone'
                   % (commit[:7], found.stderr.partition('\n')[0]))


def build_into(folder, source, commit, ovs_source, ovs_build):
    shutil.rmtree(folder, ignore_errors=True)
    for name in 'src', 'build':
        os.makedirs(os.path.join(folder, name))
    jobs = os.environ.get('JOBS') or str(len(os.sched_getaffinity(0)))
    log_name = os.path.join(folder, 'build.log')
    with open(log_name, 'wb') as log:
        done = subprocess.run(
            ['sh', '-ec', STEPS, 'sh', source, commit, ovs_source, ovs_build,
             jobs, *targets(commit)], cwd=folder,
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
    if done.returncode:
        raise Failure('%s does not build; see %s' % (commit[:7], log_name))


def find(source, build, commit):
    """Returns the build tree of 'commit', made if the cache has none.

    It uses the Open vSwitch of today's build tree 'build'.  An entry without
    the file 'complete' was interrupted and is made again."""
    ovs_source = make_variable(build, 'OVSDIR')
    ovs_build = make_variable(build, 'OVSBUILDDIR')
    if commit == FIRST:
        check_ovs(ovs_build)
    cache = os.path.join(os.environ.get('XDG_CACHE_HOME')
                         or os.path.expanduser('~/.cache'), 'ovs-pvrdma')
    key = zlib.crc32(' '.join([ovs_build, STEPS, *targets(commit)]).encode())
    folder = os.path.join(cache, 'release-%s-%d' % (commit[:7], key))
    complete = os.path.join(folder, 'complete')
    os.makedirs(cache, exist_ok=True)
    with open(os.path.join(cache, 'release.lock'), 'wb') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(complete):
            check_history(source, commit)
            print('Building %s, once, in %s ...' % (commit[:7], folder),
                  flush=True)
            build_into(folder, source, commit, ovs_source, ovs_build)
            with open(complete, 'wb'):
                pass
    return os.path.join(folder, 'build')
