# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The way of howto/libvirt.rst."""
from libvirt_lab import Reader
from runner import case, want


@case('join', 'libvirt - two hosts join')
def join(bed):
    bed.reader = Reader(bed.h1, bed.h2)
    bed.reader.join(as_user=False)


@case('lab', 'libvirt - a guest gets its disk, and migrates', after='join')
def lab(bed):
    log = bed.reader.run_lab()
    want('recovery' not in log, f'the disk has not stayed connected:\n{log}')
