# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An agent whose disk stands still or is full, or whose log nobody reads.

usage: disk.py TEST...

Runs in a sandbox with the hosts h1 and h2, each with the ports p1 to p3."""
import contextlib
import fcntl
import os
import re
import shlex
import signal
import socket
import sys
from pathlib import Path

from commands import appctl, ctl, run_tests, stopped, try_ctl, vsctl, wait_for
from far import ended, exact_meanwhile, kill, peer, pid_of, restart, stop
from verbs_peer import connect, talk

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
H1 = SANDBOX / 'h1'
DISK = Path('disk').absolute()
AGENT = 'h1', 'ovs-pvrdmad'
UNIT = Path(os.environ['PVRDMA_TESTDIR']).parent / (
    'debian/ovs-pvrdma.ovs-pvrdmad.service')


def take_over_disk():
    DISK.touch()
    with open(H1 / 'env', 'a') as file:
        print(f'case $1 in */ovs-pvrdmad) export HELD_DISK={DISK}',
              f'LD_PRELOAD={os.environ["PVRDMA_PROGDIR"]}/held-disk.so',
              'ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0;; esac',
              file=file)
    restart(*AGENT, stop)
    ctl('sync')


@contextlib.contextmanager
def held_disk():
    with open(DISK) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def check_connecting():
    for other in 'h1p2', 'h2p2':
        a, b = peer('h1p2'), peer(other)
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)
        a.kill()
        b.kill()


def has_stored(name, word):
    path = H1 / f'pvrdma-{name}.state'
    return path.exists() and word in path.read_text()


def await_refusal():
    wait_for('the policy', lambda: 'peer not allowed' in appctl(
        'pvrdma/trace', 'h1p3', 'h1p2', check=False))


def add_port(name, host='h1'):
    vsctl(f'add-port dvs0 {name} -- set Interface {name} type=pvrdma',
          host=host)


def test_slow():
    take_over_disk()
    with exact_meanwhile(), held_disk():
        for n in range(10):
            add_port(f'near{n}')
        add_port('far', 'h2')
        late = try_ctl('--timeout=1 --wait=hosts set Port h1p3 '
                       'allowed_peers=h2p3')
        assert late.returncode, 'the host acknowledged what a reboot loses'
        await_refusal()
        check_connecting()

        # The next agent has neither the disk's word nor the database's.
        with stopped(int((SANDBOX / 'pvrdma-db.pid').read_text())):
            restart(*AGENT)
            await_refusal()
        check_connecting()
        assert not has_stored('policy', 'h2p3')
    ctl('sync')
    assert has_stored('policy', 'h2p3')
    assert has_stored('options', 'near9') and has_stored('host', 'near9')

    # A shutdown waits for the disk.
    pid = pid_of(*AGENT)
    with held_disk():
        for name in 'first', 'last':
            add_port(name)
            ctl('wait-until Port ' + name)
        os.kill(pid, signal.SIGTERM)
    restart(*AGENT, lambda *_: (
        wait_for('the end', lambda: ended(pid)),
        wait_for('the file', lambda: has_stored('host', '"last"'))))


def test_full():
    def get_complaints():
        return set(re.findall(r'cannot write \S+-(\w+).state: No space',
                              appctl('pvrdma/show'))) - {'view'}

    take_over_disk()
    DISK.write_text('full')
    add_port('added')
    ctl('--end-traffic --wait=hosts set Port h1p3 allowed_peers=h2p1')
    for end in None, kill:
        if end:
            restart(*AGENT, end)
        wait_for('the complaints',
                 lambda: get_complaints() == {'options', 'policy', 'host'})
        check_connecting()

    # An outdated policy may allow more than the new one.
    assert not (H1 / 'pvrdma-policy.state').exists()
    DISK.write_text('')
    wait_for('the retries', lambda: not get_complaints())
    assert has_stored('policy', 'h2p1')
    assert has_stored('options', 'added') and has_stored('host', 'added')
    wait_for('no copies', lambda: not list(H1.glob('*.pending')))


def get_log_options(journal):
    """Returns those of the package's unit, with another socket."""
    line = re.search(r'(?m)^ExecStart=(.*)',
                     UNIT.read_text().replace('\\\n', ''))[1]
    return shlex.join(word.replace('/dev/log', journal).replace('%%', '%')
                      for word in shlex.split(line) if 'syslog' in word)


def test_unread_log():
    def read_console():
        appctl('version')
        return os.read(console, 1 << 20)

    os.mkfifo('console')
    console = os.open('console', os.O_RDWR)
    fcntl.fcntl(console, fcntl.F_SETPIPE_SZ, 8192)
    journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    journal.bind(str(H1 / 'journal'))
    script = H1 / 'ovs-pvrdmad.start'
    script.write_text(script.read_text().replace(
        "'--no-chdir'", '--no-chdir ' + get_log_options(str(H1 / 'journal'))))
    restart(*AGENT, stop, '-vconsole:dbg -vsyslog:dbg 2>console')
    check_connecting()
    assert re.match(rb'<\d+>ovs-pvrdmad: ovs\|', journal.recv(4096))
    wait_for('the notice', lambda: b'nobody read them' in read_console())


run_tests(globals(), sys.argv[1:])
