# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The host that has a port: where its VM runs, or has run last.

A host writes its own hostname and address, so those are checked before ssh
gets one."""
import contextlib
import re
from typing import NamedTuple

from . import Error, run
from .port import Port, rows


class Place(NamedTuple):
    switch: str
    host: str                   # Its system-id; '' if no live host has it.


def find(port: Port) -> list[Place]:
    """Looks in all switches if 'port' names none."""
    return [Place(row['switch'], row['host'])
            for row in rows(port.ctl('port-list'))
            if row['port'] == port.name and port.switch in ('', row['switch'])]


def holder(port: Port) -> str:
    return next((place.host for place in find(port)), '')


def known_form(hostname: str, hostnames: list[str]) -> str:
    """Drops the domain if SSH has accepted the host's key only without it."""
    def is_known(name: str) -> bool:
        return not run('ssh-keygen', '-F', name).returncode

    short = hostname.partition('.')[0]
    with contextlib.suppress(OSError):
        if ([name.partition('.')[0] for name in hostnames].count(short) == 1
                and not is_known(hostname) and is_known(short)):
            return short
    return hostname


def destination(port: Port, host: str) -> str:
    """Returns the name by which ssh reaches the host with that id."""
    hosts = rows(port.ctl('list', 'Host'))
    for column in 'hostname', 'encap_ip':
        names = [row[column] for row in hosts]
        for row in hosts:
            name = str(row[column])
            if (row['name'] == host and names.count(name) == 1
                    and name != 'localhost'
                    and re.fullmatch(r'\w[\w.:-]*', name, re.ASCII)):
                return (known_form(name, names) if column == 'hostname'
                        else name)
    raise Error(f'port {port.name} is on host {host}, which has no hostname '
                'or address of its own; name it with --host')


def is_used(port: Port) -> bool:
    """Does a VM run on 'port', or was one saved on it?"""
    port.attempt('sync')                # Agents then have reported all use.
    host = holder(port)
    return any(row['host'] == host
               for row in rows(port.ctl('--columns=host', 'find',
                                        'Host_Private',
                                        f'ports_in_use{{>=}}"{port.name}"')))
