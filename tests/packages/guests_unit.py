# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The booted host's pve-guests.service: runs one simulated VM, saves that VM
at a shutdown, and restores it at the next boot."""
import pickle
import signal
import subprocess
import time
from pathlib import Path

from sample_guest import Guest
from sample_qemu import Qemu

SAVED = Path('/var/lib/saved-vm')
SOCKET = '/run/pvrdma-vm/vm8.sock'


def hook(action):
    subprocess.run(['/usr/libexec/ovs-pvrdma/pvrdma-vm-unit', '--vm=100',
                    '--timeout=600', '--database-timeout=1200', action, 'vm8'],
                   check=True)


def run_and_save():
    with Qemu(SOCKET) as qemu:
        guest = Guest(qemu)
        qemu.plug()
        qemu.start()
        guest.boot()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        print('running')
        signal.sigwait([signal.SIGTERM])

        # Units without an order stop during the time that a real save takes.
        time.sleep(5)
        guest.begin_requests()
        assert qemu.begin_log()
        qemu.stop()
        image = qemu.save()
        assert image
        SAVED.write_bytes(pickle.dumps((image, qemu.ram[:], guest.known)))
    hook('stop')
    print('saved')


def restore():
    """The guest connects again, and reads a region from before the boot."""
    image, ram, known = pickle.loads(SAVED.read_bytes())
    with Qemu(SOCKET, ram) as qemu:
        qemu.plug()
        assert qemu.load(image)
        qemu.start()
        Guest(qemu, known).check_failed()
    print('restored')


hook('start')
(restore if SAVED.exists() else run_and_save)()
