# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The hosts: Debian 13 under systemd-nspawn, with systemd, sshd and libvirt.

Their adapters are made up.  They lack AppArmor, KVM and the kernel's datapath
of Open vSwitch."""
import json
import os
import uuid

import nvme_array
import roots
from machines import fabric, output, spawn, wait_for
from remote import Remote

NUMBERS = 1, 2, 3
IMAGES = '/var/lib/libvirt/images'      # Shared by all hosts.
GUEST_FILES = '/srv/guest'

FILES = {
    'etc/hosts': '127.0.0.1 localhost\n' + ''.join(
        f'10.1.0.{n} h{n}.example.org h{n}\n' for n in NUMBERS),
    'etc/resolv.conf': '',
    'etc/machine-id': '',
    'etc/libvirt/qemu.conf': 'cgroup_controllers = [ ]\nremember_owner = 0\n'
                             f'shared_filesystems = [ "{IMAGES}" ]\n'
                             'max_core = 0\n',
    'etc/environment': 'PVRDMA_SYSFS=/srv/sysfs\n'
                       'PVRDMA_FABRIC=/srv/fabric/adapter\n',
    'etc/systemd/system/ovs-pvrdmad.service.d/adapters.conf':
        '[Service]\nEnvironmentFile=/etc/environment\n',
    'usr/local/sbin/modprobe': '#!/bin/sh\n'}


def ip(*lines):
    for line in lines:
        output('ip', *line.split())


def make_lan():
    ip('link set lo up', 'link add lan up type bridge',
       'address add 10.1.0.254/24 dev lan')


class Host(Remote):
    def __init__(self, bed, number):
        super().__init__(f'h{number}', bed, f'10.1.0.{number}')
        self.bed, self.number = bed, number
        self.uuid = uuid.uuid4()
        self.nspawn = self.cgroup = None
        self.root = roots.Root(self.path('root'))
        self.make_root()
        self.make_network()

    def make_root(self):
        for name in 'root', 'changes', 'work':
            self.path(name).mkdir()
        output('mount', '-t', 'overlay', 'overlay', '-o',
               f'lowerdir={self.bed.host_root},workdir={self.path("work")},'
               f'upperdir={self.path("changes")}', self.root.path)
        for name, text in (FILES | {
                'etc/hostname': f'{self.name}\n',
                'etc/libvirt/libvirtd.conf': f'host_uuid = "{self.uuid}"\n'
                }).items():
            self.root.write(name, text)

    def make_network(self):
        name, n = self.name, self.number
        ip(f'netns add {name}',
           f'link add {name} master lan type veth peer name eth0 netns {name}',
           f'-n {name} link add br0 up type bridge',
           f'-n {name} link set br0 address 02:00:00:00:00:0{n}',
           f'-n {name} link set eth0 up master br0',
           f'-n {name} address add 10.1.0.{n}/24 dev br0')
        self.choose_sysfs()
        for number, net in enumerate(nvme_array.NETS):
            nvme_array.add_adapter(number, f'{net}.{n}/24', [name])

    def choose_sysfs(self):
        """Has put_fake() write to this host."""
        os.environ['PVRDMA_SYSFS'] = f'{self.root.path}/srv/sysfs'

    def set_adapter(self, number, is_up):
        self.choose_sysfs()
        fabric.put_fake(f'infiniband/fake{number}/ports/1/state',
                        '4: ACTIVE' if is_up else '1: DOWN')

    def port_state(self, name):
        return json.loads(self.run('ovs-appctl -t ovs-pvrdmad pvrdma/show '
                                   f'--format=json {name}'))[0]['state']

    def power_on(self):
        bed = self.bed
        self.cgroup = bed.cgroup / f'{self.name}-{uuid.uuid4().hex}'
        self.cgroup.mkdir()
        ip(f'link set {self.name} up')
        self.nspawn = spawn([
            'sh', '-c', 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.cgroup,
            'env', 'SYSTEMD_SECCOMP=0', 'SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1',
            'systemd-nspawn', '--boot', f'--directory={self.root.path}',
            f'--machine={self.name}', f'--uuid={self.uuid}', '--register=no',
            '--keep-unit', '--console=passive', '--resolv-conf=off',
            '--timezone=off', '--link-journal=no',
            f'--network-namespace-path=/run/netns/{self.name}',
            '--capability=CAP_NET_ADMIN,CAP_IPC_LOCK', '--bind=/dev/fuse',
            f'--bind={bed.directory}/images:{IMAGES}',
            f'--bind={bed.array.sockets}:/srv/fabric',
            f'--bind-ro={bed.guest_files}:{GUEST_FILES}',
            f'--bind-ro={bed.packages}:/opt'], self.path('console'))

    def wait_booted(self):
        self.wait_until('systemctl is-system-running --wait; '
                        'systemctl is-active multi-user.target')

    def power_off(self):
        """No process and no peer gets any notice."""
        ip(f'link set {self.name} down')
        (self.cgroup / 'cgroup.kill').write_text('1')
        self.nspawn.wait()
        self.nspawn = None
        self.disconnect()
        wait_for(f'the end of {self.name}', lambda: 'populated 0' in (
            self.cgroup / 'cgroup.events').read_text())

    def close(self):
        """Keeps only the host's logs."""
        if self.nspawn:
            self.power_off()
        output('cp', '-aT', self.root.path / 'var/log', self.path('log'))
        output('umount', self.root.path)
        output('rm', '-r', *map(self.path, ('root', 'changes', 'work')))
