# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A domain of this host's libvirt, through virsh, and the domain's QEMU."""
import os
import re
import subprocess
from pathlib import Path
from typing import Optional
from urllib.parse import urlsplit
from xml.dom.minidom import Element

from . import SOCKET_DIR, Error, Result, reason, run, run_on, xmltree

QEMU_TIMEOUT_S = 60

# What "pvrdma-vm --print libvirt --migratable" uses, by the option of QEMU.
QEMU_TYPES = {'-device': ('vfio-user-pci', 'vmxnet3', 'vhost-user-fs-pci'),
              '-object': ('qtest',), '-netdev': ('user',)}


class NoDomain(Error):
    """libvirt answers, and has no such domain."""


class Domain:
    def __init__(self, uri: Optional[str], name: str,
                 host: str = '') -> None:
        """'name' may also be the domain's id or UUID; 'host' is run_on()'s."""
        self.host = host
        self.options = [f'--connect={uri}'] if uri else []
        result = self.virsh('uri')
        if result.returncode:
            raise Error(f'libvirt does not answer: {reason(result)}\n'
                        'Start libvirtd, or name another with --connect')
        self.uri = result.stdout.strip()
        self.libvirt = self.uri + f' on {host}' * bool(host)
        if urlsplit(self.uri).hostname:
            raise Error(f'{self.uri} is on another host, whose QEMU and ports '
                        'cannot be checked from here; run this command '
                        'there, or give --host')

        result = self.virsh('dominfo', f'--domain={name}')
        if result.returncode and self.has_sibling(name):
            raise Error(f'domain {name} cannot be read: {reason(result)}')
        if result.returncode:
            raise NoDomain(f'{self.libvirt} has no domain "{name}"; "virsh '
                           'list --all" shows its domains, and --connect '
                           'names another libvirt')
        info = dict(re.findall(r'(?m)^([\w ]+): +(.*)', result.stdout))
        self.name, self.uuid = info['Name'], info['UUID']
        self.is_running = info['State'] != 'shut off'
        self.is_saved = info.get('Managed save') == 'yes'
        if info['Persistent'] != 'yes':
            raise Error(f'domain {self.name} is transient on this host, as '
                        'after a migration without --persistent; run this '
                        'command where the domain is defined')

    def virsh(self, *words: str, text_in: str = '') -> Result:
        try:
            return run_on(self.host, 'virsh', *self.options, *words,
                          text_in=text_in)
        except OSError as error:
            raise Error(f'virsh: {error.strerror}; install it (Debian: '
                        'libvirt-clients)') from None

    def has_sibling(self, uuid: str) -> bool:
        """Does the same libvirt have the domain 'uuid'?"""
        result = self.virsh('list', '--all', '--uuid')
        if result.returncode:
            raise Error(f'{self.libvirt} does not list its domains: '
                        f'{reason(result)}\nRestart libvirtd')
        return uuid.lower() in result.stdout.split()

    def is_of_system(self) -> bool:
        return urlsplit(self.uri).path == '/system'

    def socket_dir(self) -> Path:
        """A user's own libvirtd can start no unit of the system."""
        if self.is_of_system():
            return SOCKET_DIR
        return Path(os.environ.get('XDG_RUNTIME_DIR')
                    or f'/run/user/{os.getuid()}') / 'pvrdma-vm'

    def read(self, live: bool = False) -> Element:
        """Returns the definition for the next start, or that of the running
        VM, with its passwords."""
        result = self.virsh('dumpxml', *['--inactive'] * (not live),
                            '--security-info', self.uuid)
        if result.returncode:
            raise Error(f'domain {self.name} cannot be read: {reason(result)}')
        return xmltree.parse(result.stdout)

    def define(self, root: Element) -> None:
        result = self.virsh('define', '/dev/stdin',
                            text_in=xmltree.to_text(root))
        if result.returncode:
            raise Error(f'libvirt refuses the changed domain {self.name}: '
                        + reason(result).split('\n', 1)[-1])


def ask_qemu(emulator: str, *words: str) -> str:
    """QEMU's default, TCG, needs executable memory, which SELinux may deny."""
    if os.access('/dev/kvm', os.R_OK | os.W_OK):
        words += '-machine', 'accel=kvm:tcg'
    try:
        result = run(emulator, *words, timeout_s=QEMU_TIMEOUT_S)
        problem = reason(result) if result.returncode else ''
    except (OSError, subprocess.TimeoutExpired) as error:
        problem = str(error)
    if problem:
        raise Error(f"the domain's QEMU, {emulator}, cannot be asked for its "
                    f'devices: {problem}\nRepair it, or give the domain '
                    'another <emulator> with "virsh edit"')
    return result.stdout


def check_machine(domain: Element) -> None:
    """Raises Error unless the domain's machine and QEMU can have a device."""
    name = xmltree.get(domain, 'name')
    arch = xmltree.get(domain, 'os/type', 'arch')
    if arch != 'x86_64':
        raise Error(f'the <type> of domain {name} is {arch}; the device needs '
                    'x86_64')
    emulator = xmltree.get(domain, 'devices/emulator')
    missing: list[str] = []
    for option, types in QEMU_TYPES.items():
        known = re.findall(r'[\w-]+', ask_qemu(emulator, option, 'help'))
        missing += [one for one in types if one not in known]
    if missing:
        version = re.search(r'version (\S+)', ask_qemu(emulator, '--version'))
        raise Error(f'the QEMU of domain {name}, {emulator}'
                    + (f' ({version[1]})' if version else '')
                    + f', lacks {", ".join(missing)}; install QEMU 10.1 or '
                    'later with these devices, or name one as <emulator> with '
                    '"virsh edit"')
