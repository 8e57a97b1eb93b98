# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Files above the limits of ref/limits.rst, and huge values within them.

usage: sizes.py TEST...
"""
import os
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import run_tests, scaled          # noqa: E402
from ctl import libexec                         # noqa: E402

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
KEYS = '--private-key', '--certificate', '--ca-cert'
START = 'pvrdma-cluster', 'start', '127.0.0.1'


def sparse(size: int, start: bytes = b'') -> str:
    with open('large', 'wb') as file:
        file.write(start)
        file.truncate(size)
    return 'large'


def written(text: str) -> str:
    Path('given').write_text(text, encoding='utf-8')
    return 'given'


def refuses(cause: str, *command: object, stdin: str = os.devnull) -> str:
    """The command fails with a short message.  Returns that."""
    with open(stdin, 'rb') as file:
        done = subprocess.run([str(word) for word in command], stdin=file,
                              capture_output=True, encoding='utf-8',
                              timeout=scaled(60), check=False)
    said = done.stdout + done.stderr
    assert done.returncode in (1, 2) and cause in said, (command, said[:999])
    assert len(said) < 2 * KIB and 'Traceback' not in said, said[:999]
    return said


def test_cluster() -> None:
    for name in 'RUNDIR', 'DBDIR', 'LOGDIR', 'SYSCONFDIR':
        os.environ['OVS_' + name] = os.getcwd()
    refuses('larger than 64 KiB', *START, '--defaults', sparse(64 * KIB + 1))
    for word, cause in (('x' * 60000, 'is no IPv4'),
                        ('a\0b', 'not text in UTF-8'),
                        ('--timeout=' + '9' * 999, 'number of seconds')):
        refuses(cause, *START, '--defaults', written('PVRDMA_CLUSTER=' + word))
    for option in KEYS:
        others = [f'{key}={written("")}' for key in KEYS if key != option]
        refuses(f'{option}=large: it is larger than 1 MiB', *START, *others,
                option, sparse(MIB + 1))
        refuses('not a regular file', *START, *others, option, os.devnull)
    for start, size, cause in (b'{', MIB, '1 MiB'), (b'OVSDB', GIB, '1 GiB'):
        refuses('larger than ' + cause, *START, '--no-keys', '--schema',
                sparse(size + 1, start))
    os.unlink('large')
    assert not list(Path().glob('pvrdma-cluster.*'))


def test_unit() -> None:
    program = libexec('pvrdma-check-defaults')
    subprocess.run([program, written('#' * 64 * KIB)], check=True)
    refuses('larger than 64 KiB', program, written('#' * (64 * KIB + 1)))
    refuses('only once', program, written(2 * ('A' * 30000 + '=\n')))


def test_hook() -> None:
    program = Path(os.environ['PVRDMA_BINDIR'], 'pvrdma-libvirt')
    hook = (program if program.exists() else libexec(program.name), 'hook',
            'prepare', 1)
    refuses('larger than 10 MiB', *hook, stdin=sparse(10 * MIB + 1))
    for text, cause in (
            ('<a>' * 9999 + '</a>' * 9999, 'more than 256 elements deep'),
            (f'<?xml version="1.0" encoding="{"x" * MIB}"?><a/>',
             'virsh edit')):
        refuses(cause, *hook, stdin=written(text))


def test_ctl() -> None:
    for option in *KEYS, '--peer-ca-cert', '--bootstrap-ca-cert', '--schema':
        refuses('large is larger than 1 MiB', 'pvrdma-ctl', option,
                sparse(MIB + 1), 'show')
    refuses('at most 64 MiB', 'pvrdma-ctl', 'apply', sparse(64 * MIB + 1))

    # The cut falls into a character in one of the first two cases.
    for setting in ('vlan=' + '\xe9' * MIB, 'vlan=x' + '\xe9' * MIB + 'x',
                    'max-qp=' + 'x' * 30 * MIB, 'x' * MIB + '=1'):
        said = refuses('given', 'pvrdma-ctl', 'apply', written(
            f'pvrdma-definition 1\nswitch s\nport p {setting}\n'))
        assert '\\x' not in said, said
    refuses('bytes left out', 'pvrdma-ctl', 'x' * 100000)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
