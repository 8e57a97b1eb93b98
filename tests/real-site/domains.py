# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A domain of the hosts' libvirt, and its guest."""
import contextlib
import ipaddress
import re

from hosts import GUEST_FILES, IMAGES
from machines import Failure, image, wait_for
from remote import Remote

KERNEL_OPTIONS = (f'{image.KERNEL_OPTIONS} root=/dev/vda rw lsm=yama audit=0 '
                  'modprobe.blacklist=ahci systemd.show_status=1')
BOOT_ID = 'cat /proc/sys/kernel/random/boot_id'


def make_disk(host, name):
    """Returns the path of a new copy of the guests' disk."""
    path = f'{IMAGES}/{name}.qcow2'
    host.run(f'qemu-img create -qf qcow2 -F raw -b {GUEST_FILES}/disk {path}')
    return path


def define(host, name):
    host.run(
        f'virt-install --name {name} --memory 512 --vcpus 1 --virt-type qemu '
        '--cpu qemu64 --osinfo debian12 --import --network bridge=br0 '
        f'--disk {make_disk(host, name)} --graphics none --memballoon none '
        '--channel none --controller usb,model=none '
        f'--serial pty,log.file=/var/log/libvirt/qemu/{name}.console,'
        f'log.append=on --boot kernel={GUEST_FILES}/vmlinux,'
        f'initrd={GUEST_FILES}/initramfs,kernel_args="{KERNEL_OPTIONS}" '
        '--print-xml | virsh define /dev/stdin')


class Domain(Remote):
    def __init__(self, bed, name, host):
        mac = bytes.fromhex(re.search(
            r'br0 +virtio +(\S+)', host.run(f'virsh domiflist {name}')
        )[1].replace(':', ''))
        self.address = str(ipaddress.ip_address(
            b'\xfe\x80' + bytes(6) + bytes([mac[0] ^ 2]) + mac[1:3]
            + b'\xff\xfe' + mac[3:])) + '%lan'
        super().__init__(name, bed, self.address)
        self.host, self.boot_id = host, None

    def virsh(self, words):
        return self.host.run(f'virsh {words} {self.name}')

    def wait_booted(self):
        """Returns when SSH reaches a boot that it has not reached before."""
        def has_booted():
            self.disconnect()
            with contextlib.suppress(Failure):
                return {self.run(BOOT_ID)} - {self.boot_id}
            return None

        self.boot_id, = wait_for(f'the boot of {self.name}', has_booted,
                                 pause_s=1)

    def start_up(self):
        self.virsh('start')
        self.wait_booted()

    def shut_down(self):
        self.attempt('systemctl poweroff')
        self.disconnect()
        self.host.wait_until(f'virsh domstate {self.name} | grep "shut off"')

    def reboot(self):
        self.attempt('systemctl reboot')
        self.wait_booted()

    def live_paths(self):
        """Returns the addresses at which the guest reaches a disk."""
        return sorted(re.findall(r'^live io traddr=([\d.]+)', self.attempt(
            'for c in /sys/class/nvme/*; do read s <$c/state; '
            'read t <$c/cntrltype; read a <$c/address; echo $s $t $a; done'
        )[1], re.M))

    def identity(self):
        """Returns the sources and host NQNs of the guest's controllers."""
        return set(self.run('cd /sys/class/nvme; cat */hostnqn; grep -ho '
                            '"host_traddr=[0-9.]*" */address').split())
