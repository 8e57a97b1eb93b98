# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""vm-attach --host: the port is defined here, and the domain edited there.

So the other host needs no right to define.  It is trusted with nothing but the
names of its domains and of itself, and with its own bridge and NICs."""
import argparse
import json
import re
from pathlib import Path

from . import Error, complain, copies, mark, reason, run_on
from .port import Port, this_host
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
    if not re.fullmatch('[0-9a-f][0-9a-f-]{35}', domain.uuid):
        raise Error(f'{options.host} gives "{domain.uuid}" as the UUID of '
                    f'domain {domain.name}; check its virsh')
    port = Port(bindir, options.ctl, options.switch,
                copies.port_name(options, domain, own), domain.uuid)
    rules = Rules(options, domain, port)
    device = f'+the device of domain {domain.name}'
    owner = port.owner()
    if owner in ('', domain.uuid):
        rules.check_port()
        return attach_there(options, domain, port)
    if owner:
        with copies.taking_over(rules, own, owner):
            if options.dry_run:
                return True, [*rules.lines, device]
            rules.check_port()
            return True, rules.lines + attach_there(options, domain, port)[1]

    host = this_host(options.host)
    port.check_switch(host)
    copies.prepare_new_port(rules, own)
    words = port.addition(port.complete(rules.complete(), host))
    stored = port.rehearse(words)
    if options.dry_run:
        return True, [f'+{port.title}: {stored}', device, *rules.lines]
    try:
        port.commit(words)
        return True, [f'Defined {port.title}: {port.settings()}', *rules.lines,
                      *attach_there(options, domain, port)[1]]
    except BaseException:
        port.take_back()
        raise
