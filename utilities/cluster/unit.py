# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Hands this machine's server to the unit pvrdma-cluster."""
import contextlib
import os
import re
import shlex
import time
from pathlib import Path

from . import Error, output, replace_file

NAME = 'pvrdma-cluster.service'
DEFAULTS = Path('/etc/default/pvrdma-cluster')
EARLIER = DEFAULTS.with_suffix('.old')
DIRECTORIES = 'OVS_RUNDIR', 'OVS_DBDIR', 'OVS_LOGDIR'


def get(name: str) -> str:
    return output('systemctl', 'show', '--value', '--property', name,
                  NAME).strip()


def find_obstacle() -> str:
    """Returns why the unit cannot run this command's server, or ''."""
    for variable in DIRECTORIES:
        if os.environ.get(variable):
            return f'the unit would not follow {variable}'
    if not Path('/run/systemd/system').exists():
        return 'systemd does not run'
    if get('LoadState') != 'loaded':
        return f'{NAME} is masked or not installed'
    return ''


def is_active() -> bool:
    return get('ActiveState') == 'active'


def format_defaults(words: list[str]) -> bytes:
    for word in words:
        if re.match(r'[^=]*=/(tmp|var/tmp|run|dev)/', word):
            raise Error(f'{word}: the unit would not find that file after a '
                        'reboot; move it to /etc/pvrdma')
    value = re.sub(r'["\\]', r'\\\g<0>', shlex.join(words))
    return os.fsencode(f'PVRDMA_CLUSTER="{value}"\n')


def start() -> None:
    since = f'--since=@{time.time():.6f}'
    try:
        output('systemctl', 'start', NAME)
    except Error as error:
        output('systemctl', 'stop', NAME)
        log = ''
        with contextlib.suppress(Error):
            output('journalctl', '--sync')
            log = output('journalctl', '--quiet', '--output=cat', '--lines=1',
                         since, '--identifier=pvrdma-cluster').strip()
        raise Error(f'{NAME} does not start: {log or error}') from None


def enable(defaults: bytes) -> None:
    """If the unit does not start, its file is as it was."""
    before = DEFAULTS.read_bytes() if DEFAULTS.exists() else None
    replace_file(DEFAULTS, defaults)
    try:
        start()
    except BaseException:
        if before is None:
            DEFAULTS.unlink()
        else:
            replace_file(DEFAULTS, before)
        raise
    if before and before != defaults:
        replace_file(EARLIER, before)
        print(f'The earlier {DEFAULTS} is now {EARLIER}.')
    output('systemctl', 'enable', NAME)
    print(f'{get("StatusText") or "This server is in the cluster"}.  '
          f'{NAME} starts it at each boot.')
