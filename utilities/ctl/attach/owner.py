# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Gives a device's sockets to the user of its QEMU, and to no other.

The group stays the device's own, so that it can replace a stale socket."""
import contextlib
import os
import pwd
import re
import stat
from pathlib import Path
from typing import Optional
from xml.dom.minidom import Element

from . import Error, xmltree

QEMU_CONF = Path('/etc/libvirt/qemu.conf')
BUILT_IN = 'libvirt-qemu', 'qemu'       # Debian's default, and Fedora's.
SUFFIXES = '.vhu', '.pci', '.net', ''


def find_user(name: str) -> int:
    """Takes a name or a number, which libvirt writes as "+107"."""
    with contextlib.suppress(KeyError):
        return pwd.getpwnam(name).pw_uid
    if not re.fullmatch(r'\+?[0-9]{1,9}', name):
        raise Error(f'there is no user "{name}" for QEMU; correct the name')
    return int(name)


def of_libvirt() -> Optional[int]:
    """Returns the user of the system's QEMUs, or None without libvirt."""
    with contextlib.suppress(FileNotFoundError, PermissionError):
        text = QEMU_CONF.read_text(errors='replace')
        for _, name in re.findall(r"""(?m)^\s*user\s*=\s*(["'])(.*?)\1""",
                                  text)[-1:]:
            return find_user(name)
        for name in BUILT_IN:
            with contextlib.suppress(KeyError):
                return pwd.getpwnam(name).pw_uid
    return None


def of_domain(domain: Element) -> Optional[int]:
    """libvirt has yet to make a dynamic label when it calls the hook."""
    for label in xmltree.find_all(domain, 'seclabel'):
        if (label.getAttribute('model'), label.getAttribute('type')) == (
                'dac', 'static'):
            return find_user(xmltree.get(label, 'label').partition(':')[0])
    return of_libvirt()


def admit(path: Path, user: Optional[int]) -> None:
    """Gives the sockets of 'path' to 'user', unless that is None.

    Devices may write the directory, so this follows no link."""
    if os.geteuid() or user is None:
        return
    for suffix in SUFFIXES:
        with contextlib.suppress(FileNotFoundError):
            fd = os.open(f'{path}{suffix}', os.O_PATH | os.O_NOFOLLOW)
            try:
                found = os.fstat(fd)
                if stat.S_ISSOCK(found.st_mode) and found.st_nlink == 1:
                    os.chown(f'/proc/self/fd/{fd}', user, -1)
            finally:
                os.close(fd)
