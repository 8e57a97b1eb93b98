# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Lists the domains whose vmxnet3 libvirt would unplug, for the doctor.

Releases up to 0.5.0 gave the device's slot no guard (utilities/vm/print.h).
Each line of the output has "defined" or "running", a space, and a name."""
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


def find_exposed(which: str, command: str, timeout_s: float) -> set[str]:
    """'which' has options of "virsh list", and 'command' prints a domain."""
    def virsh(line: str) -> str:
        return run('virsh', '--quiet', '--readonly', line,
                   timeout_s=timeout_s).stdout

    script = ';'.join(f'{command} {uuid}'
                      for uuid in virsh(f'list --uuid {which}').split())
    domains = map(xmltree.parse, re.findall(r'(?ms)^<domain .*?^</domain>',
                                            script and virsh(script)))
    return {xmltree.get(one, 'name') for one in domains if is_exposed(one)}


def main(_bindir: Path, timeout_s: float) -> int:
    os.environ['LIBVIRT_AUTOSTART'] = '0'
    try:
        defined = find_exposed('--all --persistent', 'dumpxml --inactive',
                               timeout_s)
        running = find_exposed('', 'dumpxml', timeout_s)
    except FileNotFoundError:
        return 0                        # The host has no libvirt.
    except (Error, OSError, subprocess.TimeoutExpired):
        return 1
    for name in sorted(defined | running):
        print('defined' if name in defined else 'running', printable(name))
    return 0
