# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cache of what virtual machines need, and the apt that fills it.

An entry is a directory of ${XDG_CACHE_HOME:-~/.cache}/ovs-pvrdma/vms.  It is
made under another name and renamed when it is complete, so an interrupted run
leaves no entry.  An entry that exists is used without the network.
"""
import contextlib
import fcntl
import hashlib
import os
import platform
import shutil
import subprocess
import time
from pathlib import Path
from typing import Callable, Iterator, Optional, Sequence, Union

KEYRING = Path('/usr/share/keyrings/debian-archive-keyring.gpg')
RELEASES = ('bookworm', 'trixie')       # Debian 12 and 13.
TOOL_TIMEOUT_S = 1800
UNUSED_S = 7 * 24 * 3600

Word = Union[str, Path]


class Unavailable(Exception):
    """This machine lacks something that guests need."""


class Failure(Exception):
    """A step did not have the result that it should."""


@contextlib.contextmanager
def step(title: str) -> Iterator[None]:
    """Shows the progress of a long step, as quickstart does."""
    started = time.monotonic()
    verdict = 'FAILED'
    print(f'{title} ... ', end='', flush=True)
    try:
        yield
        verdict = 'done'
    finally:
        print(f'{verdict} ({time.monotonic() - started:.0f} s)', flush=True)


def find_tool(name: str, package: str) -> str:
    path = shutil.which(name, path='/usr/bin:/usr/sbin:/bin:/sbin')
    if path is None:
        raise Unavailable(f'{name} is missing: install the package {package}')
    return path


def output(*command: Word, cwd: Optional[Path] = None,
           timeout_s: float = TOOL_TIMEOUT_S) -> str:
    """Runs 'command' and returns its output; raises Failure if it fails."""
    name = ' '.join(str(word) for word in command)
    try:
        done = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False,
                              errors='replace', timeout=timeout_s,
                              env={**os.environ, 'LC_ALL': 'C'})
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f'{name}: {error}') from None
    if done.returncode:
        lines = (done.stdout + done.stderr).strip().splitlines()[-10:]
        raise Failure('\n'.join([f'{name}: status {done.returncode}'] + lines))
    return done.stdout


def directory() -> Path:
    base = os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache'
    return Path(base).absolute() / 'ovs-pvrdma' / 'vms'


def entry(name: str, recipe: object,
          make: Callable[[Path, Path], None]) -> Path:
    """Returns the entry 'name' for 'recipe', which stands for all that its
    content depends on.  If there is none, make(target, scratch) fills it."""
    key = hashlib.sha256(repr(recipe).encode()).hexdigest()[:8]
    path = directory() / f'{name}-{key}'
    if path.exists():
        return path
    try:
        directory().mkdir(parents=True, exist_ok=True)
        lock = open(directory() / 'lock', 'wb')
    except OSError as error:
        raise Unavailable(f'{directory()}: {error.strerror}; set '
                          'XDG_CACHE_HOME to a writable directory') from None
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            with step(f'Waiting for another run that fills {directory()}'):
                fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            work = directory() / 'partial'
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


def mirror() -> str:
    """Returns the address from which this machine installs Debian."""
    targets = output(find_tool('apt-get', 'apt'), 'indextargets',
                     '--no-release-info', '--format', '$(RELEASE) $(REPO_URI)',
                     'Created-By: Packages')
    for line in targets.splitlines():
        suite, _, address = line.partition(' ')
        if suite in (release(), 'stable', 'oldstable'):
            return address
    raise Unavailable(f'apt has no source for {release()}: add one and run '
                      '"apt-get update"')


class Apt:
    """apt on 'suites' of Debian, with all of its state in 'state'.

    It needs no root and leaves the machine's lists and packages alone.  It
    checks signatures and dates, whatever the machine's apt.conf says."""

    def __init__(self, state: Path, suites: Sequence[str]) -> None:
        if not KEYRING.exists():
            raise Unavailable(f'{KEYRING} is missing: install the package '
                              'debian-archive-keyring')
        self.archives = state / 'cache/archives'
        (self.archives / 'partial').mkdir(parents=True)
        (state / 'lists/partial').mkdir(parents=True)
        (state / 'status').touch()
        address = mirror()
        (state / 'sources.list').write_text(''.join(
            f'deb [signed-by={KEYRING}] {address} {suite} main\n'
            for suite in suites))
        self.options = [f'-o{setting}' for setting in (
            f'Dir::Etc::SourceList={state}/sources.list',
            'Dir::Etc::SourceParts=-', 'Dir::Etc::PreferencesParts=-',
            f'Dir::State::Lists={state}/lists',
            f'Dir::State::Status={state}/status',
            f'Dir::State::extended_states={state}/extended_states',
            f'Dir::Cache={state}/cache', 'APT::Default-Release=',
            'Acquire::Retries=3', 'Acquire::Languages=none',
            'Acquire::Check-Valid-Until=true', 'Acquire::Check-Date=true',
            'Acquire::AllowInsecureRepositories=false',
            'APT::Get::AllowUnauthenticated=false')]
        self.get('update', '--error-on=any')

    def get(self, *words: str) -> None:
        try:
            output('apt-get', '-qq', *self.options, *words, cwd=self.archives)
        except Failure as failure:
            cause = ' '.join(str(failure).splitlines()[1:][-2:])
            raise Unavailable(f'apt-get {words[0]}: {cause or failure}; check '
                              'the network and the clock') from None

    def depends(self, package: str) -> str:
        return output('apt-cache', *self.options, 'depends', package)

    def unpack(self, root: Path) -> None:
        """Unpacks all that was downloaded into 'root'."""
        for package in sorted(self.archives.glob('*.deb')):
            output('dpkg-deb', '-x', package, root)
            package.unlink()
