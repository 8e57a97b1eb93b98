# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A booted host: Debian 13 with systemd, the system's libvirtd, AppArmor, ssh
and the QEMU of the backports.  Its guests run under KVM, which QEMU emulates
as for tests/kvm."""
import base64
import contextlib
import shutil

import built_qemu
import libvirt_lab
import qemu_blocker
import roots
from machine import clock_options
from machines import Failure, cache, image, output
from machines.shell import Shell

PACKAGES = ('linux-image-amd64 openvswitch-switch libvirt-daemon '
            'libvirt-daemon-driver-qemu libvirt-clients apparmor '
            'openssh-server python3 openssl libatomic1 librdmacm1t64 '
            'liburcu8t64 libdeflate0 ibverbs-utils ibverbs-providers fuse3 '
            'needrestart')
IMAGES = 'var/lib/libvirt/images'

# Removes work that is slow under emulation, and unrelated to the product.
TRIM = '''find /etc/apparmor.d -maxdepth 1 -type f ! -name '*libvirt*' -delete
    rm /usr/lib/systemd/system-generators/* /usr/bin/qemu-system-i386
    systemctl mask getty.target ldconfig systemd-hwdb-update \\
        systemd-journal-catalog-update systemd-random-seed'''

# A guest's shell leaves the host by the virtio console of this number.
GUESTS = ('vm1', 'target')


class Host(libvirt_lab.Host):
    def __init__(self, number, what, lan, options=''):
        self.number = number
        self.name = f'h{number}'
        self.uri = f'qemu+ssh://{self.name}/system'
        directory = lan.path.parent
        self.machine = Shell(self.name, directory)
        self.guests = {name: Shell(f'{self.name}-{name}', directory)
                       for name in GUESTS}
        command = what.command(f'{roots.KERNEL_OPTIONS} {clock_options(True)} '
                               f'systemd.hostname={self.name} {options}') + [
            '-m', '2G', '-cpu', 'qemu64,+svm,+npt',
            '-uuid', f'{number:08}-1111-4111-8111-111111111111',
            '-netdev', f'stream,id=lan,addr.type=unix,addr.path={lan.path}',
            '-device', 'virtio-net-pci,netdev=lan,romfile=,'
            f'mac=52:54:00:00:02:{number:02}', '-device', 'virtio-serial-pci']
        for name, guest in self.guests.items():
            command += ['-chardev', f'socket,id={name},server=on,wait=off,'
                        f'path={guest.path("shell")}',
                        '-device', f'virtconsole,chardev={name}']
        self.machine.boot(command)
        for guest in self.guests.values():
            guest.channel('shell')

    def attempt(self, line, text_in=''):
        if text_in:
            code = base64.b64encode(text_in.encode()).decode()
            line = f'echo {code} | base64 -d | {line}'
        return self.machine.attempt(f'set -e; {line}')

    def set_up_network(self):
        self.sh(r"printf '127.0.0.1 localhost\n10.1.0.1 h1\n10.1.0.2 h2\n' "
                '>/etc/hosts; modprobe virtio_net; ip link set eth0 up; '
                f'ip address add 10.1.0.{self.number}/24 dev eth0')

    def guest_parts(self, name):
        return dict(
            kind='kvm',
            boot=libvirt_lab.boot(f'/{IMAGES}/vmlinux',
                                  f'/{IMAGES}/initramfs'),
            devices=f'''<serial type='file'>
                <source path='/var/log/libvirt/qemu/{name}.console'/></serial>
                <serial type='dev'>
                <source path='/dev/hvc{GUESTS.index(name)}'/></serial>''')

    def log_in(self, name):
        return self.guests[name]

    def reboot_without_conf_db(self):
        """Proxmox VE deletes that file at each boot."""
        self.machine.channel('shell').write(
            'rm $(realpath /etc/openvswitch/conf.db); systemctl reboot')
        self.machine.wait_booted()

    def close(self):
        with contextlib.suppress(Failure):
            self.machine.attempt('journalctl -n 150; tail -n 30 '
                                 '/var/log/libvirt/qemu/* '
                                 '/var/log/openvswitch/*pvrdma*', 60)
        self.machine.kill_qemu()


def make_stock_root(path, *installations):
    return roots.make(path, image.QEMU_SUITES,
                      f'-t {image.QEMU_SUITES[-1]} qemu-system-x86', PACKAGES,
                      *installations)


def make_root(bed, folder, *installations):
    """The packages are in /opt, and not installed."""
    root = make_stock_root(bed.directory / folder, *installations)
    guests = libvirt_lab.guests_image()
    for file in guests.kernel, guests.initramfs:
        image.install(file, root.path / IMAGES / file.name)
    for name in 'ovs-pvrdma', 'pvrdma-run':
        shutil.copy(bed.debs[name], root.path / 'opt')
    for name in GUESTS:         # At 2 ms idle devices take half of a host.
        root.write(f'etc/default/pvrdma-vm-{name}',
                   'OPTIONS=--max-pause=100ms\n')
    if cache.release() == 'bookworm':   # Debian 13 has a later soname.
        output('apt-get', 'download', 'libfuse3-3', cwd=root.path / 'opt')
    root.sh('rm -f /etc/hostname /etc/openvswitch/system-id.conf')
    root.sh(TRIM)
    if qemu_blocker.IS_WANTED:          # AppArmor lets a domain run that name.
        root.sh(f'mv {libvirt_lab.QEMU} /usr/bin/qemu-x86_64')
        root.write(libvirt_lab.QEMU[1:],
                   qemu_blocker.wrap(['/usr/bin/qemu-x86_64']))
    elif entry := built_qemu.find(root.path):
        shutil.copy(entry / built_qemu.PACKAGE, root.path / 'srv')
        root.install(f'/srv/{built_qemu.PACKAGE}')
    return root


def make_image(root):
    stock = root.make_image()
    quick = roots.make_quick_boot(root, stock.version)
    quick.arguments = stock.arguments
    return quick
