# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""virsh moves and saves guests on a QEMU with the blocker and the patches."""
import contextlib
import itertools

import managed_moves as virsh
import moves
import new_libvirt
import qemu_blocker
from bed import need_namespaces
from machines import Failure
from runner import case, skip_for, want

NUMBERS = itertools.count()


@contextlib.contextmanager
def hosts(bed, *trees):
    """Yields a libvirt with the QEMU of each of 'trees'."""
    need_namespaces()
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(virsh.Libvirt(
            bed.directory / f'l{next(NUMBERS)}', tree)))
            for tree in trees]


def by_file(here, there, twin):
    """Debian 13's libvirt needs that option: see howto/maintenance."""
    virsh.by_file(here, there, twin, '--bypass-cache')


def find_stock(bed):
    tree = new_libvirt.find()
    skip_for(qemu_blocker.find(bed.build, [*virsh.make_prefix(tree),
                                           new_libvirt.QEMU]))
    return tree


@contextlib.contextmanager
def released_traveller(bed):
    """The guest's first device is that of the last release."""
    today = bed.site.pvrdma_vm
    bed.site.pvrdma_vm = str(bed.find_release() / 'utilities/pvrdma-vm')
    with contextlib.ExitStack() as stack:
        try:
            guest = stack.enter_context(moves.traveller(bed))
        finally:
            bed.site.pvrdma_vm = today
        yield guest


@case('patched', 'patched QEMU - virsh migrate, save and restore')
def patched(bed):
    with hosts(bed, bed.tree, bed.tree) as (one, other), \
            moves.traveller(bed) as guest:
        virsh.travel(bed, guest, one, (virsh.live, other), (by_file, one))


@case('mixed', 'patched QEMU - from a stock one, and back',
      fetch=new_libvirt.find)
def mixed(bed):
    with hosts(bed, find_stock(bed), bed.tree) as (stock, ours), \
            moves.traveller(bed) as guest:
        virsh.travel(bed, guest, stock, (virsh.live, ours),
                     (virsh.live, stock))


@case('released', 'patched QEMU - a VM that the last release saved',
      fetch=new_libvirt.find)
def released(bed):
    with hosts(bed, find_stock(bed), bed.tree) as (stock, ours), \
            released_traveller(bed) as guest:
        virsh.travel(bed, guest, stock, (by_file, ours))


@case('blocked', 'patched QEMU - other devices stay blocked')
def blocked(bed):
    """The last release does not repeat the capability.  This also shows that
    the other cases have run on a QEMU with the blocker."""
    with hosts(bed, bed.tree) as (ours,), released_traveller(bed) as guest:
        ours.virsh('create', '--paused', virsh.write_domain(guest))
        try:
            text = ours.virsh('save', 'guest', guest.path('saved'))
        except Failure as failure:
            text = str(failure)
        want('vfio' in text.lower(), text)
        bed.notes.append(text.splitlines()[-1])
