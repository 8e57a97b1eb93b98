# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Machines that are hosts, and how they are talked to.

The root file system of each is this machine's own, read-only over 9p, with a
RAM disk over it.  All are on one Ethernet: the first one's QEMU has a hub that
the others connect to.  They are emulated.  The methods of Machine and Running
scale the time limits that they are given.
"""
import contextlib
import json
import os
import re
import threading
import time

from commands import FACTOR, scaled
from machines import Failure, qemu

HERE = os.path.dirname(os.path.abspath(__file__))
BOOT_S = 300
COMMAND_S = 60

# What Open vSwitch's utilities print when the machine is slow.
SLOW = re.compile(r'^\S+Z\|\d+\|timeval\|WARN\|.*\n', re.M)


def clock_options(fine_timers):
    """Returns kernel options that replace the calibration of timers, which
    goes far wrong if QEMU loses its processor meanwhile.  The emulated TSC is
    the host's, whose BogoMIPS are twice its MHz.  The APIC's timer cannot do
    without calibration, so only 'fine_timers' turns it on."""
    with open('/proc/cpuinfo', encoding='ascii') as info:
        found = re.search(r'bogomips\s*: ([\d.]+)', info.read())
    return ('' if fine_timers else 'nolapic_timer') + (
        ' tsc_early_khz=%d' % (float(found.group(1)) * 500) if found else '')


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
        deadline = time.monotonic() + scaled(timeout)
        while not self.done.wait(0.2):
            self.machine.check_alive()
            if time.monotonic() > deadline:
                raise Failure('%s: no answer after %d s: %s' % (
                    self.machine.name, scaled(timeout), self.command))
        if self.status:
            raise Failure('%s: status %d: %s\n%s' % (
                self.machine.name, self.status, self.command, self.output))
        return self.output


class Machine(qemu.Machine):
    def __init__(self, number, directory):
        super().__init__('m%d' % number, directory)
        self.number = number            # 1, 2, ...
        self.address = '10.2.0.%d' % number
        self.listener = None
        self.running = {}
        self.last_id = os.getpid() << 24    # Unique among attached runs.
        self.lock = threading.Lock()

    def network(self, n_machines):
        """The first machine has a hub with a socket for each of the
        others."""
        def stream(number, options):
            return ['-netdev', 'stream,%s,addr.type=unix,addr.path=%s/link%d'
                    % (options, self.directory, number)]
        if self.number > 1:
            return stream(self.number, 'id=net,server=off,reconnect-ms=100')
        words = ['-netdev', 'hubport,id=net,hubid=0']
        for n in range(2, n_machines + 1):
            words += stream(n, 'id=s%d,server=on' % n)
            words += ['-netdev', 'hubport,id=h%d,hubid=0,netdev=s%d' % (n, n)]
        return words

    def boot(self, image, n_machines, memory_mb, fine_timers=False):
        self.launch(image.command(
            'panic=-1 randomize_kstack_offset=0 %s pv.name=%s '
            'pv.inside=%s/inside.py PVRDMA_TIME_FACTOR=%s'
            % (clock_options(fine_timers), self.name, HERE, FACTOR)) + [
            '-m', str(memory_mb), '-no-reboot', '-virtfs',
            'local,path=/,mount_tag=root,security_model=none,readonly=on,'
            'multidevs=remap', '-device', 'virtio-serial-pci',
            '-chardev', 'socket,id=talk,path=%s,server=on,wait=off'
            % self.path('talk'), '-device', 'virtserialport,chardev=talk',
            *self.network(n_machines),
            '-device', 'virtio-net-pci,netdev=net,romfile=,'
            'mac=52:54:00:70:76:%02x' % self.number])
        self.channel('talk')

    def attach(self):
        """Connects to the machine, which talks to one run at a time.  One
        that this run has booted says first that it is ready."""
        talk = self.channel('talk')
        if self.qemu:
            try:
                talk.read(time.monotonic() + scaled(BOOT_S))
            except Failure as failure:
                raise Failure('%s\n%s' % (failure, self.last_words()))
        talk.socket.settimeout(None)
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()

    def check_alive(self):
        if not self.listener.is_alive():
            raise Failure('%s has ended\n%s' % (self.name, self.last_words()))

    def listen(self):
        with contextlib.suppress(OSError):
            for line in self.channel('talk').socket.makefile('rb'):
                answer = json.loads(line)
                running = self.running.pop(answer['id'], None)
                if running is None:     # An earlier run has started it.
                    continue
                running.status = answer['status']
                running.output = SLOW.sub('', answer['output'])
                with open(self.path('commands'), 'a', encoding='utf-8') as log:
                    print('%s -> %d\n%s' % (running.command, running.status,
                                            running.output.rstrip()), file=log)
                running.done.set()

    def start(self, command, timeout=COMMAND_S):
        """Has 'command' run; returns it."""
        running = Running(self, command)
        with self.lock:
            self.last_id += 1
            self.running[self.last_id] = running
            request = {'id': self.last_id, 'command': command,
                       'timeout': scaled(timeout)}
            self.channel('talk').write(json.dumps(request))
        return running

    def run(self, command, timeout=COMMAND_S):
        """Runs 'command' to its end; returns what it prints."""
        return self.start(command, timeout).wait(timeout + COMMAND_S)

    def until(self, command, timeout=COMMAND_S):
        """Repeats 'command' until it ends well; returns what it prints."""
        return self.run('end=$((SECONDS + %d)); until out=$({ %s; } 2>&1); do '
                        '[ $SECONDS -lt $end ] || { echo "waited in vain: '
                        '$out"; exit 1; }; sleep 0.1; done; echo "$out"'
                        % (scaled(timeout), command), timeout + COMMAND_S)

    def set_link(self, up):
        """Plugs the machine's Ethernet cable in, or out."""
        answer = self.qmp('set_link', name='net', up=up)
        if 'error' in answer:
            raise Failure('%s: set_link: %s' % (self.name, answer))
