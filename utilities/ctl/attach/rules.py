# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a domain's port needs on a bridge with OpenFlow rules.

There it is down without a companion, a VLAN or a list of peers.  A new port
with none of them gets the domain's only NIC on that bridge as its companion.
Anything else that would leave the port down is refused, before any change."""
import argparse
import contextlib
import ipaddress
import re
import shlex
from typing import Optional, Sequence

from . import Error, nic
from .port import Port, ask_switch, find_setting
from .virsh import Domain

ALLOW_KEY = 'pvrdma-allow-options'
MAC = re.compile(r'([0-9a-f]{2}:){5}[0-9a-f]{2}', re.IGNORECASE)


def without(settings: Sequence[str], key: str) -> list[str]:
    return [one for one in settings if find_setting([one], key) is None]


def check_subnets(settings: Sequence[str], address: str) -> None:
    """A guest would send the NIC's traffic into the RDMA-only vmxnet3."""
    for word in re.split(r'[\s,;]+', find_setting(settings, 'ip') or ''):
        with contextlib.suppress(ValueError):
            if (ipaddress.ip_interface(address).ip
                    in ipaddress.ip_interface(word).network):
                raise Error(f"ip={word} covers the address {address} of the "
                            "domain's NIC, and the device has a NIC of its "
                            'own; give ip= a subnet that the guest does not '
                            'use')


class Rules:
    def __init__(self, options: argparse.Namespace, domain: Domain,
                 port: Port) -> None:
        self.options = options
        self.domain = domain
        self.port = port
        self.host = domain.host
        self.lines: list[str] = []      # For the standard output.
        self.subject = f'bridge {port.switch}' + (
            f' of {self.host}' if self.host else '') + ' has OpenFlow rules'

    def are_enforced(self) -> bool:
        for row in ask_switch('--if-exists', 'list', 'Bridge',
                              self.port.switch, host=self.host):
            config = {key: value.strip().lower()
                      for key, value in row['other_config'].items()}
            only_warns = (config['pvrdma-rules'] == 'warn'
                          if 'pvrdma-rules' in config
                          else config.get('pvrdma-bypass-ovn') == 'true')
            return not only_warns and bool(row['controller']
                                           or row['fail_mode'] == 'secure')
        return False

    def attach_with(self, *more: str) -> str:
        """Returns the user's command with further settings, as a line."""
        words = [f'--{name}={value}' for name in (
            'host', 'connect', 'port', 'slot')
            if (value := getattr(self.options, name))]
        words += ['--take-over'] * self.options.take_over
        return '\n    ' + shlex.join([
            'pvrdma-ctl', *self.options.ctl, 'vm-attach', *words,
            self.port.switch, self.domain.name, *self.options.settings, *more])

    def set_with(self, *settings: str) -> str:
        return '\n    ' + shlex.join(['pvrdma-ctl', '--wait', 'port-set',
                                      self.port.switch, self.port.name,
                                      *settings])

    def find_nics(self) -> list[nic.Nic]:
        return [one for one in nic.of_domain(self.domain)
                if nic.bridge_of(self.domain, one) == self.port.switch]

    def allowance(self) -> str:
        """Returns the line that lets the host give a port a companion, or ''
        if it does."""
        ids = ask_switch('list', 'Open_vSwitch',
                         host=self.host)[0]['external_ids']
        words = re.findall(r'[\w-]+', ids.get(ALLOW_KEY, '').lower())
        if {'all', 'companion'} & set(words):
            return ''
        words = [one for one in words if one != 'none'] + ['companion']
        return ('\n    ' + (f'ssh {shlex.quote(self.host)} ' * bool(self.host))
                + 'ovs-vsctl set Open_vSwitch . '
                f'external_ids:{ALLOW_KEY}={",".join(words)}')

    def check_allowed(self) -> None:
        if line := self.allowance():
            raise Error(f'{self.subject}, which see a port only through its '
                        'companion, and the host does not allow that option.  '
                        'Allow it on each host of the domain, and repeat the '
                        f'command:{line}{self.attach_with()}')

    def resolve(self) -> tuple[list[str], Optional[nic.Nic]]:
        """Returns the user's settings with the lasting name of the companion,
        and its NIC unless that is to be the device's own vmxnet3."""
        settings = list(self.options.settings)
        word = find_setting(settings, 'companion')
        its = nic.lookup(self.domain, word) if word else None
        if word and not its and MAC.fullmatch(word):
            raise Error(f'domain {self.domain.name} has no NIC with the MAC '
                        f'{word}; "virsh domiflist" shows its NICs')
        if not its or (its.get('model', 'type') == 'vmxnet3'
                       and its.get('target', 'dev') == word
                       and find_setting(settings, 'companion-ip') is None):
            return settings, None
        return [*without(settings, 'companion'), f'companion={its.tap}'], its

    def choose_nic(self) -> nic.Nic:
        nics = self.find_nics()
        if len(nics) == 1:
            return nics[0]
        raise Error(
            f'{self.subject}, so a port there is down without a companion, a '
            f'VLAN or a list of peers, and domain {self.domain.name} has '
            + (f'{len(nics)} NICs on that bridge.  Name the one whose rules '
               'are to bind its RDMA:' + ''.join(
                   self.attach_with(f'companion={one.mac}') for one in nics)
               if nics else 'no NIC on that bridge.  Give the port a VLAN '
               'that only its tenant has, or its peers:'
               + self.attach_with('vlan=VLAN')
               + self.attach_with('peers=PORT,...')))

    def complete(self) -> list[str]:
        """Returns the settings of a new port."""
        settings, its = self.resolve()
        if find_setting(settings, 'companion') is not None:
            if its or (self.are_enforced()
                       and not self.port.is_separated(settings)):
                self.check_allowed()
        elif not self.are_enforced():
            return settings
        elif (find_setting(settings, 'companion-ip') is None
              and self.port.is_separated(settings)):
            self.lines.append(
                f'The OpenFlow rules of bridge {self.port.switch} do not bind '
                'this port, which has no companion; its VLAN or its list of '
                'peers does.')
        else:
            its = self.choose_nic()
            settings.append(f'companion={its.tap}')
            self.check_allowed()
        return self.add_address(settings, its) if its else settings

    def add_address(self, settings: list[str], its: nic.Nic) -> list[str]:
        address = find_setting(settings, 'companion-ip')
        if address is None:
            address = nic.ask_ovn(its, self.host)
            if not address:
                raise Error(f'the rules need the address of the NIC {its.mac} '
                            f'of domain {self.domain.name}, and ovn-sbctl '
                            'does not tell it.  Give it:'
                            + self.attach_with('companion-ip=ADDRESS'))
            settings = [*settings, f'companion-ip={address}']
        check_subnets(settings, address)
        self.lines.append(f'The rules for the NIC {its.mac} with the address '
                          f'{address} bind the RDMA of {self.domain.name}.')
        return settings

    def check_port(self) -> None:
        """Raises Error unless the existing port has the user's settings, and
        can come up."""
        self.port.check_settings(self.resolve()[0])
        options = self.port.options(self.host)
        if 'companion' in options or not self.are_enforced():
            return
        if 'companion' in self.port.row()['options']:
            if 'companion-ip' in options or not self.port.is_separated():
                self.check_allowed()
            return
        if self.port.is_separated() or self.port.is_separated_on(self.host):
            return
        raise Error(
            f'{self.subject}, so port {self.port.name} is down there without '
            'a companion, a VLAN or a list of peers.  Give it one, and repeat '
            'the command:' + ''.join(
                self.allowance() + self.set_with(
                    f'companion={one.tap}', 'companion-ip='
                    + (nic.ask_ovn(one, self.host) or 'ADDRESS'))
                for one in self.find_nics())
            + self.set_with('vlan=VLAN') + self.set_with('peers=PORT,...'))
