# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-cluster's "keys" and "enable", on hosts without systemd.

usage: keys.py TEST...

Runs in a bare sandbox with three packaged hosts, where "on" stands for ssh.
Each test starts where the one before it ends.
"""
import json
import os
import re
import shutil
import socket
import sys
import time

sys.dont_write_bytecode = True
from commands import attempt, on, run_tests, vsctl, wait_for  # noqa: E402
from ctl import howto_blocks                    # noqa: E402
from far import restart, stop                   # noqa: E402
from join import (      # noqa: E402
    PLAIN, SANDBOX, SERVER, ctl, join_as_released, setting)
from verbs_peer import Peer, connect, talk      # noqa: E402


def cluster(line, *texts, status=0, host='h1'):
    done = attempt(*PLAIN, 'pvrdma-cluster', *line.split(), host=host)
    assert done.returncode == status and 'Traceback' not in done.stderr, done
    assert all(text in done.stdout + done.stderr for text in texts), done
    assert not re.search('Welcome|Banner', done.stdout), done


def file_of(host, name):
    return SANDBOX / host / 'pvrdma' / name


def set_id(host, system_id):
    on(host, 'ovs-vsctl', 'set', 'Open_vSwitch', '.',
       f'external_ids:system-id={system_id}')


def prepare(*hosts):
    os.symlink('/bin/false', SANDBOX / 'bin/qemu-system-x86_64')
    os.symlink('/bin/true', SANDBOX / 'bin/systemctl')
    (SANDBOX / 'bin/ssh').write_text(
        '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; host=$2; shift 2\n'
        '[ $host != new ] || { echo Host key verification failed. >&2; '
        'exit 255; }\n'
        'echo "system-id greeting"; printf Welcome; echo Banner >&2\n'
        f'exec on "$host" {" ".join(PLAIN)} env '
        '"SSH_CONNECTION=10.1.0.1 1 10.1.0.${host#h} 22" sh -c "$*"\n')
    (SANDBOX / 'bin/ssh').chmod(0o755)
    for host in hosts:
        ctl(host, 'host-leave')


def test_site():
    """The page's first command, with a host that fails, and one more."""
    hosts = 'h1', 'h2', 'h3', 'h4'
    prepare(*hosts)
    first = re.match('h1# pvrdma-cluster (.*)',
                     howto_blocks('cluster.rst')[0][1])[1]
    cluster(first + ' --no-keys', 'leave --no-keys out', status=2)
    cluster('start h1 --switch dvs0', 'belongs to "enable"', status=2)
    cluster(first + ' h9', 'h9: ', status=1)
    cluster(first + ' new', 'verification failed', '"ssh new" once', status=1)
    assert not file_of('h1', 'authority').exists()

    odd = '$(false);\'x'
    set_id('h3', json.dumps(odd))
    (SANDBOX / 'h3/openvswitch/system-id.conf').unlink(missing_ok=True)
    stop('h2', 'ovs-pvrdmad')
    cluster(first, 'h2: ', 'repeat the command', 'h3: It is a member',
            status=1)
    ctl('h1', 'status', '2 alive')
    assert not setting('h2', 'pvrdma-remote')
    assert odd in ctl('h1', 'host-list')

    certificates = [file_of(h, 'cert.pem').read_text() for h in hosts[:3]]
    restart('h2', 'ovs-pvrdmad', end=lambda *_: None)
    cluster(first)
    assert ctl('h2', 'status', '3 alive').count('answers') == 3
    export = ctl('h1', 'export')
    cluster(first)
    assert ctl('h1', 'export') == export
    cluster('enable h1 h4 --switch dvs0')
    assert ctl('h4', 'status', '4 alive').count('answers') == 3
    assert all(vsctl('list-br', host=host) == 'dvs0' for host in hosts)
    assert certificates == [file_of(h, 'cert.pem').read_text()
                            for h in hosts[:3]]
    cluster('enable h4 --switch dvs1', 'name one of its servers', status=1)

    ctl('h1', '--wait=hosts port-add dvs0 p1 host=h1 -- port-add dvs0 p4 '
        'host=h4')
    a, b = (Peer(f'p{n}', ['on', f'h{n}', 'pvrdma-run', f'--port=p{n}', '--'])
            for n in (1, 4))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    a.kill()
    b.kill()
    for host in hosts[:3]:
        cluster('stop', host=host)


def test_silent():
    """The real ssh, at a port that takes connections and says nothing."""
    with socket.create_server(('127.0.0.1', 0)) as silent:
        host = f'ssh://127.0.0.1:{silent.getsockname()[1]}'
        cluster(f'enable {host} --switch dvs0', 'timed out', 'the host is up',
                status=1, host='')


def test_steps():
    """One server and two hosts, as the manual of 0.9.0 sets them up."""
    prepare('h1', 'h2', 'h3')
    cluster('enable 10.1.0.1', 'pvrdma-cluster keys', '--no-keys', status=2)
    cluster('enable 10.1.0.1 --no-keys --new', '"start"', status=2)
    cluster('keys --port 7', 'leave --port out', status=2)
    cluster('keys h1 h9', 'h9: ', status=1)
    assert not file_of('h1', 'authority').exists()
    assert not (SANDBOX / 'h1/pvrdma-cluster.db').exists()

    cluster('keys h1 h2')
    cluster('enable 10.1.0.1')
    ctl('h1', 'host-join ssl:10.1.0.1:6646 --switch dvs0')
    ctl('h2', 'host-join ssl:10.1.0.1:6646')
    ctl('h1', 'switch-add-host dvs0 h2')
    ctl('h1', '--wait=hosts port-add dvs0 p1 host=h1 -- port-add dvs0 p2 '
        'host=h2')
    a, b = (Peer(port, ['on', host, 'pvrdma-run', '--port', port, '--'])
            for port, host in (('p1', 'h1'), ('p2', 'h2')))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    a.kill()
    b.kill()
    cluster('enable 10.1.0.1', 'runs already', 'after a reboot')
    cluster('enable 10.1.0.1 --no-keys', 'founded with keys', status=1)


def test_rows():
    """Ports that are newer than the restored rows keep their traffic."""
    def ports():
        return [vsctl('list-ports dvs0', host=h).split() for h in ('h1', 'h2')]

    before = ctl('h1', 'export')
    with open('rows.db', 'w') as file:
        file.write(on('h1', 'ovsdb-client', 'backup', SERVER, 'Pvrdma'))
    newer = ('--wait=hosts port-add dvs0 n1 host=h1 peers=n2 -- '
             'port-add dvs0 n2 host=h2')
    ctl('h1', newer)
    a, b = (Peer(port, ['on', host, 'pvrdma-run', '--port', port, '--'])
            for port, host in (('n1', 'h1'), ('n2', 'h2')))
    qa, qb = connect(a, b)
    cluster('stop')
    (SANDBOX / 'h1/pvrdma-cluster.db').unlink()
    cluster('start 10.1.0.1 --schema=rows.db')
    ctl('h1', 'sync')
    assert ctl('h1', 'export') == before
    assert ports() == [['n1', 'p1'], ['n2', 'p2']]
    talk(a, qa, b, qb, n=10)
    talk(a, (again := connect(a, b))[0], b, again[1], n=10)
    ctl('h1', 'show', 'are kept; define them again')

    # The restored database owns its ports, and those that it defines again.
    ctl('h1', newer)
    talk(a, qa, b, qb, n=10)
    a.kill()
    b.kill()
    ctl('h1', '--wait=hosts --end-traffic port-del dvs0 n1 -- '
        'port-del dvs0 n2 -- port-del dvs0 p1')
    assert ports() == [[], ['p2']]


def test_lost():
    """Only the agent's setting is left of the cluster."""
    remote = 'Open_vSwitch . external_ids'
    vsctl(f'set {remote}:pvrdma-remote=ssl:10.1.0.3:6646', host='h3')
    cluster('start 10.1.0.3', 'needs keys', status=1, host='h3')
    vsctl(f'remove {remote} pvrdma-remote', host='h3')


def test_renewal():
    key, certificate = file_of('h2', 'key.pem'), file_of('h2', 'cert.pem')
    before = key.read_text(), certificate.read_text()
    cluster('keys h2,h1')
    assert key.read_text() == before[0]
    assert certificate.read_text() != before[1]
    for secret in key, file_of('h1', 'authority/key.pem'):
        assert secret.stat().st_mode & 0o777 == 0o600
    on('', 'openssl', 'verify', '-attime', str(int(time.time()) - 3600),
       '-CAfile', file_of('h1', 'ca.pem'), certificate)
    ctl('h2', 'show', 'dvs0')

    good = certificate.read_bytes()
    certificate.write_bytes(good + bytes(1 << 20))
    with open('logs/h2-ovs-pvrdmad.log', encoding='utf-8') as log:
        wait_for('the refusal', lambda: 'larger than 1 MiB' in log.read())
    certificate.write_bytes(good)


def test_refusals():
    cluster('keys', 'another authority', status=1, host='h2')
    set_id('h3', vsctl('get Open_vSwitch . external_ids:system-id', host='h2'))
    cluster('keys h3', 'cloned', 'delete', status=1)
    cluster('keys h2 h3', 'cloned', status=1)
    set_id('h3', '"h2 id:x"')
    cluster('keys h3', 'cannot have the system-id', status=1)
    assert not file_of('h3', 'cert.pem').exists()
    file_of('h3', 'ca.pem').write_bytes(bytes((1 << 20) + 1))
    cluster('keys h3', "ca.pem' is larger than 1 MiB", status=1)
    file_of('h3', 'ca.pem').unlink()

    set_id('h3', '"../a/O=b+c"')
    cluster('keys h3')
    assert on('', 'openssl', 'x509', '-in', file_of('h3', 'cert.pem'),
              '-noout', '-subject', '-nameopt', 'sep_multiline').split() == [
                  'subject=', 'CN=../a/O=b+c']
    assert len(list(file_of('h1', 'authority/hosts').iterdir())) == 3

    # A clone does not keep its original's private key.
    set_id('h3', 'h3')
    shutil.copy(file_of('h2', 'key.pem'), file_of('h3', 'key.pem'))
    cluster('keys h3', 'new private key')
    assert len({file_of(host, 'key.pem').read_text()
                for host in ('h2', 'h3')}) == 2


def test_other_daemons():
    on('h3', 'ovs-vsctl', 'set-ssl', *(
        shutil.copy(file_of('h1', name), SANDBOX)
        for name in ('key.pem', 'cert.pem', 'ca.pem')))
    theirs = vsctl('get-ssl', host='h3')
    for host in 'h2', 'h3':
        vsctl('set Open_vSwitch . external_ids:ovn-remote=ssl:10.1.0.9:6642 '
              'other_config:private_key=/ipsec other_config:ca_cert=/ipsec '
              'other_config:certificate=/ipsec', host=host)
    cluster('keys h3')
    size = file_of('h3', 'cert.pem').stat().st_size
    os.truncate(file_of('h3', 'cert.pem'), (1 << 20) + 1)
    ctl('h3', 'host-join ssl:10.1.0.1', 'larger than 1 MiB', status=1)
    os.truncate(file_of('h3', 'cert.pem'), size)
    assert 'ovn-controller' not in ctl('h3', 'host-join ssl:10.1.0.1')
    assert vsctl('get-ssl', host='h3') == theirs
    ctl('h3', 'host-leave')
    assert vsctl('get-ssl', host='h3') == theirs
    assert not setting('h3', 'pvrdma-certificate')
    vsctl('set Open_vSwitch . external_ids:pvrdma-remote=ssl:10.1.0.3:6646',
          host='h3')
    cluster('keys h3', 'has keys already', status=1)

    assert not vsctl('get-ssl', host='h2')
    join_as_released('h2')
    restart('h2', 'ovs-pvrdmad')
    cluster('keys h2')
    ctl('h1', 'sync')
    ctl('h2', 'show', 'dvs0')
    remedy = re.search('ovn-controller takes them.* run "(.*)"',
                       ctl('h2', 'doctor'))[1]
    vsctl('set Open_vSwitch . external_ids:pvrdma-ca-cert=ca.pem', host='h2')
    ctl('h2', 'doctor', 'count only together', 'absolute path', status=1)
    on('h2', 'sh', '-c', remedy)
    assert 'ovn-controller' not in ctl('h2', 'doctor')
    assert not vsctl('get-ssl', host='h2')
    cluster('stop')


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
