# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A host with the last release's packages gets today's, under a guest."""
import contextlib
import shutil

import debs
import released
from debian_host import Host, make_image, make_root
from libvirt_hosts import start_with_own_disk
from machines import output, workloads
from machines.lan import Lan
from runner import SOURCE, case, want


def make_image_with_release(bed):
    released.check_history(SOURCE)
    work = bed.directory / 'released'
    work.mkdir()
    output('sh', '-c', 'git -C "$0" archive --prefix=source/ "$1" | tar -x',
           SOURCE, released.LAST, cwd=work)
    debs.build(bed.options.build, work, is_quick=True)
    root = make_root(bed, 'upgraded')
    root.sh('mkdir /new; mv /opt/*pvrdma*.deb /new')
    for name in 'ovs-pvrdma', 'pvrdma-run':
        shutil.copy(debs.find(work)[name], root.path / 'opt')
    root.sh('dpkg -i /opt/*.deb')
    return make_image(root)


@case('upgrade', 'packages - a host of the last release keeps its running VM',
      after='build')
def upgrade(bed):
    what = make_image_with_release(bed)
    lan = Lan(bed.directory / 'released/lan')
    with contextlib.closing(Host(1, what, lan)) as host:
        host.machine.wait_booted()
        host.set_up_network()
        host.sh('pvrdma-cluster start 10.1.0.1; '
                'pvrdma-ctl host-join tcp:10.1.0.1:6646 --switch dvs0')
        with host.domain('vm1', machine='q35', **host.guest_parts('vm1')):
            guest, written = start_with_own_disk(host)
            version = '/proc/$(cat /run/openvswitch/ovs-pvrdmad.pid)/exe -V'
            old = host.sh(version)

            host.sh('dpkg -i /new/*.deb; pvrdma-cluster convert')
            host.machine.wait_until(
                'journalctl -u pvrdma-vm@vm1 | grep ": reloaded "')
            want(host.sh(version) != old, f'the agent is still {old}')
            host.sh('pvrdma-cluster enable 10.1.0.1 --no-keys; '
                    'systemctl is-active pvrdma-cluster; '
                    'pvrdma-ctl export | grep "port vm1"')

            want(workloads.checksum(guest, workloads.DISK, 1) == written,
                 'the disk has other data')
            workloads.write_and_compare(guest, guest, 1, '64k')
            bed.notes.append(guest.run('dmesg | grep nvme'))
            want('recovery' not in bed.notes[-1], 'the disk has reconnected')
