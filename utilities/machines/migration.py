# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Live migration of a guest to another host, with libvirt's steps.

    migration.allow(guest.port, 'h2')
    guest.start_qemu(guest.device_arguments('--migratable'))
    ...
    migration.move(guest, 'h2')
"""
import contextlib
import dataclasses
import itertools
import re
from typing import Any, Iterator

from . import Blocked, Failure, output, wait_for
from .guest import Guest
from .switch import Port
from .transcript import say

SWITCH = 'dvs0'
NUMBERS = itertools.count(1)


def allow(port: Port, host: str) -> list[str]:
    """Makes 'port', which is configured, on 'host' too, and lets it follow its
    VM.  Returns the command that does the latter."""
    command = ['pvrdma-ctl', '--wait=hosts', 'port-set', SWITCH, port.name,
               f'host={port.host},{host}']
    options = port.tool('ovs-vsctl', 'get', 'Interface', port.name, 'options')
    output(*command)
    output('on', host, 'ovs-vsctl', '--may-exist', 'add-port', SWITCH,
           port.name, '--', 'set', 'Interface', port.name, 'type=pvrdma',
           f'options={options.strip()}')
    output('pvrdma-ctl', '--wait=hosts', 'sync')
    return command


def make_twin(guest: Guest, host: str) -> Guest:
    twin = Guest(guest.site, f'{guest.name.split(".")[0]}.{next(NUMBERS)}',
                 dataclasses.replace(guest.port, host=host))
    twin.start_device(*guest.device_options)
    return twin


@contextlib.contextmanager
def destination(guest: Guest, host: str) -> Iterator[Guest]:
    """Yields a guest like 'guest' on 'host', with a device and no QEMU.  Each
    host's pvrdma-vm runs until 'guest' is stopped, as under systemd."""
    twin = guest.twins.pop(host, None) or make_twin(guest, host)
    twin.arguments = [word.replace(str(guest.path('vfio')),
                                   str(twin.path('vfio')))
                      for word in guest.arguments]
    try:
        yield twin
    except Failure as failure:
        raise Failure(f'{failure}\n{twin.last_words()}') from None
    finally:
        twin.kill_qemu()
        if twin.device:
            guest.twins[twin.port.host] = twin


def receive(twin: Guest, uri: str = '') -> str:
    """Starts a QEMU that takes the VM from 'uri', or from a socket, and does
    not run it yet.  Returns the URI."""
    uri = uri or f'unix:{twin.path("incoming")}'
    arguments = twin.arguments
    twin.start_qemu([*arguments, '-S', '-incoming', 'defer'])
    twin.arguments = arguments
    twin.ask('migrate-incoming', uri=uri)
    return uri


def reach(guest: Guest, status: str) -> dict[str, Any]:
    """Waits for that status of a migration, and returns QEMU's figures."""
    def query() -> dict[str, Any]:
        info: dict[str, Any] = guest.ask('query-migrate')
        if info.get('status') == 'failed':
            raise Failure(f'the migration has failed: {info.get("error-desc")}'
                          f'\n{guest.last_words()}')
        return info if info.get('status') == status else {}

    return wait_for(f'the status "{status}" of {guest.name}', query,
                    pause_s=0.005)


def begin(guest: Guest, uri: str, mib_per_s: int = 1024) -> None:
    guest.ask('migrate-set-capabilities', capabilities=[
        {'capability': 'pause-before-switchover', 'state': True},
        {'capability': 'return-path', 'state': uri.startswith('unix:')}])
    guest.ask('migrate-set-parameters',
              **{'max-bandwidth': mib_per_s << 20, 'downtime-limit': 100})
    guest.ask('migrate', uri=uri)


def finish(guest: Guest) -> int:
    """Returns the VM's downtime in milliseconds.  It runs nowhere then."""
    reach(guest, 'pre-switchover')
    guest.ask('migrate-continue', state='pre-switchover')
    return int(reach(guest, 'completed')['downtime'])


def take_over(guest: Guest, twin: Guest) -> None:
    """Runs the VM in the QEMU of 'twin'.  The two change places, so 'twin'
    has the QEMU that is left to be ended."""
    reach(twin, 'completed')
    twin.ask('cont')
    guest.change_places(twin)


def can_show_move(guest: Guest) -> bool:
    """Prints why, if a demo must leave its migration out."""
    try:
        guest.check_migratable()
    except Blocked as reason:
        say('No migration')
        print(reason)
        return False
    return True


def move(guest: Guest, host: str) -> tuple[int, float]:
    """Returns the milliseconds for which the VM and its device stood."""
    guest.check_migratable()
    with destination(guest, host) as twin:
        begin(guest, receive(twin))
        downtime_ms = finish(guest)
        take_over(guest, twin)
    return downtime_ms, float(re.findall(r'stood for (\S+) ms',
                                         guest.log('device'))[-1])
