# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Debian 12's libvirt cannot migrate a VM of the QEMU that the guests need.
So the one from that QEMU's suite is laid over /usr, in a mount namespace."""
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


def mounts():
    """Returns the lines of shell that lay it over /usr."""
    lines = (f'mount -t overlay -o "lowerdir={find()}/usr:/usr" none /usr\n'
             f'mount --bind "{find()}/{image.LIBRARIES}/qemu" '
             f'/{image.LIBRARIES}/qemu\n')
    if qemu_blocker.IS_WANTED:
        stand_in = qemu_blocker.make_stand_in([f'{find()}{QEMU}'])
        lines += f'mount --bind "{stand_in}" {QEMU}\n'
    return lines


def drivers():
    """Returns the variable that keeps libvirtd from this machine's drivers."""
    return (f'LIBVIRT_DRIVER_DIR={find()}/{image.LIBRARIES}'
            '/libvirt/connection-driver')
