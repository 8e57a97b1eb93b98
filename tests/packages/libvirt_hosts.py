# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""howto/libvirt.rst on two booted hosts."""
import contextlib

import libvirt_lab
from debian_host import Host, make_image, make_root
from machines import workloads
from machines.lan import Lan
from machines.switch import Port
from runner import case, skip_for, want


def make_image_with_ssh(bed):
    root = make_root(bed, 'pair')
    root.sh('''mkdir -p /root/.ssh; cd /root/.ssh
        ssh-keygen -qt ed25519 -N '' -f id_ed25519
        cp id_ed25519.pub authorized_keys
        echo "h1,h2 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts''')
    return make_image(root)


@case('hosts', 'packages - two hosts with libvirtd join', after='build')
def hosts(bed):
    """libvirtd runs before the packages bring their hook."""
    what = make_image_with_ssh(bed)
    (bed.directory / 'hosts').mkdir()
    lan = Lan(bed.directory / 'hosts/lan')
    pair = [bed.stack.enter_context(contextlib.closing(Host(n, what, lan)))
            for n in (1, 2)]
    for host in pair:
        host.machine.wait_booted()
        host.set_up_network()
        bed.notes = [host.sh('virsh version')]
        host.sh('dpkg -i /opt/*.deb')
    bed.reader = libvirt_lab.Reader(*pair)
    bed.reader.join()


@case('lab', 'packages - a guest gets its disk, and migrates', after='hosts')
def lab(bed):
    bed.notes.append(bed.reader.run_lab())


def start_with_own_disk(host):
    """The guest vm1 serves a disk to itself.  Returns it, and a checksum."""
    host.sh('pvrdma-ctl vm-attach dvs0 vm1 ip=10.0.0.1/24; virsh start vm1')
    guest = host.log_in('vm1')
    guest.port = Port('vm1', 1)
    libvirt_lab.take_address(guest, guest.port.ip)
    workloads.serve_disk(guest)
    workloads.connect_disk(guest, guest)
    return guest, workloads.write_and_compare(guest, guest, 1, '64k')


@case('libvirt-reboot', 'packages - libvirt-guests saves and restores a VM',
      after='hosts')
def reboot(bed):
    h1 = bed.reader.h1
    skip_for(h1.find_blocker())
    h1.sh('cat >/etc/systemd/network/lan.network',
          '[Match]\nName=eth0\n[Network]\nAddress=10.1.0.1/24\n')

    # Debian 13 needs these two: see howto/maintenance.
    h1.sh('cat >/etc/default/libvirt-guests',
          'ON_BOOT=start\nON_SHUTDOWN=suspend\nBYPASS_CACHE=1\n')
    h1.sh('systemctl edit --stdin libvirt-guests',
          '[Unit]\nAfter=libvirtd.service virtlogd.service\n')
    h1.sh('systemctl enable --now systemd-networkd libvirt-guests')
    with h1.domain('vm1', machine='q35', **h1.guest_parts('vm1')):
        guest, written = start_with_own_disk(h1)
        h1.reboot_without_conf_db()
        bed.notes.append(h1.sh('journalctl -o cat -u libvirt-guests'))
        h1.sh('virsh domstate --reason vm1 | grep restored')
        want(workloads.checksum(guest, workloads.DISK, 1) == written,
             'the disk has other data')


@case('keys', 'packages - two hosts get their keys by SSH', after='hosts')
def keys(bed):
    h1, h2 = bed.reader.h1, bed.reader.h2
    for host in h2, h1:
        host.sh('pvrdma-ctl host-leave --end-traffic')
    h1.sh('systemctl stop pvrdma-cluster; '
          'rm /etc/openvswitch/pvrdma-cluster.db')

    # sshd has that port.
    h1.refuses('pvrdma-cluster enable 10.1.0.1 --no-keys --port 22',
               'does not start', 'another program listens')
    h1.sh('! grep port /etc/default/pvrdma-cluster')

    # The unit's file of an earlier cluster without keys is replaced.
    h1.sh('cat >/etc/default/pvrdma-cluster',
          'PVRDMA_CLUSTER="10.1.0.1 --no-keys"\n')
    h1.sh('pvrdma-cluster keys h1 h2')
    bed.reader.commands = libvirt_lab.commands('A lab')
    bed.reader.join()
    h2.sh('ovs-vsctl -t 240 wait-until Bridge dvs0; pvrdma-ctl -t 240 doctor')
    h1.sh('pvrdma-ctl get-connection | grep pssl; '
          'test -s /etc/default/pvrdma-cluster.old')
    bed.stack.close()
