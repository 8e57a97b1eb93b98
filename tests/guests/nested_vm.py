# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A virtual machine inside a booted machine, with the guest of tests/vms.

Two levels of emulation are slow, so the guest boots on this machine, without
the RDMA device, loads its modules and is saved.  The QEMU inside resumes it
with the device plugged in, which the guest finds by a rescan of its PCI bus.
Its clock counts instructions, so its timers do not expire while it computes.
"""
import shlex

from cases import on_host, want, want_in
from machines import wait_for
from machines.shell import Shell

MEMORY = '256M'
STEP_S = 1800                   # For anything that the guest does.
DIR = '/run/nested'             # Inside the booted machine.

# What a saved guest and its resumed copy must have in common.
MACHINE = ['-icount', 'shift=1', '-m', MEMORY]


def save_guest(image, command, path):
    """Boots the guest, runs 'command', and saves it as 'path'."""
    guest = Shell(path.stem, path.parent)
    guest.boot(image.command('rdma_ip=none lan_ip=none') + MACHINE + [
        '-machine', 'memory-backend=pvrdma-ram', '-object',
        'memory-backend-memfd,id=pvrdma-ram,share=on,size=' + MEMORY])
    try:
        guest.wait_booted()
        guest.run(command)
        answer = guest.qmp('migrate', uri='file:%s' % path)
        want('return' in answer, 'the guest is not saved: %s' % answer)
        wait_for('the guest to be saved', lambda: guest.qmp(
            'query-migrate')['return']['status'] == 'completed')
    finally:
        guest.kill_qemu()


class NestedVm:
    """The guest saved as 'path', on 'port' of the booted machine 'host'."""

    def __init__(self, host, port, image, path):
        self.host = host
        self.port = port
        self.image = image
        self.path = path

    def start(self, environment='', options='', incoming=None):
        """'options' are those of "pvrdma-vm --print"."""
        host = self.host
        device = 'pvrdma-vm --port %s --socket %s/vfio' % (self.port, DIR)
        host.run('mkdir %s && cd $_ && mkfifo {shell,monitor}.{in,out}' % DIR)
        self.spawn('device', 'env %s %s' % (environment, device))
        host.until('grep "ready at" %s/device' % DIR, STEP_S)

        arguments = host.run(on_host(
            '%s --memory %s --print qemu %s' % (device, MEMORY, options)))
        self.spawn('qemu', shlex.join(
            self.image.command() + MACHINE
            + ['-serial', 'file:%s/console' % DIR,
               '-serial', 'pipe:%s/shell' % DIR,
               '-monitor', 'pipe:%s/monitor' % DIR,
               '-incoming', incoming or 'file:%s' % self.path])
            + ' ' + arguments.strip())

    def reload(self):
        self.host.run('kill -USR2 $(cat %s/device.pid)' % DIR)
        self.host.until('grep ": reloaded" %s/device' % DIR, STEP_S)

    def move_to(self, twin):
        """Migrates the guest to 'twin', a NestedVm that is not started."""
        uri = 'tcp:%s:4444' % twin.host.address
        twin.start(options='--migratable', incoming=uri)
        twin.host.until('ss -Hltn "sport = :4444" | grep .', STEP_S)
        self.host.run(
            'printf "%%s\\n" "migrate_set_parameter downtime-limit 3000" '
            '"migrate %s" >%s/monitor.in' % (uri, DIR))
        # That command may return while QEMU still sends the devices' state.
        want_in('completed', self.host.until(
            f'echo info migrate >{DIR}/monitor.in; '
            f'grep -aim1 status: {DIR}/monitor.out | '
            'grep -aE "completed|failed|cancelled"', STEP_S))

    def spawn(self, name, command):
        self.host.run(on_host('{{ {0} >{1}/{2} 2>&1 & echo $! >{1}/{2}.pid; }}'
                              .format(command, DIR, name)))

    def end(self, name):
        self.host.run('pid=$(cat {0}/{1}.pid) || exit 0; kill $pid; '
                      'tail --pid=$pid -f /dev/null'.format(DIR, name), STEP_S)

    def stop(self):
        self.end('qemu')
        self.end('device')
        self.host.run('rm -rf ' + DIR)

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
