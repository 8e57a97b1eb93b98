# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Machines under QEMU, and how they are talked to.

The root file system of each is this machine's own, read-only over 9p, with a
RAM disk over it.  All are on one Ethernet: the first one's QEMU has a hub that
the others connect to.  Emulation alone (TCG): virtual machines are not always
allowed, and where they are a stock kernel does not always boot.
"""
import ctypes
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
BOOT_S = 300
COMMAND_S = 60
PR_SET_PDEATHSIG = 1

# Emulation translates code anew for each address that it runs at, which with
# random addresses is for each process; and it is slow at vector instructions
# and at clearing memory.
CPU = 'qemu64'
FOR_SPEED = ('nokaslr norandmaps randomize_kstack_offset=0 init_on_alloc=0 '
             'mitigations=off')


class Failure(Exception):
    """Something was not as the test wants it."""


def clock_options():
    """Returns kernel options that replace the calibration of timers, which
    goes far wrong if QEMU loses its processor meanwhile.  The emulated TSC is
    the host's, whose BogoMIPS are twice its MHz."""
    with open('/proc/cpuinfo', encoding='ascii') as info:
        found = re.search(r'bogomips\s*: ([\d.]+)', info.read())
    return 'tsc=reliable no_timer_check nolapic_timer' + (
        ' tsc_early_khz=%d' % (float(found.group(1)) * 500) if found else '')


def die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


class Running:
    """A command that a machine runs."""

    def __init__(self, machine, command):
        self.machine = machine
        self.command = command
        self.done = threading.Event()
        self.status = None
        self.output = ''

    def wait(self, timeout):
        """Returns its output; it must have ended well."""
        deadline = time.monotonic() + timeout
        while not self.done.wait(0.2):
            self.machine.check_alive()
            if time.monotonic() > deadline:
                raise Failure('%s: no answer after %d s: %s' % (
                    self.machine.name, timeout, self.command))
        if self.status:
            raise Failure('%s: status %d: %s\n%s' % (
                self.machine.name, self.status, self.command, self.output))
        return self.output


def is_listening(path):
    """Does somebody accept connections at 'path'?"""
    with open('/proc/net/unix', encoding='utf-8') as table:
        return any(words[3] == '00010000' and words[-1] == path
                   for words in map(str.split, table))


class Machine:
    def __init__(self, image, number, directory):
        self.image = image
        self.number = number            # 1, 2, ...
        self.name = 'm%d' % number
        self.dir = directory
        self.address = '10.2.0.%d' % number
        self.qemu = None
        self.link = None
        self.running = {}
        self.last_id = os.getpid() << 24    # Unique among attached runs.
        self.lock = threading.Lock()
        self.ready = threading.Event()

    def path(self, suffix):
        return os.path.join(self.dir, self.name + suffix)

    # --- Booting ---

    def network(self, n_machines):
        """The first machine has a hub with a socket for each of the
        others."""
        def socket_of(number, server):
            return ('stream,id=s%d,server=%s,addr.type=unix,addr.path=%s'
                    % (number, server,
                       os.path.join(self.dir, 'link%d' % number)))
        if self.number > 1:
            return ['-netdev', socket_of(self.number, 'off')
                    .replace('id=s%d' % self.number, 'id=net')]
        words = ['-netdev', 'hubport,id=net,hubid=0']
        for number in range(2, n_machines + 1):
            words += ['-netdev', socket_of(number, 'on'), '-netdev',
                      'hubport,id=h%d,hubid=0,netdev=s%d' % (number, number)]
        return words

    def boot(self, qemu, n_machines, memory_mb):
        append = ('console=ttyS0 quiet panic=-1 %s %s pv.name=%s pv.inside=%s'
                  % (clock_options(), FOR_SPEED, self.name,
                     os.path.join(HERE, 'inside.py')))
        command = [
            qemu, '-name', self.name, '-machine', 'pc',
            '-accel', 'tcg,thread=multi', '-cpu', CPU, '-m', str(memory_mb),
            '-smp', '1', '-nodefaults', '-display', 'none', '-no-reboot',
            '-serial', 'file:' + self.path('.console'),
            '-kernel', self.image.kernel, '-initrd', self.image.initramfs,
            '-append', append,
            '-fsdev', 'local,id=root,path=/,security_model=none,readonly=on,'
            'multidevs=remap',
            '-device', 'virtio-9p-pci,fsdev=root,mount_tag=root',
            '-device', 'virtio-serial-pci',
            '-chardev', 'socket,id=talk,path=%s,server=on,wait=off'
            % self.path('.talk'),
            '-device', 'virtserialport,chardev=talk',
            '-qmp', 'unix:%s,server=on,wait=off' % self.path('.qmp'),
            *self.network(n_machines),
            '-device', 'virtio-net-pci,netdev=net,romfile=,'
            'mac=52:54:00:70:76:%02x' % self.number]
        with open(self.path('.qemu'), 'wb') as log:
            self.qemu = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=die_with_parent)
        self.wait_for(self.path('.talk'))
        for number in range(2, n_machines + 1):
            self.wait_for(os.path.join(self.dir, 'link%d' % number))
        self.attach()

    def attach(self):
        """Connects to the machine, which talks to one run at a time."""
        self.link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.link.connect(self.path('.talk'))
        threading.Thread(target=self.listen, daemon=True).start()

    def detach(self):
        self.link.shutdown(socket.SHUT_RDWR)

    def wait_for(self, path):
        deadline = time.monotonic() + BOOT_S
        while not is_listening(path):
            self.check_alive()
            if time.monotonic() > deadline:
                raise Failure('%s: no %s' % (self.name, path))
            time.sleep(0.02)

    def wait_ready(self):
        deadline = time.monotonic() + BOOT_S
        while not self.ready.wait(0.2):
            self.check_alive()
            if time.monotonic() > deadline:
                raise Failure('%s: not booted after %d s'
                              % (self.name, BOOT_S))

    def check_alive(self):
        if self.qemu is None:           # Another run has booted it.
            if not is_listening(self.path('.talk')):
                raise Failure('%s: its QEMU has ended' % self.name)
        elif self.qemu.poll() is not None:
            with open(self.path('.qemu'), encoding='utf-8',
                      errors='replace') as log:
                said = log.read().strip()
            raise Failure('%s: its QEMU ended with %d%s' % (
                self.name, self.qemu.returncode, said and ': ' + said))

    def kill(self):
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()

    # --- Talking ---

    def listen(self):
        pending = b''
        while True:
            try:
                data = self.link.recv(65536)
            except OSError:
                return
            if not data:
                return
            *lines, pending = (pending + data).split(b'\n')
            for line in lines:
                answer = json.loads(line)
                if 'ready' in answer:
                    self.ready.set()
                    continue
                running = self.running.pop(answer['id'], None)
                if running is None:     # An earlier run has started it.
                    continue
                running.status = answer['status']
                running.output = answer['output']
                self.log('%s -> %d\n%s' % (running.command, running.status,
                                           running.output))
                running.done.set()

    def log(self, text):
        with self.lock, open(self.path('.commands'), 'a',
                             encoding='utf-8') as log:
            log.write(text.rstrip('\n') + '\n')

    def start(self, command, timeout=COMMAND_S):
        """Has 'command' run; returns it."""
        running = Running(self, command)
        with self.lock:
            self.last_id += 1
            self.running[self.last_id] = running
            request = {'id': self.last_id, 'command': command,
                       'timeout': timeout}
            self.link.sendall(json.dumps(request).encode() + b'\n')
        return running

    def run(self, command, timeout=COMMAND_S):
        """Runs 'command' to its end; returns what it prints."""
        return self.start(command, timeout).wait(timeout + COMMAND_S)

    def until(self, command, timeout=COMMAND_S):
        """Repeats 'command' until it ends well; returns what it prints."""
        return self.run('end=$((SECONDS + %d)); until out=$({ %s; } 2>&1); do '
                        '[ $SECONDS -lt $end ] || { echo "waited in vain: '
                        '$out"; exit 1; }; sleep 0.1; done; echo "$out"'
                        % (timeout, command), timeout + COMMAND_S)

    def monitor(self, command, **arguments):
        """Gives QEMU a command of its own, such as set_link."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as qmp:
            qmp.settimeout(COMMAND_S)
            qmp.connect(self.path('.qmp'))
            lines = qmp.makefile('rw')
            lines.readline()            # Its greeting.
            for request in ({'execute': 'qmp_capabilities'},
                            {'execute': command, 'arguments': arguments}):
                lines.write(json.dumps(request) + '\n')
                lines.flush()
                answer = {}
                while 'return' not in answer:
                    answer = json.loads(lines.readline())
                    if 'error' in answer:
                        raise Failure('%s: %s: %s' % (
                            self.name, command, answer['error']['desc']))

    def set_link(self, up):
        """Plugs the machine's Ethernet cable in, or out."""
        self.monitor('set_link', name='net', up=up)
