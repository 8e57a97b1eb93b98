# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A guest that libvirt starts from the XML of "pvrdma-vm --print libvirt".

virsh embeds libvirt's QEMU driver, with its state in a directory of the test,
so no daemon of the machine is involved.
"""
import contextlib
import shlex
import shutil
from xml.etree import ElementTree

import programs
import storage
from bed import LONG, Skip, case, expect, need_namespaces
from cache import Failure
from guest import MEMORY, Channel
from image import KERNEL_OPTIONS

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


def domain(guest, emulator):
    """Returns pvrdma-vm's XML, with what any domain needs besides."""
    image = guest.site.image
    ElementTree.register_namespace('qemu', QEMU_NAMESPACE)
    root = ElementTree.fromstring(guest.port.tool(*guest.device_command(
        '--memory', MEMORY, '--print', 'libvirt')))
    root.set('type', 'qemu')
    root.extend(ElementTree.fromstring(f'''<rest>
      <name>guest</name>
      <os>
        <type arch='x86_64' machine='pc'>hvm</type>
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
      </devices></rest>'''))
    for argument in guest.lan_arguments():
        ElementTree.SubElement(root.find(f'{{{QEMU_NAMESPACE}}}commandline'),
                               f'{{{QEMU_NAMESPACE}}}arg', value=argument)
    return ElementTree.tostring(root)


@case('libvirt', 'a guest that libvirt manages', LONG)
def libvirt(bed):
    if not shutil.which('virsh'):
        raise Skip('no libvirt')
    need_namespaces()
    peer, = bed.guests('a')
    guest = bed.unbooted('b')
    state = bed.site.directory / 'libvirt'
    (state / 'etc').mkdir(parents=True)
    (state / 'etc/qemu.conf').write_text(QEMU_CONF)
    emulator = state / 'qemu'
    emulator.write_text(
        f'#!/bin/sh\nexec {shlex.join(bed.site.image.qemu)} "$@"\n')
    emulator.chmod(0o755)
    (state / 'guest.xml').write_bytes(domain(guest, emulator))

    def virsh(*words):
        is_cached = len(bed.site.image.qemu) > 1
        return guest.port.tool(
            *(WITHOUT_MODULES if is_cached else ()), *UNPRIVILEGED, 'env',
            f'HOME={state}', 'virsh', '-c', f'qemu:///embed?root={state}',
            *words)

    virsh('create', '--paused', str(state / 'guest.xml'))
    try:
        guest.channels['shell'] = Channel(guest.path('shell'), None)
        virsh('resume', 'guest')
        guest.wait_ready()
        programs.pingpong(peer, guest, 'rc', '-e')
        try:
            refusal = virsh('save', 'guest', str(state / 'saved'))
        except Failure as failure:
            refusal = str(failure)
        expect('Migration is disabled' in refusal, refusal)
        storage.nvme(peer, guest)
    finally:
        with contextlib.suppress(Failure):
            virsh('destroy', 'guest')
