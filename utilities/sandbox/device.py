# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""--exec: devices, of which the first looks like Soft-RoCE on this machine's
interface.

The command stays in this machine's network, and keeps its user.  Only its view
of /sys/class is its own."""
import ctypes
import fcntl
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

MAX_DEVICES = 16
HOST_DEVICES = 'PVRDMA_HOST_DEVICES'
CLASSES = Path('/sys/class')
OURS = 'infiniband', 'infiniband_verbs'
CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
MS_BIND, MS_REC, MS_SLAVE = 1 << 12, 1 << 14, 1 << 19
SIOCGIFADDR, SIOCGIFHWADDR = 0x8915, 0x8927
ARPHRD_ETHER = (1).to_bytes(2, sys.byteorder)

check: Callable[[int], None] = processes.check


def find_address() -> str:
    """Returns this machine's address on its default route, if it has one."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(('192.0.2.1', 9))     # It sends nothing.
        except OSError:
            return '127.0.0.1'
        return str(probe.getsockname()[0])


def ask_interface(name: str, request: int) -> bytes:
    """Returns the struct sockaddr that the ioctl gives, or nothing."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            return fcntl.ioctl(probe, request,
                               os.fsencode(name).ljust(40, b'\0'))[16:]
        except OSError:
            return b''


def find_mac(address: str) -> str:
    """Returns the MAC of the Ethernet interface with 'address', or ''."""
    for _, name in socket.if_nameindex():
        link = ask_interface(name, SIOCGIFHWADDR)
        if link.startswith(ARPHRD_ETHER) and any(link[2:8]) and ask_interface(
                name, SIOCGIFADDR)[4:8] == socket.inet_aton(address):
            return link[2:8].hex(':')
    return ''


def hides_host_devices() -> bool:
    return os.environ.get(HOST_DEVICES) == 'no'


def list_host_devices() -> list[str]:
    """Returns the machine's own devices that the command will see."""
    return [] if hides_host_devices() else sorted(
        path.name for path in CLASSES.glob('infiniband/*'))


def is_guid_taken(mac: str, devices: list[str]) -> bool:
    """Has one of the machine's 'devices' the GUID that follows from 'mac'?
    librdmacm tells devices apart by their GUIDs."""
    octets = bytes.fromhex(mac.replace(':', ''))
    guid = bytes([octets[0] ^ 2, *octets[1:3], 0xff, 0xfe, *octets[3:]])
    paths = (CLASSES / OURS[0] / name / 'node_guid' for name in devices)
    return any(path.exists() and path.read_text().strip() == guid.hex(':', 2)
               for path in paths)


def plan_ports(ports: list[str], env: dict[str, str]) -> dict[str, list[str]]:
    """Returns each port's settings, and puts the addresses into 'env'.  Those
    of further devices are from the range that RFC 2544 reserves for tests."""
    addresses = [find_address(),
                 *(f'198.18.{i}.1' for i in range(1, len(ports)))]
    env['PVRDMA_ADDRESS'] = addresses[0]
    env['PVRDMA_ADDRESSES'] = ' '.join(addresses)
    settings = {port: [f'options:ip={address}']
                for port, address in zip(ports, addresses)}
    if others := list_host_devices():
        print("pvrdma-sandbox: the command also sees this machine's "
              f'{", ".join(others)}; give --hide-host-devices for the same '
              'devices on every machine', file=sys.stderr)
    mac = find_mac(addresses[0])
    if mac and not is_guid_taken(mac, others):
        settings[ports[0]].append(f'options:mac="{mac}"')
    return settings


def make_shared_dir(top: Path) -> Path:
    """Makes a directory in 'top' that other users reach only by a secret name,
    which pvrdma-run puts into the command's environment.  Returns another
    name, for command lines and sockets, which all users can read.

    /proc shows a hash of the secret, of 64 bits, as the source of a mount."""
    secret = top / os.urandom(20).hex()
    secret.mkdir()
    for path in secret, top:
        path.chmod(0o711)
    (top / 'own').mkdir(mode=0o700)
    (top / 'own/run').symlink_to(secret)
    return top / 'own/run'


def run_words(ports: list[str]) -> list[str]:
    return ['pvrdma-run', '--force', *(f'--port={p}' for p in ports), '--']


def add_command(env: dict[str, str], name: str, script: str) -> None:
    path = Path(env['PATH'].partition(':')[0], name)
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


def overlay_classes(private: Path, public: Path) -> None:
    """Gives the caller a /sys/class that also has the devices of 'private',
    the library's copy of /sys.  Other users reach that copy at 'public'."""
    unshare_mounts()
    mount(str(private), public, flags=MS_BIND)
    tree = public / CLASSES.name
    hosts = Path(f'/proc/self/fd/{os.open(CLASSES, os.O_RDONLY)}')
    mount('classes', CLASSES, 'tmpfs')
    for name in {*os.listdir(hosts), *OURS}:
        (CLASSES / name).mkdir()
        (CLASSES / name).chmod(0o755)
        if name not in OURS:
            mount(str(hosts / name), CLASSES / name, flags=MS_BIND | MS_REC)
            continue
        links = {path.name: path for path in (tree / name).iterdir()}
        if not hides_host_devices():
            links |= {path.name: path.readlink()
                      for path in hosts.glob(f'{name}/*') if path.is_symlink()}
        for entry, target in links.items():
            (CLASSES / name / entry).symlink_to(target)


def prepare_sysfs(ports: list[str], env: dict[str, str],
                  public: Path) -> Callable[[], None]:
    """Returns what the command has to run before it starts.  Makes the
    directory 'public', on which the devices' files are then mounted."""
    public.mkdir()
    tree = Path(subprocess.check_output(
        [*run_words(ports), 'sh', '-c', f'cd {CLASSES / OURS[0]} && pwd -P'],
        env=env, text=True, timeout=START_TIMEOUT_S,
        umask=0o022).strip()).parents[1]
    try:
        subprocess.run(['true'], check=True,
                       preexec_fn=lambda: overlay_classes(tree, public))
    except subprocess.SubprocessError:
        print('pvrdma-sandbox: programs that read /sys by raw system calls, '
              'as in Go, will not find the device; allow user and mount '
              'namespaces for those, or give --no-namespaces', file=sys.stderr)
        return lambda: None
    if os.geteuid() and shutil.which('sudo'):
        add_command(env, 'sudo', 'echo "pvrdma-sandbox: sudo cannot work in a '
                    'user namespace; give --no-namespaces" >&2; exit 1')
    return lambda: overlay_classes(tree, public)
