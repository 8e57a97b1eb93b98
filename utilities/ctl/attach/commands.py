# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-ctl vm-attach and vm-detach.

pvrdma-ctl passes the command's name, the options that stood before it, "--",
and the words that followed it.  Options that are not known here go back to
pvrdma-ctl, with each call of it."""
import argparse
import difflib
import json
import shlex
import signal
from pathlib import Path
from typing import NoReturn, Optional, Sequence, cast
from xml.dom.minidom import Element, Node

from tool import ssh

from . import Error, complain, mark, printable, reason, run, undo
from . import copies, nic, placement, ram, remote, whereabouts, xmltree
from .port import Denied, Port, find_setting, name_for, this_host
from .rules import Rules
from .virsh import Domain, NoDomain, check_machine

HOOK = Path('/etc/libvirt/hooks/qemu.d/ovs-pvrdma')
REHEARSAL_MAC = '02:00:00:00:00:00'     # Until the agent has made the port.
SYNOPSES = {'vm-attach': 'SWITCH DOMAIN [KEY=VALUE]...',
            'vm-detach': '[SWITCH] DOMAIN'}


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Error(f'{message}; see "{self.prog} --help"')


def parse(command: str, words: list[str]) -> argparse.Namespace:
    parser = Parser(prog=f'pvrdma-ctl {command}', allow_abbrev=False,
                    usage=f'%(prog)s [OPTION]... {SYNOPSES[command]}')
    add = parser.add_argument
    add('--connect', metavar='URI', help="the libvirt (virsh's default)")
    add('--port', metavar='NAME', help="the port's name (the domain's)")
    add('--dry-run', action='store_true', help='print what would change')
    add('--json', action='store_true', help=argparse.SUPPRESS)
    add('--host', type=ssh.localize, default='',
        help="the domain's host, as ssh names it")
    add('--end-traffic', action='store_true',
        help='delete or take over the port even while it is in use')
    parser.set_defaults(take_over=False)
    if command == 'vm-attach':
        add('--slot', help='the PCI slot (a free one, from 0x10 on)')
        add('--take-over', action='store_true',
            help='replace the domain that has the port')
    else:
        add('--if-exists', action='store_true',
            help='accept a domain without the device')

    split = words.index('--')
    options, before = parser.parse_known_args(words[:split])
    after = parser.parse_known_args(words[split + 1:], options)[1]
    if '--' in after:
        parser.error('no other command can follow this one')
    options.ctl = before + [word for word in after if word.startswith('--')]
    if command == 'vm-attach' and options.end_traffic:
        options.ctl.append('--end-traffic')
    rest = [word for word in after if not word.startswith('--')]
    options.settings = [word for word in rest if '=' in word]
    names = [word for word in rest if '=' not in word]
    if len(names) == 1:                 # No domain's name has a slash.
        names = names[0].rsplit('/', 1)
    if command == 'vm-detach' and len(names) == 1:
        names.insert(0, '')
    if len(names) != 2 or (command == 'vm-detach' and options.settings):
        parser.error(f'the arguments are {SYNOPSES[command]}')
    options.switch, options.domain = names
    return options


def warn(text: str) -> None:
    complain('pvrdma-ctl', f'warning: {text}')


def rank(node: Node) -> tuple[str, list[tuple[str, str]]]:
    is_controller = isinstance(node, Element) and node.tagName == 'controller'
    return (xmltree.untyped(node).nodeName,
            sorted(xmltree.attributes(xmltree.untyped(node)).items())
            if is_controller else [])


def normalize(element: Element) -> Element:
    """Returns a copy without what libvirt decides when it stores a domain: the
    order of kinds and of controllers, and a controller's model and chassis."""
    copy = xmltree.untyped(element).cloneNode(False)
    for child in sorted(element.childNodes, key=rank):
        if not isinstance(child, Element):
            copy.appendChild(child.cloneNode(False))
        elif element.tagName != 'controller' or not (
                child.tagName == 'model' or child.hasAttribute('chassis')):
            copy.appendChild(normalize(child))
    return cast(Element, copy)


def difference(old: Element, new: Element) -> list[str]:
    """Has no context lines, since those might show passwords."""
    lines = difflib.unified_diff(
        xmltree.to_text(normalize(old)).splitlines(),
        xmltree.to_text(normalize(new)).splitlines(), n=0)
    return [line for line in list(lines)[2:] if not line.startswith('@@')]


def may_delete(port: Port, options: argparse.Namespace,
               is_saved: bool = False) -> bool:
    """Explains why not, if not."""
    try:
        in_use = port.is_in_use()
    except Denied:
        warn(f"{port.title} stays, because this host's role may not delete "
             'it.  When the VM is down, run this on a server of the '
             "cluster's database:\n    pvrdma-ctl port-del "
             + shlex.join([port.switch, port.name]))
        return False
    if (in_use or is_saved) and not options.end_traffic:
        words = ['pvrdma-ctl', 'vm-detach', port.switch, options.domain,
                 '--port', port.name]
        words += ['--host', options.host] * bool(options.host)
        warn(f'{port.title} stays, because '
             + ('the saved VM needs it' if is_saved
                else 'it is in use, or a VM that was saved on it has not run '
                'since')
             + f'; shut the VM down and give "{shlex.join(words)}", or give '
             '--end-traffic')
        return False
    return True


class Command:
    def __init__(self, bindir: Path, options: argparse.Namespace,
                 domain: Domain) -> None:
        self.bindir = bindir
        self.options = options
        self.lines: list[str] = []      # For the standard output.
        self.changes = True
        self.displacement = ''          # Why the best place is not free.
        self.losses: list[str] = []     # What the device costs the VM.
        self.domain = domain
        self.root = self.domain.read()
        self.mark = mark.read(self.root)

        # A clone still names the port of its original.
        self.is_clone = bool(self.mark
                             and self.mark.domain != self.domain.uuid)
        switch = options.switch
        if self.mark and not self.is_clone:
            if (switch not in ('', self.mark.switch)
                    or options.port not in (None, self.mark.port)):
                raise Error(f'domain {self.domain.name} is attached to port '
                            f'{self.mark.port} of switch {self.mark.switch}; '
                            'name that port.  A VM that can migrate has only '
                            'one, so vm-detach must precede a change')
            switch = self.mark.switch
        name = copies.port_name(options, domain, self.mark)
        self.port = Port(bindir, options.ctl, switch, name, self.domain.uuid)

    def without_device(self) -> tuple[Element, bool]:
        """Returns the present definition less vm-attach's changes, and whether
        its RAM has to stay shared."""
        root = self.domain.read()
        old = mark.read(root)
        return root, bool(old and undo.revert(old, root))

    def print_domain(self, before: Element, words: list[str]) -> Element:
        """Has pvrdma-vm add the device, in the best place that is free."""
        refusal = ''
        for place in placement.choices(self.root, self.options.slot):
            result = run(self.bindir / 'pvrdma-vm', f'--port={self.port.name}',
                         '--print=libvirt', '--migratable', '--domain=-',
                         '--brief', *place, *words,
                         text_in=xmltree.to_text(before))
            lines = reason(result).splitlines()
            if not result.returncode:
                if refusal:
                    self.displacement = placement.obstacle(self.root)
                self.losses = [f'{text[0].upper()}{text[1:]}.'
                               for tag, _, text in (line.partition(': ')
                                                    for line in lines)
                               if tag == 'loss']
                return xmltree.parse(result.stdout)
            refusal = lines[-1].removeprefix('refusal: ')
        raise Error(f'domain {self.domain.name}: {refusal}')

    def with_device(self, settings: Sequence[str], *more: str) -> Element:
        """'settings' are the port's."""
        before = self.without_device()[0]
        socket = self.domain.socket_dir() / f'{self.port.name}.sock'
        tap = find_setting(settings, 'companion')
        is_own_tap = tap and find_setting(settings, 'companion-ip') is None
        after = self.print_domain(before, [
            f'--socket={socket}', *([f'--tap={tap}'] if is_own_tap else []),
            *more])
        if tap and not is_own_tap:
            nic.name_tap(after, tap)
        own = mark.write(after, self.port.switch, self.port.name, socket,
                         bool(placement.find_expander(after)))
        if port_id := self.port.definition_id():
            own.element.setAttribute('port-id', port_id)
        undo.record(own, before, after)
        return after

    def with_present_port(self) -> Element:
        return self.with_device([f'{key}={value}' for key, value
                                 in self.port.options().items()])

    def attach_new_port(self, rules: Rules) -> None:
        host = this_host()
        self.port.check_switch(host)
        copies.prepare_new_port(rules, self.mark)
        settings = self.port.complete(rules.complete(), host)
        words = self.port.addition(settings)
        stored = self.port.rehearse(words)
        trial = self.with_device(settings, f'--mac={REHEARSAL_MAC}')
        if self.options.dry_run:
            self.lines += [f'+{self.port.title}: {stored}'] + [
                line.replace(REHEARSAL_MAC, 'MAC')
                for line in difference(self.root, trial)]
            return
        try:
            self.port.commit(words)
            stored = self.port.settings()       # Its address may differ.
            self.domain.define(self.with_present_port())
        except BaseException:
            self.port.take_back()
            raise
        self.lines.append(f'Domain {self.domain.name} has the new '
                          f'{self.port.title}: {stored}')

    def attach_old_port(self, rules: Rules) -> None:
        rules.check_port()
        root = self.with_present_port()
        lines = difference(self.root, root)
        self.changes = bool(lines)
        if self.options.dry_run:
            self.lines += lines
        else:
            self.domain.define(root)
            self.lines.append(f'Domain {self.domain.name} has '
                              f'{self.port.title}, which keeps its settings.')

    def attach(self) -> None:
        check_machine(self.root)
        rules = Rules(self.options, self.domain, self.port)
        owner = self.port.owner()
        if owner is None:
            self.attach_new_port(rules)
        elif owner in ('', self.domain.uuid):
            self.attach_old_port(rules)
        else:
            with copies.taking_over(rules, self.mark, owner):
                if not self.options.dry_run:
                    self.attach_old_port(rules)
            self.changes = True
        if (self.domain.is_running or self.domain.is_saved) and (
                not self.mark or self.is_clone):
            self.lines.append(
                f'Restart the domain to give it the device: shut '
                f'{self.domain.name} down, and start it with virsh.  A reboot '
                'within the guest is not enough.')
        self.lines += [*rules.lines, *self.losses, *ram.losses(self.root)]
        if find_setting(self.options.settings, 'max-pinned') is None:
            self.lines += ram.copies(self.root, self.port.name)
        if self.displacement:
            warn(f'{self.displacement}, so the device gets another address; '
                 "make the guest's network configuration name each NIC by its "
                 'MAC address')
        if not HOOK.exists():
            warn(f'{HOOK} is missing, so nothing starts the device with the '
                 'domain; install the package ovs-pvrdma, or copy that file '
                 'from the installation, and reload libvirtd')

    def detach(self) -> None:
        is_own = (bool(self.port.switch)
                  and self.port.owner() == self.domain.uuid)
        if not self.mark and not is_own:
            if self.options.if_exists:
                self.changes = False
                return
            raise Error(f'domain {self.domain.name} has no device from '
                        'vm-attach; "virsh edit" removes one that was added '
                        'by hand')
        deletes = is_own and may_delete(self.port, self.options,
                                        self.domain.is_saved)
        self.changes = deletes or bool(self.mark)
        root, stays_shared = self.without_device()
        if stays_shared:
            warn(f'the RAM of domain {self.domain.name} stays shared, since '
                 'a device that was added later needs that')
        if self.options.dry_run:
            self.lines += [f'-{self.port.title}'] * deletes
            self.lines += difference(self.root, root)
            return
        if self.mark:
            self.domain.define(root)
            self.lines.append(
                f'Domain {self.domain.name} has no RDMA device'
                + (' from its next start on.' if self.domain.is_running
                   else '.'))
        if deletes:
            self.port.delete()
            self.lines.append(f'Deleted {self.port.title}.')


def find_defined_ports(bindir: Path,
                       options: argparse.Namespace) -> list[Port]:
    """Returns the ports that vm-attach may have defined for the name of a
    domain that is not at hand."""
    wanted = Port(bindir, options.ctl, options.switch,
                  name_for(options.domain, options.port), '')
    ports = [wanted.sibling(place.switch, wanted.name)
             for place in whereabouts.find(wanted)]
    for port in ports:
        port.domain = port.owner() or ''
    return [port for port in ports if port.domain]


def follow_port(port: Port, options: argparse.Namespace) -> Optional[Domain]:
    """Returns the port's domain, or None if the port's host has it no more.
    Stores host and port in 'options'."""
    holder = whereabouts.holder(port)
    if not holder:
        raise Error(f'{port.title} is on no live host, so its domain cannot '
                    'be found; name its host with --host, or if it is gone '
                    'give "pvrdma-ctl port-del '
                    f'{shlex.join([port.switch, port.name])}"')
    if holder != this_host(options.host):
        there = whereabouts.destination(port, holder)
        if options.host:
            raise Error(f'{options.host} has no domain "{options.domain}", '
                        f'and {port.title} is on {there}; give --host '
                        f'{there}')
        options.host = there
    options.switch, options.port = port.switch, port.name
    try:
        domain = Domain(options.connect, port.domain, options.host)
    except NoDomain:
        return None
    if domain.name != options.domain:
        raise Error(f'{port.title} belongs to domain {domain.name} of '
                    f'{domain.libvirt}; name that domain')
    return domain


def detach(bindir: Path,
           options: argparse.Namespace) -> tuple[bool, list[str]]:
    """Finds a domain of another host by its port, and deletes the port of a
    domain that was undefined."""
    try:
        domain: Optional[Domain] = Domain(options.connect, options.domain,
                                          options.host)
    except NoDomain:
        ports = find_defined_ports(bindir, options)
        if not ports and options.if_exists:
            return False, []
        if not ports:
            raise
        if len(ports) > 1:
            raise Error(f'several switches have a port {ports[0].name}; name '
                        'the switch before the domain') from None
        port = ports[0]
        domain = follow_port(port, options)
    if domain:
        command = Command(bindir, options, domain)
        command.detach()
        return command.changes, command.lines

    if not may_delete(port, options):
        return False, []
    if options.dry_run:
        return True, ['-' + port.title]
    port.delete()
    return True, [f'Deleted {port.title}, whose domain is no longer defined.']


def attach(bindir: Path,
           options: argparse.Namespace) -> tuple[bool, list[str]]:
    if options.host:
        return remote.attach(bindir, options)
    command = Command(bindir, options, Domain(options.connect, options.domain))
    command.attach()
    return command.changes, command.lines


def main(bindir: Path, name: str, words: list[str]) -> int:
    # A signal must not leave a port without its domain.
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.default_int_handler)
    try:
        options = parse(name, words)
        changes, lines = (attach if name == 'vm-attach' else detach)(bindir,
                                                                     options)
    except (Error, OSError) as error:
        complain('pvrdma-ctl', f'{name}: {error}')
        return 1
    except KeyboardInterrupt:
        complain('pvrdma-ctl', f'{name}: interrupted')
        return 1
    if options.json:
        print(json.dumps({'changed': changes, 'lines': lines}))
    else:
        for line in lines:
            print(printable(line))
    return 0
