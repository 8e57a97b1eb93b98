# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Memory windows of ports that use RDMA devices, on booted machines."""
from cases import case, want
from changes import Remote, connect, prepare, wait_path, want_none_left
from commands import scaled


@case('windows', 'SENDs take windows back, by the devices', 2)
def test_windows(bed):
    prepare(bed)
    first, second = bed.machines[:2]
    a, b = Remote(bed, first, 'm1p1'), Remote(bed, second, 'm2p1')
    qa, qb = connect(a, b)
    wait_path(first, 'm2p1', 'offload', 1)
    for _ in range(3):
        key = b('window', qb)['rkey']
        b.start('wait', qb, 1, 64, scaled(30) * 1000)
        sent = a('send', qa, 1, 64, scaled(30) * 1000, key)
        got = b.answer()
        want((sent['done'], got['done'], got['bad'], got['key'])
             == (1, 1, 0, key), 'key %d: %s, %s' % (key, sent, got))
        wait_path(first, 'm2p1', 'transport', 1)
    wait_path(second, 'm1p1', 'transport', 1)
    a.kill()
    b.kill()
    want_none_left(bed)
