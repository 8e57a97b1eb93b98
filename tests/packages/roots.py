# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Whole Debian systems: a root that apt changes at native speed, and a disk
from which its own kernel and systemd boot."""
import shutil
from pathlib import Path

from machines import PATH, cache, image, output, step

BASE = ('systemd-sysv', 'udev', 'dbus', 'kmod', 'iproute2', 'initramfs-tools',
        'zstd')
DISK_MODULES = 'virtio_pci', 'virtio_blk', 'crc32c_generic', 'ext4'
INIT = Path(__file__).with_name('init')
KERNEL_OPTIONS = 'root=/dev/vda rw net.ifnames=0 systemd.getty_auto=no'
CONSOLE_UNIT = '''[Unit]
After=multi-user.target
[Service]
User=root
ExecStart=/usr/local/bin/console
[Install]
WantedBy=graphical.target
'''

# Made before any package: a small initramfs, and no service in the chroot.
SETTINGS = {
    'etc/initramfs-tools/conf.d/small': 'MODULES=list\nFSTYPE=ext4\n',
    'usr/share/initramfs-tools/modules.d/disk':
        'virtio_pci\nvirtio_blk\next4\ncrc32c_generic\n',
    'usr/sbin/policy-rc.d': '#!/bin/sh\n! ischroot -t || exit 101\n',
}


class Root:
    def __init__(self, path):
        self.path = path

    def write(self, name, text):
        file = self.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(0o755 if text.startswith('#!') else 0o644)

    def sh(self, script):
        """Returns all that 'script' prints.  No process or mount outlives it.
        Process 1 stays outside, by which programs recognize a chroot."""
        for name in 'etc/resolv.conf', 'etc/hosts':
            shutil.copy(Path('/', name), self.path / name)
        return output('unshare', '--pid', '--kill-child',
                      f'--mount-proc={self.path}/proc', 'sh', '-c',
                      '"$@" 2>&1; exit', 'sh', 'env', '-i', f'PATH={PATH}',
                      'DEBIAN_FRONTEND=noninteractive', 'chroot', self.path,
                      'sh', '-ec', script)

    def install(self, words):
        return self.sh(f'apt-get install -qy --no-install-recommends {words}; '
                       'apt-get clean')

    def newest_kernel(self):
        return self.sh('linux-version list | linux-version sort').split()[-1]

    def make_image(self):
        """Each machine of the image writes to a copy of the disk."""
        disk = self.path.with_suffix('.disk')
        disk.unlink(missing_ok=True)
        version = self.newest_kernel()
        output(image.find_tool('mke2fs', 'e2fsprogs'), '-qt', 'ext4', '-O',
               '^has_journal', '-d', self.path, disk, '4G')
        return image.Image(
            image.find_qemu(), self.path / f'boot/vmlinuz-{version}',
            self.path / f'boot/initrd.img-{version}', version, arguments=[
                '-drive', f'file={disk},format=raw,if=virtio,snapshot=on'])


def make_quick_boot(root, version):
    """Returns an image without a disk, in which that kernel of the root boots
    unpacked, with the file "init"."""
    kernel = cache.entry(
        'kernel', (version, DISK_MODULES),
        lambda target, _: image.install_kernel(root.path, version,
                                               DISK_MODULES, target))
    return image.assemble(kernel, INIT, {})


def cached(suites, *installations):
    """Returns the cache's entry with a root of the release suites[0].  Each of
    'installations' has the words of one "apt-get install"."""
    def fill(target, _scratch):
        mirrors = cache.mirrors()
        sources = ['deb [signed-by={}] {} {} main'.format(
            cache.KEYRING,
            mirrors['-security' * suite.endswith('-security')], suite)
            for suite in suites]
        with step(f'Making a root of {suites[0]} (once)'):
            output('unshare', '--mount', 'mmdebstrap', '--variant=apt',
                   '--mode=root', '--dpkgopt=force-unsafe-io',
                   '--skip=cleanup/apt/lists', suites[0], target, *sources)
            root = Root(target)
            for name, text in SETTINGS.items():
                root.write(name, text)
            for words in ' '.join(BASE), *installations:
                root.install(words)

    return cache.entry('debian', (suites, BASE, SETTINGS, installations), fill)


def make(path, suites, *installations):
    """Returns a copy of that root at 'path', which has a console."""
    output('cp', '-aT', cached(suites, *installations), path)
    root = Root(path)
    root.write('usr/local/bin/console',
               Path(__file__).with_name('console').read_text())
    root.write('etc/systemd/system/console.service', CONSOLE_UNIT)
    root.sh('systemctl enable console; systemctl mask timers.target')
    return root
