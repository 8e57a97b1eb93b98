# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds of Debian's QEMU in the cache, by the recipe of "pvrdma-ctl
qemu-build".  A suite runs on such a build if the cache has one for its QEMU.

With PVRDMA_TEST_BLOCKER=source, the source gets a blocker before our patches.
"""
import os
import re
import sys
from pathlib import Path

from machines import Failure, cache, image, output

sys.path.append(str(Path(__file__).resolve().parents[2] / 'utilities/ctl'))
import qemu.build                                       # noqa: E402

VARIABLE = 'PVRDMA_TEST_BLOCKER'
IS_IN_SOURCE = os.environ.get(VARIABLE) == 'source'
BLOCKER = Path(__file__).with_name('qemu-blocker.patch')
PROGRAM = qemu.PROGRAM
PACKAGE = 'package.deb'
NAME = 'built-qemu'


def fixed_series():
    return [BLOCKER] * IS_IN_SOURCE + qemu.read_series()


def version_in(tree):
    """Returns Debian's version of the QEMU that is unpacked in 'tree'."""
    return re.search(rb'\(Debian (\d[!-(*-~]*)\)',
                     (tree / PROGRAM).read_bytes())[1].decode()


def recipe(version, patches):
    return version, [patch.read_bytes() for patch in patches]


def ccache():
    folder = cache.directory().with_name('ccache-qemu')
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def make(patches):
    """Returns the entry with PROGRAM and PACKAGE for the fetched QEMU."""
    def fill(target, scratch):
        archive = qemu.build.Archive(
            image.QEMU_SUITES[0],
            dict.fromkeys(image.QEMU_SUITES, cache.mirrors()['']),
            output('apt-config', 'dump', 'Acquire'))
        try:
            package = qemu.build.make_package(archive, version, patches,
                                              scratch, ccache())
        except qemu.Error as error:
            raise Failure(f'{error}\nIf the backports have a later QEMU than '
                          f'{version}, remove {cache.directory()}.') from None
        output('dpkg-deb', '-x', package.rename(target / PACKAGE), target)

    version = version_in(image.fetched_tree())
    return cache.entry(NAME, recipe(version, patches), fill)


def exists():
    return any(cache.directory().glob(NAME + '-*'))


def find(tree):
    """Returns the entry that replaces the QEMU in 'tree', or None."""
    if not exists():
        return None
    version = version_in(tree)
    entries = [cache.locate(NAME, recipe(version, patches))
               for patches in [fixed_series()] + [[BLOCKER]] * IS_IN_SOURCE]
    return next(filter(Path.exists, entries), None)


def command(entry):
    return image.run_in(image.fetched_tree(), entry / PROGRAM)
