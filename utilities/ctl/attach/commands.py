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
from typing import NoReturn, Sequence, cast
from xml.dom.minidom import Element, Node

from . import PORT_NAME, Error, complain, mark, printable, reason, run, undo
from . import nic, placement, ram, remote, xmltree
from .port import Denied, Port, find_setting, name_for, this_host
from .rules import Rules
from .virsh import Domain, check_machine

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
    if command == 'vm-attach':
        add('--slot', help='the PCI slot (a free one, from 0x10 on)')
        add('--host', help="the domain's host, as ssh names it (this one)")
    else:
        add('--end-traffic', action='store_true',
            help='delete the port even while it is in use')
        add('--if-exists', action='store_true',
            help='accept a domain without the device')

    split = words.index('--')
    options, before = parser.parse_known_args(words[:split])
    after = parser.parse_known_args(words[split + 1:], options)[1]
    if '--' in after:
        parser.error('no other command can follow this one')
    options.ctl = before + [word for word in after if word.startswith('--')]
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


class Command:
    def __init__(self, bindir: Path, options: argparse.Namespace) -> None:
        self.bindir = bindir
        self.options = options
        self.lines: list[str] = []      # For the standard output.
        self.changes = True
        self.displacement = ''          # Why the best place is not free.
        self.losses: list[str] = []     # What the device costs the VM.
        self.domain = Domain(options.connect, options.domain)
        self.root = self.domain.read()
        self.mark = mark.read(self.root)

        # A clone still names the port of its original.
        self.is_clone = bool(self.mark
                             and self.mark.domain != self.domain.uuid)
        switch = options.switch
        name = name_for(self.domain.name, options.port)
        if self.mark and not self.is_clone:
            if (switch not in ('', self.mark.switch)
                    or options.port not in (None, self.mark.port)):
                raise Error(f'domain {self.domain.name} is attached to port '
                            f'{self.mark.port} of switch {self.mark.switch}; '
                            'name that port.  A VM that can migrate has only '
                            'one, so vm-detach must precede a change')
            switch, name = self.mark.switch, self.mark.port
        if not PORT_NAME.fullmatch(name):
            raise Error(f'"{name}" cannot name the port of a domain; give '
                        '--port a name of letters, digits, "_", "." and "-"')
        self.port = Port(bindir, options.ctl, switch, name, self.domain.uuid)
        self.title = f'port {name} of switch {switch}'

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
                self.displacement = refusal.partition(';')[0]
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
        settings = self.port.complete(rules.complete(), host)
        stored = self.port.rehearse(settings)
        trial = self.with_device(settings, f'--mac={REHEARSAL_MAC}')
        if self.options.dry_run:
            self.lines += [f'+{self.title}: {stored}'] + [
                line.replace(REHEARSAL_MAC, 'MAC')
                for line in difference(self.root, trial)]
            return
        try:
            self.port.add(settings)
            self.domain.define(self.with_present_port())
        except BaseException:
            self.port.take_back()
            raise
        self.lines.append(f'Domain {self.domain.name} has the new '
                          f'{self.title}: {stored}')

    def attach_old_port(self, rules: Rules) -> None:
        rules.check_port()
        root = self.with_present_port()
        lines = difference(self.root, root)
        self.changes = bool(lines)
        if self.options.dry_run:
            self.lines += lines
        else:
            self.domain.define(root)
            self.lines.append(f'Domain {self.domain.name} has {self.title}, '
                              'which keeps its settings.')

    def attach(self) -> None:
        check_machine(self.root)
        rules = Rules(self.options, self.domain, self.port)
        owner = self.port.owner()
        if owner is None:
            self.attach_new_port(rules)
        elif owner in ('', self.domain.uuid):
            self.attach_old_port(rules)
        else:
            raise Error(f'{self.title} belongs to the domain with UUID '
                        f'{owner}; give --port another name, or, if that '
                        'domain is gone, delete the port with "port-del"')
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

    def may_delete_port(self) -> bool:
        """Explains why not, if not."""
        try:
            in_use = self.port.is_in_use()
        except Denied:
            warn(f"{self.title} stays, because this host's role may not "
                 'delete it.  When the VM is down, run this on a server of '
                 "the cluster's database:\n    pvrdma-ctl port-del "
                 + shlex.join([self.port.switch, self.port.name]))
            return False
        if (in_use or self.domain.is_saved) and not self.options.end_traffic:
            warn(f'{self.title} stays, because '
                 + ('the saved VM needs it' if self.domain.is_saved
                    else 'it is in use, or a VM that was saved on it has not '
                    'run since')
                 + f'; shut the VM down and give "pvrdma-ctl vm-detach '
                 f'{shlex.join([self.port.switch, self.domain.name])} --port '
                 f'{self.port.name}", or give --end-traffic')
            return False
        return True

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
        deletes = is_own and self.may_delete_port()
        self.changes = deletes or bool(self.mark)
        root, stays_shared = self.without_device()
        if stays_shared:
            warn(f'the RAM of domain {self.domain.name} stays shared, since '
                 'a device that was added later needs that')
        if self.options.dry_run:
            self.lines += [f'-{self.title}'] * deletes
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
            self.lines.append(f'Deleted {self.title}.')


def run_here(bindir: Path, name: str,
             options: argparse.Namespace) -> tuple[bool, list[str]]:
    command = Command(bindir, options)
    if name == 'vm-attach':
        command.attach()
    else:
        command.detach()
    return command.changes, command.lines


def main(bindir: Path, name: str, words: list[str]) -> int:
    # A signal must not leave a port without its domain.
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.default_int_handler)
    try:
        options = parse(name, words)
        changes, lines = (remote.attach(bindir, options)
                          if vars(options).get('host')
                          else run_here(bindir, name, options))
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
