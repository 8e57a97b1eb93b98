# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A virtual machine inside a booted machine, with the guest of tests/vms.

Two levels of emulation are slow, so the guest boots on this machine, without
the RDMA device, loads its modules and is saved.  The QEMU inside resumes it
with the device plugged in, which the guest finds by a rescan of its PCI bus.
Its clock counts instructions, so its timers do not expire while it computes.
"""
import importlib.util
import json
import os
import shlex
import socket
import subprocess
import sys

from cases import on_host, want
from machine import Failure, die_with_parent

MEMORY = '192M'
STEP_S = 1800                   # For anything that the guest does.
DIR = '/run/nested'             # Inside the booted machine.

# What a saved guest and its resumed copy must have in common.
MACHINE = ['-icount', 'shift=1', '-m', MEMORY]


def find_image(bed):
    """Returns the image of utilities/demo, whose module has the same name as
    that of the booted machines."""
    demo = os.path.join(bed.source, 'utilities/demo')
    sys.path.append(demo)
    spec = importlib.util.spec_from_file_location('guest_image',
                                                  demo + '/image.py')
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    try:
        image = module.find()
    except (module.Unavailable, module.Failure) as reason:
        raise Failure('no guest: %s' % reason) from None
    image.kvm = False
    return image


def read_until(lines, is_last):
    """Returns the first of 'lines' for which 'is_last' holds."""
    try:
        return next(filter(is_last, lines))
    except (OSError, StopIteration):
        raise Failure('the guest did not boot') from None


def save_guest(image, modules, path):
    """Boots the guest, loads 'modules', and saves it as 'path'."""
    pairs = [socket.socketpair() for _ in range(2)]
    fds = [theirs.fileno() for _, theirs in pairs]
    command = image.command('rdma_ip=none lan_ip=none') + MACHINE + [
        '-machine', 'memory-backend=pvrdma-ram', '-object',
        'memory-backend-memfd,id=pvrdma-ram,share=on,size=' + MEMORY,
        '-chardev', 'socket,id=shell,fd=%d' % fds[0],
        '-chardev', 'socket,id=qmp,fd=%d' % fds[1], '-qmp', 'chardev:qmp',
        '-serial', 'file:%s.console' % path, '-serial', 'chardev:shell']
    qemu = subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=fds,
                            preexec_fn=die_with_parent)
    try:
        for ours, theirs in pairs:
            ours.settimeout(STEP_S)
            theirs.close()
        shell, qmp = (ours.makefile('rw', errors='replace')
                      for ours, _ in pairs)
        read_until(shell, lambda line: '@@ booted' in line)
        print('modprobe -a', *modules, file=shell, flush=True)
        status = read_until(shell, lambda line: line.startswith('@@ '))
        want(status == '@@ 0\n', 'the guest lacks one of %s' % (modules,))
        events = [{'capability': 'events', 'state': True}]
        for name, arguments in (
                ('qmp_capabilities', {}),
                ('migrate-set-capabilities', {'capabilities': events}),
                ('migrate', {'uri': 'file:' + path})):
            print(json.dumps({'execute': name, 'arguments': arguments}),
                  file=qmp, flush=True)
        end = read_until(qmp, lambda line: any(
            word in line for word in ('"completed"', '"failed"', '"error"')))
        want('"completed"' in end, 'the guest was not saved: ' + end)
    finally:
        qemu.kill()
        qemu.wait()
        for ours, _ in pairs:
            ours.close()


class NestedVm:
    """The guest saved as 'path', on 'port' of the booted machine 'host'."""

    def __init__(self, host, port, image, path):
        self.host = host
        self.port = port
        self.image = image
        self.path = path

    def start(self):
        host = self.host
        device = 'pvrdma-vm --port %s --socket %s/vfio' % (self.port, DIR)
        host.run('mkdir {0} && mkfifo {0}/shell.in {0}/shell.out'.format(DIR))
        self.spawn('device', 'env PVRDMA_RXE_WINDOWS=yes ' + device)
        host.until('grep "ready at" %s/device' % DIR, STEP_S)

        arguments = host.run(on_host(
            '%s --memory %s --print qemu' % (device, MEMORY))).strip()
        self.spawn('qemu', shlex.join(
            self.image.command() + MACHINE
            + ['-serial', 'file:%s/console' % DIR,
               '-serial', 'pipe:%s/shell' % DIR,
               '-incoming', 'file:' + self.path]) + ' ' + arguments)

    def spawn(self, name, command):
        self.host.run(on_host('{{ {0} >{1}/{2} 2>&1 & echo $! >{1}/{2}.pid; }}'
                              .format(command, DIR, name)))

    def end(self, name):
        self.host.run('pid=$(cat {0}/{1}.pid) && kill $pid 2>/dev/null; '
                      'tail --pid=$pid -f /dev/null'.format(DIR, name), STEP_S)

    def stop(self):
        self.end('qemu')
        self.end('device')
        self.host.run('rm -r ' + DIR)

    def run(self, command):
        """Returns what a line of shell prints in the guest; it must end
        well.  The serial port may drop the first byte while it is resumed."""
        return self.host.run(
            'exec 3<>{0}/shell.in 4<>{0}/shell.out; echo {1} >&3; '
            'while kill -0 $(cat {0}/qemu.pid); do '
            'while IFS= read -r -t 30 -u 4 line; do case $line in '
            '"@@ "*) exit ${{line#@@ }};; *) echo "$line";; esac; done; done; '
            'exit 1'.format(DIR, shlex.quote(' set -e; ' + command)),
            STEP_S).strip()

    def last_words(self):
        return self.host.run('cd %s && tail -n 20 device qemu console || true'
                             % DIR)
