# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The element of <metadata> that vm-attach leaves in a domain.

    <pvrdma:device xmlns:pvrdma='urn:ovs-pvrdma:libvirt' version='1'
                   domain='UUID' switch='dvs0' port='vm1' socket='PATH'
                   port-id='HEX'>

Its children are undo.py's.  The element travels with the domain to other
hosts and into saved images, so later releases must go on reading version 1.

Version 2 differs only in its number.  It marks a device behind a root port,
and so keeps the VM from hosts with release 0.4.0, which cannot restore one."""
import dataclasses
from pathlib import Path
from typing import Optional
from xml.dom.minidom import Element

from . import PORT_NAME, Error, xmltree

URI = 'urn:ovs-pvrdma:libvirt'          # The hook's script has it too.
VERSIONS = ('1', '2')


@dataclasses.dataclass
class Mark:
    element: Element
    domain: str                 # A clone has the UUID of its original here.
    switch: str
    port: str
    socket: Path

    @property
    def port_id(self) -> str:
        """That of the port's definition; empty if it was not known."""
        return str(self.element.getAttribute('port-id'))

    def add(self, tag: str, values: dict[str, str]) -> None:
        xmltree.add(self.element, URI, f'pvrdma:{tag}', values)

    def records(self, tag: str) -> list[dict[str, str]]:
        return [xmltree.attributes(child)
                for child in xmltree.elements(self.element)
                if child.localName == tag]

    def remove(self) -> None:
        metadata = self.element.parentNode
        xmltree.remove(self.element)
        if not xmltree.elements(metadata):
            xmltree.remove(metadata)


def read(domain: Element) -> Optional[Mark]:
    for element in xmltree.elements(xmltree.find(domain, 'metadata')):
        if element.namespaceURI != URI:
            continue
        name = xmltree.get(domain, 'name')
        value = element.getAttribute
        if value('version') not in VERSIONS:
            raise Error(f'domain {name} was attached by a later release of '
                        'ovs-pvrdma; upgrade this host')
        mark = Mark(element, value('domain'), value('switch'), value('port'),
                    Path(value('socket')))
        if not PORT_NAME.fullmatch(mark.port) or not mark.socket.is_absolute():
            raise Error(f'domain {name}: <{element.tagName}> in <metadata> '
                        'has no valid port or socket; correct it with '
                        '"virsh edit"')
        return mark
    return None


def write(domain: Element, switch: str, port: str, socket: Path,
          has_root_port: bool) -> Mark:
    metadata = (xmltree.find(domain, 'metadata')
                or xmltree.add(domain, None, 'metadata', {}))
    uuid = xmltree.get(domain, 'uuid')
    element = xmltree.add(metadata, URI, 'pvrdma:device', {
        'xmlns:pvrdma': URI, 'version': VERSIONS[has_root_port],
        'domain': uuid, 'switch': switch, 'port': port, 'socket': str(socket)})
    return Mark(element, uuid, switch, port, socket)
