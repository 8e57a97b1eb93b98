# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The NIC of a domain that stands for its port in the network's rules.

The device keeps its RDMA-only vmxnet3.  The port gets the NIC's tap as its
companion, and the NIC's address as companion-ip.  libvirt names a tap anew at
each start and migration unless the domain has a name for it, so the domain
gets one."""
import contextlib
import hashlib
import ipaddress
import json
import re
from typing import NamedTuple, Optional
from xml.dom.minidom import Element

from . import Error, mark, run_on, undo, xmltree
from .port import TIMEOUT_S, ask_switch, rows
from .virsh import Domain

# libvirt takes these names for its own, and replaces them.
GENERATED_TAP = re.compile(r'(vnet|vif|macvtap|macvlan).*|')


class Nic(NamedTuple):
    element: Element
    mac: str
    tap: str                    # The lasting name, which it may yet lack.

    def get(self, path: str, attribute: str) -> str:
        return xmltree.get(self.element, path, attribute)


def lasting_name(uuid: str, mac: str) -> str:
    return 'tap' + hashlib.sha256((uuid + mac).encode()).hexdigest()[:12]


def of_root(root: Element) -> list[Nic]:
    nics = []
    for element in xmltree.find_all(root, 'devices/interface'):
        mac = xmltree.get(element, 'mac', 'address').lower()
        tap = xmltree.get(element, 'target', 'dev')
        if GENERATED_TAP.fullmatch(tap):
            tap = lasting_name(xmltree.get(root, 'uuid'), mac)
        nics.append(Nic(element, mac, tap))
    return nics


def of_domain(domain: Domain) -> list[Nic]:
    """Returns the NICs that the domain has without vm-attach's changes."""
    root = domain.read()
    if own := mark.read(root):
        undo.revert(own, root)
    return of_root(root)


def bridge_of(domain: Domain, nic: Nic) -> str:
    """Returns '' unless libvirt plugs the NIC into a bridge."""
    if nic.element.getAttribute('type') != 'network':
        return nic.get('source', 'bridge')
    result = domain.virsh('net-dumpxml',
                          '--network=' + nic.get('source', 'network'))
    return '' if result.returncode else xmltree.get(
        xmltree.parse(result.stdout), 'bridge', 'name')


def lookup(domain: Domain, word: str) -> Optional[Nic]:
    """'word' is the NIC's MAC, or its tap's present or lasting name."""
    macs = [word.lower()]
    if domain.is_running:
        macs += [one.mac for one in of_root(domain.read(live=True))
                 if one.get('target', 'dev') == word]
    return next((one for one in of_domain(domain)
                 if one.mac in macs or one.tap == word), None)


def name_tap(root: Element, tap: str) -> None:
    """Gives 'root' the name of that NIC's tap whose lasting name is 'tap'."""
    nic = next((one for one in of_root(root) if one.tap == tap), None)
    if not nic:
        raise Error(f'domain {xmltree.get(root, "name")} has no NIC with the '
                    f'tap {tap}, which is the companion of its port; give '
                    'the NIC that <target dev=> with "virsh edit", or give '
                    'vm-detach first')
    target = (xmltree.find(nic.element, 'target')
              or xmltree.add(nic.element, None, 'target', {}))
    target.setAttribute('dev', tap)


def ask_ovn(nic: Nic, host: str) -> Optional[str]:
    """Returns the address that OVN knows 'nic' by, IPv4 first, or None.  It
    asks as the ovn-controller of run_on()'s 'host' does."""
    name = nic.get('virtualport/parameters', 'interfaceid')
    remote = ask_switch('list', 'Open_vSwitch',
                        host=host)[0]['external_ids'].get('ovn-remote')
    if not name or not remote:
        return None
    keys = [f'--{column.replace("_", "-")}={row[column]}'
            for row in ask_switch('list', 'SSL', host=host)
            for column in ('private_key', 'certificate', 'ca_cert')]
    addresses = []
    with contextlib.suppress(OSError):
        result = run_on(host, 'ovn-sbctl', f'--timeout={TIMEOUT_S}',
                        '--no-leader-only', f'--db={remote}',
                        *keys * ('ssl:' in remote), '--format=json',
                        '--columns=mac', 'find', 'Port_Binding',
                        'logical_port=' + json.dumps(name))
        for row in [] if result.returncode else rows(result):
            for entry in ([row['mac']] if isinstance(row['mac'], str)
                          else row['mac']):
                mac, *words = entry.lower().split() or ['']
                for word in words if mac == nic.mac else []:
                    with contextlib.suppress(ValueError):
                        addresses.append(ipaddress.ip_interface(word).ip)
    addresses.sort(key=lambda one: one.version)
    return str(addresses[0]) if addresses else None
