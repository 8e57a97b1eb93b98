# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a VM loses on this host when its RAM is shared, or is not pinned."""
import contextlib
import re
from pathlib import Path
from typing import Iterator
from xml.dom.minidom import Element

from . import xmltree
from .port import ask_switch

MM = Path('/sys/kernel/mm')
SHMEM = 'transparent_hugepage/shmem_enabled'
DEFAULT_PINNED_GIB = 1


def setting(name: str) -> str:
    """Returns the value in force, or '' if the kernel has no such file."""
    with contextlib.suppress(OSError):
        return re.sub(r'.*\[|\].*', '', (MM / name).read_text().strip())
    return ''


def losses(domain: Element) -> Iterator[str]:
    """'domain' is the definition without the device."""
    if (xmltree.find(domain, 'memoryBacking/hugepages')
            or xmltree.get(domain, 'memoryBacking/access', 'mode')
            == 'shared'):
        return
    yield ('The device needs shared RAM.  A migration therefore allocates all '
           "of the VM's RAM on both hosts, also what the guest has not used.")
    if (setting('transparent_hugepage/enabled') != 'never'
            and setting(SHMEM) in ('never', 'deny')):
        yield ('This host has no transparent huge pages for shared RAM.  To '
               'restore them, give this on each host, at each '
               f'boot:\n    echo advise >{MM / SHMEM}')
    if (setting('ksm/run') == '1'
            and not xmltree.find(domain, 'memoryBacking/nosharepages')):
        yield ('KSM does not merge shared RAM, so the VM may take more of the '
               "host's memory than before.")


def copies(domain: Element, port: str) -> Iterator[str]:
    """Yields a note if the RAM exceeds the default of max-pinned."""
    gib = -(-int(xmltree.get(domain, 'memory') or 0) >> 20)     # From KiB.
    if gib <= DEFAULT_PINNED_GIB:
        return
    rows = ask_switch('--columns=name,type,options', 'list', 'Interface')
    if (any(row['type'] == 'hca' for row in rows)
            and not any(row['name'] == port and 'max-pinned' in row['options']
                        for row in rows)):
        yield ("The device copies the storage data that this host's adapter "
               f'carries.  The setting max-pinned={gib}G saves that from '
               '32 KiB on, and keeps all RAM of the VM allocated and out of '
               'swap.')
