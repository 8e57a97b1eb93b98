# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--exec: one device that looks like Soft-RoCE on this machine's interface.

The command stays in this machine's network, and keeps its user.  Only its view
of /sys/class is its own."""
import ctypes
import os
import shlex
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from typing import Callable

import processes
from processes import LIBC, START_TIMEOUT_S

PORT = 'rdma0'
CLASSES = Path('/sys/class')
OURS = 'infiniband', 'infiniband_verbs'
CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
MS_BIND, MS_REC, MS_SLAVE = 1 << 12, 1 << 14, 1 << 19

check: Callable[[int], None] = processes.check


def find_address() -> str:
    """Returns this machine's address on its default route, if it has one."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(('192.0.2.1', 9))     # It sends nothing.
        except OSError:
            return '127.0.0.1'
        return str(probe.getsockname()[0])


def add_command(env: dict[str, str], name: str, script: str) -> None:
    path = Path(env['PVRDMA_SANDBOX'], 'bin', name)
    path.write_text(f'#!/bin/sh\n{script}\n')
    path.chmod(0o755)


def add_rdma_command(env: dict[str, str]) -> None:
    words = [sys.executable, '-IS',
             str(Path(__file__).with_name('rdma_tool.py')),
             env['PATH'].partition(':')[2]]
    add_command(env, 'rdma', f'exec {shlex.join(words)} "$@"')


def mount(source: str, target: Path, kind: str = '', flags: int = 0) -> None:
    check(LIBC.mount(os.fsencode(source), bytes(target), kind.encode(),
                     ctypes.c_ulong(flags), None))


def unshare_mounts() -> None:
    if not os.geteuid():    # In a user namespace root would lose its rights.
        check(LIBC.unshare(CLONE_NEWNS))
    elif LIBC.unshare(CLONE_NEWNS):
        uid, gid = os.geteuid(), os.getegid()
        check(LIBC.unshare(CLONE_NEWUSER | CLONE_NEWNS))
        for name, text in (('setgroups', 'deny'),
                           ('uid_map', f'{uid} {uid} 1'),
                           ('gid_map', f'{gid} {gid} 1')):
            Path('/proc/self', name).write_text(text)
    mount('none', Path('/'), flags=MS_REC | MS_SLAVE)


def overlay_classes(tree: Path) -> None:
    """Gives the caller a /sys/class that also has the devices of 'tree', the
    library's copy of that directory."""
    unshare_mounts()
    hosts = Path(f'/proc/self/fd/{os.open(CLASSES, os.O_RDONLY)}')
    mount('classes', CLASSES, 'tmpfs')
    for name in {*os.listdir(hosts), *OURS}:
        (CLASSES / name).mkdir()
        if name not in OURS:
            mount(str(hosts / name), CLASSES / name, flags=MS_BIND | MS_REC)
            continue
        links = {path.name: path for path in (tree / name).iterdir()}
        links |= {path.name: path.readlink()
                  for path in hosts.glob(f'{name}/*') if path.is_symlink()}
        for entry, target in links.items():
            (CLASSES / name / entry).symlink_to(target)


def prepare_sysfs(env: dict[str, str]) -> Callable[[], None]:
    """Returns what the command has to run before it starts."""
    tree = Path(subprocess.check_output(
        ['pvrdma-run', 'sh', '-c', f'cd {CLASSES / OURS[0]} && pwd -P'],
        env=env, text=True, timeout=START_TIMEOUT_S).strip()).parent
    try:
        subprocess.run(['true'], check=True,
                       preexec_fn=lambda: overlay_classes(tree))
    except subprocess.SubprocessError:
        print('pvrdma-sandbox: programs that read /sys by raw system calls, '
              'as in Go, will not find the device; allow user and mount '
              'namespaces for those, or give --no-namespaces', file=sys.stderr)
        return lambda: None
    if os.geteuid() and shutil.which('sudo'):
        add_command(env, 'sudo', 'echo "pvrdma-sandbox: sudo cannot work in a '
                    'user namespace; give --no-namespaces" >&2; exit 1')
    return lambda: overlay_classes(tree)
