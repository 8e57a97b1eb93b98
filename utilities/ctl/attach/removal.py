# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Refuses the removal of the packages while a VM depends on them.

The check reads /proc and libvirt's files, so it needs neither the agent nor
libvirtd, and starts neither."""
import contextlib
import os
import re
import shlex
from pathlib import Path
from typing import Iterator, Optional

from . import Error, complain, mark, xmltree

# libvirt's definitions, and its managed saves.
FOLDERS = ['/etc/libvirt/qemu', '/var/lib/libvirt/qemu/save']

# The packages' scripts test it, so that it works without Python too.
OVERRIDE = 'PVRDMA_FORCE_REMOVAL'

# The main process holds this file exactly while a QEMU is connected.
JOURNAL = '/memfd:pvrdma-journal'


def name_of(process: Path) -> str:
    with contextlib.suppress(OSError):
        return (process / 'comm').read_text(errors='replace').strip()
    return ''


def holds_journal(process: Path) -> bool:
    for fd in (process / 'fd').iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(fd).startswith(JOURNAL):
                return True
    return False


def is_orphan(process: Path) -> bool:
    """A worker outlives its main process only to serve a VM."""
    parent = (process / 'stat').read_bytes().rpartition(b')')[2].split()[1]
    return name_of(process.with_name(parent.decode())) != 'pvrdma-vm'


def port_with_vm(process: Path, program: Path) -> Optional[str]:
    """Devices of a container, or of another installation, do not count.  An
    upgrade leaves " (deleted)" behind the name of a program."""
    has_vm = {'pvrdma-vm': holds_journal,
              'pvrdma-worker': is_orphan}.get(name_of(process))
    if not (has_vm and has_vm(process)
            and os.readlink(process / 'exe').startswith(str(program))
            and (process / 'root').samefile('/')):
        return None
    match = re.search(r'(?:^pvrdma-worker |\0--port[=\0])([^\0]+)',
                      (process / 'cmdline').read_text(errors='replace'))
    return match[1] if match else f'of process {process.name}'


def ports_with_vms(program: Path) -> Iterator[str]:
    for process in Path('/proc').glob('[0-9]*'):
        with contextlib.suppress(OSError):      # The process has ended.
            if port := port_with_vm(process, program):
                yield port


def read_mark(file: Path) -> Optional[mark.Mark]:
    """A saved VM begins with a binary header and the domain's XML."""
    with open(file, 'rb') as stream:
        head = stream.read(xmltree.MAX_SIZE)
    match = re.search(rb'(?ms)<domain .*?^</domain>', head)
    if not match or mark.URI.encode() not in match[0]:
        return None
    return mark.read(xmltree.parse(match[0].decode(errors='replace')))


def find_obstacles(bindir: Path, folders: list[str]) -> Iterator[str]:
    running = set(ports_with_vms(bindir.resolve() / 'pvrdma-vm'))
    named = set()
    for file in sorted(file for folder in folders
                       for pattern in ('*.xml', '*.save')
                       for file in Path(folder).glob(pattern)):
        try:
            own = read_mark(file)
        except (Error, OSError) as error:
            yield f'{file} may have a device, but cannot be read: {error}'
            continue
        if not own:
            continue
        detach = shlex.join(['pvrdma-ctl', 'vm-detach', own.switch, file.stem])
        if file.suffix == '.save':
            yield (f'domain {file.stem} was saved with its device; start it '
                   'and shut it down')
        elif own.port in running:
            named.add(own.port)
            yield (f'domain {file.stem} runs on port {own.port}; migrate it '
                   'away and undefine it here, or shut it down and give '
                   f'"{detach}"')
        else:
            yield (f'domain {file.stem} could not start any more; give '
                   f'"{detach}", or undefine it here if it runs elsewhere')
    for port in sorted(running - named):
        yield (f'the VM on port {port} would lose its device; migrate it '
               'away, or shut it down')


def main(bindir: Path, folders: list[str]) -> int:
    obstacles = list(find_obstacles(bindir, folders or FOLDERS))
    for text in obstacles:
        complain('ovs-pvrdma', text)
    if obstacles:
        complain('ovs-pvrdma', 'the package is not removed, because these VMs '
                 f'need it; {OVERRIDE}=yes in the environment removes it '
                 'anyway')
    return int(bool(obstacles))
