# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""howto/libvirt.rst on two booted hosts."""
import contextlib

import libvirt_lab
from debian_host import Host, make_image, make_root
from machines import workloads
from machines.lan import Lan
from machines.switch import Port
from runner import case, want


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
        host.sh(r"printf '127.0.0.1 localhost\n10.1.0.1 h1\n10.1.0.2 h2\n' "
                '>/etc/hosts; modprobe virtio_net; ip link set eth0 up; '
                f'ip address add 10.1.0.{host.number}/24 dev eth0')
        bed.notes = [host.sh('virsh version')]
        host.sh('dpkg -i /opt/*.deb')
    bed.reader = libvirt_lab.Reader(*pair)
    bed.reader.join()


@case('lab', 'packages - a guest gets its disk, and migrates', after='hosts')
def lab(bed):
    bed.notes.append(bed.reader.run_lab())


@case('libvirt-reboot', 'packages - libvirt-guests saves and restores a VM',
      after='hosts')
def reboot(bed):
    """The guest serves its disk to itself."""
    h1 = bed.reader.h1
    h1.sh('cat >/etc/systemd/network/lan.network',
          '[Match]\nName=eth0\n[Network]\nAddress=10.1.0.1/24\n')

    # Debian 13 needs these two: see howto/libvirt.
    h1.sh('cat >/etc/default/libvirt-guests',
          'ON_BOOT=start\nON_SHUTDOWN=suspend\nBYPASS_CACHE=1\n')
    h1.sh('systemctl edit --stdin libvirt-guests',
          '[Unit]\nAfter=libvirtd.service virtlogd.service\n')
    h1.sh('echo PVRDMA_CLUSTER=10.1.0.1 >/etc/default/pvrdma-cluster; '
          'pvrdma-cluster stop; systemctl enable --now systemd-networkd '
          'pvrdma-cluster libvirt-guests')
    with h1.domain('vm1', machine='q35', **h1.guest_parts('vm1')):
        h1.sh('pvrdma-ctl vm-attach dvs0 vm1 ip=10.0.0.1/24; virsh start vm1')
        guest = h1.log_in('vm1')
        guest.port = Port('vm1', 1)
        libvirt_lab.take_address(guest, guest.port.ip)
        workloads.serve_disk(guest)
        workloads.connect_disk(guest, guest)
        written = workloads.write_and_compare(guest, guest, 1, '64k')

        h1.reboot_without_conf_db()
        bed.notes.append(h1.sh('journalctl -o cat -u libvirt-guests'))
        h1.sh('virsh domstate --reason vm1 | grep restored')
        want(workloads.checksum(guest, workloads.DISK, 1) == written,
             'the disk has other data')
