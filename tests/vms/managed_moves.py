# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""virsh migrates, saves and restores a guest whose devices were started by
hand, with a libvirtd for each host."""
import contextlib
import uuid

import managed
import moves
import new_libvirt
import qemu_blocker
from bed import need_namespaces
from machines import Failure, output, spawn, wait_for
from runner import case, skip_for

UUID = f'<uuid>{uuid.uuid4()}</uuid>'


def make_prefix(tree=None):
    return ['unshare', '--mount', 'sh', '-ec',
            new_libvirt.mounts(tree) + 'exec "$@"', 'sh']


class Libvirt:
    def __init__(self, home, tree=None):
        self.prefix = make_prefix(tree)
        (home / 'libvirt').mkdir(parents=True)
        (home / 'libvirt/qemu.conf').write_text(managed.QEMU_CONF
                                                + 'max_core = 0\n')
        (home / 'libvirt/libvirtd.conf').write_text(
            f'host_uuid = "{uuid.uuid4()}"\n')
        self.daemon = spawn([
            *self.prefix, *managed.UNPRIVILEGED, 'env', f'HOME={home}',
            f'XDG_CONFIG_HOME={home}', f'XDG_CACHE_HOME={home}',
            f'XDG_RUNTIME_DIR={home}/run', new_libvirt.drivers(tree),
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


def migrate(here, there, twin, *options):
    here.virsh('migrate', 'guest', there.uri, '--xml', write_domain(twin),
               '--migrateuri', f'unix://{twin.path("incoming")}', *options)


def live(here, there, twin):
    migrate(here, there, twin, '--live')


def suspended(here, there, twin):
    here.virsh('suspend', 'guest')
    migrate(here, there, twin)
    there.virsh('resume', 'guest')


def by_file(here, there, twin, *options):
    file = twin.path('saved')
    here.virsh('save', 'guest', file)
    there.virsh('restore', file, '--xml', write_domain(twin), *options)
    file.unlink()


def travel(bed, guest, here, *legs):
    """Boots 'guest' under the Libvirt 'here', and moves it under traffic.
    Each of 'legs' has a way, such as live(), and the next Libvirt."""
    target, = bed.guests('a')
    here.virsh('create', '--paused', write_domain(guest))
    guest.channel('shell')
    here.virsh('resume', 'guest')
    guest.wait_ready()
    with moves.unbroken_traffic(target, guest) as check:
        for way, there in legs:
            with moves.destination(guest) as twin:
                way(here, there, twin)
                guest.change_places(twin)
            here = there
            guest.channel('shell')
            check()


@case('virsh', 'virsh migrate, save and restore under traffic',
      fetch=new_libvirt.find)
def virsh(bed):
    need_namespaces()
    skip_for(qemu_blocker.find(bed.build, [*make_prefix(), new_libvirt.QEMU]))
    with moves.traveller(bed) as guest, contextlib.ExitStack() as stack:
        l2, l1 = [stack.enter_context(contextlib.closing(
            Libvirt(bed.directory / name))) for name in ('l2', 'l1')]
        travel(bed, guest, l2, (live, l1), (live, l2), (by_file, l1),
               (suspended, l2))
