# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Hosts and operators whose wall clocks are wrong.

usage: clocks.py TEST...

The sandbox has three hosts with keys.  PVRDMA_DEAD_MS shortens the time after
which witnesses report a host, and not the 150 s of pvrdma-ctl.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, ctl, run_tests, scaled, vsctl, wait_for)
from far import beat, kill, peer, stop  # noqa: E402

ALIVE = {'h1': 'alive', 'h2': 'alive', 'h3': 'alive'}
SHORT = f'--timeout={scaled(8)}'    # A quarter is the wait for an answer.


def shift(name, seconds):
    """Returns the beginning of a command whose clock is 'seconds' ahead."""
    Path('new.clock').write_text(str(seconds), encoding='ascii')
    os.rename('new.clock', name + '.clock')
    return ('env', f'WALL_CLOCK={os.getcwd()}/{name}.clock',
            f'LD_PRELOAD={os.environ["PVRDMA_PROGDIR"]}/wall-clock.so')


def start_agent(host, seconds):
    start = Path(os.environ['PVRDMA_SANDBOX'], host, 'ovs-pvrdmad.start')
    script = start.read_text(encoding='utf-8').replace(
        f'/on {host} ', f'/on {host} {" ".join(shift(host, seconds))} ')
    with open(host + '.restart', 'ab') as log:
        process = subprocess.Popen(['sh', '-c', script], stdout=log,
                                   stderr=log, stdin=subprocess.DEVNULL)
    with open('pids', 'a', encoding='ascii') as pids:
        print(process.pid, file=pids)
    wait_for('the agent', lambda: '"database_connected":true' in appctl(
        'pvrdma/health', host=host, check=False))
    beat(host)


def operator(*words, ahead=0, host=''):
    return attempt(*shift('ctl', ahead), 'pvrdma-ctl', *words, host=host)


def states(*options, **where):
    done = operator(*options, '-f', 'csv', '--no-heading', 'host-list',
                    **where)
    assert not done.returncode, done
    return {row[0]: row[3] for line in done.stdout.splitlines()
            for row in [line.split(',')]}


def skews(**where):
    text = operator('doctor', **where).stdout
    return {host: round(int(n), -1) * (1 if way == 'ahead' else -1)
            for host, n, way in re.findall(
                r'^warn +clock +the clock of host (\S+) is (?:at least )?'
                r'(\d+) s (ahead|behind)', text, re.M)}


def is_protected():
    done = operator(SHORT, '--dry-run', 'port-del', 'dvs0', 'h2p9')
    return 'without --end-traffic this change is refused' in done.stderr


def check_living():
    assert states() == ALIVE and is_protected()
    assert 'would come back' in operator('host-del', 'h2').stderr
    assert skews(host='h1') == skews(host='h2') == {'h2': -200}
    assert skews() == {'h2': -200}

    # On a host, pvrdma-ctl may not write other hosts' rows.
    assert states(host='h1') == states(host='h1', ahead=1000) == ALIVE
    for ahead in -1000, 1000:
        assert states(ahead=ahead) == ALIVE
    assert skews(host='h3', ahead=-30) == {'h1': 30, 'h2': -170, 'h3': 30}
    done = operator('--wait=hosts', 'sync', ahead=1000)
    assert not done.returncode, done
    assert len(set(ctl('--bare --columns=cfg list Host_Private').split())) == 1


def check_claims():
    """h3 is the second to claim a port and a GID, and h2 the third."""
    for host in 'h1', 'h3', 'h2':
        vsctl('add-port dvs0 wanted -- set Interface wanted type=pvrdma '
              'options:ip=10.9.0.9', host=host)
        ctl('--wait=hosts sync')
    for table, match in (('Port_Binding', 'port=wanted'),
                         ('Port_Gid', 'gid=\'"::ffff:10.9.0.9"\'')):
        rows = ctl(f'-f csv --no-heading --columns=claimed_at,host find '
                   f'{table} {match}').split()
        assert [row[-2:] for row in sorted(rows)] == ['h1', 'h3', 'h2'], rows
    for host in ALIVE:
        vsctl('del-port wanted', host=host)


def is_reported(host):
    return f'dead/{host}' in ctl('--bare --columns=features list Host')


def check_dying():
    # Its agent has just ended, as for an upgrade.
    beat('h2')
    kill('h2', 'ovs-pvrdmad')
    assert is_protected()

    # The heartbeat of h3 looks new for another four minutes.
    stop('h3', 'ovs-pvrdmad')
    start_agent('h3', 0)
    shift('h3', 100)
    beat('h3')
    kill('h3', 'ovs-pvrdmad')
    wait_for('the reports', lambda: is_reported('h2') and is_reported('h3'))
    dead = {'h1': 'alive', 'h2': 'dead', 'h3': 'dead'}
    assert states(SHORT) == states(SHORT, host='h1') == dead
    assert not is_protected()

    # Reports outlast their witness, and are void after a heartbeat.
    stop('h1', 'ovs-pvrdmad')
    start_agent('h1', 0)
    assert is_reported('h3')
    start_agent('h2', 3600)
    assert states(SHORT) == dead | {'h2': 'alive'}
    assert not operator(SHORT, 'host-del', 'h3').returncode


def test_clocks():
    stop('h2', 'ovs-pvrdmad')
    start_agent('h2', -200)
    ctl('--wait=hosts switch-add-host '
        'dvs0 h2 -- port-add dvs0 h2p9 host=h2')
    user = peer('h2p9')
    ctl('wait-until Host_Private h2 ports_in_use=h2p9')
    check_living()
    check_claims()
    check_dying()
    user.kill()


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
