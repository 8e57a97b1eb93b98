# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""libvirt's hook: runs the device of a marked domain while its QEMU runs.

libvirt calls "prepare" before each QEMU that it starts, also for an incoming
migration or a restore, and "release" after that QEMU or its failed start.  The
standard error of a failed "prepare" becomes the error of virsh.  libvirt waits
for the hook, so the hook must not call libvirt.

"restore" precedes the "prepare" of a saved VM.  Its output would replace the
domain's XML, so it has none."""
import shlex
import sys
import syslog
from pathlib import Path

from . import Error, complain, mark, printable, xmltree
from .devices import DATABASE_TIMEOUT_S, Device, await_database
from .exposed import has_lost_nic


def warn(text: str) -> None:
    """libvirt drops the output of a hook that succeeds."""
    complain('ovs-pvrdma', text)
    syslog.openlog('ovs-pvrdma', facility=syslog.LOG_DAEMON)
    syslog.syslog(syslog.LOG_WARNING, printable(text))


def main(bindir: Path, operation: str, timeout_s: float,
         database_timeout_s: float = DATABASE_TIMEOUT_S) -> int:
    try:
        domain = xmltree.parse(
            sys.stdin.buffer.read().decode(errors='surrogateescape'))
        own = mark.read(domain)
        if not own:
            return 0
        uuid = xmltree.get(domain, 'uuid')
        name = xmltree.get(domain, 'name')
        attach = shlex.join(['pvrdma-ctl', 'vm-attach', own.switch, name])
        device = Device(bindir, own.port, own.socket, uuid)
        if operation == 'release':
            device.stop()
        elif operation == 'restore':
            await_database(database_timeout_s, restores=True)
        elif own.domain == uuid:
            if has_lost_nic(domain):
                warn(f'domain {name} has lost its vmxnet3, so the guest gets '
                     f'no RDMA; repeat "{attach}", and start the domain again')
            device.start(timeout_s)
            await_database(database_timeout_s)
        else:
            raise Error(f'domain {name} is a copy of the domain that has port '
                        f'{own.port}; give it a port of its own with '
                        f'"{attach} ip=...", or none with vm-detach')
    except (Error, OSError) as error:
        complain('ovs-pvrdma', str(error))
        return 1
    return 0
