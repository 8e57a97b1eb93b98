# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Played VMs of several tenants on the switch dvs0 of the hosts h1 and h2."""
import contextlib
import importlib
import os
import shutil
import sys
from pathlib import Path

from commands import ctl, on, try_ctl, vsctl, wait_for
from played_qemu import Mover
from played_vm import Vm

sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/system/vm')
state = importlib.import_module('vm-migration').state
stack = contextlib.ExitStack()
EMPTY = b'pvrdma-definition 1\nswitch dvs0\n host h1\n host h2\n'


class Tenant(Vm):
    """Runs until the end of its test.  Without a 'role' it is a bare device.
    """

    def __init__(self, port, host, address, role):
        super().__init__(shutil.which('pvrdma-vm'), port, address, role,
                         host=host)
        self.host = host
        stack.callback(self.end)

    def end(self):
        self.kill_guest()
        self.device.terminate()
        self.device.wait()

    def connects(self, address, words=''):
        return self.attempt(f'connect to={address} timeout=3 {words}')[
            'error'] == 'none'

    def write(self, address, words=''):
        wait_for(address, lambda: self.connects(address, words))
        self.run('io op=write n=4 size=131072')

    def start_io(self, address, words=''):
        wait_for(address, lambda: self.connects(address, words))
        self.run('start n=0 op=mix size=16384 depth=2')
        self.wait_for_io()

    def end_io(self):
        self.wait_for_io()
        self.run('stop')

    def reboot_without_port(self):
        """The device still answers the driver, if only to refuse it."""
        self.send('reset')
        answer = self.receive()
        assert 'version=' in answer or 'Remote I/O error' in answer, answer

    def mover(self, host='h2'):
        """Returns a QEMU that can move this VM to a new device."""
        spare = Tenant(self.port, host, self.address, None)
        qemu = Mover(self.run, self.socket, spare.socket)
        qemu.spare = spare
        return qemu

    def wait_log(self, text):
        wait_for(text, lambda: text in self.log())


def change(line, data=b''):
    return ctl('--wait=hosts ' + line, data=data)


def refuses(cause, line, data=b''):
    before, done = ctl('export'), try_ctl(line, data=data)
    assert done.returncode == 1 and cause in done.stderr, done
    assert ctl('export') == before


def define(port, host, address, role, settings=''):
    change(f'port-add dvs0 {port} host={host} ip={address} {settings}')
    return Tenant(port, host[:2], address, role)


def add_by_hand(host, port, address, bridge='dvs0'):
    vsctl('--may-exist', 'add-br', bridge, '--', 'set', 'Bridge', bridge,
          'datapath_type=dummy', '--', 'add-port', bridge, port, '--', 'set',
          'Interface', port, 'type=pvrdma', 'options:ip=' + address, host=host)
    change('sync')


def doctor(host):
    return on(host, 'pvrdma-ctl', 'doctor', check=False)


def run_each(functions, names):
    """Gives each test a new switch."""
    for name in names:
        change('--may-exist switch-add dvs0 -- --may-exist switch-add-host '
               'dvs0 h1 h2')
        with stack:
            functions['test_' + name]()
        change('--end-traffic apply -', EMPTY)
        for path in Path().glob('*-h?.log'):
            print(path.read_text())
