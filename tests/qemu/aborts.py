# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Three events abort Debian's QEMU, and the patched one survives them."""
import contextlib
import os
import re
import signal
import subprocess
import time
from pathlib import Path

import built_qemu
from machines import TIMEOUT_S, Failure, image, wait_for
from runner import case, want

FUNCTION = '$(realpath /sys/class/infiniband/*/device)'


def family(pid):
    """Returns 'pid' and its descendants."""
    children = [int(child) for file in Path(f'/proc/{pid}/task').glob(
        '*/children') for child in file.read_text().split()]
    return [pid] + [one for child in children for one in family(child)]


def signal_device(guest, *numbers):
    pids = family(guest.device.pid)
    for number in numbers:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


def kill_device(guest):
    signal_device(guest, signal.SIGSTOP, signal.SIGKILL)
    guest.device.wait()
    guest.device = None


def eject(guest):
    guest.run(f'f={FUNCTION}; f=${{f##*/}}; s=$(grep -l ${{f%.*}} '
              '/sys/bus/pci/slots/*/address); echo 0 >${s%/*}/power')
    wait_for('the end of the connection',
             lambda: guest.log('device').endswith('the client is gone\n'))
    guest.run('test ! -e /sys/class/infiniband/*')


def close_over_message(guest):
    """The device dies while the guest's read of a register waits for it."""
    def has_unread_message():
        return re.search(rf'ESTAB +[1-9]\d* +\d+ +{guest.path("vfio")}~? ',
                         guest.port.tool('ss', '-xH'))

    signal_device(guest, signal.SIGSTOP)
    guest.channel('shell').write(f'od -N8 {FUNCTION}/config')
    try:
        wait_for('an unread message', has_unread_message)
    finally:
        kill_device(guest)
    deadline = time.monotonic() + TIMEOUT_S     # Far below x-msg-timeout.
    while not guest.channel('shell').read(deadline).startswith('@@ '):
        pass


def reboot_after_close(guest):
    guest.ask('stop')       # No message is under way.
    kill_device(guest)
    wait_for('the notice of QEMU', lambda: 'EOF' in guest.log('qemu'))
    guest.ask('system_reset')
    guest.ask('cont')
    guest.wait_booted()


def provoke(bed, qemu, event):
    """Returns QEMU's last words if it aborts, or '' if the guest runs on."""
    usual, bed.site.image.qemu = bed.site.image.qemu, qemu
    guest = bed.unbooted('a')
    try:
        guest.path('qemu').unlink(missing_ok=True)
        guest.start_qemu()
        guest.wait_ready()
        event(guest)
        want(guest.ask('query-status')['running'], 'the guest stands')
        guest.run('true')
        return ''
    except Failure:
        with contextlib.suppress(subprocess.TimeoutExpired):
            if guest.qemu.wait(5) == -signal.SIGABRT:
                return guest.log('qemu')
        raise
    finally:
        bed.site.image.qemu = usual
        bed.stop('a')


def compare(bed, event, cause):
    words = provoke(bed, image.fetched_qemu(), event)
    want(cause in words, f'the stock QEMU has not aborted for that: {words}')
    bed.notes += ['Stock: ' + line for line in words.splitlines()
                  if cause in line]
    words = provoke(bed, image.run_in(bed.tree, bed.tree / built_qemu.PROGRAM),
                    event)
    want(not words, f'the patched QEMU has aborted: {words}')
    bed.notes.append('Patched: 0 aborts.')


@case('eject', 'patched QEMU - the guest ejects the slot')
def test_eject(bed):
    compare(bed, eject, 'memory_region_del_subregion')


@case('close', 'patched QEMU - the socket closes over a message')
def test_close(bed):
    compare(bed, close_over_message, 'error_setv')


@case('reboot', 'patched QEMU - the guest reboots after a close')
def test_reboot(bed):
    compare(bed, reboot_after_close, 'DMA mapping failed')
