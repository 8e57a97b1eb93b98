# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the doctor, the demos and the agents make of the real QEMU's blockers.
"""
import contextlib
import re
import signal

import moves
import qemu_blocker
from bed import end_daemon
from machines import Blocked, image, migration, output, spawn, wait_for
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


def ask(port, command):
    """Returns all that pvrdma-ctl prints on the host of 'port'."""
    return port.tool('sh', '-c', f'pvrdma-ctl -t 240 {command} 2>&1 || :')


@contextlib.contextmanager
def installed(bed, port, program):
    """During the block, the agent of 'port' takes 'program' for its QEMU."""
    def restart(value):
        script = end_daemon(port, 'ovs-pvrdmad', signal.SIGKILL)
        with open(script.with_name('env'), 'a', encoding='utf-8') as env:
            print(f'export PVRDMA_QEMU={value}', file=env)
        spawn([str(script)], bed.site.directory / 'restarted-agent.err')

    restart(program)
    try:
        yield
    finally:
        restart('')
        wait_for('the agent', lambda: 'has a QEMU' not in ask(port, 'status'))


@case('stuck', 'a guest moves to a QEMU that blocks only by permission')
def stuck(bed):
    def install(more):
        qemu_blocker.install(program.with_suffix('.new'), qemu_blocker.wrap(
            bed.site.image.qemu, more)).replace(program)

    def wait_for_host(blocks):
        wait_for("the host's verdict",
                 lambda: ('h1 has a QEMU' in ask(port, 'status')) == blocks)

    def is_named():
        line = f'{port.name} on h1: the VM can neither migrate'
        return line in ask(port, 'status')

    program = bed.site.directory / 'installed-qemu'
    install(qemu_blocker.DEVICE)
    with moves.traveller(bed) as guest:
        target = moves.boot(bed, guest)
        guest.check_migratable()
        port = guest.port
        with installed(bed, target.port, program), \
                moves.unbroken_traffic(target, guest) as check:
            wait_for_host(True)
            with moves.destination(guest) as twin:
                twin.arguments += qemu_blocker.DEVICE
                migration.begin(guest, migration.receive(twin))
                wait_for('the refusal', lambda: guest.ask('query-migrate')[
                    'status'] == 'failed')
            want('allow-stuck' in guest.last_words(), guest.last_words())
            want(guest.ask('query-status')['running'], 'the VM has stopped')
            check()
            want(not is_named(), 'a VM that can leave is named')

            port.tool('pvrdma-ctl', 'allow-stuck', port.name)
            with moves.destination(guest) as twin:
                twin.arguments += qemu_blocker.DEVICE
                migration.begin(guest, migration.receive(twin))
                migration.finish(guest)
                migration.take_over(guest, twin)
            check()
            want('blocked-reasons' in guest.ask('query-migrate'), 'no blocker')
            wait_for('its line', is_named)

            install([])
            wait_for_host(False)
            want(is_named(), 'the VM is forgotten')
            text = ask(port, 'host-ok-to-stop h1')
            want('can neither migrate' in text, text)


@case('modules', "the fetched QEMU looks for none of this machine's modules",
      fetch=image.fetched_qemu)
def modules(bed):
    trace = bed.directory / 'modules.trace'
    output('strace', '-fo', trace, '--trace=%file', *image.fetched_qemu(),
           '-device', 'help')
    tried = re.findall(r'"(.*/qemu/.*\.so)"', trace.read_text())
    want(tried and not any(path.startswith('/usr/') for path in tried), tried)
