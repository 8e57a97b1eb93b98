# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of pvrdma-cluster on loopback addresses; the argument names one."""
import os
import re
import shutil
import socket
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from commands import TIMEOUT, attempt, run_tests

NET = '127.%d.%d.' % (3 + os.getpid() // 256 % 250, os.getpid() % 256)
# As text, the first would sort last.
A, B, C, TYPO = (NET + n for n in ('9', '10', '11', '1'))
TOP = tempfile.TemporaryDirectory(prefix='pvcl.', dir='/tmp')


def path(server, name=''):
    return os.path.join(TOP.name, server, name)


def call(server, *words, program='pvrdma-cluster'):
    os.makedirs(path(server), exist_ok=True)
    env = dict(os.environ, OVS_RUNDIR=path(server), OVS_DBDIR=path(server),
               OVS_LOGDIR=path(server), OVS_SYSCONFDIR=path(server),
               PVRDMA_DB='')
    return attempt(program, *words, env=env)


def good(done):
    assert done.returncode == 0, done
    return done.stdout


def bad(done, cause):
    assert done.returncode and cause in done.stderr, done


def ctl(server, *words):
    return good(call(server, TIMEOUT, *words, program='pvrdma-ctl'))


def start(server, *words):
    """Starts one of several servers on this machine."""
    return call(server, 'start', '--no-keys', '--local=' + server,
                '--client=ptcp:6646:' + server, *words)


def clusters(*servers):
    return {re.search('Cluster ID: (.*)', good(call(s, 'status')))[1]
            for s in servers}


def wipe():
    for server in (A, B, C):
        if os.path.exists(path(server, 'pvrdma-db.pid')):
            call(server, 'stop')
        if os.path.exists(path(server, 'pvrdma-cluster.db')):
            os.unlink(path(server, 'pvrdma-cluster.db'))


def orders():
    each_first = {A: [A, B, C], B: [B + '/8', '::ffff:' + A, C],
                  C: [','.join((C, B, A))]}
    none_first = {A: [B, C, A], B: [C, A, B], C: [A, B, C]}
    for lists in (each_first, none_first):
        with ThreadPoolExecutor(3) as pool:
            said = list(pool.map(lambda item: good(start(item[0], *item[1])),
                                 lists.items()))
        assert ''.join(said).count('founded') == 1, said
        assert len(clusters(A, B, C)) == 1
        wipe()

    # The first named founds without waiting for the lowest address.
    assert 'founded' in good(start(C, C, A))
    assert 'founded' not in good(start(A, A, C))
    assert len(clusters(A, C)) == 1


def typo():
    for server in A, B:         # As a full disk leaves the file.
        os.makedirs(path(server))
        Path(path(server, 'pvrdma-cluster.db')).touch()
    bad(start(B, TYPO, B, '--timeout=1'), 'not a member yet')
    good(start(A, A, B))
    good(start(B, A, B))
    assert len(clusters(A, B)) == 1
    bad(call(B, 'start', A, C), 'is in its cluster as ' + B)
    assert TYPO in start(B, TYPO, B).stderr
    bad(start(C, A, C, C), 'named twice')
    bad(start(C, A + ':6647', C), '--raft-port')
    bad(start(C, '0.0.0.0', C), 'not the address of one machine')


def keys(name):
    return ['--private-key=pki/%s-privkey.pem' % name,
            '--certificate=pki/%s-cert.pem' % name,
            '--ca-cert=pki/switchca/cacert.pem']


def defaults_files():
    line = 'PVRDMA_CLUSTER="%s --raft-port=7"' % A
    for data in (line.encode() + b'\r\n', line.encode('utf-8-sig'),
                 b'export ' + line.encode(),
                 line.replace('"', '').encode() + b' # lab\n',
                 b"# it's\r\n" + line.replace(' ', ' \\\r\n').encode(),
                 line.replace('"', "'").replace('=', ' = ', 1).encode()):
        with open('defaults', 'wb') as file:
            file.write(data)
        bad(call(A, 'start', '--defaults=defaults'),
            '--raft-port=7: the cluster uses port 6647')
    for data, cause in ((line.encode('utf-16'), 'not text in UTF-8'),
                        (line.encode('utf-16-le'), 'not text in UTF-8'),
                        (line.replace('"', '\u201c').encode(), 'typographic')):
        with open('defaults', 'wb') as file:
            file.write(data)
        bad(call(A, 'start', '--defaults=defaults'), cause)
    bad(call(A, 'start', '--defaults=' + os.devnull), 'has no line')
    for text, number in ((line + '\n  --private-key=k\n', 2),
                         ('# a\n\n%s\n%s\n' % (line, line), 3),
                         (line + " # it's\nKEYS='--ca-cert=c'", 2)):
        with open('defaults', 'w') as file:
            file.write(text)
        for server in A, B:
            bad(call(server, 'start', '--defaults=defaults'),
                'line %d would have no effect' % number)
        assert not os.path.exists(path(B, 'pvrdma-cluster.db'))


def free_port():
    with socket.socket() as probe:
        probe.bind(('', 0))
        return probe.getsockname()[1]


def changes():
    port = free_port()
    command = ['start', A, '--port=%d' % port]
    good(call(A, *command, '--no-keys'))
    ctl(A, 'switch-add', 'kept')
    bad(call(A, 'start', A, '--port=7'), '"pvrdma-ctl init ptcp:7"')
    bad(call(A, *command, '--log-file=other'), 'another --log-file')
    bad(call(A, *command, *keys('h1')), 'founded without keys')
    defaults_files()
    good(call(A, 'stop'))
    bad(call(A, *command, *keys('h1')), 'founded without keys')

    # The manual's way to add keys.
    file = path(A, 'pvrdma-cluster.db')
    good(call(A, 'cluster-to-standalone', 'rows.db', file,
              program='ovsdb-tool'))
    os.unlink(file)
    good(call(A, *command, *keys('h1'), '--schema=rows.db'))
    assert ctl(A, 'get-connection').endswith(
        'role="pvrdma-host" pssl:%d\n' % port)
    assert 'kept' in ctl(A, 'show')
    bad(call(A, *command, *keys('h2')), 'another --private-key')
    bad(call(A, *command, *keys('h1'), keys('h2')[0]), 'its certificate')
    good(call(A, 'stop'))
    bad(call(A, *command, '--no-keys'), 'founded with keys')
    good(call(A, *command, *keys('h2')))


def keys_last():
    """Only --no-keys makes a server without keys."""
    def new_machine(files):
        wipe()
        shutil.rmtree(path(A))
        for name, data in files.items():
            os.makedirs(os.path.dirname(path(A, name)), exist_ok=True)
            Path(path(A, name)).write_bytes(data)

    def starts_open(*words):
        good(call(A, *command, *words))
        assert ctl(A, 'get-connection').endswith(f':{port}\n')
        return not attempt('ovsdb-client', TIMEOUT, 'list-dbs',
                           f'tcp:{A}:{port}').returncode

    def save_rows(name):
        good(call(A, 'cluster-to-standalone', name,
                  path(A, 'pvrdma-cluster.db'), program='ovsdb-tool'))

    port = free_port()
    command = ['start', A, f'--port={port}']
    assert not starts_open(*keys('h1'))
    ctl(A, 'switch-add', 'kept')
    exported = call(A, 'export', program='pvrdma-ctl')
    assert not exported.stderr, exported
    Path('export').write_text(good(exported))
    for words in (A, B), (B, A, '--new'):       # A replaced server.
        bad(call(B, 'start', *words, '--local=' + B, f'--port={port}',
                 '--no-keys'), f'{A} has keys')
    good(call(A, 'stop'))
    assert not starts_open()
    save_rows('rows.db')

    database, record = (Path(path(A, 'pvrdma-cluster.' + suffix)).read_bytes()
                        for suffix in ('db', 'keys'))
    own = {f'pvrdma/{name}.pem': Path(word.split('=')[1]).read_bytes()
           for name, word in zip(('key', 'cert', 'ca'), keys('h1'))}
    unit = f'PVRDMA_CLUSTER="{A} {" ".join(keys("h1"))}"'.encode()
    Path('lab').write_text('PVRDMA_CLUSTER=')
    for files, words, cause in (
            ({}, [], '"pvrdma-cluster keys HOST..."'),
            ({}, ['--foreground'], 'add --no-keys'),
            ({}, ['--defaults=lab'], 'a new server needs keys'),
            ({}, ['--schema=rows.db'], 'a new server needs keys'),
            ({'pvrdma-cluster.db': b''}, [], 'a new server needs keys'),
            ({'pvrdma-cluster.db': database}, [], 'founded with keys'),
            ({'pvrdma-cluster.keys': record[:-9]}, [], 'is damaged'),
            ({'pvrdma-cluster.keys': record.replace(b'h1', b'h9')}, [],
             'h9-privkey.pem is missing')):
        new_machine(files)
        bad(call(A, *command, *words), cause)
        assert os.listdir(path(A)) == list(files)

    for files, words, is_open in (
            (own, [], False),
            (own, ['--schema=rows.db', '--defaults=lab'], False),
            ({**own, 'pvrdma-cluster.db': database}, [], False),
            ({'pvrdma-cluster.keys': record}, [], False),
            ({'default/pvrdma-cluster': unit}, [], False),
            (own, ['--defaults=lab'], False),
            (own, ['--schema=rows.db', '--no-keys'], True)):
        new_machine(files)
        assert starts_open(*words) == is_open, (list(files), words)
    good(call(A, 'stop'))
    assert starts_open()

    # A member needs no option, also in a unit that has stored none.
    new_machine({})
    assert starts_open('--no-keys')
    for words in [], ['--defaults=lab']:
        good(call(A, 'stop'))
        assert starts_open(*words)
    bad(call(A, 'apply', 'export', program='pvrdma-ctl'), 'cluster with keys')
    assert 'kept' in ctl(A, '--no-keys', 'apply', 'export')
    save_rows('lab.db')
    new_machine(own)
    assert not starts_open('--schema=lab.db') and 'kept' in ctl(A, 'show')
    assert 'ptcp' not in Path(path(A, 'pvrdma-cluster.db')).read_text()


if __name__ == '__main__':
    try:
        run_tests(globals(), sys.argv[1:2], '')
    finally:
        wipe()
        TOP.cleanup()
