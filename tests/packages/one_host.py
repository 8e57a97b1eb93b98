# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The life of one booted host, from the installation of the packages to their
removal.  Most steps run inside the host, and are in booted.py."""
import contextlib
import shutil

import booted
from commands import FACTOR
from debian_host import Host, make_image, make_root
from machines import Failure
from machines.lan import Lan
from runner import SOURCE, Skip, case, skip_for, want

SCRIPTS = ('''packages/booted.py packages/guests_unit.py
    system/agent/privileges.py
    ../utilities/kubernetes/pvrdma_kubernetes/oom.py''').split()
PROGRAMS = 'vm-nvme', 'verbs-peer'


def add_steps(bed, root):
    for name in *SCRIPTS, *SOURCE.glob('tests/support/*.py'):
        shutil.copy(SOURCE / 'tests' / name, root.path / 'opt')
    for name in PROGRAMS:
        shutil.copy(bed.options.build / 'tests' / name, root.path / 'opt')
    root.write('etc/openvswitch/system-id.conf', 'h1\n')
    root.sh('python3 -m compileall /opt; chmod -R a+rX /opt')


def boot(bed):
    """a host boots Debian 13"""
    root = make_root(bed, 'single')
    add_steps(bed, root)

    # libvirtd starts by its socket, in the one step that needs it.
    root.sh('cd /etc/systemd/system/multi-user.target.wants; rm ssh.* *virt*')
    bed.host = bed.stack.enter_context(contextlib.closing(
        Host(1, make_image(root), Lan(bed.directory / 'lan'))))
    bed.host.machine.wait_booted()
    bed.host.sh('echo 127.0.0.1 localhost h1 >/etc/hosts; '
                'grep ^13 /etc/debian_version')


@contextlib.contextmanager
def journal_on_failure(host):
    """A run shows only the text of a failure, and the host is gone by then."""
    try:
        yield
    except Failure as failure:
        _, journal = host.attempt('journalctl -o short-monotonic -n 12 '
                                  '-u pvrdma-vm@vm -u modprobe@ib_uverbs')
        raise Failure(f'{failure}\n{journal}') from None


def save_and_restore(host):
    """Returns the reason for a skip, or None."""
    try:
        host.save('--bypass-cache vm')
    except Skip as reason:
        return reason
    host.machine.wait_until('! systemctl is-active pvrdma-vm@vm')
    host.sh('virsh start --bypass-cache vm')
    return None


def libvirt(bed):
    """the system's libvirt starts, saves and restores a VM"""
    host = bed.host
    host.sh('systemctl stop pvrdma-vm@vm1; pvrdma-ctl --may-exist '
            'switch-add dvs0 -- switch-add-host dvs0 h1')
    with journal_on_failure(host), \
            host.domain('vm', machine='q35', kind='kvm'):
        host.sh('pvrdma-ctl vm-attach dvs0 vm; '
                'echo OPTIONS=--doorbells=loud >/etc/default/pvrdma-vm-vm')
        host.refuses('virsh start vm', 'does not start', 'loud')

        # A guest would take minutes to boot; libvirt_hosts.py boots some.
        host.sh('rm /etc/default/pvrdma-vm-vm; virsh start --paused vm')
        blocker = save_and_restore(host)
        info = host.sh('virsh dominfo vm; journalctl -o cat -u pvrdma-vm@vm')
        want(blocker or 'saved the device' in info, info)
        for words in 'apparmor', '(enforcing)', 'paused':
            want(words in info, f'no "{words}" in:\n{info}')
        want('unset environment' not in info, info)
        want(host.has_device('vm'), 'the port has no device')
        host.sh('grep /pvrdma-doorbells '
                '/proc/$(cat /run/libvirt/qemu/vm.pid)/maps')

        # The doorbells' server outlives the unit, and ends with QEMU.
        is_left = 'pgrep --cgroup "$(cat /run/group)"'
        host.sh('systemctl show -P ControlGroup pvrdma-vm@vm >/run/group; '
                f'systemctl stop pvrdma-vm@vm; {is_left}; virsh destroy vm')
        host.machine.wait_until('! ' + is_left)
    return blocker


def run_inside(bed, step):
    if step is booted.reboot:
        bed.host.reboot_without_conf_db()
    bed.host.sh(f'cd /tmp; PVRDMA_TIME_FACTOR={FACTOR} '
                f'python3 -B -u /opt/booted.py {step.__name__}')


STEPS = (boot, booted.install, booted.cluster, booted.rules, booted.traffic,
         booted.confinement, booted.vm_device, booted.vm_traffic,
         booted.vm_upgrade, booted.vm_removal, booted.vm_hca,
         booted.vm_gateway, booted.vm_roce, booted.metrics, libvirt,
         booted.manager, booted.reboot, booted.restore, booted.other_user,
         booted.purge)

# The host's life needs none of these, so stages.ini may list them as long.
# Each has the step that it needs itself.
ASIDES = {booted.rules: 'cluster', booted.vm_traffic: 'vm_device',
          booted.vm_upgrade: 'vm_device', booted.vm_hca: 'vm_device',
          booted.vm_removal: 'vm_device',
          booted.vm_gateway: 'vm_hca', booted.vm_roce: 'vm_gateway',
          libvirt: 'metrics', booted.other_user: 'restore'}


def add_case(step, previous):
    @case(step.__name__, 'packages - ' + step.__doc__, after=previous)
    def run(bed):
        want(not bed.open_step, 'an earlier step has failed')
        bed.open_step = step
        reason = None
        if step.__module__ == booted.__name__:
            run_inside(bed, step)
        else:
            reason = step(bed)
        bed.open_step = None
        if step is STEPS[-1]:
            bed.stack.close()
        skip_for(reason)


last = 'build'
for one in STEPS:
    add_case(one, ASIDES.get(one, last))
    last = last if one in ASIDES else one.__name__
