# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""libvirt's hook: runs the device of a marked domain while its QEMU runs.

libvirt calls "prepare" before each QEMU that it starts, also for an incoming
migration or a restore, and "release" after that QEMU or its failed start.  The
standard error of a failed "prepare" becomes the error of virsh.  libvirt waits
for the hook, so the hook must not call libvirt.

"restore" precedes the "prepare" of a saved VM, and "migrate" that of an
incoming one.  Their output would replace the domain's XML, so they have none.
Nothing else tells such a "prepare" from that of a boot, which alone claims the
port."""
import contextlib
import shlex
import sys
import syslog
from pathlib import Path

from . import Error, complain, mark, owner, printable, xmltree
from .devices import DATABASE_TIMEOUT_S, Device, await_database, claim_port
from .exposed import has_lost_nic
from .port import ID_KEY, OWNER_KEY, ask_switch


def warn(text: str) -> None:
    """libvirt drops the output of a hook that succeeds."""
    complain('ovs-pvrdma', text)
    syslog.openlog('ovs-pvrdma', facility=syslog.LOG_DAEMON)
    syslog.syslog(syslog.LOG_WARNING, printable(text))


def check_port(own: mark.Mark, name: str) -> None:
    """Raises Error if the name of the domain's port is now another port's.
    This host's own rows say so also while the cluster's database is away.  A
    user who may not read them needs the port's socket-owner anyway."""
    rows = []
    with contextlib.suppress(Error, OSError):
        rows = ask_switch('--if-exists', 'list', 'Interface', own.port)
    for row in rows:
        ids = row['external_ids']
        its = ids.get(OWNER_KEY, own.domain)
        is_later = own.port_id and ids.get(ID_KEY, own.port_id) != own.port_id
        if its != own.domain or (is_later and OWNER_KEY not in ids):
            words = ['pvrdma-ctl', 'vm-detach', name]
            raise Error(f'the port {own.port} of domain {name} was deleted, '
                        'and another has its name; give '
                        f'"{shlex.join(words)}", and vm-attach again')


def main(bindir: Path, operation: str, timeout_s: float,
         database_timeout_s: float = DATABASE_TIMEOUT_S,
         claim_timeout_s: float = 0) -> int:
    """The script of release 0.9.0 passes no "migrate", and no
    'claim_timeout_s' either, so it claims no port."""
    try:
        domain = xmltree.parse(xmltree.read(sys.stdin.buffer))
        own = mark.read(domain)
        if not own:
            return 0
        uuid = xmltree.get(domain, 'uuid')
        name = xmltree.get(domain, 'name')
        attach = shlex.join(['pvrdma-ctl', 'vm-attach', own.switch, name])
        device = Device(bindir, own.port, own.socket, uuid)
        if operation == 'release':
            device.stop()
        elif operation in ('restore', 'migrate'):
            if operation == 'restore':
                await_database(database_timeout_s, restores=True)
            if own.domain == uuid:
                device.announce_state()
        elif own.domain == uuid:
            boots = not device.take_announcement()
            if has_lost_nic(domain):
                warn(f'domain {name} has lost its vmxnet3, so the guest gets '
                     f'no RDMA; repeat "{attach}", and start the domain again')
            check_port(own, name)
            device.start(timeout_s, owner.of_domain(domain))
            await_database(database_timeout_s)
            check_port(own, name)
            if boots and claim_timeout_s:
                claim_port(own.port, claim_timeout_s)
        else:
            raise Error(f'domain {name} is a copy of the domain that has port '
                        f'{own.port}; give it a port of its own with '
                        f'"{attach}", or none with vm-detach.  If it replaces '
                        'that domain, add --take-over')
    except (Error, OSError) as error:
        complain('ovs-pvrdma', str(error))
        return 1
    return 0
