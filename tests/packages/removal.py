# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""dpkg and apt in a root that does not boot, where they are quick."""
import shutil

from commands import FACTOR
from debian_host import make_root
from one_host import add_steps
from runner import SOURCE, case


@case('removal', 'packages - dpkg and apt refuse a removal under VMs',
      after='build')
def removal(bed):
    root = make_root(bed, 'removal')
    add_steps(bed, root)
    for name in 'packages/under_vms.py', 'attach/domain-0.6.0.xml':
        shutil.copy(SOURCE / 'tests' / name, root.path / 'opt')
    root.sh(f'''dpkg -i /opt/*.deb; cd /tmp
        export PVRDMA_PROGDIR=/opt PVRDMA_TIME_FACTOR={FACTOR}
        unshare --net sh -ec 'ip link set lo up
            pvrdma-sandbox --hosts 2 --bare --network loopback \\
                --trust vm-user -- python3 /opt/under_vms.py'
        dpkg --purge ovs-pvrdma pvrdma-run''')
