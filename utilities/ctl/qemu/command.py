# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds Debian's QEMU with the patches that let a VM on a port migrate, and
installs it as the package ovs-pvrdma-qemu."""
import argparse
import os
import shutil
import signal
import subprocess
from pathlib import Path

from attach import Error, complain
from tool import Unavailable

from . import PACKAGE, PATCHES, STOCK, build, host, read_series

KEPT = Path('/var/cache/apt/archives')  # The package, if apt refuses it.


def parse(words: list[str]) -> argparse.Namespace:
    def directory(name: str) -> Path:
        if not os.path.isdir(name):
            raise argparse.ArgumentTypeError(
                f'"{name}" is not a directory; name one that exists')
        return Path(name).absolute()

    parser = argparse.ArgumentParser('pvrdma-ctl qemu-build',
                                     description=__doc__, allow_abbrev=False)
    for name, text in (
            ('output', 'put the package into DIR, and do not install it'),
            ('patches', f'apply the series in DIR instead of {PATCHES}'),
            ('ccache', "keep the compiler's results in DIR for a rebuild")):
        parser.add_argument('--' + name, type=directory, metavar='DIR',
                            help=text)
    return parser.parse_args([word for word in words if word != '--'])


def check_host() -> None:
    if not shutil.which('apt-get') or host.installed('pve-qemu-kvm'):
        raise Error("this host's QEMU is not Debian's; howto/qemu of the "
                    'manual has the steps for Proxmox VE and Fedora')
    if os.geteuid():
        raise Error('only root can make the root for the build; use sudo')


def install(package: Path) -> None:
    """apt upgrades STOCK in the same transaction, if that is due."""
    build.announce(f'Installing {package.name}')
    if subprocess.call(['apt-get', 'install', '--yes', '--no-remove',
                        '--no-install-recommends', package]):
        raise Error(f'apt cannot install {package}; correct what it reports, '
                    f'and run "apt-get install {package}"')


def build_and_install(options: argparse.Namespace) -> None:
    patches = read_series(options.patches or PATCHES)
    check_host()

    # A source that is down may be none of Debian's, so go on.
    subprocess.call(['apt-get', 'update', '-qq'])
    version = host.choose_version()
    if not options.output:
        if (not options.patches and host.installed(PACKAGE)
                and not host.why_due()):
            print(f'{PACKAGE} is up to date, for {STOCK} {version}.')
            return
        host.check_not_held(version)
    package = build.make_package(host.find_archive(), version, patches,
                                 options.output or KEPT, options.ccache)
    if options.output:
        print(package)
        return
    install(package)
    package.unlink(missing_ok=True)
    print('VMs that start or arrive from now on run the patched QEMU.')


def main(words: list[str]) -> int:
    """'words' have "--" in place of the command's name."""
    options = parse(words)
    os.umask(0o022)
    for number in signal.SIGHUP, signal.SIGTERM:    # Removes the root.
        signal.signal(number, signal.default_int_handler)
    try:
        build_and_install(options)
        return 0
    except (Error, Unavailable, OSError) as error:
        complain('pvrdma-ctl', f'qemu-build: {error}')
    except KeyboardInterrupt:
        complain('pvrdma-ctl', 'qemu-build: interrupted')
    return 1
