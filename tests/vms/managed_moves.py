# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""virsh migrates, saves and restores a guest, with a libvirtd for each host.

Debian 12's libvirt cannot migrate a VM of the QEMU that the guests need.  So
the one from that QEMU's suite is laid over /usr, in a mount namespace.
"""
import contextlib
import uuid

import managed
import moves
from bed import need_namespaces
from machines import Failure, cache, image, output, spawn, step, wait_for
from runner import case

PACKAGES = ('qemu-system-x86', 'libvirt-daemon', 'libvirt-daemon-driver-qemu',
            'libvirt-clients')
UUID = f'<uuid>{uuid.uuid4()}</uuid>'


def fetch(target, scratch):
    with step('Fetching libvirt (once)'):
        apt = cache.Apt(scratch, image.QEMU_SUITES)
        apt.get('install', '-y', '--download-only', '--no-install-recommends',
                '-t', image.QEMU_SUITES[-1], *PACKAGES)
        apt.unpack(target)


def find_libvirt():
    """The first call needs the network, which the sandbox lacks."""
    return cache.entry('libvirt', (image.QEMU_SUITES, PACKAGES), fetch)


class Libvirt:
    def __init__(self, home):
        root = find_libvirt()
        self.prefix = [
            'unshare', '--mount', 'sh', '-c',
            'mount -t overlay -o "lowerdir=$0/usr:/usr" none /usr && '
            f'mount --bind "$0/{image.LIBRARIES}/qemu" '
            f'/{image.LIBRARIES}/qemu && exec "$@"', str(root)]
        (home / 'libvirt').mkdir(parents=True)
        (home / 'libvirt/qemu.conf').write_text(managed.QEMU_CONF
                                                + 'max_core = 0\n')
        (home / 'libvirt/libvirtd.conf').write_text(
            f'host_uuid = "{uuid.uuid4()}"\n')
        self.daemon = spawn([
            *self.prefix, *managed.UNPRIVILEGED, 'env', f'HOME={home}',
            f'XDG_CONFIG_HOME={home}', f'XDG_CACHE_HOME={home}',
            f'XDG_RUNTIME_DIR={home}/run', 'LIBVIRT_DRIVER_DIR='
            f'{root}/{image.LIBRARIES}/libvirt/connection-driver',
            '/usr/sbin/libvirtd'], home / 'log')
        path = home / 'run/libvirt/libvirt-sock'
        self.uri = f'qemu+unix:///session?socket={path}'
        wait_for(f'libvirtd, with the log {home}/log', path.exists)

    def virsh(self, *words):
        return output(*self.prefix, 'virsh', '-c', self.uri, *words,
                      timeout_s=300)

    def close(self):
        with contextlib.suppress(Failure):
            self.virsh('destroy', 'guest')
        self.daemon.terminate()
        self.daemon.wait()


def write_domain(guest):
    """The hosts share a file system, so each has its own names for sockets."""
    xml = guest.path('xml')
    xml.write_text(managed.domain(guest, '/usr/bin/qemu-system-x86_64', 'q35')
                   .replace('</name>', '</name>' + UUID))
    xml.write_text(guest.port.tool(*guest.device_command(
        '--print', 'libvirt', '--migratable', '--domain', str(xml))))
    return xml


@case('virsh', 'virsh migrate, save and restore under traffic',
      fetch=find_libvirt)
def virsh(bed):
    def migrate(here, there, twin, *options):
        here.virsh('migrate', 'guest', there.uri, '--xml', write_domain(twin),
                   '--migrateuri', f'unix://{twin.path("incoming")}', *options)

    def live(here, there, twin):
        migrate(here, there, twin, '--live')

    def suspended(here, there, twin):
        here.virsh('suspend', 'guest')
        migrate(here, there, twin)
        there.virsh('resume', 'guest')

    def by_file(here, there, twin):
        file = twin.path('saved')
        here.virsh('save', 'guest', file)
        there.virsh('restore', file, '--xml', write_domain(twin))
        file.unlink()

    need_namespaces()
    target, = bed.guests('a')
    with moves.traveller(bed) as guest, contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(contextlib.closing(
            Libvirt(bed.directory / name))) for name in ('l2', 'l1')]
        hosts[0].virsh('create', '--paused', write_domain(guest))
        guest.channel('shell')
        hosts[0].virsh('resume', 'guest')
        guest.wait_ready()
        with moves.unbroken_traffic(target, guest) as check:
            for way in live, live, by_file, suspended:
                with moves.destination(guest) as twin:
                    way(*hosts, twin)
                    guest.change_places(twin)
                hosts.reverse()
                guest.channel('shell')
                check()
