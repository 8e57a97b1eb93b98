# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Domains that are copies of another: clones, and those that a backup tool has
defined anew.  Both have a new UUID, and a mark with the old one, if any.

A clone is another VM.  It gets a new port, and of its original's settings only
the network of the address, since the others may lead to that VM's disks.

A restored domain is the same VM, and takes the port over with those disks.
Where nothing shows which of the two a copy is, it is a clone."""
import argparse
import contextlib
import ipaddress
import re
import shlex
from typing import Any, Iterator, Optional

from . import PORT_NAME, Error, complain, mark, nic, whereabouts
from .port import OWNER_KEY, Port, find_setting, name_for, rows, this_host
from .rules import Rules
from .virsh import Domain

UUID_NQN = 'nqn.2014-08.org.nvmexpress:uuid:'
SEPARATORS = r'[\s,;]+'


def port_name(options: argparse.Namespace, domain: Domain,
              own: Optional[mark.Mark]) -> str:
    """Returns the name of the port that the command is about."""
    keeps = own and (own.domain == domain.uuid or options.take_over)
    name = name_for(domain.name,
                    options.port or (own.port if own and keeps else None))
    if not PORT_NAME.fullmatch(name):
        raise Error(f'"{name}" cannot name the port of a domain; give '
                    '--port a name of letters, digits, "_", "." and "-"')
    return name


def networks_of(row: dict[str, Any]) -> list[str]:
    networks = []
    for word in re.split(SEPARATORS, row['options'].get('ip', '')):
        with contextlib.suppress(ValueError):
            networks.append(ipaddress.ip_interface(word).network)
    return [str(one) for one in dict.fromkeys(networks)
            if one.num_addresses > 2]


def separation_of(row: dict[str, Any]) -> list[str]:
    """Returns the settings that give another port the reach of 'row'."""
    settings = [f'portgroup={row["port_group"]}'] * bool(row['port_group'])
    for key, column in ('vlan', 'vlan'), ('peers', 'allowed_peers'):
        values = row[column] if isinstance(row[column], list) else [
            row[column]]
        if values and key not in row['inherited']:
            settings.append(f'{key}={",".join(map(str, values))}')
    return settings


def prepare_new_port(rules: Rules, own: Optional[mark.Mark]) -> None:
    """Completes the user's settings if the domain is a clone."""
    port, settings = rules.port, rules.options.settings
    if rules.options.take_over:
        raise Error(f'switch {port.switch} has no port {port.name} to take '
                    'over; name it with --port, or leave --take-over out')
    if not own or own.domain == port.domain or own.switch != port.switch:
        return
    original = port.sibling(own.switch, own.port)
    row = original.row()
    if not row:
        return

    # Its original's reach may include that VM's disks, and the default may
    # include other tenants.
    if original.is_separated() and find_setting(
            settings, 'vlan', 'tag', 'peers', 'allowed-peers', 'portgroup',
            'port-group') is None:
        raise Error(
            f'domain {rules.domain.name} is a copy of the domain of port '
            f'{own.port}, which has a VLAN or a list of peers.  Say whether '
            'the copy reaches the same, reaches VLAN 0, or replaces that '
            'domain:' + rules.attach_with(*separation_of(row))
            + rules.attach_with('vlan=0') + rules.attach_with('--take-over'))
    if find_setting(settings, 'ip') is None and (networks := networks_of(row)):
        settings.append('ip=' + ','.join(networks))
    rules.lines.append(
        f'Domain {rules.domain.name} is a clone, with a host NQN of its own.  '
        f'Port {own.port} stays with its original.')


def check_successor(rules: Rules, own: Optional[mark.Mark],
                    owner: str) -> None:
    """Raises Error unless the domain may have the port of domain 'owner'."""
    domain, port = rules.domain, rules.port
    subject = f'{port.title} belongs to the domain with UUID {owner}'
    if domain.has_sibling(owner):
        raise Error(f'{subject}, which {domain.libvirt} still has; give '
                    '--port another name, or undefine that domain if this '
                    'one replaces it')
    if whereabouts.is_used(port) and not rules.options.end_traffic:
        raise Error(f'{subject}, which runs or was saved; give --port another '
                    'name, or shut that VM down if this one replaces it.  '
                    'For a saved VM that is gone, add --end-traffic')

    # It has the name and the mark of a domain that has vanished from its host.
    if not (rules.options.take_over
            or (own and (own.domain, own.port) == (owner, port.name)
                and name_for(domain.name, None) == port.name
                and whereabouts.holder(port) == this_host(domain.host))):
        raise Error(f'{subject}; give --port another name.  If this domain '
                    'replaces that one, and is to have its disks:'
                    + rules.attach_with('--take-over'))


def used_nqns(port: Port) -> list[str]:
    """Returns the host NQNs that the VM of 'port' has used, and that nobody
    else claims.  common/nqn-owners.h has the keys."""
    name = f'{port.switch}/{port.name}'
    used, others = [], []
    for host in rows(port.ctl('--columns=features', 'list', 'Host')):
        for key, nqns in host['features'].items():
            if key == 'used-nqns/' + name:
                used += nqns.split(',')[1:]             # After the port's id.
            elif key != 'host-nqns/' + name:
                others += nqns.split(',')
    return [nqn for nqn in used if nqn not in others]


def inherited_options(rules: Rules, owner: str) -> dict[str, str]:
    """Returns the options that depend on the domain's UUID.  Arrays know the
    VM by the host NQN of the old one, or by the guest's own, which the guest
    would give up for a list that lacks it."""
    port = rules.port
    row = port.row()
    options = (port.find('Port_Group', row['port_group']).get('options', {})
               if row['port_group'] else {}) | row['options']
    listed = options.get('host-nqn', '')
    nqns = [*re.split(SEPARATORS, listed), UUID_NQN + owner,
            *([] if listed else used_nqns(port))]
    changes = {'host-nqn': ','.join(filter(None, dict.fromkeys(nqns)))}
    tap = options.get('companion')
    macs = [one.mac for one in nic.of_root(rules.domain.read())
            if tap in (one.tap, nic.lasting_name(owner, one.mac))]
    for one in nic.of_domain(rules.domain):
        if one.mac in macs and 'companion-ip' in options:
            changes['companion'] = one.tap
    return changes


def transfer(port: Port, old: str, new: str,
             options: dict[str, Optional[str]]) -> list[str]:
    """Returns the commands that give 'port' from one domain to another.  Of
    two rivals, the later one fails."""
    record = ['Port', f'{port.switch}/{port.name}']
    words = ['wait-until', *record, f'external_ids:{OWNER_KEY}={old}', '--',
             'set', *record, f'external_ids:{OWNER_KEY}={new}']
    for key, value in options.items():
        words += ['--', 'port-unset' if value is None else 'port-set',
                  port.switch, port.name,
                  key if value is None else f'{key}={value}']
    return words


@contextlib.contextmanager
def taking_over(rules: Rules, own: Optional[mark.Mark],
                owner: str) -> Iterator[None]:
    """Gives the port of domain 'owner' to the command's domain, unless this is
    a dry run, and gives it back if the block fails."""
    port = rules.port
    check_successor(rules, own, owner)
    changes = inherited_options(rules, owner)
    formers = port.row()['options']
    words = transfer(port, owner, port.domain, {**changes})
    port.rehearse(words)
    if rules.options.dry_run:
        rules.lines += [f'-{port.title}: domain {owner}',
                        f'+{port.title}: domain {port.domain}']
        yield
        return
    back = transfer(port, port.domain, owner,
                    {key: formers.get(key) for key in changes})
    try:
        port.commit(words)
        rules.lines.append(
            f'Domain {rules.domain.name} has taken over {port.title} from the '
            f'domain with UUID {owner}, with host-nqn={changes["host-nqn"]}.')
        yield
    except BaseException:
        try:
            if port.owner() == port.domain:
                port.ctl(*back)
        except Error as error:
            complain('pvrdma-ctl', f'warning: {port.title} may stay with the '
                     f'new domain; "pvrdma-ctl {shlex.join(back)}" gives it '
                     f'back: {error}')
        raise
