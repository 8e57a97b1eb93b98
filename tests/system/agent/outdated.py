# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Parts of releases before the last one are refused, by name.

usage: outdated.py TEST...

Runs in a sandbox with the hosts h1 and h2.
"""
import contextlib
import errno
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import archives                                         # noqa: E402
import port_client                                      # noqa: E402
import port_messages as pm                              # noqa: E402
from commands import (                                  # noqa: E402
    appctl, attempt, ctl, run_tests, scaled, try_ctl, vsctl, wait_for)
from far import rundir, stop                            # noqa: E402

TESTS = Path(os.environ['PVRDMA_TESTDIR'])


def check_told(*words):
    """The log of h1 and its doctor each have a line with all 'words'."""
    log = Path(os.environ['OVS_LOGDIR'], 'h1-ovs-pvrdmad.log')
    for read in log.read_text, doctor:
        wait_for(words[0], lambda read=read: any(
            all(word in line for word in words)
            for line in read().splitlines()))


def doctor():
    return attempt('pvrdma-ctl', 'doctor', host='h1').stdout


def say_hello(flags, version):
    end = port_client.Endpoint('h1p1', hello=False)
    end.send(pm.message('hello', flags, low=1, high=version))
    return end.recv()[2]


def test_libraries():
    who = f'pid {os.getpid()}'
    assert not say_hello(pm.READER, 1) and not say_hello(0, 3)
    assert who not in doctor()
    assert say_hello(0, 1) == errno.EPROTONOSUPPORT
    check_told(who, 'restart it with the installed library')
    assert say_hello(pm.VM, 2) == errno.EPROTONOSUPPORT
    check_told(who, 'restart its VM')

    with pm.Guest('h1p2', high=3, comm=b'sixth') as guest:
        guest.send(port_client.packet(port_client.CONNECT, pm.message(
            'connect', qpn=guest.qpn, peer_qpn=guest.qpn,
            gid=guest.address)[16:]))
        assert guest.heard() == {'answer'}
        assert struct.unpack_from('3I', guest.last['answer']) == (
            guest.qpn, port_client.REFUSED, errno.EPROTONOSUPPORT)
        assert b'restart the program' in guest.last['answer']
    check_told('(sixth) is refused')


def answer_without_level():
    """Plays the agent of h2, as release 0.6.0 greets."""
    hello = json.dumps({'method': 'hello', 'id': None,
                        'params': [{'version': 2, 'host': 'h2'}]}).encode()
    with socket.create_server(('', 7472)) as listener:
        listener.settimeout(scaled(60))
        for _ in range(1000):
            with listener.accept()[0] as link, contextlib.suppress(OSError):
                link.sendall(hello)
                link.recv(1)


@contextlib.contextmanager
def running(*command, **keywords):
    with subprocess.Popen(command, **keywords) as process:
        try:
            yield process
        finally:
            process.kill()


def test_agents():
    vsctl('set Interface h2p1 options:ip=10.9.0.2', host='h2')
    ctl('--wait=hosts switch-add-host dvs0 h1 h2')
    assert 'older than release' not in doctor()
    stop('h2', 'ovs-pvrdmad')

    # That of 0.7.0 has the last release's hello, but not its features.
    ctl('remove Host h2 features gateway-handover')
    words = 'the agent of host h2 is older than release 0.8.0'
    assert re.search(f'(?m)^FAIL .*{words}.*upgrade that host', doctor())
    assert words in try_ctl('port-add dvs0 new').stderr

    with running('on', 'h2', sys.executable, __file__, '--agent'), \
            pm.Guest('h1p1') as guest:
        guest.say('connect', qpn=guest.qpn, peer_qpn=2,
                  gid=pm.gid_of('10.9.0.2'))
        log = Path(os.environ['OVS_LOGDIR'], 'h1-ovs-pvrdmad.log')
        wait_for('the refusal', lambda: re.search(
            'host h2 .*0.6.0 or earlier; upgrade that host', log.read_text()))
        assert '0.6.0 or earlier' in appctl('pvrdma/show')


def play_device(release, name, *words):
    """A process with that name, whose program has the release's version."""
    path = Path(release, name)
    path.parent.mkdir(exist_ok=True)
    shutil.copy('/bin/sh', path)
    with open(path, 'ab') as file:
        file.write(f'pvrdma-vm (ovs-pvrdma) {release}'.encode())
    return running(path, '-c', 'read x', *words, stdin=subprocess.PIPE)


def test_packages():
    preinst = (TESTS.parent / 'debian/ovs-pvrdma.preinst').read_text()
    spec = (TESTS.parent / 'rhel/ovs-pvrdma.spec').read_text()
    assert re.search(r'(?s)\n%pre\n(.*?)\n%post', spec)[1].replace(
        '%%', '%') in preinst

    def install():
        done = attempt('sh', '-c', preinst, 'preinst', 'upgrade', '0.8.0',
                       env=os.environ | {'OVS_RUNDIR': os.getcwd()})
        assert bool(done.returncode) == bool(done.stderr), done
        return done.stderr

    for release, is_refused in ('0.8.0', False), ('0.7.0', True):
        (name, data), = (
            item for item in archives.read(
                TESTS / f'system/vm/released-vm/{release}/saved-3.tar.xz'
            ).items() if re.fullmatch(r'pvrdma-nvme.*json', item[0]))
        Path(name).write_bytes(data)
        assert (name in install()) == is_refused
        os.unlink(name)
    for device, is_refused in (
            (('0.6.0', 'pvrdma-worker'), True),
            (('0.3.0', 'pvrdma-vm', '--keeper=3'), True),
            (('0.1.0', 'pvrdma-vm'), True),
            (('0.4.0', 'pvrdma-vm'), False),    # A main process.
            (('0.7.0', 'pvrdma-worker'), False)):
        with play_device(*device) as process:
            assert (f'/proc/{process.pid} ' in install()) == is_refused, device


if sys.argv[1] == '--agent':
    answer_without_level()
else:
    port_client.Place.rundir = rundir('h1')
    run_tests(globals(), sys.argv[1:])
