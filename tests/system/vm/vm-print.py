# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-vm --print gives valid output for every name, or refuses it.

Needs a sandbox with the port p1.
"""
import json
import os
import shlex
import subprocess
import sys
from xml.etree import ElementTree

sys.dont_write_bytecode = True
from commands import scaled, vsctl, wait_for    # noqa: E402

TAKEN = 'a"b\\', "a'<&>]]>", 'a,b,', '$(x) `y` *', '%s\x7f', 'ü名\U0001f600\x85'
REFUSED = 'a\tb', 'a\nb', 'a\rb', 'a\x01', 'a\uffff', 'a\ufdd0', 'a\U0001fffe'
NOT_UTF8 = (b'\xff', b'\x80', b'\xc3', b'\xc0\xaf', b'\xed\xa0\x80',
            b'\xf4\x90\x80\x80')
FORMS = (['qemu'], ['qemu', '--migratable'], ['libvirt'],
         ['libvirt', '--migratable', '--domain=-'])


def run(form, *words, cwd=None):
    return subprocess.run(['pvrdma-vm', '--print', *form, *words], cwd=cwd,
                          input=b'<domain/>', capture_output=True, check=False,
                          timeout=scaled(60))


def check_taken(path, *words):
    for form in FORMS:
        done = run(form, *words)
        assert not done.returncode, done
        args = (shlex.split(done.stdout.decode()) if form[0] == 'qemu' else
                [arg.get('value') for arg
                 in ElementTree.fromstring(done.stdout).findall('.//{*}arg')])
        devices = [json.loads(arg) for arg in args if arg[0] == '{']
        assert devices[0]['socket']['path'] == path, args

        # OVMF must skip the carrier.
        if '--migratable' in form:
            assert not devices[1]['tag'].isascii(), args

        # QEMU reads two commas as one, and a single one as a separator.
        assert 'addr.path=' + path + '.net' in [
            part.replace('\0', ',') for arg in args
            for part in arg.replace(',,', '\0').split(',')], args


def check_refused(remedy, *words, forms=FORMS, cwd=None):
    for form in forms:
        done = run(form, *words, cwd=cwd)
        assert done.returncode and not done.stdout, done
        assert remedy in done.stderr, done


def main():
    vsctl(*[word for i, name in enumerate(TAKEN + REFUSED) for word in (
        '--', f'--id=@i{i}', 'create', 'Interface', 'type=pvrdma',
        'name=' + json.dumps(name), '--', f'--id=@p{i}', 'create', 'Port',
        'name=' + json.dumps(name), f'interfaces=@i{i}',
        '--', 'add', 'Bridge', 'dvs0', 'ports', f'@p{i}')])
    for name in TAKEN + REFUSED:
        wait_for(repr(name), lambda name=name: not run(
            ['qemu'], '--port', name, '--socket=/s').returncode)
    for name in TAKEN:
        check_taken(f'/run/pvrdma-vm/{name}.sock', '--port', name)
    for name in REFUSED:
        check_refused(b'give --socket another', '--port', name)
    check_taken('/s', '--port', REFUSED[0], '--socket=/s')

    for name in NOT_UTF8:
        check_refused(b'not in UTF-8', '--port=p1', b'--socket=/' + name)
        check_refused(b'rename the tap', '--port=p1', b'--tap=' + name,
                      forms=FORMS[2:])
    directory = os.environ['PVRDMA_RUNDIR'] + '/a\nb'
    os.mkdir(directory)
    check_refused(b'control character', '--port=p1', '--socket=s',
                  cwd=directory)
    os.rmdir(directory)


main()
