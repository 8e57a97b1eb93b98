# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The hook, with QEMUs that start paused and have no guest."""
import concurrent.futures
import contextlib
import re
import shutil
import sys
import time

from commands import scaled
from definitions import ATTACH, DETACH, want_same
from machines import TIMEOUT_S, wait_for
from runner import case, skip_for, want


def restore_in_outage(host):
    """Without its wait the hook would go on, and start the device."""
    def ask():
        return host.sh('ovs-appctl -t ovs-pvrdmad pvrdma/health')

    host.sh('pvrdma-cluster stop')
    wait_for('the outage', lambda: '"database_away":true' in ask())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restore = pool.submit(host.sh, 'virsh start vm')
        time.sleep(3)
        has_waited = not host.has_device('vm')
        host.sh('pvrdma-cluster start 10.1.0.1')
        restore.result()
    want(has_waited, 'the restore has not waited for the database')


def save_and_restore(host):
    host.save('vm')
    want(not host.has_device('vm'), 'the device of a saved VM runs')
    want('saved VM needs it' in host.sh(DETACH + 'vm --dry-run'), 'no word')
    restore_in_outage(host)
    want(host.has_device('vm'), 'the restored VM has no device')


@case('hook', 'libvirt - the device runs while its VM does', after='join')
def hook(bed):
    h1 = bed.h1
    with h1.domain('vm') as before:
        # A domain without the mark does not even reach the program.
        h1.set_in_hook('program', '/bin/false')
        h1.sh('virsh start --paused vm')
        h1.set_in_hook('program', bed.bindir / 'pvrdma-libvirt')
        want('Restart the domain' in h1.sh(ATTACH + 'vm'), 'no word of it')
        h1.sh('virsh destroy vm; virsh start --paused vm')
        want(h1.has_device('vm'), 'the device does not run')
        blocker = h1.find_blocker()
        if not blocker:
            save_and_restore(h1)

        # A clone neither shares the device, nor stops it, nor takes the port.
        h1.define(re.sub('<uuid>.*|<mac .*', '', h1.xml('vm'))
                  .replace('<name>vm', '<name>copy'))
        h1.refuses('virsh start copy', 'is a copy', 'vm-attach dvs0 copy')
        h1.refuses(ATTACH + 'copy --port vm', 'belongs to the domain')
        h1.sh(f'{ATTACH} copy; virsh start --paused copy; virsh destroy copy; '
              f'{DETACH} copy')
        want('pvrdma' not in h1.xml('copy'), 'the clone keeps a device')
        h1.sh('virsh undefine copy')

        want('it is in use' in h1.sh(DETACH + 'vm'), 'no warning')
        want(h1.has_device('vm'), 'the VM has lost its port')
        want_same(h1.xml('vm'), before)
        h1.sh('virsh destroy vm')
        want(not h1.has_device('vm'), 'the device runs on')
        want(blocker or 'was saved on it' in h1.sh(DETACH + 'vm'), 'no word')
        want('Deleted port vm' in h1.sh(DETACH + 'vm --end-traffic'),
             'the port stays')
    skip_for(blocker)


@contextlib.contextmanager
def hook_with(bed, timeout_s, delay_s=0):
    """Gives the hook of h1 that limit, and a pvrdma-vm that starts late.  The
    hook's program takes pvrdma-vm from its own directory in a build tree."""
    tree = bed.h1.home / 'slow'
    bindir = tree / 'utilities'
    bindir.mkdir(parents=True, exist_ok=True)
    (tree / 'config.status').touch()
    (bindir / 'pvrdma-vm').write_text(
        f'#!{sys.executable}\nimport os, sys, time\ntime.sleep({delay_s})\n'
        f'os.execv("{bed.bindir}/pvrdma-vm", sys.argv)\n')
    (bindir / 'pvrdma-vm').chmod(0o755)
    bed.h1.set_in_hook('program',
                       shutil.copy(bed.bindir / 'pvrdma-libvirt', bindir))
    bed.h1.set_in_hook('timeout', timeout_s)
    try:
        yield
    finally:
        bed.h1.set_in_hook('program', bed.bindir / 'pvrdma-libvirt')
        bed.h1.set_in_hook('timeout', TIMEOUT_S)


@case('failure', "libvirt - a device's failure is that of its VM",
      after='join')
def failure(bed):
    h1 = bed.h1
    obstacle = h1.run_dir / 'pvrdma-vm/vm.sock.net'
    with h1.domain('vm'):
        h1.sh(ATTACH + 'vm')
        obstacle.parent.mkdir(exist_ok=True)
        obstacle.touch()
        h1.refuses('virsh start vm', 'does not start', 'is not a socket')
        obstacle.unlink()

        # A slow device gets four times the limit, and no more.
        with hook_with(bed, scaled(2), delay_s=scaled(2) + 0.5):
            h1.sh('virsh start --paused vm; virsh destroy vm')
        with hook_with(bed, 0.25, delay_s=600):
            h1.refuses('virsh start vm', 'is not ready after 1 s',
                       'logged nothing')

        h1.sh('pvrdma-ctl --end-traffic --wait port-del dvs0 vm')
        with hook_with(bed, scaled(2)):
            status, text = h1.attempt('virsh start vm')
        waited = re.search(r'is not ready after (\d+) s', text)
        want(status and waited and int(waited[1]) < 4 * scaled(2)
             and 'waiting for port vm' in text and 'vm-attach' in text, text)
        h1.sh(f'pvrdma-ctl --wait port-add dvs0 vm host=h1; {DETACH} vm')
        want(not h1.has_device('vm'), 'the device waits on')
        h1.sh('pvrdma-ctl --end-traffic port-del dvs0 vm')
