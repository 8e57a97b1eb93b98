# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Parts of releases before the last one are refused, by name.

usage: outdated.py TEST...

Runs in a sandbox with the hosts h1 and h2.
"""
import contextlib
import errno
import json
import mmap
import os
import re
import shutil
import socket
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
LOG = Path(os.environ['OVS_LOGDIR'], 'h1-ovs-pvrdmad.log')
REFUSED = {'0.7.0': True, '0.8.0': True, '0.9.0': False, '0.10.0': False}


def check_told(*words):
    """The log of h1 and its doctor each have a line with all 'words'."""
    for read in LOG.read_text, doctor:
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
    assert not say_hello(0, 4)
    assert who not in doctor()
    assert say_hello(0, 3) == errno.EPROTONOSUPPORT
    check_told(who, '0.8.0 or earlier; restart it with the installed library')
    assert say_hello(pm.VM, 3) == errno.EPROTONOSUPPORT
    check_told(who, 'restart its VM')
    assert say_hello(pm.READER, 1) == errno.EPROTONOSUPPORT


def greet():
    """Plays the agent of h2.  Releases 0.7.0 to 0.9.0 all say this."""
    hello = json.dumps({'method': 'hello', 'id': None, 'params': [
        {'version': 2, 'level': 1, 'host': 'h2'}]}).encode()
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
    stop('h2', 'ovs-pvrdmad')
    words = 'the agent of host h2 is of release 0.8.0 or earlier'
    ctl('set Host h2 version=0.9.0')
    assert words not in doctor() + try_ctl('port-add dvs0 first').stderr
    ctl('set Host h2 version=0.8.0')
    assert re.search(f'(?m)^FAIL .*{words}.*upgrade that host', doctor())
    assert words in try_ctl('port-add dvs0 second').stderr

    cause = 'its agent is of release 0.8.0 or earlier; upgrade that host'
    with running('on', 'h2', sys.executable, __file__, '--agent'), \
            pm.Guest('h1p1') as guest:
        guest.say('connect', qpn=guest.qpn, peer_qpn=2,
                  gid=pm.gid_of('10.9.0.2'))
        wait_for('the refusal', lambda: cause in appctl('pvrdma/show'))
        assert f'host h2 is refused: {cause}' in LOG.read_text()


def play_device(release, name, *prefix):
    """A process with that name, whose program has the release's version."""
    path = Path(release, name)
    path.parent.mkdir(exist_ok=True)
    shutil.copy('/bin/sh', path)
    with open(path, 'ab') as file:
        file.write(f'pvrdma-vm (ovs-pvrdma) {release}'.encode())
    return running(*prefix, path, '-c', 'read x', stdin=subprocess.PIPE)


def install(may_refuse=True):
    """Returns what the script of both packages says."""
    done = attempt('sh', TESTS.parent / 'debian/ovs-pvrdma.preinst', 'upgrade',
                   env=os.environ | {'OVS_RUNDIR': os.getcwd()})
    assert bool(done.returncode) == (may_refuse and bool(done.stderr)), done
    return done.stderr


def test_packages():
    spec = (TESTS.parent / 'rhel/ovs-pvrdma.spec').read_text()
    assert '\n%pre -f debian/ovs-pvrdma.preinst\n\n%' in spec
    assert '%' not in (TESTS.parent / 'debian/ovs-pvrdma.preinst').read_text()
    for release, is_refused in REFUSED.items():
        samples = TESTS / 'system/vm/released-vm' / release
        if release != '0.10.0':
            (name, data), = (
                item for item in archives.read(samples / 'saved-3.tar.xz')
                .items() if re.fullmatch(r'pvrdma-nvme.*json', item[0]))
            Path(name).write_bytes(data)
            assert (name in install()) == is_refused, release
            os.unlink(name)
        with play_device(release, 'pvrdma-worker') as worker, \
                play_device(release, 'pvrdma-vm') as main:
            said = install()
        assert (f'/proc/{worker.pid} ' in said) == is_refused, release
        assert f'/proc/{main.pid} ' not in said

        library = Path(release, 'libpvrdma-ibverbs.so')
        library.write_bytes(f'fw_ver\0{release}\0'.encode())
        with open(library, 'rb') as file, \
                mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ):
            if os.path.exists(next(Path('/proc/self/map_files').iterdir())):
                library.unlink()        # As an upgrade does.
            said = install(may_refuse=False)
        assert (f'/proc/{os.getpid()} ' in said) == is_refused, release

    # A tenant's container holds no upgrade up.
    with play_device('0.8.0', 'pvrdma-worker', 'unshare', '--pid',
                     '--kill-child') as tenant:
        wait_for('its start', lambda: attempt(
            'pgrep', '-P', str(tenant.pid), 'pvrdma-worker').stdout)
        assert not install()

    # The maps name a deleted file by a path that its owner can make.
    library.write_bytes(b'no version')
    with open(library, 'rb') as file, \
            mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ):
        library.unlink()
        os.mkfifo(f'{library} (deleted)')
        assert f'/proc/{os.getpid()} ' not in install()


if sys.argv[1] == '--agent':
    greet()
else:
    port_client.Place.rundir = rundir('h1')
    run_tests(globals(), sys.argv[1:])
