# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent does for a port with other_config:pvrdma-pod.

usage: pods.py TEST...
"""
import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, ctl, on, run_tests, scaled, vsctl, wait_for)
from far import exact_meanwhile, peer, pid_of, restart, rundir  # noqa: E402
from verbs_peer import SUCCESS, connect, talk  # noqa: E402

NOBODY = 65534


def shown(port):
    return json.loads(appctl('pvrdma/show', port, '--format=json',
                             host=port[:2]))[0]


def configure(port, *settings):
    vsctl('set', 'Interface', port, *settings, host=port[:2])


def give(port, pod):
    configure(port, f'other_config:pvrdma-pod={pod}')
    wait_for(pod, lambda: shown(port).get('pod') == pod)


def admit(port, peers):
    configure(port, f'other_config:pvrdma-allowed-peers="{peers}"')


def wait_verdict(a, b, words):
    for source, target in (a, b), (b, a):
        wait_for(f'{words} from {source} to {target}', lambda: words in appctl(
            'pvrdma/trace', source, target, host=source[:2], check=False))


def test_reports():
    def listed():
        table = json.loads(ctl('--format=json port-list'))
        return {row[1]: dict(zip(table['headings'], row, strict=True))
                for row in table['data']}

    assert list(listed()['h1p1'])[-1] == 'reason'
    give('h1p1', 'blue/web-0.a')
    wait_for('the row', lambda: listed()['h1p1'].get('pod') == 'web-0.a')
    assert listed()['h1p1']['namespace'] == 'blue'
    assert listed()['h2p3']['namespace'] == listed()['h2p3']['pod'] == ''
    assert shown('h1p1')['published'] and 'warning' not in shown('h1p1')
    assert '\n  pod blue/web-0.a\n' in appctl('pvrdma/show')
    metrics = appctl('pvrdma/metrics')
    assert ('pvrdma_port_up{switch="dvs0",port="h1p1",namespace="blue",'
            'pod="web-0.a"} 1') in metrics
    assert 'pvrdma_port_up{switch="dvs0",port="h1p3"} 1' in metrics


def test_tenants():
    for port, pod in (('h1p1', 'blue/a'), ('h2p1', 'blue/b'),
                      ('h1p2', 'blue-2/a'), ('h2p2', 'red/a')):
        give(port, pod)
    wait_verdict('h1p1', 'h2p1', 'verdict: tcp')
    for stranger in 'h1p2', 'h2p2':
        wait_verdict('h1p1', stranger, 'does not admit pods of namespace')
    for no_pod in 'h1p3', 'h2p3':
        wait_verdict('h1p1', no_pod, 'the allowed peers of h1p1 do not')

    with exact_meanwhile():
        admit('h2p2', 'Namespace/blue namespace/red')
        wait_verdict('h1p1', 'h2p2', 'namespace blue does not admit')
        admit('h1p1', 'namespace/blue,namespace/red')
        wait_verdict('h1p1', 'h2p2', 'verdict: tcp')
        a, b = peer('h1p1'), peer('h2p2')
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        admit('h1p1', 'namespace/blue')
        wait_verdict('h1p1', 'h2p2', 'namespace blue does not admit')
        assert b('send', qb, 1, 64, scaled(30000))['status'] != SUCCESS
        a.kill()
        b.kill()


def test_wrong_name():
    for text in ('blue', 'blue/', '/a', 'Blue/a', 'blue/a/b', 'blue,red/a',
                 'b' * 64 + '/a', 'blue/' + 'a' * 254, ''):
        configure('h1p3', f'other_config:pvrdma-pod="{text}"')
        wait_for(text, lambda: f'NAMESPACE/POD, in lower case, not "{text}"'
                 in shown('h1p3').get('reason', ''))
    give('h1p3', 'b' * 63 + '/' + 'a' * 253)
    assert shown('h1p3')['state'] == 'up'


def is_relayed(source, target):
    wait_verdict(source, target, 'verdict: tcp')
    a, b = peer(source), peer(target)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    relayed = 'tcp (relayed)' in appctl('pvrdma/show', source)
    a.kill()
    b.kill()
    return relayed


def test_vm_user():
    """A pod may run as any user, so also as that of the VMs' devices.  The
    peer holds the tunnel, so a program without that right is relayed."""
    vsctl('set Interface h2p3 options:trust=host', host='h2')
    vsctl('set Open_vSwitch . external_ids:pvrdma-vm-user='
          + on('h1', 'id', '-u').strip())
    vsctl('clear Interface h1p3 options other_config')
    assert not is_relayed('h1p3', 'h2p3')
    give('h1p3', 'green/a')
    give('h2p3', 'green/b')
    assert is_relayed('h1p3', 'h2p3')


def test_socket():
    def opens(directory, name):
        """A working directory stands for a mount: it hides its parents."""
        pid = os.fork()
        if not pid:
            os.fchdir(directory)
            os.setgroups([])
            os.setgid(NOBODY)
            os.setuid(NOBODY)
            os._exit(socket.socket(socket.AF_UNIX,
                                   socket.SOCK_SEQPACKET).connect_ex(name))
        return not os.waitpid(pid, 0)[1]

    port = Path(rundir('h1'), 'pvrdma/h1p1')
    give('h1p1', 'blue/a')
    outside, mount = (os.open(path, os.O_RDONLY)
                      for path in (port.parent, port / 'pod'))
    assert opens(mount, 'sock')
    assert not opens(outside, 'h1p1/sock')
    assert not opens(outside, 'h1p1/pod/sock')
    restart('h1', 'ovs-pvrdmad')
    wait_for('the new socket in the old mount', lambda: opens(mount, 'sock'))

    configure('h1p1', 'options:socket-owner=0')
    wait_for('the owner', lambda: not opens(mount, 'sock'))
    vsctl('remove Interface h1p1 options socket-owner')
    wait_for('no owner', lambda: opens(mount, 'sock'))
    vsctl('clear Interface h1p1 other_config')
    wait_for('an ordinary port', lambda: 'pod' not in shown('h1p1'))
    assert not opens(mount, 'sock') and not opens(outside, 'h1p1/sock')
    vsctl('del-port h1p1')
    wait_for('no directory', lambda: not port.exists())


def test_relay():
    agent = Path(f'/proc/{pid_of("h1", "ovs-pvrdmad")}/exe').readlink()
    program = shutil.which('ovs-pvrdma-relay', path=(
        f'{agent.parent}:{agent.parents[1]}/libexec/ovs-pvrdma'))
    path = Path(rundir('h1'), 'pvrdma-relay.sock')
    relay = subprocess.Popen(['on', 'h1', program, '--foreground', path])
    try:
        wait_for('the relay', path.exists)
        inode = path.stat().st_ino
        configure('h1p1', 'options:trust=none')
        for _ in range(2):
            restart('h1', 'ovs-pvrdmad')
            assert is_relayed('h1p1', 'h2p1')
        assert relay.poll() is None and path.stat().st_ino == inode
        assert 'Seccomp:\t2' in Path(f'/proc/{relay.pid}/status').read_text()
    finally:
        relay.terminate()
    assert relay.wait() == 0


run_tests(globals(), sys.argv[1:])
