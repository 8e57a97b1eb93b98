# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Records what "pvrdma-vm --print libvirt" has changed, and takes that back.

The domain's owner may edit it in between, so the record is a list of single
changes in the mark, and not a copy of the old XML:

    <added path=>                       an element that is new
    <set path= name= to= [from=]>       an attribute
    <option id=>                        an option of QEMU, new or rewritten
    <former name= value=>               an option that was replaced
    <override alias=>                   a new device of <qemu:override>
    <sharers count=>                    other devices that need shared RAM
"""
import re
from typing import Iterator, NamedTuple, Optional
from xml.dom.minidom import Element

from . import xmltree
from .mark import Mark

QEMU_URI = 'http://libvirt.org/schemas/domain/qemu/1.0'
OPTION_ID = re.compile(r'(?:,id=|"id":")(pvrdma[^,"]*)')

# A new element of these kinds goes as a whole.
WHOLE = ('devices/interface', 'devices/controller')

# The changes below these paths make the RAM shared.
RAM = ('memoryBacking', 'cpu', 'devices/memory')


class Option(NamedTuple):
    """Two <qemu:arg>, of which the second has an id of pvrdma-vm's."""

    id: str
    name: Element
    value: Element


def sections(domain: Element, name: str) -> list[Element]:
    return [child for child in xmltree.elements(domain)
            if (child.namespaceURI, child.localName) == (QEMU_URI, name)]


def overrides(domain: Element) -> dict[str, Element]:
    return {device.getAttribute('alias'): device
            for section in sections(domain, 'override')
            for device in xmltree.elements(section)}


def options(domain: Element) -> list[Option]:
    args = [child for line in sections(domain, 'commandline')
            for child in xmltree.elements(line) if child.localName == 'arg']
    return [Option(match[1], name, value)
            for name, value in zip(args, args[1:])
            if (match := OPTION_ID.search(value.getAttribute('value')))]


def count_sharers(domain: Element) -> int:
    """Counts the devices that libvirt refuses without shared RAM."""
    return sum(device.getAttribute('type') == 'vhostuser'
               or xmltree.get(device, 'driver', 'type') == 'virtiofs'
               or xmltree.get(device, 'driver', 'name') == 'vhostuser'
               for device in xmltree.elements(xmltree.find(domain, 'devices')))


def step(element: Element) -> str:
    """Names 'element' among its siblings in a way that outlasts edits."""
    identity = {
        'cell': element.getAttribute('id'),
        'controller': xmltree.get(element, 'alias', 'name'),
        'interface': xmltree.get(element, 'mac', 'address'),
        'memory': ','.join(filter(None, (
            xmltree.get(element, 'address', name)
            for name in ('type', 'bus', 'slot', 'function')))),
    }.get(element.tagName)
    return f'{element.tagName}[{identity}]' if identity else element.tagName


def find_own_nic(mark: Mark, domain: Element) -> Optional[Element]:
    """Returns the device's vmxnet3, which has the device's alias or shares the
    slot of its guard."""
    def has_alias(element: Element, suffix: str) -> bool:
        return any(xmltree.get(element, 'alias', 'name')
                   == f'ua-{one.get("id")}-{suffix}'
                   for one in mark.records('option'))

    def slot(element: Element) -> list[str]:
        return [xmltree.get(element, 'address', key)
                for key in ('bus', 'slot')]

    slots = [slot(one)
             for one in xmltree.find_all(domain, 'devices/controller')
             if has_alias(one, 'guard')]
    return next((one for one in xmltree.find_all(domain, 'devices/interface')
                 if has_alias(one, 'nic') or slot(one) in slots), None)


def find_new_macs(mark: Mark, domain: Element) -> dict[str, str]:
    """Returns the present step() of each NIC in 'mark' that has another MAC by
    now, as in a clone, by its former step()."""
    nics = xmltree.find_all(domain, 'devices/interface')
    steps = {}
    for change in mark.records('added') + mark.records('set'):
        match = re.fullmatch(r'devices/(interface\[.*\])(/.*)?',
                             change.get('path', ''))
        if not match or match[1] in map(step, nics):
            continue

        # Of any other NIC, only the tap's name was changed.
        found = find_own_nic(mark, domain) if match[2] != '/target' else next(
            (one for one in nics
             if xmltree.get(one, 'target', 'dev') == change.get('to')), None)
        if found:
            steps[match[1]] = step(found)
    return steps


def lookup(domain: Element, path: str,
           new_steps: dict[str, str]) -> Optional[Element]:
    found: Optional[Element] = domain
    for name in path.split('/'):
        found = next((child for child in xmltree.elements(found)
                      if step(child) == new_steps.get(name, name)), None)
    return found


def pair(old: Optional[Element], new: Element,
         path: str = '') -> Iterator[tuple[str, Optional[Element], Element]]:
    """Yields each element below 'new' with its path and its former self, if
    any.  pvrdma-vm removes and reorders none outside QEMU's options."""
    formers = xmltree.elements(old)
    for child in xmltree.elements(new):
        former = (formers.pop(0)
                  if formers and formers[0].tagName == child.tagName else None)
        if child.tagName != 'metadata' and not child.namespaceURI:
            yield path + step(child), former, child
            yield from pair(former, child, f'{path}{step(child)}/')


def record(mark: Mark, before: Element, after: Element) -> None:
    for path, old, new in pair(before, after):
        if path.startswith(WHOLE) and any(
                path.startswith(added['path'] + '/')
                for added in mark.records('added')):
            continue
        if not old:
            mark.add('added', {'path': path})
        values = xmltree.attributes(old) if old else {}
        for name, value in xmltree.attributes(new).items():
            if values.get(name) != value:
                mark.add('set', {'path': path, 'name': name, 'to': value} | (
                    {'from': values[name]} if name in values else {}))
    for option in options(after):
        mark.add('option', {'id': option.id})
    for option in options(before):
        mark.add('former', {'name': option.name.getAttribute('value'),
                            'value': option.value.getAttribute('value')})
    for alias in sorted(overrides(after).keys() - overrides(before).keys()):
        mark.add('override', {'alias': alias})
    mark.add('sharers', {'count': str(count_sharers(before))})


def revert_options(mark: Mark, domain: Element) -> None:
    ids = {one.get('id') for one in mark.records('option')}
    ours = [option for option in options(domain) if option.id in ids]
    for former in mark.records('former') if ours else []:
        for key in 'name', 'value':
            arg = xmltree.untyped(ours[0].name).cloneNode(False)
            arg.setAttribute('value', former.get(key, ''))
            ours[0].name.parentNode.insertBefore(arg, ours[0].name)
    for option in ours:
        xmltree.remove(option.name)
        xmltree.remove(option.value)
    for alias, device in overrides(domain).items():
        if {'alias': alias} in mark.records('override'):
            xmltree.remove(device)
    for one in sections(domain, 'commandline') + sections(domain, 'override'):
        if not xmltree.elements(one):
            xmltree.remove(one)


def revert(mark: Mark, domain: Element) -> bool:
    """Takes back the changes in 'mark', but for values that were edited since,
    and removes the mark.  Returns True if the RAM has to stay shared."""
    stays_shared = any(str(count) == one.get('count')
                       for one in mark.records('sharers')
                       for count in range(count_sharers(domain)))
    steps = find_new_macs(mark, domain)

    def located(tag: str) -> list[tuple[Element, dict[str, str]]]:
        return [(element, change) for change in mark.records(tag)
                if (element := lookup(domain, change.get('path', ''), steps))
                and not (stays_shared and change['path'].startswith(RAM))]

    # Reverting an attribute may change a path.
    sets, additions = located('set'), located('added')
    for element, change in sets:
        name = change.get('name', '')
        if xmltree.attributes(element).get(name) == change.get('to', ''):
            if 'from' in change:
                element.setAttribute(name, change['from'])
            else:
                element.removeAttribute(name)
    for element, _ in reversed(additions):
        if f'devices/{element.tagName}' in WHOLE or not (
                xmltree.attributes(element) or xmltree.elements(element)):
            xmltree.remove(element)
    revert_options(mark, domain)
    mark.remove()
    return stays_shared
