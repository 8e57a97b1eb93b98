# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What this host's apt and dpkg know of QEMU, and when a rebuild is due."""
import platform
import re
import signal
from pathlib import Path

from attach import Error, reason, run

from . import PACKAGE, STOCK, digest, read_series
from .build import Archive

OLDEST = '1:10.1~'              # The first with vfio-user-pci.
ORIGINS = ('Debian', 'Debian Backports')
CURRENT, UNKNOWN, DUE, ABSENT = 0, 1, 3, 4      # Exit statuses of main().


def ask(*command: str) -> str:
    result = run(*command)
    if result.returncode:
        raise Error(f'{command[0]}: {reason(result)}')
    return result.stdout


def installed(package: str, field: str = 'Version') -> str:
    """Returns a control field, or '' unless 'package' is installed."""
    status, _, value = run('dpkg-query', '-Wf', '${db:Status-Status} '
                           f'${{{field}}}', package).stdout.partition(' ')
    return value if status == 'installed' else ''


def candidate() -> str:
    """Returns the version of STOCK that apt would install, or ''."""
    match = re.search(r'Candidate: (\d\S*)', ask('apt-cache', 'policy', STOCK))
    return match[1] if match else ''


def why_due() -> str:
    """Returns why the installed PACKAGE needs a rebuild, or ''."""
    version, offered = installed(STOCK), candidate()
    if offered != version:
        return (f'{PACKAGE} is built for QEMU {version}, and keeps apt from '
                f'installing {offered}, which may have security updates')
    if installed(PACKAGE, 'Patches-Sha256') != digest(read_series()):
        return f'ovs-pvrdma has other patches than {PACKAGE} was built with'
    return ''


def choose_version() -> str:
    """Returns the version of STOCK to build for.  That is apt's candidate,
    since the backports keep the source of no other."""
    version = candidate()
    if run('dpkg', '--compare-versions', version, 'ge', OLDEST).returncode:
        raise Error(f'{STOCK}: apt offers {version or "no version"}, and VMs '
                    'need 10.1 or later; install that of the backports first: '
                    f'apt-get install -t trixie-backports {STOCK}')
    return version


def check_not_held(version: str) -> None:
    held = [name for name in ask('apt-mark', 'showhold').split()
            if name == PACKAGE
            or (name.startswith('qemu-') and version != installed(STOCK))]
    if held:
        raise Error(f'{", ".join(held)}: a hold keeps apt from installing the '
                    f'result; run "apt-mark unhold {" ".join(held)}"')


def resolve(address: str) -> str:
    """Debian's cloud images name a list of mirrors, which the root lacks."""
    method, _, path = address.partition(':')
    if method == 'mirror+file' and (match := re.search(
            r'(?m)^https?://\S+', Path(path).read_text(errors='replace'))):
        return match[0]
    return address


def find_archive() -> Archive:
    """Returns the part of apt's sources that is Debian's own."""
    suites = {}
    for line in ask('apt-get', 'indextargets', '--format',
                    '$(REPO_URI) $(RELEASE) $(ORIGIN)', 'Created-By: Packages',
                    'Component: main').splitlines():
        address, suite, origin = line.split(' ', 2)
        if origin in ORIGINS:
            suites[suite] = resolve(address)
    if not suites:
        raise Error('apt has no source whose origin is Debian; add one, or '
                    'follow howto/qemu of the manual for this distribution')
    return Archive(platform.freedesktop_os_release().get('VERSION_CODENAME',
                                                         'sid'),
                   suites, ask('apt-config', 'dump', 'Acquire'))


def main(timeout_s: float) -> int:
    """Prints one line about PACKAGE, for the doctor and the metrics."""
    signal.setitimer(signal.ITIMER_REAL, timeout_s)
    try:
        if not installed(PACKAGE):
            return ABSENT
        cause = why_due()
    except (Error, OSError) as error:
        print(str(error).partition('\n')[0])
        return UNKNOWN
    print(cause or f"{PACKAGE} is built for apt's latest QEMU, "
          f'{installed(STOCK)}')
    return DUE if cause else CURRENT
