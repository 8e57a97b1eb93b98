# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The packages of HEAD, built on Debian 13 from a clone as howto/packages has
it.  They are not optimized.  The builder's root keeps Open vSwitch's tree and
a ccache."""
import shutil

import roots
import stock
from machines import Failure, cache, output, step
from runner import SOURCE

BUILD = '''export HOME=/root; cd /src/ovs-pvrdma
    apt-get build-dep -qy --no-install-recommends .
    if [ ! -e ~/ovs-tree/complete ]; then
        rm -rf ~/ovs-tree; CFLAGS=-O0 ./quickstart openvswitch ~/ovs-tree
    fi
    export DEB_BUILD_OPTIONS='noopt noautodbgsym' DEB_CFLAGS_APPEND=-g0
    export DPKG_DEB_COMPRESSOR_TYPE=none OVS_TREE=~/ovs-tree
    build-aux/with-ccache dpkg-buildpackage -b -us -uc'''


def committed(*paths):
    """Returns what stands for the content of 'paths' at HEAD."""
    return output('git', 'ls-tree', '-r', 'HEAD', *paths, cwd=SOURCE)


def find():
    """Returns the folder of the packages."""
    def build(target, _scratch):
        root = roots.Root(stock.find('builder', stock.BUILDER, committed(
            'build-aux/build-openvswitch')))
        with step('Building the packages from a clone of HEAD'):
            shutil.rmtree(root.path / 'src', ignore_errors=True)
            output('git', 'clone', '--depth=1', f'file://{SOURCE}',
                   root.path / 'src/ovs-pvrdma')
            try:
                root.sh(f'exec >/src/build.log 2>&1; {BUILD}')
            except Failure:
                log = root.path / 'src/build.log'
                raise Failure('\n'.join([f'the build fails: see {log}'] + [
                    line for line in log.read_text().splitlines()
                    if 'error: ' in line])) from None
            for deb in root.path.glob('src/*.deb'):
                shutil.copy(deb, target)

    files = [line for line in committed().splitlines()
             if '\ttests/real-site/' not in line]
    folder = cache.entry('site-debs', (BUILD, files), build)
    cache.remove_unused('site-debs', folder)
    return folder
