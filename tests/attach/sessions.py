# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The test bed: two hosts of a sandbox that are in no cluster yet.

Each has a mount namespace with its own /run and with the hook in /etc, and in
it a libvirtd of an ordinary user.  Commands run as that user.
"""
import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

import libvirt_lab
import new_libvirt
import runner
from commands import scaled
from machines import TIMEOUT_S, Failure, Unavailable, output, spawn, switch
from machines import wait_for
from machines.shell import Shell
from runner import want

HOOK = 'etc/libvirt/hooks/qemu.d/ovs-pvrdma'
DEAD_S = scaled(4)              # A silent host's time, for the product's 30 s.

# Gives a shell's line the other host's directories, and its libvirt.  Only
# root can enter that host's network too.  The login has a greeting.
SSH = """#!/bin/sh
while [ "$1" != -- ]; do shift; done
echo Welcome; echo 'Authorized use only' >&2
test -e "$PVRDMA_SANDBOX/$2/env" || exit 255
. "$PVRDMA_SANDBOX/$2/env"
export LIBVIRT_DEFAULT_URI="qemu+unix:///session?socket=${HOME%/*}/$2-home/\\
run/libvirt/libvirt-sock"
export SSH_CONNECTION="10.1.0.1 1 10.1.0.${2#h} 22"
unset PVRDMA_DB
host=$2
shift 2
[ "$(id -u)" != 0 ] || exec on "$host" env -u PVRDMA_DB sh -c "$*"
exec sh -c "$*"
"""


class Host(libvirt_lab.Host):
    def __init__(self, number, directory, bindir, guests):
        self.guests = guests            # Their image.
        self.name = f'h{number}'
        self.home = home = directory / f'{self.name}-home'
        self.run_dir = home / 'run'
        self.socket = home / 'run/libvirt/libvirt-sock'
        self.uri = f'qemu+unix:///session?socket={self.socket}'
        for folder in 'path', 'libvirt', 'run', Path(HOOK).parent:
            (home / folder).mkdir(parents=True)
        (home / 'path/ssh').write_text(SSH)
        (home / 'path/ssh').chmod(0o755)
        (home / 'libvirt/qemu.conf').write_text(
            'security_driver = "none"\nstdio_handler = "file"\nmax_core = 0\n'
            f'migration_host = "10.1.0.{number}"\n')
        (home / 'libvirt/libvirtd.conf').write_text(
            f'host_uuid = "{number:08}-1111-4111-8111-111111111111"\n')

        # libvirt resolves the host's name, also while a moving VM is paused.
        (home / 'etc/nsswitch.conf').write_text('hosts: files\n')
        (home / 'etc/hosts').write_text('10.1.0.1 h1\n10.1.0.2 h2\n')
        (home / HOOK).write_text((bindir / 'qemu-hook').read_text())
        (home / HOOK).chmod(0o755)
        self.set_in_hook('program', bindir / 'pvrdma-libvirt')
        self.set_in_hook('timeout', TIMEOUT_S)

        # libvirt gives its hooks no OVS_RUNDIR.
        (home / 'run/openvswitch').symlink_to(
            Path(os.environ['PVRDMA_SANDBOX']) / self.name)
        output('on', self.name, 'ovs-vsctl', '--no-wait', 'remove',
               'Open_vSwitch', '.', 'external_ids', 'pvrdma-remote',
               'pvrdma-encap-ip')
        self.env = ['env', '-u', 'PVRDMA_DB', '-u', 'LIBVIRT_DEFAULT_URI',
                    f'HOME={home}', f'XDG_CONFIG_HOME={home}',
                    f'XDG_CACHE_HOME={home}', 'XDG_RUNTIME_DIR=/run',
                    'LIBVIRT_AUTOSTART=0',
                    f'PVRDMA_SYSFS={home}',     # No adapter becomes an uplink.
                    f'PATH={home}/path:{os.environ["PATH"]}']

        # As user 0, libvirt wants the accounts of a system installation.
        self.daemon = spawn([
            'on', self.name, 'unshare', '--mount', 'sh', '-ec',
            f'{new_libvirt.mounts()} mount --bind {home}/run /run\n'
            f'mount -t overlay -o lowerdir={home}/etc:/etc none /etc\n'
            'exec "$@"', 'sh', 'unshare', '--map-user=65534',
            '--map-group=65534', *self.env, new_libvirt.drivers(),
            '/usr/sbin/libvirtd'], home / 'log')

    def set_in_hook(self, variable, value):
        hook = self.home / HOOK
        text, n = re.subn(rf'(?m)^{variable}=.*', f'{variable}={value}',
                          hook.read_text())
        want(n == 1, f'the hook does not set {variable}')
        hook.write_text(text)

    def attempt(self, line, text_in='', as_user=True):
        """Returns the status of a line of shell, and all that it prints."""
        user = ['--user', '--preserve-credentials'] * as_user
        done = subprocess.run(
            ['on', self.name, 'nsenter', f'--target={self.daemon.pid}',
             '--mount', *user, *self.env, 'sh', '-ec', line], input=text_in,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=3 * TIMEOUT_S, check=False)
        with open(self.home / 'commands', 'a', encoding='utf-8') as log:
            print(f'$ {line}\n{done.stdout}', file=log)
        return done.returncode, done.stdout

    def guest_parts(self, name):
        return dict(
            boot=libvirt_lab.boot(self.guests.kernel, self.guests.initramfs),
            devices=f'''<serial type='file'>
                <source path='/run/{name}.console'/></serial>
                <serial type='unix'>
                <source mode='bind' path='/run/{name}.shell'/></serial>''')

    def log_in(self, name):
        guest = Shell(name, self.run_dir)
        guest.channel('shell')
        return guest


class Bed(runner.Bed):
    def __init__(self, bindir, guests):
        self.bindir = bindir
        self.directory = Path(os.environ['OVS_LOGDIR'])
        self.hosts = {
            f'h{number}': Host(number, self.directory, bindir, guests)
            for number in (1, 2)}
        self.h1, self.h2 = self.hosts.values()
        for host in self.hosts.values():
            wait_for(f'libvirtd, with the log {host.home}/log',
                     host.socket.exists)

    def after_failure(self, label):
        return '\n'.join(
            f'{log.relative_to(self.directory)}: {line}'
            for log in sorted(self.directory.glob('*-home/run/*/*.log'))
            for line in log.read_text(errors='replace').splitlines()[-4:])

    def close(self):
        for host in self.hosts.values():
            with contextlib.suppress(Failure):
                host.sh('virsh -q list --uuid | xargs -rn1 virsh destroy')
            host.daemon.terminate()
            host.daemon.wait()


def make_bed(options, _chosen):
    bindir = options.build / 'utilities'
    guests = libvirt_lab.guests_image()
    new_libvirt.find()
    if not switch.is_inside():
        os.environ['PVRDMA_DEAD_MS'] = str(1000 * DEAD_S)
        switch.enter(bindir, '--hosts', '2', '--bare', '--as-packaged',
                     '--trust', 'vm-user', '--log-dir',
                     tempfile.mkdtemp(prefix='pvt', dir='/tmp'))
    if not (Path(os.environ['PVRDMA_SANDBOX']) / 'fabric').read_text():
        raise Unavailable('no network namespaces')
    return Bed(bindir, guests)
