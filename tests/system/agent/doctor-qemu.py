#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What pvrdma-ctl doctor says of played QEMUs.  tests/vms has a real one.

usage: doctor-qemu.py TEST...
"""
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    TIMEOUT, attempt, run_tests, try_ctl, wait_for)
from far import ended  # noqa: E402

CTL = shutil.which('pvrdma-ctl')
PLAYED = Path(__file__).with_name('played-qemu.py')
QEMU = Path('bin/qemu-system-x86_64').absolute()
NAMED = f'--qemu={QEMU}'
HANGS = 'sleep 600 & echo $! >sleeper.new; mv sleeper.new sleeper; wait'


def install(script):
    QEMU.parent.mkdir(exist_ok=True)
    QEMU.write_text(f'#!/bin/sh\nPATH=/usr/bin:/bin\n{script}\n')
    QEMU.chmod(0o755)


def play(traits):
    install(f'echo a wrapper; "{sys.executable}" -S "{PLAYED}" {traits} "$@"')


def finds(arguments, *patterns, path=f'/nowhere::{QEMU.parent}',
          timeout=TIMEOUT):
    """The findings on QEMU, as "STATUS MESSAGE; REMEDY", are 'patterns'."""
    done = attempt('env', 'PATH=' + path, CTL, timeout, 'doctor',
                   '--format=json', *arguments)
    findings = json.loads(done.stdout)
    lines = [f'{x["status"]} {x["message"]}; {x.get("remedy")}'
             for x in findings if x['check'] == 'qemu']
    assert len(lines) == len(patterns), lines
    assert all(map(re.match, patterns, lines)), lines
    assert not done.stderr, done
    assert done.returncode == any(x['status'] == 'fail' for x in findings)


def test_abilities():
    play('all')
    finds([], rf'ok {re.escape(str(QEMU))} \(11\.2\.1\) can run, migrate')
    assert not Path(Path('socket-path').read_text()).parent.exists()
    finds(['p1', '--qemu', QEMU.name], 'ok qemu-system-x86_64 ')
    if not os.path.exists('/usr/libexec/qemu-kvm'):
        finds([], 'skip no QEMU .*--qemu', path='bin')

    play('blocker')
    finds([NAMED], 'warn .* blocks migration .*vfio-user .* cannot.* can '
          'neither move off it nor be saved; .* on that host')
    text = try_ctl('doctor', NAMED).stdout
    assert 'blocks migration' in text and '\x1b' not in text, text

    play('no-vfio-user-pci,no-vmxnet3')
    for arguments, status in ([], 'warn'), ([NAMED], 'fail'):
        finds(arguments, status + ' .*lacks vfio-user-pci.*10.1',
              status + ' .*lacks vmxnet3')
    play('no-vhost-user-fs-pci,no-qtest,no-ivshmem-plain')
    finds([NAMED], 'warn .*lacks vhost-user-fs-pci.*migrate',
          'warn .*lacks qtest.*migrate', 'warn .*lacks ivshmem-plain')
    play('no-board')
    finds([NAMED], r'warn .*unknown.*status 1 \(qemu: could not load PC BIOS')


def test_check():
    for traits, status, words in (
            ('all', 0, 'has no blocker'), ('patched', 0, 'has no blocker'),
            ('blocker,patched', 3, 'lifts'), ('blocker', 4, 'blocks'),
            ('no-vfio-user-pci', 5, 'lacks'), ('no-board', 1, 'PC BIOS')):
        play(traits)
        done = attempt('env', f'PATH={QEMU.parent}', CTL, 'qemu-check')
        assert done.returncode == status, done
        assert words in (done.stderr if status == 1 else done.stdout), done
    play('blocker,patched')
    finds([NAMED], 'ok .* can run, migrate')
    for arguments, words in ('a b', 'usage'), ('/nowhere', 'No such file'):
        done = try_ctl('qemu-check ' + arguments)
        assert done.returncode == 1 and words in done.stderr, done


def sleeper_ends():
    pid = int(Path('sleeper').read_text())
    wait_for("the end of QEMU's child", lambda: ended(pid))
    Path('sleeper').unlink()


def test_bad_programs():
    for words in '--qemu', '--qemu=', '--qemu --format=json', \
            '--qemu=a --qemu=b':
        done = try_ctl('doctor ' + words)
        assert done.returncode == 1 and 'doctor: --qemu' in done.stderr, done
    finds(['--qemu=/nowhere'], 'fail /nowhere cannot be asked: No such file')
    for script, cause in (
            ('exit 3', 'status 3'), ('kill -9 $$', 'signal 9'),
            ('exec cat /dev/zero', 'prints much'),
            ('echo \'{"error": {"desc": "Never"}}\'', 'refused.*Never')):
        install(script)
        finds([], 'warn .* cannot be asked: .*' + cause)

    install(HANGS)
    with subprocess.Popen([CTL, TIMEOUT, 'doctor', NAMED]) as doctor:
        wait_for('QEMU', Path('sleeper').exists)
        doctor.terminate()
        assert doctor.wait() == -signal.SIGTERM
    sleeper_ends()
    finds([NAMED], 'fail .*not answered in time.*--timeout',
          timeout='--timeout=2')
    if Path('sleeper').exists():        # A busy machine may not get that far.
        sleeper_ends()


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
