# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The test bed: a sandbox with two hosts, and guests that tests share.

    h1: guests a and b, and the process port h1p3
    h2: guest c, and the process port h2p3

A test asks for the guests that it needs.  A guest that runs with the requested
settings is reused, so tests leave a guest as they found it, or stop it.
"""
import contextlib
import os
import re
import select
import signal
import subprocess
import tempfile
from pathlib import Path

import runner
from machines import TIMEOUT_S, Failure, image, spawn, switch
from machines.guest import Guest, Site
from machines.switch import Port
from runner import LONG, Skip, want

SANDBOX = ('--hosts', '2', '--ports', 'p1,p2,p3', '--trust', 'vm-user')
GUEST_PORTS = {'a': Port('h1p1', 1, 'h1'), 'b': Port('h1p2', 2, 'h1'),
               'c': Port('h2p1', 3, 'h2')}
PROCESS_PORTS = (Port('h1p3', 11, 'h1'), Port('h2p3', 12, 'h2'))
DEFAULT = 'default'                     # Doorbells: pvrdma-vm gets no flag.
MAY_MOUNT = 'PVRDMA_VMS_FUSE'           # Found out before the sandbox starts.
CRASH = re.compile(r'the device (exited|died of signal (?!9 ))')
KERNEL_TROUBLE = re.compile(r'.*(?:BUG:|WARNING:|Oops|Kernel panic).*')


def sandbox():
    return Path(os.environ['PVRDMA_SANDBOX'])


def need_namespaces():
    if not (sandbox() / 'fabric').read_text():
        raise Skip('no network namespaces')


def may_mount_fuse():
    """Whether this process is the machine's root, with /dev/fuse."""
    return (not os.geteuid() and os.access('/dev/fuse', os.W_OK)
            and '4294967295' in Path('/proc/self/uid_map').read_text()
            and not subprocess.call(['unshare', '--mount', 'true']))


def end_daemon(port, name, signal_number):
    """Ends a daemon of the port's host.  Returns its start script."""
    host = sandbox() / port.host
    pidfd = os.pidfd_open(int((host / f'{name}.pid').read_text()))
    try:
        signal.pidfd_send_signal(pidfd, signal_number)
        want(select.select([pidfd], [], [], TIMEOUT_S)[0],
             f'{name} does not end')
    finally:
        os.close(pidfd)
    return host / f'{name}.start'


def path_between(one, other):
    return 'memcpy' if one.host == other.host else 'tcp'


def expect_path(port, peer, suffix=''):
    """Checks that pvrdma/show has RC QPs of 'port' to 'peer', all of them on
    the path that their hosts call for."""
    paths = {qp.get('path') for qp in port.qps()
             if qp['type'] == 'RC' and qp['state'] == 'RTS'
             and qp.get('peer_gid') == f'::ffff:{peer.ip}'}
    want(paths == {path_between(port, peer) + suffix},
         f'{port.name} reaches {peer.name} by {paths}:\n{port.show()}')


class Bed(runner.Bed):
    def __init__(self, site, doorbells, max_pause=None):
        self.site = site
        self.build = Path(site.pvrdma_vm).parents[1]
        self.doorbells = doorbells      # For the tests that name no mode.
        self.device_options = [f'--max-pause={max_pause}'] if max_pause else []
        self.directory = site.directory
        self.running = {}               # Name -> (Guest, its settings).
        self.n_processes = 0

        # The processes have the devices' user here.  On a real host they have
        # another, and so reach a VM by the relay.
        for port in PROCESS_PORTS:
            port.configure('trust=none')

    def guests(self, names, doorbells=None, hw_version=18):
        """Returns the running guests with the one-letter 'names'."""
        settings = (doorbells or self.doorbells, hw_version)
        new = [self.unbooted(name, *settings, shared=True) for name in names
               if self.running.get(name, (None, None))[1] != settings]
        for guest in new:
            guest.start_qemu()
        for guest in new:
            guest.wait_ready()
        return [self.running[name][0] for name in names]

    def unbooted(self, name, doorbells=None, hw_version=18, shared=False):
        """Returns a guest with a device and without a QEMU.  Unless it is
        'shared', it is stopped after the test."""
        self.stop(name)
        doorbells = doorbells or self.doorbells
        guest = Guest(self.site, name, GUEST_PORTS[name])
        self.running[name] = (guest, shared and (doorbells, hw_version))
        guest.port.configure(
            f'hw-version={hw_version}',
            'protocol=' + ('rocev1' if hw_version == 13 else 'rocev2'))
        guest.start_device(*self.device_options,
                           *([] if doorbells == DEFAULT
                             else [f'--doorbells={doorbells}']))
        return guest

    def pairs(self, **settings):
        """Returns a pair of guests on one host, and one across hosts."""
        a, b, c = self.guests('abc', **settings)
        return (a, b), (a, c)

    def stop(self, name):
        if name in self.running:
            self.running.pop(name)[0].stop()

    @contextlib.contextmanager
    def process(self, port, *command):
        """Runs 'command' on a process port.  Yields the process, with its
        output's file in 'log'."""
        self.n_processes += 1
        log = self.site.directory / f'process{self.n_processes}.log'
        process = spawn(port.on_host('pvrdma-run', '--port', port.name, '--',
                                     *command), log)
        process.log = log
        try:
            yield process
        finally:
            process.kill()
            process.wait()

    def after_test(self):
        """Checks that no kernel has complained and no device has died."""
        for name, (guest, settings) in list(self.running.items()):
            trouble = KERNEL_TROUBLE.search(guest.log('console'))
            want(not trouble, f'kernel of {name}: {trouble and trouble[0]}')
            want(guest.device.poll() is None
                 and not CRASH.search(guest.log('device')),
                 f'the device of {name} died')
            if not settings:
                self.stop(name)

    def after_failure(self, label):
        """Stops all guests, and moves their files to the directory 'label'.
        Returns their last words."""
        kept = self.site.directory / label
        kept.mkdir()
        words = []
        for name, (guest, _) in list(self.running.items()):
            with contextlib.suppress(Failure):
                guest.path('show').write_text(guest.port.show())
                if guest.channels:
                    guest.attempt('dmesg | tail -n 40', timeout_s=10)
            words.append(guest.last_words())
            with contextlib.suppress(Failure):
                self.stop(name)
            for file in self.site.directory.glob(f'{name}.*'):
                file.rename(kept / file.name)
        return '\n'.join(filter(None, words))

    def close(self):
        for name in list(self.running):
            self.stop(name)


def make_image(options):
    what = image.for_guests([options.build / 'tests/verbs-peer',
                             options.build / 'tests/paced-disk'], options.kvm)
    what.arguments = ['-smp', str(options.vcpus)]
    if options.dirty_ring:
        want(what.kvm, '--dirty-ring: the guests do not run under KVM; '
             'tests/kvm/run has a host with KVM')
        what.kvm_options = ',dirty-ring-size=4096'
    if options.uefi:
        what.use_uefi()
    return what


def make_bed(options, chosen):
    bindir = options.build / 'utilities'
    what = make_image(options)
    if not what.kvm and not options.cases:      # tests/kvm/run has those.
        chosen[:] = [case for case in chosen if 'kvm' not in case.needs]
    if not switch.is_inside():
        os.environ[MAY_MOUNT] = 'yes' * may_mount_fuse()
        for case in chosen:
            if 'fetch' in case.needs:
                case.needs['fetch']()
        switch.enter(bindir, *SANDBOX, '--log-dir',
                     tempfile.mkdtemp(prefix='pvv', dir='/tmp'))
    print(f'Guests run Linux {what.version}, '
          + ('under KVM.' if what.kvm else 'emulated.'), flush=True)
    chosen.sort(key=lambda case: case.when == LONG)     # For fewer boots.
    site = Site(what, bindir, Path(os.environ['OVS_LOGDIR']))
    site.memory = options.memory
    site.ram_options = ',hugetlb=on' * options.huge_pages
    return Bed(site, options.doorbells, options.max_pause)
