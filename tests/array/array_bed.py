# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The bed of tests/vms, with an Ethernet, roce uplinks and an array."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

import bed
from cable import Cable
from machines import (Unavailable, array, image, migration, output, switch,
                      workloads)
from machines.guest import Guest, Site
from machines.switch import Port
from runner import want

PORT = Port('h1p1', 1, 'h1')


def counters(guest):
    return guest.port.state()['roce']['counters']


def expect_roce(guest, peer):
    paths = {qp.get('path') for qp in guest.port.qps()
             if qp['state'] == 'RTS'
             and qp.get('peer_gid') == f'::ffff:{peer.port.ip}'}
    want(paths == {'roce'}, guest.port.show())


@contextlib.contextmanager
def disk(target, guest, keep_alive_s=60):
    workloads.serve_disk(target)
    workloads.connect_disk(guest, target, f'keep_alive_tmo={keep_alive_s}')
    guest.run('dmesg -c >/dev/null')
    yield
    workloads.disconnect_disk(guest)


class Bed(bed.Bed):
    def __init__(self, site):
        super().__init__(site, bed.DEFAULT)
        self.cable = Cable(site.directory / 'cable')
        self.array = array.Array(site, self.cable.backend)
        for port in bed.PROCESS_PORTS:
            array.add_uplink(port.host)
        output('pvrdma-ctl', 'native-add', 'dvs0', self.array.port.ip)
        PORT.configure()
        migration.allow(PORT, 'h2')

    def pair(self):
        """Returns the array and the VM, both running."""
        new = [] if self.array.qemu else [self.array]
        if 'vm' not in self.running:
            vm = Guest(self.site, 'vm', PORT)
            self.running['vm'] = (vm, True)
            vm.start_device(*array.DEVICE_OPTIONS)
            new.append(vm)
        for machine in new:
            machine.start_qemu(machine.device_arguments('--migratable'))
        for machine in new:
            machine.wait_ready()
        vm = self.running['vm'][0]
        array.wait_for_path(vm.port, self.array.port.ip)
        return self.array, vm

    def after_failure(self, label):
        words = super().after_failure(label)
        self.array.stop()
        return f'{words}\n{self.array.last_words()}'

    def close(self):
        self.array.stop()
        super().close()


def make_bed(options, _chosen):
    bindir = options.build / 'utilities'
    if not os.access('/dev/net/tun', os.R_OK | os.W_OK) or subprocess.call(
            ['unshare', '-Urn' if os.geteuid() else '-n', 'true']):
        raise Unavailable('no network namespaces, or no /dev/net/tun')
    what = image.for_guests([options.build / 'tests/verbs-peer'])
    if not switch.is_inside():
        switch.enter(bindir, *bed.SANDBOX, '--ethernet', '--log-dir',
                     tempfile.mkdtemp(prefix='pva', dir='/tmp'))
    return Bed(Site(what, bindir, Path(os.environ['OVS_LOGDIR'])))
