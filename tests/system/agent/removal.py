# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The check by which the packages refuse their removal.

Runs in a sandbox with the hosts h1 and h2.  Other tests' VMs may run beside
it, so each step looks only for its own names.  tests/packages runs the check
under dpkg and apt.
"""
import os
import shutil
import signal
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import attempt, ctl, wait_for     # noqa: E402
from far import ended, stop                     # noqa: E402
from played_vm import Vm                        # noqa: E402

BINDIR = Path(os.environ['PVRDMA_BINDIR'])
TESTS = Path(os.environ['PVRDMA_TESTDIR'])
CHECK = next(path for path in (
    BINDIR / 'pvrdma-libvirt', BINDIR / '../libexec/ovs-pvrdma/pvrdma-libvirt')
    if path.exists())
PORT = f'gone{os.getpid()}'
DOMAINS = Path('domains')


def refusal():
    done = attempt(CHECK, 'check-removal', DOMAINS, 'no-such-folder')
    assert done.returncode == bool(done.stderr), done
    assert 'Traceback' not in done.stderr, done
    return done.stderr


def is_named():
    return f'the VM on port {PORT} would lose its device' in refusal()


def check_domains():
    """The port has a VM."""
    xml = (TESTS / 'attach/domain-0.6.0.xml').read_text()
    DOMAINS.mkdir()
    for name, text in {
            'plain.xml': "<domain type='kvm'>\n</domain>\n",
            'off.xml': '<!-- A header of libvirt. -->\n' + xml,
            'on.xml': xml.replace('port="vm"', f'port="{PORT}"'),
            'later.xml': xml.replace('version="2"', 'version="99"'),
            'asleep.save': 'LibvirtQemudSave\0\0' + xml + '\0QEVM'}.items():
        (DOMAINS / name).write_text(text)
    said = refusal()
    for words in ('domain off could not start', 'vm-detach dvs0 off',
                  f'domain on runs on port {PORT}', 'later.xml may have',
                  'domain asleep was saved'):
        assert words in said, said
    assert 'plain' not in said and not is_named(), said
    shutil.rmtree(DOMAINS)


def main():
    ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 -- '
        f'port-add dvs0 {PORT} host=h1 ip=10.8.0.1')
    with Vm(BINDIR / 'pvrdma-vm', PORT, '10.8.0.1', None, host='h1') as vm:
        assert not is_named()
        vm.boot('target')
        assert is_named()
        check_domains()
        vm.reload()
        assert is_named()
        vm.kill_guest()
        wait_for('an idle device', lambda: not is_named())

        # Neither the agent nor the device's main process is needed.
        vm.boot('target')
        worker = wait_for('the worker', vm.worker)
        stop('h1', 'ovs-pvrdmad')
        assert is_named()
        vm.device.send_signal(signal.SIGTERM)
        vm.device.wait()
        assert is_named()
        vm.kill_guest()
        wait_for("the worker's end", lambda: ended(worker))
        assert not is_named()


main()
