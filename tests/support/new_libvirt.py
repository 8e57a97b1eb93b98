# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Debian 12's libvirt cannot migrate a VM of the QEMU that the guests need.
So the one from that QEMU's suite is laid over /usr, in a mount namespace."""
import built_qemu
import qemu_blocker
from machines import cache, image, step

QEMU = '/usr/bin/qemu-system-x86_64'
PACKAGES = ('qemu-system-x86', 'libvirt-daemon', 'libvirt-daemon-driver-qemu',
            'libvirt-clients')


def fetch(target, scratch):
    with step('Fetching libvirt (once)'):
        apt = cache.Apt(scratch, image.QEMU_SUITES)
        apt.get('install', '-y', '--download-only', '--no-install-recommends',
                '-t', image.QEMU_SUITES[-1], *PACKAGES)
        apt.unpack(target)


def find():
    """The first call needs the network, which a sandbox lacks."""
    return cache.entry('libvirt', (image.QEMU_SUITES, PACKAGES), fetch)


def mounts(tree=None):
    """Returns the lines of shell that lay it, or else 'tree', over /usr."""
    root = tree or find()
    lines = (f'mount -t overlay -o "lowerdir={root}/usr:/usr" none /usr\n'
             f'mount --bind "{root}/{image.LIBRARIES}/qemu" '
             f'/{image.LIBRARIES}/qemu\n')
    if tree:
        return lines
    if qemu_blocker.IS_WANTED:
        stand_in = qemu_blocker.make_stand_in([f'{root}{QEMU}'])
        lines += f'mount --bind "{stand_in}" {QEMU}\n'
    elif entry := built_qemu.find(root):
        lines += f'mount --bind "{entry}{QEMU}" {QEMU}\n'
    return lines


def drivers(tree=None):
    """Returns the variable that keeps libvirtd from this machine's drivers."""
    return (f'LIBVIRT_DRIVER_DIR={tree or find()}/{image.LIBRARIES}'
            '/libvirt/connection-driver')
