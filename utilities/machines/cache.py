# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cache of what virtual machines need, and the apt that fills it.

An entry is a directory of ${XDG_CACHE_HOME:-~/.cache}/ovs-pvrdma/vms.  It is
made under another name and renamed when it is complete, so an interrupted run
leaves no entry.  An entry that exists is used without the network.  Entries
of different names can be made at the same time.
"""
import contextlib
import fcntl
import hashlib
import os
import platform
import shutil
import time
from pathlib import Path
from typing import Callable, Optional, Sequence

from . import Failure, Unavailable, find_tool, output, step

KEYRING = Path('/usr/share/keyrings/debian-archive-keyring.gpg')
RELEASES = ('bookworm', 'trixie')       # Debian 12 and 13.
UNUSED_S = 7 * 24 * 3600


def directory() -> Path:
    base = os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache'
    return Path(base).absolute() / 'ovs-pvrdma' / 'vms'


def locate(name: str, recipe: object) -> Path:
    """Returns where entry() has that entry, if it has been made."""
    key = hashlib.sha256(repr(recipe).encode()).hexdigest()[:8]
    return directory() / f'{name}-{key}'


def entry(name: str, recipe: object,
          make: Callable[[Path, Path], None]) -> Path:
    """Returns the entry 'name' for 'recipe', which stands for all that its
    content depends on.  If there is none, make(target, scratch) fills it."""
    path = locate(name, recipe)
    if path.exists():
        return path
    try:
        directory().mkdir(parents=True, exist_ok=True)
        lock = open(directory() / f'.{name}.lock', 'wb')
    except OSError as error:
        raise Unavailable(f'{directory()}: {error.strerror}; set '
                          'XDG_CACHE_HOME to a writable directory') from None
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            with step(f'Waiting for another run that makes {path}'):
                fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            work = directory() / f'.{name}.partial'
            shutil.rmtree(work, ignore_errors=True)
            try:
                (work / 'target').mkdir(parents=True)
                (work / 'scratch').mkdir()
                make(work / 'target', work / 'scratch')
                (work / 'target').rename(path)
            finally:
                shutil.rmtree(work, ignore_errors=True)
    return path


def remove_unused(name: str, used: Path) -> None:
    """Notes that the entry 'used' is in use, and removes the entries 'name'
    that have not been for UNUSED_S."""
    with contextlib.suppress(OSError):
        os.utime(used)
        for path in directory().glob(f'{name}-*'):
            if time.time() - path.stat().st_mtime > UNUSED_S:
                shutil.rmtree(path.rename(path.with_name(f'{name}-removed')))


def release() -> str:
    """Returns this machine's release of Debian.  Guests get its kernel, since
    they run this machine's programs and its compiler builds their driver."""
    try:
        name = platform.freedesktop_os_release().get('VERSION_CODENAME', '')
    except OSError:
        name = ''
    if name not in RELEASES:
        raise Unavailable('guests are made on Debian 12 or 13, and '
                          '/etc/os-release names neither')
    return name


def mirrors() -> dict[str, str]:
    """Returns the addresses from which this machine installs Debian, by the
    suffix of the suite, such as "-security"."""
    targets = output(find_tool('apt-get', 'apt'), 'indextargets',
                     '--no-release-info', '--format', '$(RELEASE) $(REPO_URI)',
                     'Created-By: Packages')
    found: dict[str, str] = {}
    for line in targets.splitlines():
        suite, _, address = line.partition(' ')
        name = suite.partition('-')[0]
        if name in (release(), 'stable', 'oldstable'):
            found.setdefault(suite[len(name):], address)
    if '' not in found:
        raise Unavailable(f'apt has no source for {release()}: add one and '
                          'run "apt-get update"')
    return found


class Apt:
    """apt on 'suites' of Debian, with all of its state in 'state'.

    It needs no root and leaves the machine's lists and packages alone.  It
    checks signatures and dates, whatever the machine's apt.conf says."""

    def __init__(self, state: Path, suites: Sequence[str],
                 architecture: Optional[str] = None) -> None:
        if not KEYRING.exists():
            raise Unavailable(f'{KEYRING} is missing: install the package '
                              'debian-archive-keyring')
        self.archives = state / 'cache/archives'
        (self.archives / 'partial').mkdir(parents=True)
        (state / 'lists/partial').mkdir(parents=True)
        (state / 'status').touch()
        known = mirrors()
        with open(state / 'sources.list', 'w', encoding='utf-8') as sources:
            for suite in suites:
                address = known.get('-security' if suite.endswith('-security')
                                    else '')
                if address:
                    print(f'deb [signed-by={KEYRING}]', address, suite, 'main',
                          file=sources)
        self.options = [f'-o{setting}' for setting in (
            f'Dir::Etc::SourceList={state}/sources.list',
            'Dir::Etc::SourceParts=-', 'Dir::Etc::PreferencesParts=-',
            f'Dir::State::Lists={state}/lists',
            f'Dir::State::Status={state}/status',
            f'Dir::State::extended_states={state}/extended_states',
            f'Dir::Cache={state}/cache', 'APT::Default-Release=',
            # Container images set the opposite, and each command then unpacks
            # and parses the lists again.
            'Dir::Cache::pkgcache=pkgcache.bin', 'Acquire::GzipIndexes=false',
            'Acquire::Retries=3', 'Acquire::Languages=none',
            'Acquire::Check-Valid-Until=true', 'Acquire::Check-Date=true',
            'Acquire::AllowInsecureRepositories=false',
            'APT::Get::AllowUnauthenticated=false')]
        if architecture:
            self.options += [f'-oAPT::Architecture={architecture}',
                             f'-oAPT::Architectures={architecture}']
        self.get('update', '--error-on=any')

    def get(self, *words: str) -> None:
        try:
            output('apt-get', '-qq', *self.options, *words, cwd=self.archives)
        except Failure as failure:
            cause = ' '.join(str(failure).splitlines()[1:][-2:])
            raise Unavailable(f'apt-get {words[0]}: {cause or failure}; check '
                              'the network and the clock') from None

    def depends(self, package: str) -> str:
        """Returns nothing for an unknown package."""
        with contextlib.suppress(Failure):
            return output('apt-cache', *self.options, 'depends', package)
        return ''

    def unpack(self, root: Path) -> None:
        """Unpacks all that was downloaded into 'root'."""
        for package in sorted(self.archives.glob('*.deb')):
            output('dpkg-deb', '-x', package, root)
            package.unlink()
