# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Makes the package from Debian's source of QEMU.

The build needs some 600 packages, and newer libraries than a host may have.
So it runs in a root of its own, which is removed afterwards.  Debian's rules
configure the source as for Debian's own program, so that its modules load."""
import contextlib
import dataclasses
import email.utils
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Iterator, Optional

from attach import Error, Word
from tool import SYSTEM_PATH, find_program

from . import PACKAGE, PROGRAM, STOCK, digest, read_series

KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg'
CONTROL = Path(__file__).with_name('debian')
SOURCE = 'build/qemu'           # In the root.
BUILT = 'b/qemu/qemu-system-x86_64'
SPACE_GIB = 4
LOG_LINES = 15
ENVIRONMENT = {
    'PATH': '/usr/lib/ccache:' + SYSTEM_PATH,
    'LC_ALL': 'C.UTF-8',
    'CCACHE_DIR': '/ccache',
    'DEBIAN_FRONTEND': 'noninteractive',
    'DEB_BUILD_PROFILES': 'pkg.qemu.omit-user pkg.qemu.omit-system-xen '
                          'nocheck',
    'DEB_BUILD_OPTIONS': 'nocheck terse',
    'DEB_CFLAGS_STRIP': '-g',
    'QEMU_CONFIGURE_OPTIONS': '--target-list=x86_64-softmmu '
                              '--disable-debug-info',
}
APT_SETTINGS = '''
APT::Get::Assume-Yes "true";
APT::Install-Recommends "false";
'''

# The patches lift only the blocker in VFIODevice.
OTHER_BLOCKER = re.compile(r'\.unmigratable\b|migrate_add_blocker\w*\('
                           r'(?!\s*&[\w>.-]*vbasedev(->|\.)migration_blocker)')
OUTDATED = ('Nothing was installed.  Upgrade ovs-pvrdma, or adapt a copy of '
            'the patches and give it with --patches')


@dataclasses.dataclass
class Archive:
    release: str                        # Such as "trixie".
    suites: dict[str, str]              # The address of each suite's mirror.
    settings: str = ''                  # Of apt, such as its proxy.


class Root:
    def __init__(self, scratch: Path, ccache: Optional[Path]) -> None:
        self.path = scratch / 'root'
        self.log = scratch / 'log'
        self.ccache = ccache

    def run(self, *command: Word, failure: str) -> str:
        """Returns the output.  No process or mount outlives 'command'."""
        with open(self.log, 'wb') as log:
            status = subprocess.call(
                ['unshare', '--mount', '--pid', '--kill-child', *command],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        text = self.log.read_text(errors='replace')
        if status:
            lines = text.splitlines()[-LOG_LINES:]
            raise Error('\n  '.join([failure, *lines]))
        return text

    def sh(self, script: str, *words: Word, failure: str) -> str:
        """Runs 'script' in the root's /build, with 'words' as $1 and on."""
        proxies = {name: value for name, value in os.environ.items()
                   if name.endswith('_proxy')}
        return self.run(
            f'--mount-proc={self.path}/proc', 'sh', '-ec',
            'test -z "$0" || mount --bind "$0" "$1/ccache"; exec chroot "$@"',
            self.ccache or '', self.path, 'env', '-i', '-C', '/build',
            *(f'{name}={value}'
              for name, value in {**proxies, **ENVIRONMENT}.items()),
            'sh', '-ec', script, 'sh', *words, failure=failure)


def announce(step: str) -> None:
    print(f'{step} ...', flush=True)


@contextlib.contextmanager
def make_root(archive: Archive, ccache: Optional[Path]) -> Iterator[Root]:
    mmdebstrap = find_program('mmdebstrap', 'mmdebstrap')
    parent = os.environ.get('TMPDIR') or '/var/tmp'
    if shutil.disk_usage(parent).free < SPACE_GIB << 30:
        raise Error(f'{parent}: the build needs {SPACE_GIB} GiB there; make '
                    'room, or set TMPDIR to another directory')
    with tempfile.TemporaryDirectory(prefix=PACKAGE, dir=parent) as scratch:
        announce(f'Making a root of Debian {archive.release} in {parent}')
        root = Root(Path(scratch).absolute(), ccache)
        settings = Path(scratch, 'apt.conf')
        settings.write_text(archive.settings + APT_SETTINGS)
        root.run(mmdebstrap, '--mode=root', '--variant=apt',
                 '--include=ca-certificates,dpkg-dev',
                 *['--include=ccache'] * bool(ccache),
                 f'--aptopt={settings}', '--dpkgopt=force-unsafe-io',
                 '--dpkgopt=path-exclude=/usr/share/doc/*',
                 '--skip=cleanup/apt/lists', archive.release, root.path,
                 *(f'{kind} [signed-by={KEYRING}] {address} {suite} main'
                   for suite, address in archive.suites.items()
                   for kind in ('deb', 'deb-src')),
                 failure="the root for the build cannot be made; check apt's "
                 'sources and the network')
        for name in 'build', 'ccache':
            (root.path / name).mkdir()
        policy = root.path / 'usr/sbin/policy-rc.d'     # Starts no service.
        policy.write_text('#!/bin/sh\nexit 101\n')
        policy.chmod(0o755)
        yield root


def fetch_source(root: Root, version: str) -> None:
    announce(f'Fetching the source of QEMU {version}')
    root.sh(f'''apt-get download "{STOCK}=$1"
        dpkg-deb -x {STOCK}_*.deb stock
        source=$(dpkg-deb -W --showformat '${{source:Version}}' {STOCK}_*.deb)
        apt-get source --download-only --only-source "qemu=$source"
        dpkg-source -x qemu_*.dsc /{SOURCE}''', version,
            failure=f"QEMU {version} cannot be fetched from Debian's archive; "
            'check the network, and "apt-cache policy ' + STOCK + '"')


def apply_patches(root: Root, version: str, patches: list[Path]) -> None:
    for patch in patches:
        shutil.copyfile(patch, root.path / 'build/patch')
        root.sh(f'patch -d /{SOURCE} -p1 --force --fuzz=1 <patch',
                failure=f'{patch} does not apply to QEMU {version}.  '
                + OUTDATED)
    for file in sorted((root.path / SOURCE).glob('hw/vfio-user/*.c')):
        if OTHER_BLOCKER.search(file.read_text(errors='replace')):
            raise Error(f'hw/vfio-user/{file.name} of QEMU {version} has a '
                        'migration blocker that the patches do not lift.  '
                        + OUTDATED)


def compile_program(root: Root, version: str) -> None:
    announce('Installing the build dependencies in that root')
    root.sh(f'apt-get build-dep --arch-only /{SOURCE}; apt-get clean',
            failure="QEMU's build dependencies cannot be installed; check the "
            'network and the free space')
    announce('Compiling')

    # The modules' stamp depends on the version of the binary package, which
    # is not the source's after Debian has rebuilt it.
    root.sh(f'''cd /{SOURCE}
        debian/rules configure-qemu "DEB_VERSION=$1"
        nice ninja -j "$(nproc)" -C b/qemu {Path(BUILT).name}''', version,
            failure=f'QEMU {version} does not compile.  ' + OUTDATED)
    ours, stock = (set(re.findall(rb'qemu_stamp\w+', file.read_bytes()))
                   for file in (root.path / SOURCE / BUILT,
                                root.path / 'build/stock' / PROGRAM))
    if ours != stock:
        raise Error(f"the program would not load Debian's modules of QEMU "
                    f'{version}, since its stamp differs.  ' + OUTDATED)


def pack(root: Root, version: str, patches: list[Path]) -> Path:
    debian = root.path / 'build/debian'
    shutil.copytree(CONTROL, debian)
    (debian / 'patches').mkdir()
    for patch in patches:
        shutil.copy(patch, debian / 'patches')

    # With "~", the package for each later QEMU has a later version.
    (debian / 'changelog').write_text(
        f'{PACKAGE} ({version}~pvrdma'
        f'{time.strftime("%Y%m%d%H%M%S", time.gmtime())}) unstable; '
        'urgency=medium\n\n  * Built by "pvrdma-ctl qemu-build".\n\n'
        ' -- The ovs-pvrdma authors <ovs-pvrdma@example.org>  '
        f'{email.utils.formatdate()}\n')
    root.sh(f'''umask 022; doc=debian/tmp/usr/share/doc/{PACKAGE}
        install -Ds /{SOURCE}/{BUILT} debian/tmp/{PROGRAM}
        install -Dt debian/tmp/DEBIAN debian/preinst debian/postrm
        install -Dt $doc/patches -m 644 debian/patches/*
        install -m 644 /{SOURCE}/debian/copyright $doc
        dpkg-shlibdeps debian/tmp/{PROGRAM}
        dpkg-gencontrol "-Vqemu:Version=$1" "-Vpatches:Sha256=$2"
        (cd debian/tmp; find usr -type f -exec md5sum {{}} + >DEBIAN/md5sums)
        dpkg-deb --root-owner-group --build debian/tmp .''',
            version, digest(read_series()),
            failure='the package cannot be made; check the free space')
    return next(root.path.glob(f'build/{PACKAGE}_*.deb'))


def make_package(archive: Archive, version: str, patches: list[Path],
                 folder: Path, ccache: Optional[Path] = None) -> Path:
    """Returns the package, in 'folder', for that 'version' of STOCK.  It
    records the shipped series even if 'patches' are others, so that a rebuild
    is due only when the shipped series changes."""
    with make_root(archive, ccache) as root:
        fetch_source(root, version)
        apply_patches(root, version, patches)
        compile_program(root, version)
        return Path(shutil.copy(pack(root, version, patches), folder))
