# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A domain's port in the switch's database, through pvrdma-ctl.

A port that vm-attach has defined has the domain's UUID in its external_ids.
Any other port is the operator's, and is neither changed nor deleted."""
import copy
import json
import re
import shlex
import socket
from pathlib import Path
from typing import Any, Optional, Sequence

from . import Error, Result, complain, reason, run, run_on

OWNER_KEY = 'pvrdma-domain'
ID_KEY = 'definition-id'
EVERYBODY = 'everybody'
TIMEOUT_S = 30
HOST_KEYS = ('host', 'hosts', 'requested-host')


class Denied(Error):
    """This host's role in the database may not define."""


def rows(result: Result) -> list[dict[str, Any]]:
    """Returns the table that a command has printed last, with maps as dicts
    and sets as lists.  A set of one element is that element."""
    table = json.loads(result.stdout.splitlines()[-1])
    return [{heading: cell if not isinstance(cell, list)
             else dict(cell[1]) if cell[0] == 'map' else cell[1]
             for heading, cell in zip(table['headings'], row)}
            for row in table['data']]


def codes(result: Result) -> list[str]:
    """Returns the codes of the refusal or the warnings of pvrdma-ctl."""
    lines = result.stdout.splitlines()
    return list(json.loads(lines[-1]).get('codes', [])) if lines else []


def ask_switch(*words: str, host: str = '') -> list[dict[str, Any]]:
    """Reads the Open vSwitch of this host, or that of run_on()'s 'host'."""
    result = run_on(host, 'ovs-vsctl', f'--timeout={TIMEOUT_S}',
                    '--format=json', *words)
    if result.returncode:
        raise Error(f"{host or 'this host'}'s Open vSwitch does not answer: "
                    f'{reason(result)}\nStart it, and run this as root')
    return rows(result)


def this_host(host: str = '') -> str:
    """Returns the name that the agent gives this host, or run_on()'s."""
    ids = ask_switch('list', 'Open_vSwitch', host=host)[0]['external_ids']
    return str(ids.get('system-id') or ids.get('hostname')
               or host or socket.gethostname())


def name_for(domain: str, wish: Optional[str]) -> str:
    """Returns the port's name, which is the user's 'wish' if there is one."""
    return wish or re.sub(r'[^\w.:-]+', '-', domain,
                          flags=re.ASCII).lstrip('.:-')[:63]


def find_setting(settings: Sequence[str], *keys: str) -> Optional[str]:
    """Returns the value of one of 'keys', as port-add would read it."""
    for setting in settings:
        key, _, value = setting.partition('=')
        if key.lower().removeprefix('options:').replace('_', '-') in keys:
            return value
    return None


def dhcp_address(settings: Sequence[str]) -> Optional[str]:
    """Returns the IPv4 address, with its prefix length if it has one, unless
    'settings' decide on DHCP themselves."""
    address = re.search(r'(?<![:\d])(\d+\.){3}\d+(/\d+)?',
                        find_setting(settings, 'ip') or '')
    is_open = find_setting(settings, 'dhcp') is None and (
        find_setting(settings, 'companion') is None
        or find_setting(settings, 'companion-ip') is not None)
    return address[0] if address and is_open else None


class Port:
    def __init__(self, bindir: Path, options: Sequence[str], switch: str,
                 name: str, domain: str) -> None:
        """'options' are the user's for pvrdma-ctl; 'domain' is a UUID."""
        self.command = [str(bindir / 'pvrdma-ctl'), f'--timeout={TIMEOUT_S}',
                        *options, '--format=json', '--data=json']
        self.switch = switch
        self.name = name
        self.domain = domain

    @property
    def title(self) -> str:
        return f'port {self.name} of switch {self.switch}'

    def sibling(self, switch: str, name: str) -> 'Port':
        other = copy.copy(self)
        other.switch, other.name = switch, name
        return other

    def attempt(self, *words: str) -> Result:
        return run(*self.command, *words)

    def ctl(self, *words: str) -> Result:
        result = self.attempt(*words)
        if result.returncode:
            raise (Denied if 'denied' in codes(result) else Error)(
                reason(result))
        return result

    def owner(self) -> Optional[str]:
        """Returns the UUID of the port's domain, '' for the operator's port,
        or None if the port does not exist."""
        row = self.row()
        return str(row['external_ids'].get(OWNER_KEY, '')) if row else None

    def find(self, table: str, name: str, *trial: str) -> dict[str, Any]:
        """Returns the switch's row as it would be after the commands 'trial',
        or {}."""
        words = ['--dry-run', *trial, '--'] if trial else []
        return next(iter(rows(self.ctl(
            *words, 'find', table, 'name=' + json.dumps(name),
            'switch=' + json.dumps(self.switch)))), {})

    def row(self) -> dict[str, Any]:
        return self.find('Port', self.name)

    def is_separated(self, settings: Optional[Sequence[str]] = None) -> bool:
        """Does its definition, or a new one with 'settings', give the port a
        VLAN or a list of peers?"""
        try:
            own = (self.row() if settings is None else
                   self.find('Port', self.name, *self.addition(settings)))
        except Denied:                  # The repeated command checks it.
            return find_setting(settings or [], 'vlan', 'tag', 'peers',
                                'portgroup') is not None
        group = (self.find('Port_Group', own['port_group'])
                 if own['port_group'] else {})
        vlan, peers = (own[column] if own[column] != [] else group.get(column)
                       for column in ('vlan', 'allowed_peers'))
        return bool(vlan or (peers and peers != EVERYBODY))

    def is_separated_on(self, host: str) -> bool:
        """The same for the settings of run_on()'s 'host'."""
        ports, interfaces = (
            ask_switch('--if-exists', 'list', table, self.name, host=host)
            for table in ('Port', 'Interface'))
        return any(row['tag'] for row in ports) or any(
            row['other_config'].get('pvrdma-allowed-peers', EVERYBODY)
            != EVERYBODY for row in interfaces)

    def definitions(self, kind: str, *trial: str) -> dict[str, dict[str, Any]]:
        """Returns the switch's definitions of 'kind' by their names, as they
        would be after the commands 'trial'."""
        result = self.ctl('--dry-run', *trial, '--', 'definition-list',
                          self.switch)
        return {row['name']: row for row in rows(result)
                if row['kind'] == kind}

    def options(self, host: str = '') -> dict[str, str]:
        """Returns those that the port has on run_on()'s 'host'."""
        for row in ask_switch('--if-exists', 'list', 'Interface', self.name,
                              host=host):
            return dict(row['options'])
        return {}

    def definition_id(self) -> str:
        """Returns '' for a port that this host lacks, or has made by hand."""
        for row in ask_switch('--if-exists', 'list', 'Interface', self.name):
            return str(row['external_ids'].get(ID_KEY, ''))
        return ''

    # --- An existing port ---

    def check_settings(self, settings: Sequence[str]) -> None:
        """Raises Error unless the port has 'settings' already."""
        if not settings:
            return
        words = ['port-set', self.switch, self.name, *settings]
        try:
            if (self.definitions('port', *words).get(self.name)
                    == self.definitions('port').get(self.name, {})):
                return
        except Denied:
            pass                        # So it would be a change.
        options = self.options()
        if '/' in (dhcp_address(settings) or '') and (
                'companion' not in options or 'companion-ip' in options):
            words.append('dhcp=true')   # Else port-set drops the prefix.
        raise Error(f'switch {self.switch} has a port {self.name} with other '
                    'settings.  To use that port, give no settings; to change '
                    f'it, give "pvrdma-ctl {shlex.join(words)}"; for another '
                    'port, give --port')

    # --- A new port ---

    def check_switch(self, host: str) -> None:
        """Raises Error unless 'host' was added to the switch."""
        own = [row['switch'] for row in rows(self.ctl('definition-list'))
               if (row['kind'], row['name']) == ('host', host)]
        if self.switch in own:
            return
        exists = any(row['name'] == self.switch
                     for row in rows(self.ctl('list', 'Switch')))
        words = ['--may-exist', 'switch-add', self.switch, '--',
                 'switch-add-host', self.switch, host]
        raise Error((f'host {host} was not added to switch {self.switch}'
                     if exists else f'there is no switch {self.switch}')
                    + f'; this host is in {", ".join(own) or "no switch"}.  '
                    f'To add it to {self.switch}, run "pvrdma-ctl host-join" '
                    'in a cluster, or on a single host "pvrdma-ctl '
                    f'{shlex.join(words)}"')

    def is_among(self, host: str, hosts: str) -> bool:
        """Does the value 'hosts' of host= admit the host with that id?"""
        names = set(re.split(r'[\s,;]+', hosts))
        return bool({host, '*'} & names) or any(
            row['name'] == host and row['hostname'] in names
            for row in rows(self.ctl('list', 'Host')))

    def complete(self, settings: Sequence[str], host: str) -> list[str]:
        """Returns 'settings' with the defaults for a domain of 'host'."""
        result = list(settings)
        hosts = find_setting(settings, *HOST_KEYS)
        if hosts is None:
            result.append(f'host={host},*')
        elif not self.is_among(host, hosts):
            raise Error(f'host={hosts} lacks this host, {host}, where the '
                        'domain is defined; add it to the list')
        address = dhcp_address(settings)
        if address and '/' in address:
            result.append('dhcp=true')
        elif address:
            words = ['port-set', self.switch, self.name, f'ip={address}/24',
                     'dhcp=true']
            complain('pvrdma-ctl', f'warning: {address} has no prefix length, '
                     'so the guest gets no DHCP; set the address in the '
                     f'guest, or give "pvrdma-ctl {shlex.join(words)}"')
        return result

    def addition(self, settings: Sequence[str]) -> list[str]:
        return ['port-add', self.switch, self.name, *settings, '--', 'set',
                'Port', f'{self.switch}/{self.name}',
                f'external_ids:{OWNER_KEY}={self.domain}']

    def settings(self, *trial: str) -> str:
        return str(self.definitions('port', *trial)[self.name]['settings'])

    def rehearse(self, words: Sequence[str]) -> str:
        """Returns the settings that the commands 'words' would store."""
        try:
            return self.settings(*words)
        except Denied:
            raise Error("this host's role may not define ports.  Run this on "
                        "a server of the cluster's database, and then repeat "
                        'the command here:\n'
                        f'    pvrdma-ctl --wait {shlex.join(words)}') from None

    def commit(self, words: Sequence[str]) -> None:
        """Runs the commands that give the domain the port, and waits for the
        hosts.  That another host is late is only a warning."""
        result = self.attempt('--wait=hosts', *words)
        if result.returncode and not (
                self.owner() == self.domain and 'realised'
                == self.definitions('port')[self.name]['state']):
            raise Error(reason(result))
        if result.stderr:
            complain('pvrdma-ctl', reason(result))

    # --- Its end ---

    def is_in_use(self) -> bool:
        """Raises Denied if this host may not delete the port."""
        self.attempt('sync')            # Agents then have reported all use.
        return 'port-in-use' in codes(self.ctl(
            '--dry-run', '--end-traffic', 'port-del', self.switch, self.name))

    def take_back(self) -> None:
        """Deletes the port if commit() has made it."""
        try:
            if self.owner() == self.domain:
                self.delete()
        except Error as error:
            complain('pvrdma-ctl', f'warning: port {self.name} of switch '
                     f'{self.switch} may be left; "vm-detach" deletes it: '
                     f'{error}')

    def delete(self) -> None:
        result = self.attempt('--wait=hosts', '--end-traffic', '--if-exists',
                              'port-del', self.switch, self.name)
        if result.returncode and self.owner() is not None:
            raise Error(reason(result))
        if result.stderr:
            complain('pvrdma-ctl', reason(result))
