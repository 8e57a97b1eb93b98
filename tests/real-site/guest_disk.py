# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the guests boot: Debian 13 with ovs-pvrdma-guest and PostgreSQL.

systemd, udev and the order of the boot are Debian's.  All that is slow under
emulation, and that the product does not meet, is removed."""
import hashlib
import shutil

import clone_build
import roots
import stock
from machines import cache, image, output, step

MOUNT = '/srv/db'

INSTALL = f'{stock.GET} /opt/*.deb; rm /opt/*.deb'

# Without its prerm the package leaves the module, which a later one finds.
BUILD_DRIVER = f'''{INSTALL}; dkms status | grep installed
    rm /var/lib/dpkg/info/ovs-pvrdma-guest.prerm
    dpkg --purge ovs-pvrdma-guest
    install -do postgres /var/lib/new-database
    runuser -u postgres -- /usr/lib/postgresql/*/bin/initdb --no-sync \\
        --auth=trust --data-checksums --wal-segsize=1 /var/lib/new-database
    echo host all all all trust >>/var/lib/new-database/pg_hba.conf'''

FILES = {
    'etc/hostname': 'guest\n',
    'etc/fstab': '',

    # The tests use the link-local address, since clones share the other.
    'etc/systemd/network/lan.network': '''[Match]
Driver=virtio_net
[Network]
Address=10.1.0.100/24
Gateway=10.1.0.254
IPv6AcceptRA=no
IPv6DuplicateAddressDetection=0
''',
    'etc/ssh/sshd_config': 'UsePAM no\nHostKey /root/.ssh/id_ed25519\n'
                           'KexAlgorithms curve25519-sha256\n',
    'etc/systemd/system/database.service': f'''[Unit]
RequiresMountsFor={MOUNT}
[Service]
Type=notify
User=postgres
TimeoutSec=600
ExecStart=/usr/local/bin/postgres -D {MOUNT}/data -h * -k /tmp -N 10 \\
    -c shared_buffers=4MB -c autovacuum=off -c jit=off
KillMode=mixed
KillSignal=SIGINT
''',
    'etc/systemd/system/systemd-udev-trigger.service.d/few.conf': '''[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s pci -s virtio -s net -s block \\
    -s infiniband* -s nvme* -s misc
''',
    'etc/systemd/journald.conf': '[Journal]\nStorage=volatile\n'}

TRIM = r'''ln -s /usr/lib/postgresql/*/bin/postgres /usr/local/bin
    systemd-machine-id-setup; systemctl enable systemd-networkd
    systemctl mask timers.target getty.target postgresql e2scrub_reap \
        ldconfig uuidd.socket sshd-keygen kmod-static-nodes modprobe@ \
        dev-hugepages.mount dev-mqueue.mount run-lock.mount tmp.mount \
        sys-fs-fuse-connections.mount sys-kernel-config.mount \
        sys-kernel-debug.mount sys-kernel-tracing.mount \
        proc-sys-fs-binfmt_misc.automount $(printf 'systemd-%s ' binfmt \
        hwdb-update journal-catalog-update journal-flush logind pstore \
        network-generator networkd-persistent-storage random-seed remount-fs \
        sysctl sysusers tmpfiles-setup-dev-early tmpfiles-setup-dev \
        tmpfiles-setup udev-load-credentials update-done user-sessions)
    find /usr/lib/systemd/system-generators -name '*-generator' \
        ! -name '*fstab*' ! -name '*pvrdma*' -delete
    find /usr/lib/udev/rules.d -type f | grep -Ev \
        'default|block|storage.rules|infiniband|net|nvm|drivers|d.rules|rdma' \
        | xargs rm
    kernel=$(ls /usr/lib/modules)
    modprobe -S $kernel --show-depends -a vmw_pvrdma nvme_rdma virtio_net \
        | awk '/^insmod/ { print $2 }' | sort -u | while read -r module; do
        xz -d $module; objcopy --remove-section=.BTF ${module%.xz}
    done
    depmod $kernel
    rm -rf /usr/src/linux-* /usr/share/doc /usr/share/locale /usr/lib/gcc \
        /usr/libexec/gcc /usr/lib/*/libLLVM* /usr/lib/udev/hwdb.bin \
        /var/lib/apt/lists /var/cache/apt
    ldconfig'''


def copy_root(source, path, deb):
    output('cp', '-aT', source, path)
    shutil.copy(deb, path / 'opt')
    return roots.Root(path)


def find_driver_root(deb):
    """DKMS builds the driver again only for another version or Makefile."""
    def fill(target, _scratch):
        with step("Building the guest's driver by DKMS (once)"):
            copy_root(parent, target, deb).sh(BUILD_DRIVER)

    parent = stock.find('guest', stock.GUEST)
    return cache.entry('site-driver', (
        parent.name, BUILD_DRIVER, deb.name.split('_')[1],
        clone_build.committed('utilities/guest/dkms.conf',
                              'utilities/guest/dkms.mk')), fill)


def find(packages, keys):
    """Returns a folder with the files "disk", "vmlinux" and "initramfs".
    The guest's root gets the folder 'keys' as .ssh."""
    def fill(target, scratch):
        with step("Making the guest's disk"):
            root = copy_root(parent, scratch, deb)
            said = root.sh(INSTALL)
            print(*(line for line in said.splitlines()
                    if line.startswith('ovs-pvrdma-guest:')), end='')
            for name, text in FILES.items():
                root.write(name, text)
            output('cp', '-aT', keys, root.path / 'root/.ssh')
            root.sh(TRIM)
            output(image.find_tool('mke2fs', 'e2fsprogs'), '-qt', 'ext4', '-E',
                   'lazy_itable_init=0', '-d', scratch, target / 'disk', '2G')
        quick = roots.make_quick_boot(root, root.newest_kernel())
        for file in quick.kernel, quick.initramfs:
            shutil.copy(file, target)

    deb, = packages.glob('ovs-pvrdma-guest_*.deb')
    parent = find_driver_root(deb)
    folder = cache.entry('site-disk', (
        parent.name, FILES, TRIM, roots.INIT.read_text(),
        (keys / 'authorized_keys').read_text(),
        hashlib.sha256(deb.read_bytes()).digest()), fill)
    cache.remove_unused('site-disk', folder)
    return folder
