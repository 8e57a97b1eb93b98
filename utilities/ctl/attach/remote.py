# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""vm-attach --host: the port is defined here, and the domain edited there.

So the other host needs no right to define.  It is trusted with nothing but the
names of its domain and of itself, and with its own bridge and NICs."""
import argparse
import json
import re
from pathlib import Path

from . import PORT_NAME, Error, complain, mark, reason, run_on
from .port import Port, ask_switch, name_for
from .rules import Rules
from .virsh import Domain


def attach_there(options: argparse.Namespace, domain: Domain,
                 port: Port) -> tuple[bool, list[str]]:
    words = [f'--{name}={value}' for name, value in (
        ('connect', options.connect), ('slot', options.slot),
        ('port', port.name)) if value]
    result = run_on(options.host, 'pvrdma-ctl', '--format=json', 'vm-attach',
                    *words, *['--dry-run'] * options.dry_run, port.switch,
                    domain.uuid)
    if result.returncode:
        raise Error(f'{options.host}: {reason(result)}')
    if result.stderr:
        complain('pvrdma-ctl', f'{options.host}: {reason(result)}')
    try:
        answer = json.loads(result.stdout)
        return bool(answer['changed']), list(map(str, answer['lines']))
    except (ValueError, LookupError, TypeError):
        raise Error(f'{options.host} gives no result that this release knows; '
                    'upgrade ovs-pvrdma there') from None


def attach(bindir: Path,
           options: argparse.Namespace) -> tuple[bool, list[str]]:
    """Returns whether something changes, and the lines of the output."""
    domain = Domain(options.connect, options.domain, options.host)
    own = mark.read(domain.read())
    name = name_for(domain.name, options.port or (
        own.port if own and own.domain == domain.uuid else None))
    if not (PORT_NAME.fullmatch(name)
            and re.fullmatch('[0-9a-f][0-9a-f-]{35}', domain.uuid)):
        raise Error(f'"{name}" cannot name the port of domain {domain.uuid}; '
                    'give --port a name of letters, digits, "_", "." and "-"')
    port = Port(bindir, options.ctl, options.switch, name, domain.uuid)
    rules = Rules(options, domain, port)
    if port.owner() is not None:
        rules.check_port()
        return attach_there(options, domain, port)

    ids = ask_switch('list', 'Open_vSwitch', host=options.host)[0]
    host = str(ids['external_ids'].get('system-id', ''))
    port.check_switch(host)
    settings = port.complete(rules.complete(), host)
    line = f'port {name} of switch {port.switch}: {port.rehearse(settings)}'
    if options.dry_run:
        return True, ['+' + line, f'+the device of domain {domain.name}',
                      *rules.lines]
    try:
        port.add(settings)
        return True, ['Defined ' + line, *rules.lines,
                      *attach_there(options, domain, port)[1]]
    except BaseException:
        port.take_back()
        raise
