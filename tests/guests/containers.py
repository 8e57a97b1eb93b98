# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Containers with their own networks, as granted pods are, on path hca."""
import shlex

from cases import case, on_host, packets, want, want_in
from changes import Remote, prepare, wait_path, want_none_left
from verbs_peer import connect, talk

ERRORS = '/run/container.err'
NO_LOCKING = ('prlimit --memlock=65536 setpriv --bounding-set=-ipc_lock '
              '--inh-caps=-ipc_lock')


def container(before=':', under=''):
    """It has its own network and sysfs, and of the devices only uverbs."""
    set_up = shlex.quote(f'''
        cp -a /dev/infiniband/uverbs* /run; mount -t sysfs none /sys
        mount -t tmpfs none /dev/infiniband; mv /run/uverbs* /dev/infiniband
        {before}''')

    # The library would show those commands its own /dev/infiniband.
    return 'unshare --net --mount sh -ec %s sh ' % shlex.quote(
        f'LD_PRELOAD= sh -ec {set_up}; exec {under} "$@" 2>{ERRORS}')


def run_pair(bed, second_container, path):
    """Returns what the library of the second container has said."""
    first, second = bed.machines[:2]
    a = Remote(bed, first, 'm1p1', under=container())
    b = Remote(bed, second, 'm2p1', under=second_container)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, 5)
    if path == 'tcp':
        second.until('grep pvrdma: ' + ERRORS)
        second.until(on_host('ovs-appctl pvrdma/show | grep " tcp.* since" | '
                             'grep -v "for a while$"'))
    wait_path(first, 'm2p1', path, 1)
    before = packets(second)
    talk(a, qa, b, qb, 20)
    want(path == 'tcp' or packets(second) - before >= 20, 'no packets')
    a.kill()
    b.kill()
    want_none_left(bed)
    return second.run('cat ' + ERRORS)


@case('containers', 'containers take path hca, or say what they lack', 2)
def test_containers(bed):
    prepare(bed)
    no_provider = container('mount -t tmpfs none /etc/libibverbs.d')
    want_in('ibverbs-providers', run_pair(bed, no_provider, 'tcp'))
    said = run_pair(bed, container(), 'hca')
    want(not said.strip(), said)

    # A probe has passed by now, so new pairs try the offload at once.
    want_in('ibverbs-providers', run_pair(bed, no_provider, 'tcp'))
    want_in('IPC_LOCK', run_pair(bed, container(under=NO_LOCKING), 'tcp'))
