# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Guests that libvirt starts, with the devices that "pvrdma-vm --print libvirt
--domain" has added to the output of "virsh dumpxml".

virsh embeds libvirt's QEMU driver, with its state in a directory of the test,
so no daemon of the machine is involved.
"""
import contextlib
import shlex
import shutil
import socket

import programs
import storage
from bed import need_namespaces
from machines import Failure, wait_for
from machines.image import KERNEL_OPTIONS
from runner import Skip, case, want

QEMU_NAMESPACE = 'http://libvirt.org/schemas/domain/qemu/1.0'

# As user 0, libvirt wants the accounts and cgroups of a system installation.
UNPRIVILEGED = ('unshare', '--map-user=65534', '--map-group=65534')

# libvirt has QEMU load all modules.  The cache's QEMU then finds those of the
# machine's older one, and aborts.
WITHOUT_MODULES = ('unshare', '--mount', 'sh', '-c',
                   'test ! -d "$0" || mount -t tmpfs none "$0"; exec "$@"',
                   '/usr/lib/x86_64-linux-gnu/qemu')
QEMU_CONF = '''security_driver = "none"
stdio_handler = "file"
'''


def domain(guest, emulator, machine):
    """Returns a domain without the device.  Its RAM is a private NUMA cell."""
    image = guest.site.image
    arguments = ''.join(f"<qemu:arg value='{argument}'/>"
                        for argument in guest.lan_arguments())
    return f'''<domain type='qemu' xmlns:qemu='{QEMU_NAMESPACE}'>
      <name>guest</name>
      <cpu><numa>
        <cell cpus='0' memory='512' unit='MiB' memAccess='private'/>
      </numa></cpu>
      <os>
        <type arch='x86_64' machine='{machine}'>hvm</type>
        <kernel>{image.kernel}</kernel>
        <initrd>{image.initramfs}</initrd>
        <cmdline>{KERNEL_OPTIONS} {guest.kernel_options()}</cmdline>
      </os>
      <features><acpi/></features>
      <devices>
        <emulator>{emulator}</emulator>
        <serial type='file'>
          <source path='{guest.path("console")}' append='on'/>
        </serial>
        <serial type='unix'>
          <source mode='bind' path='{guest.path("shell")}'/>
        </serial>
        <controller type='usb' model='none'/>
        <memballoon model='none'/>
      </devices>
      <qemu:commandline>{arguments}</qemu:commandline>
    </domain>'''


@contextlib.contextmanager
def managed(bed, guest, machine, *commands):
    """Starts 'guest' with the device of each pvrdma-vm in 'commands'.  Yields
    a function that runs virsh."""
    state = bed.site.directory / f'libvirt-{machine}'
    (state / 'etc').mkdir(parents=True)
    (state / 'etc/qemu.conf').write_text(QEMU_CONF)
    emulator = state / 'qemu'
    emulator.write_text(
        f'#!/bin/sh\nexec {shlex.join(bed.site.image.qemu)} "$@"\n')
    emulator.chmod(0o755)
    xml = state / 'guest.xml'

    def virsh(*words):
        is_cached = len(bed.site.image.qemu) > 1
        return guest.port.tool(
            *(WITHOUT_MODULES if is_cached else ()), *UNPRIVILEGED, 'env',
            f'HOME={state}', 'virsh', '-c', f'qemu:///embed?root={state}',
            *words)

    def define(text):
        """Returns the domain as libvirt has stored it."""
        xml.write_text(text)
        virsh('define', '--validate', str(xml))
        xml.write_text(virsh('dumpxml', 'guest'))
        return xml.read_text()

    def add_device(command):
        return define(guest.port.tool(*command, '--print', 'libvirt',
                                      '--domain', str(xml)))

    define(domain(guest, emulator, machine))
    for command in commands:
        stored = add_device(command)
    want(add_device(commands[0]) == stored, 'a second run changes ' + stored)
    virsh('start', '--paused', 'guest')
    try:
        guest.channel('shell')
        virsh('resume', 'guest')
        yield virsh
    finally:
        with contextlib.suppress(Failure):
            virsh('destroy', 'guest')


def need_libvirt():
    if not shutil.which('virsh'):
        raise Skip('no libvirt')
    need_namespaces()


@case('libvirt', 'a guest that libvirt manages')
def libvirt(bed):
    need_libvirt()
    peer, = bed.guests('a')
    guest = bed.unbooted('b')
    with managed(bed, guest, 'pc', guest.device_command()) as virsh:
        guest.wait_ready()
        programs.pingpong(peer, guest, 'rc', '-e')
        try:
            refusal = virsh('save', 'guest', str(guest.path('saved')))
        except Failure as failure:
            refusal = str(failure)
        want('Migration is disabled' in refusal, refusal)
        storage.nvme(peer, guest)


@case('two', 'a guest of libvirt with two devices')
def two_devices(bed):
    """The second device is that of guest a, which is not booted."""
    need_libvirt()
    peer, = bed.guests('c')
    guest, second = bed.unbooted('b'), bed.unbooted('a')
    with managed(bed, guest, 'q35', guest.device_command(),
                 second.device_command('--slot', '0x11')):
        guest.wait_booted()
        guest.run('ip address flush dev eth0; ip address flush dev eth1')
        for nic, port in ('eth0', guest.port), ('eth1', second.port):
            gid = 'ffff:' + socket.inet_aton(port.ip).hex(':', 2)
            guest.run(f'ip address add {port.ip}/24 dev {nic}')
            wait_for(f'the GID of {nic}', lambda: guest.succeeds(
                f'grep -qs {gid} /sys/class/infiniband/*/ports/1/gids/[0-3]'))
            programs.rping(peer, guest)
            guest.run(f'ip address flush dev {nic}')
