# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of pvrdma-cluster on loopback addresses; the argument names one."""
import os
import re
import socket
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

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
               OVS_LOGDIR=path(server), PVRDMA_DB='')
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
    return call(server, 'start', '--local=' + server,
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
                 line.encode('utf-16'), b'export ' + line.encode(),
                 line.replace('"', '').encode() + b' # lab\n',
                 b"# it's\r\n" + line.replace(' ', ' \\\r\n').encode(),
                 line.replace('"', "'").replace('=', ' = ', 1).encode()):
        with open('defaults', 'wb') as file:
            file.write(data)
        bad(call(A, 'start', '--defaults=defaults'),
            '--raft-port=7: the cluster uses port 6647')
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


def changes():
    with socket.socket() as probe:
        probe.bind((A, 0))
        port = probe.getsockname()[1]
    command = ['start', A, '--port=%d' % port]
    good(call(A, *command))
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
    bad(call(A, *command), 'founded with keys')
    good(call(A, *command, *keys('h2')))


if __name__ == '__main__':
    try:
        run_tests(globals(), sys.argv[1:2], '')
    finally:
        wipe()
        TOP.cleanup()
