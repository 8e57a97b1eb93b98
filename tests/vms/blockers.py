# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the doctor and the demos say of the real QEMU.  Nothing is booted."""
import json
import shlex

from machines import Failure, migration, output
from machines.qemu import Machine
from runner import case, want

# No released QEMU blocks the migration of vfio-user, so this device does.
BLOCKER = ['-object', 'memory-backend-memfd,id=blocker,size=4096,share=on',
           '-device', 'ivshmem-plain,memdev=blocker,master=off']
REASON = 'Migration is disabled'


def ask_doctor(bed, qemu, blocker=()):
    """A machine with a vfio-user device gets 'blocker' too."""
    wrapper = bed.site.directory / 'qemu'
    wrapper.write_text('#!/bin/sh\ncase $* in *vfio-user-pci*) '
                       f'set -- "$@" {shlex.join(blocker)}; esac\n'
                       f'exec {shlex.join(qemu)} "$@"\n')
    wrapper.chmod(0o755)
    text = output(
        'on', 'h1', 'sh', '-c', 'pvrdma-ctl -t 240 doctor --format=json '
        f'--qemu={shlex.quote(str(wrapper))}; true')
    return '\n'.join(f'{finding["status"]} {finding["message"]}'
                     for finding in json.loads(text)
                     if finding['check'] == 'qemu')


def ask_demo(bed, qemu):
    machine = Machine('blocked', bed.site.directory)
    machine.launch([*qemu, '-S', '-nodefaults', '-display', 'none'])
    try:
        migration.move(machine, 'h2')
    except Failure as failure:
        return str(failure)
    finally:
        machine.kill_qemu()
    return 'it has moved'


@case('blockers', "the doctor and the demos name QEMU's blockers")
def blockers(bed):
    qemu = bed.site.image.qemu
    text = ask_doctor(bed, qemu)
    want(text.startswith('ok ') and 'can run, migrate' in text, text)
    text = ask_doctor(bed, qemu, BLOCKER)
    want(text.startswith('warn ') and 'blocks migration' in text
         and REASON in text, text)
    text = ask_demo(bed, qemu + BLOCKER)
    want('because QEMU' in text and REASON in text, text)
