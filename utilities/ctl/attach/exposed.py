# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Lists the domains whose vmxnet3 is gone or unguarded, for the doctor.

Releases up to 0.5.0 gave the device's slot no guard (utilities/vm/print.h).
The guard does not keep "virsh detach-interface" from changing the definition.
Each line of the output has "lost", "defined" or "running", and a name."""
import os
import re
import subprocess
from pathlib import Path
from xml.dom.minidom import Element

from . import Error, printable, run, undo, xmltree


def slot_of(device: Element) -> tuple[str, ...]:
    return tuple(xmltree.get(device, 'address', name)
                 for name in ('type', 'bus', 'slot'))


def is_exposed(domain: Element) -> bool:
    """The root bus of q35 has no hot-plug."""
    is_q35 = 'q35' in xmltree.get(domain, 'os/type', 'machine')
    slots = [slot_of(one)
             for one in xmltree.elements(xmltree.find(domain, 'devices'))]
    return bool(undo.options(domain)) and any(
        xmltree.get(nic, 'model', 'type') == 'vmxnet3'
        and xmltree.get(nic, 'address', 'multifunction') == 'on'
        and slots.count(slot_of(nic)) == 1
        and not (is_q35 and xmltree.get(nic, 'address', 'bus') == '0x00')
        for nic in xmltree.find_all(domain, 'devices/interface'))


def has_lost_nic(domain: Element) -> bool:
    options = [one.value.getAttribute('value') for one in undo.options(domain)]
    return bool(options) and 'vmxnet3' not in ' '.join(options) and not any(
        xmltree.get(nic, 'model', 'type') == 'vmxnet3'
        and xmltree.get(nic, 'address', 'multifunction') == 'on'
        for nic in xmltree.find_all(domain, 'devices/interface'))


def read_domains(which: str, command: str, timeout_s: float) -> list[Element]:
    """'which' has options of "virsh list", and 'command' prints a domain."""
    def virsh(line: str) -> str:
        return run('virsh', '--quiet', '--readonly', line,
                   timeout_s=timeout_s).stdout

    script = ';'.join(f'{command} {uuid}'
                      for uuid in virsh(f'list --uuid {which}').split())
    return [xmltree.parse(text) for text in re.findall(
        r'(?ms)^<domain .*?^</domain>', script and virsh(script))]


def main(_bindir: Path, timeout_s: float) -> int:
    os.environ['LIBVIRT_AUTOSTART'] = '0'
    try:
        defined = read_domains('--all --persistent', 'dumpxml --inactive',
                               timeout_s)
        running = read_domains('', 'dumpxml', timeout_s)
    except FileNotFoundError:
        return 0                        # The host has no libvirt.
    except (Error, OSError, subprocess.TimeoutExpired):
        return 1
    findings = {xmltree.get(one, 'name'): word for word, domains in (
        ('running', filter(is_exposed, running)),
        ('defined', filter(is_exposed, defined)),
        ('lost', filter(has_lost_nic, defined))) for one in domains}
    for name, word in sorted(findings.items()):
        print(word, printable(name))
    return 0
