# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Chooses the device's place on the PCI bus, as options of pvrdma-vm.

A guest names its vmxnet3 after that place, so a device that the domain already
has stays where it is."""
import re
from typing import Optional
from xml.dom.minidom import Element

from . import undo, xmltree

EXPANDER = 'ua-pvrdma-expander'         # Its alias, from pvrdma-vm.
ROOT_PORT = '--root-port'


def find_expander(domain: Element) -> Optional[Element]:
    return next((one for one in xmltree.find_all(domain, 'devices/controller')
                 if xmltree.get(one, 'alias', 'name') == EXPANDER), None)


def present_slot(domain: Element) -> Optional[str]:
    expander = find_expander(domain)
    if expander:
        return xmltree.get(expander, 'address', 'slot')
    for option in undo.options(domain):
        match = re.search(r'"addr":"(\w+)\.1"',
                          option.value.getAttribute('value'))
        if match:
            return '0x' + match[1]
    return None


def obstacle(domain: Element) -> str:
    """Returns what keeps the first of choices() from working, if a later one
    works."""
    present = present_slot(domain)
    return (f'PCI slot {present} is taken' if present
            else 'a controller has the PCI buses of the root port')


def choices(domain: Element, wanted_slot: Optional[str]) -> list[list[str]]:
    """Returns the options to try, the best first.  The present slot is taken
    if libvirt has given it to a later disk."""
    present = present_slot(domain)
    layouts = ['--reserve-slot']
    if find_expander(domain):
        layouts = [ROOT_PORT]
    elif not present and not wanted_slot and 'q35' in xmltree.get(
            domain, 'os/type', 'machine'):
        layouts.insert(0, ROOT_PORT)
    slots = [wanted_slot] if wanted_slot else [present or '', 'auto']
    return [[layout, f'--slot={slot}']
            for layout in layouts for slot in slots if slot]
