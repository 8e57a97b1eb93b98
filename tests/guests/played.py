# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A played VM on a booted machine: a pvrdma-vm, and tests/vm-nvme as its QEMU
and its guest."""
import itertools
import re

from cases import on_host, wait_none_held, want
from commands import scaled
from runner import Failure
from vm_nvme import ANSWER_S, Driver, fields

DISK_SIZE = 512 << 10           # What the initiator uses.
NUMBERS = itertools.count(1)


class Played(Driver):
    """A context manager.  It adds a port with 'address' and removes it again.
    With 'native', the address is also on the machine's Ethernet device."""

    Failure = Failure

    def __init__(self, bed, machine, role, address, native=False,
                 windows=True, flags=''):
        self.bed = bed
        self.machine = machine
        self.role = role
        self.address = address
        self.native = native
        self.windows = windows
        self.flags = flags              # Of pvrdma-vm.
        self.port = '%sv%s' % (machine.name, address.split('.')[-1])
        self.path = '/run/played-%d-%d' % (machine.last_id, next(NUMBERS))

    def __enter__(self):
        if self.native:
            self.machine.run('ip addr replace %s/24 dev eth0' % self.address)
        self.machine.run(on_host(
            'mkfifo {0}.in {0}.out && ovs-vsctl --may-exist '
            'add-port dvs0 {1} -- set Interface {1} type=pvrdma '
            'options:ip={2} options:ids={3} -- set '
            'Open_vSwitch . external_ids:pvrdma-vm-user=root'.format(
                self.path, self.port, self.address,
                'native' if self.native else 'auto')))
        self.start('device', 'pvrdma-vm --port {1} --socket {0}.sock {2} '
                   '2>{0}.log'.format(self.path, self.port, self.flags))
        self.machine.until('grep ": ready at" %s.log' % self.path)
        return self

    def __exit__(self, *exception):
        self.machine.run(on_host(
            'kill -9 $(cat {0}.guest); kill $(cat {0}.device); cat {0}.log; '
            'ovs-appctl pvrdma/show {1}; ovs-vsctl del-port {1} -- remove '
            'Open_vSwitch . external_ids pvrdma-vm-user'.format(
                self.path, self.port)))
        if self.native:
            self.machine.run('ip addr del %s/24 dev eth0' % self.address)

    def start(self, name, command):
        """Starts a process whose ID is then in the file PATH.'name'."""
        self.machine.start(on_host(
            'ulimit -l unlimited && echo $$ >%s.%s && PVRDMA_RXE_WINDOWS=%s '
            'exec %s' % (self.path, name, 'yes' if self.windows else '',
                         command)), 3600)

    def boot(self):
        self.start('guest', '{1}/tests/vm-nvme {2} {0}.sock {3} <>{0}.in '
                   '1<>{0}.out'.format(self.path, self.bed.build, self.role,
                                       self.address))
        self.any_answer()

    def kill(self):
        """Kills the guest, as if it were QEMU.  The device lives on, and must
        hold nothing of the HCA."""
        self.machine.run('kill -9 $(cat %s.guest) && rm %s.guest'
                         % (self.path, self.path))
        self.machine.until('grep "VmPin:[[:space:]]*0 kB" '
                           '/proc/%s/status' % self.worker())
        wait_none_held(self.machine)
        self.machine.run('! grep -E "the device (exited|died of signal [^9])" '
                         '%s.log' % self.path)

    def worker(self):
        """Returns the ID of the process that runs the device."""
        return self.machine.run('pgrep -n -P $(cat %s.device)'
                                % self.path).strip()

    def reload(self, outcome):
        self.machine.run('kill -USR2 $(cat %s.device)' % self.path)
        self.machine.until('grep reloaded %s.log' % self.path)
        want(outcome in self.machine.run('cat %s.log' % self.path),
             '%s: no "%s" in its log' % (self.port, outcome))

    def send(self, line):
        self.machine.run('echo "%s" >%s.in' % (line, self.path))

    def receive(self):
        return self.machine.run('read -t %d line <>%s.out && echo "$line"'
                                % (scaled(ANSWER_S), self.path), ANSWER_S + 10)

    def context(self):
        return 'on port ' + self.port

    def __call__(self, line, **wanted):
        """Returns the fields of run()."""
        return fields(self.run(line, **wanted))

    def disk_hash(self):
        """Returns the hash of the target's disk, or of what the initiator has
        written."""
        self('dump path=/run/disk')
        return self.machine.run('head -c %d /run/disk | md5sum' % DISK_SIZE)

    def agent_calls(self):
        """Returns how many messages the agent has served for the port."""
        text = self.machine.run(on_host('ovs-appctl pvrdma/show ' + self.port))
        return int(re.search(r'calls (\d+) served', text).group(1))

    def log(self):
        return self.machine.run('cat %s.log' % self.path)
