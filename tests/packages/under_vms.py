# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The steps of removal.py that run in its root, in a sandbox with hosts."""
import shutil
from pathlib import Path

from commands import attempt, ctl, on
from played_vm import Vm, exact

DOMAIN = Path('/etc/libvirt/qemu/off.xml')


def state():
    return (on('', 'dpkg-query', '-Wf', '${Package} ${db:Status-Status}\n'),
            on('', 'update-alternatives', '--list', 'ovs-vswitchd'))


def refuses(command, *texts):
    before = state()
    done = attempt(*command.split())
    assert done.returncode, done
    assert all(text in done.stdout + done.stderr for text in texts), done
    assert state() == before, done


ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 '
    '-- port-add dvs0 h1a host=h1 ip=10.8.0.1 '
    '-- port-add dvs0 h1b host=h1 ip=10.8.0.2')
with Vm('/usr/bin/pvrdma-vm', 'h1a', '10.8.0.1', 'initiator') as guest, \
        Vm('/usr/bin/pvrdma-vm', 'h1b', '10.8.0.2', 'target') as target, \
        exact(guest, target):
    for line in ('dpkg --purge pvrdma-run ovs-pvrdma',
                 'apt-get -y purge --autoremove pvrdma-run',
                 'apt-get -y remove openvswitch-common'):
        refuses(line, 'the VM on port h1a', 'the VM on port h1b')

    # The devices then run programs that have been replaced.
    on('', 'dpkg', '-i', *Path('/opt').glob('*pvrdma*.deb'))
    refuses('dpkg --remove ovs-pvrdma', 'the VM on port h1a')

DOMAIN.parent.mkdir(parents=True, exist_ok=True)
shutil.copy('/opt/domain-0.6.0.xml', DOMAIN)
refuses('dpkg --remove ovs-pvrdma', '"pvrdma-ctl vm-detach dvs0 off"')
on('', 'env', 'PVRDMA_FORCE_REMOVAL=yes', 'dpkg', '--remove', 'ovs-pvrdma')
