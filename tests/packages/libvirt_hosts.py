# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""howto/libvirt.rst on two booted hosts: Debian 13 with the packages, systemd,
the system's libvirtd, AppArmor and ssh.  The guests run under KVM, which QEMU
emulates as for tests/kvm."""
import base64
import contextlib
import shutil

import libvirt_lab
import roots
from machine import clock_options
from machines import Failure, cache, image, output, workloads
from machines.lan import Lan
from machines.shell import Shell
from machines.switch import Port
from runner import case, want

PACKAGES = ('linux-image-amd64 openvswitch-switch libvirt-daemon '
            'libvirt-daemon-driver-qemu libvirt-clients apparmor '
            'openssh-server python3 openssl libatomic1 librdmacm1t64 '
            'liburcu8t64 libdeflate0')
IMAGES = 'var/lib/libvirt/images'

# A guest's shell leaves the host by the virtio console of this number.
GUESTS = ('vm1', 'target')


class Host(libvirt_lab.Host):
    def __init__(self, number, what, lan):
        self.number = number
        self.name = f'h{number}'
        self.uri = f'qemu+ssh://{self.name}/system'
        directory = lan.path.parent
        self.machine = Shell(self.name, directory)
        self.guests = {name: Shell(f'{self.name}-{name}', directory)
                       for name in GUESTS}
        command = what.command(f'{roots.KERNEL_OPTIONS} {clock_options(True)} '
                               f'systemd.hostname={self.name}') + [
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

    def close(self):
        with contextlib.suppress(Failure):
            self.machine.attempt('journalctl -n 150; tail -n 30 '
                                 '/var/log/libvirt/qemu/* '
                                 '/var/log/openvswitch/*pvrdma*', 60)
        self.machine.kill_qemu()


def make_image(bed):
    root = roots.make(bed.directory / 'host', image.QEMU_SUITES,
                      f'-t {image.QEMU_SUITES[-1]} qemu-system-x86', PACKAGES)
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
    root.sh('''rm -f /etc/hostname /etc/openvswitch/system-id.conf
        ssh-keygen -qt ed25519 -N '' -f /root/.ssh/id_ed25519; cd /root/.ssh
        cp id_ed25519.pub authorized_keys
        echo "h1,h2 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts''')
    return root.make_image()


@case('hosts', 'packages - two hosts with libvirtd join', after='build')
def hosts(bed):
    """libvirtd runs before the packages bring their hook."""
    what = make_image(bed)
    (bed.directory / 'hosts').mkdir()
    lan = Lan(bed.directory / 'hosts/lan')
    pair = [bed.stack.enter_context(contextlib.closing(Host(n, what, lan)))
            for n in (1, 2)]
    for host in pair:
        host.machine.wait_booted()
        host.sh(r"printf '127.0.0.1 localhost\n10.1.0.1 h1\n10.1.0.2 h2\n' "
                '>/etc/hosts; ip link set eth0 up; '
                f'ip address add 10.1.0.{host.number}/24 dev eth0')
        bed.notes = [host.sh('virsh version')]
        host.sh('dpkg -i /opt/*.deb')
    bed.reader = libvirt_lab.Reader(*pair)
    bed.reader.join()


@case('lab', 'packages - a guest gets its disk, and migrates', after='hosts')
def lab(bed):
    bed.notes.append(bed.reader.run_lab())


@case('unit', "packages - a unit's failure is that of its VM", after='hosts')
def unit(bed):
    h1 = bed.reader.h1
    with h1.domain('vm'):
        h1.sh('pvrdma-ctl vm-attach dvs0 vm; '
              'echo OPTIONS=--doorbells=loud >/etc/default/pvrdma-vm-vm')
        h1.refuses('virsh start vm', 'does not start', 'loud')
        h1.sh('rm /etc/default/pvrdma-vm-vm; virsh start --paused vm; '
              'systemctl is-active pvrdma-vm@vm')
        info = h1.sh('virsh dominfo vm')
        want('apparmor' in info and '(enforcing)' in info, info)
        h1.sh('grep /pvrdma-doorbells /proc/$(pidof qemu-system-x86_64)/maps')

        # The doorbells' server outlives the unit, and ends with QEMU.
        h1.sh('systemctl stop pvrdma-vm@vm; pgrep pvrdma-wake; '
              'virsh destroy vm')
        h1.machine.wait_until('! pgrep pvrdma-wake')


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

        h1.machine.channel('shell').write(
            'rm $(realpath /etc/openvswitch/conf.db); systemctl reboot')
        h1.machine.wait_booted()
        bed.notes.append(h1.sh('journalctl -o cat -u libvirt-guests'))
        h1.sh('virsh domstate --reason vm1 | grep restored')
        want(workloads.checksum(guest, workloads.DISK, 1) == written,
             'the disk has other data')
