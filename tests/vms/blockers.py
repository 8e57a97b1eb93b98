# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the doctor and the demos say of the real QEMU.  Nothing is booted."""
import re

import qemu_blocker
from machines import Blocked, image, migration, output
from machines.qemu import Machine
from runner import case, want

REASON = 'Migration is disabled'


def ask_demo(bed, qemu):
    machine = Machine('blocked', bed.site.directory)
    machine.launch([*qemu, '-S', '-nodefaults', '-display', 'none'])
    try:
        migration.move(machine, 'h2')
    except Blocked as refusal:
        return str(refusal)
    finally:
        machine.kill_qemu()
    return 'it has moved'


@case('blockers', "the doctor and the demos name QEMU's blockers")
def blockers(bed):
    qemu, build = bed.site.image.qemu, bed.build
    guest = bed.unbooted('c')
    guest.start_qemu(['-S', *guest.device_arguments('--migratable')])
    is_blocked = 'blocked-reasons' in guest.ask('query-migrate')
    report = qemu_blocker.ask_doctor(build, qemu)
    want(qemu_blocker.reason_in(report) if is_blocked
         else 'can run, migrate' in report, report)
    if not is_blocked:
        text = qemu_blocker.find(build,
                                 [str(qemu_blocker.make_stand_in(qemu))])
        want(REASON in text, text)
    text = ask_demo(bed, qemu + qemu_blocker.DEVICE)
    want('because QEMU' in text and REASON in text, text)


@case('modules', "the fetched QEMU looks for none of this machine's modules",
      fetch=image.fetched_qemu)
def modules(bed):
    trace = bed.directory / 'modules.trace'
    output('strace', '-fo', trace, '--trace=%file', *image.fetched_qemu(),
           '-device', 'help')
    tried = re.findall(r'"(.*/qemu/.*\.so)"', trace.read_text())
    want(tried and not any(path.startswith('/usr/') for path in tried), tried)
