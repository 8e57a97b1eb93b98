# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds the Debian packages."""
from pathlib import Path

from machines import output
from released import make_variable


def build(tree, work, is_quick):
    """Builds 'work'/source; the packages appear in 'work'.  Quick ones are not
    optimized, and have the Open vSwitch of the build tree 'tree'."""
    ovs = Path(make_variable(tree, 'OVSBUILDDIR')).parent
    quick = ['DEB_BUILD_OPTIONS=noopt noautodbgsym', 'DEB_CFLAGS_APPEND=-g0']
    if (ovs / 'complete').exists():
        quick.append(f'OVS_TREE={ovs}')
    output('env', *quick * is_quick, 'nice', 'build-aux/with-ccache', 'sh',
           '-c', 'dpkg-buildpackage -b -us -uc >../build.log 2>&1',
           cwd=work / 'source')


def find(folder):
    """Returns the files by the package's name."""
    return {deb.name.partition('_')[0]: deb for deb in folder.glob('*.deb')
            if '-dbgsym_' not in deb.name}
