# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Changes and outages of a defined switch, with agents and traffic.

usage: operations.py TEST...
"""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from central import (   # noqa: E402
    DEFINITION, SANDBOX, agent, change, exact, peer, ports, verdict)
from commands import ctl, on, run_tests, vsctl, wait_for  # noqa: E402
from ctl import howto_blocks, libexec, refused, warned  # noqa: E402
from far import ended, restart, stop  # noqa: E402
from verbs_peer import Stream, connect, talk    # noqa: E402

SERVERS = 'h1', 'h2', 'h3'


def pair():
    return peer('vm1', 'h1'), peer('vm2', 'h2')


def converse():
    a, b = pair()
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    a.kill()
    b.kill()


def doctor(host='h1'):
    return on(host, 'pvrdma-ctl', 'doctor', check=False)


def has_metric(pattern, value=1, host='h1'):
    return re.search(f'^pvrdma_{pattern}.* {value}$',
                     agent(host, 'pvrdma/metrics'), re.M)


def dry_json(words):
    return json.loads(ctl(f'--format=json --dry-run --end-traffic {words}'))


def test_in_use():
    text = ctl('export')
    without = re.sub('.*vm2.*\n', '', text)
    a, b = pair()
    with exact((a, b)):
        ctl('wait-until Host_Private h2 ports_in_use=vm2')
        wait_for('the pair', lambda: ctl('list Live_Path'))
        refused('apply -', 'port vm2 of', '--end-traffic', data=without)
        assert 'traffic of port vm2' in ctl('--dry-run apply -', data=without)
        assert dry_json('port-del dvs0 vm2') == {'changed': True,
                                                 'codes': ['port-in-use']}
        assert dry_json('port-add dvs0 vm3') == {'changed': True}
        ctl('--wait=hosts apply -', data=text.replace('storage', 'disks')
            .replace('=20', '=30') + 'port vm3 host=h1\n')
        assert ports('h1') == ['vm1', 'vm3']
        ctl('--wait=hosts apply -', data=text)
        refused('switch-del dvs0 -- ' + DEFINITION % 'h1 h2', '--end-traffic')

        assert 'h22 was not added' in change('port-set dvs0 vm2 host=h22', 1)
        restart('h2', 'ovs-pvrdmad')
        change('sync')
        assert (ports('h1'), ports('h2')) == (['vm1'], ['vm2'])
        assert 'port vm2: host h22 was not added' in doctor()
        assert has_metric('definition_host_not_added.*"vm2".*"h22"')
    ctl('wait-until Host_Private h2 ports_in_use=vm2')
    warned('--wait=hosts --end-traffic apply -', 'port vm2 of', data=without)
    assert not ports('h2')
    a.kill()
    ctl('wait-until Host_Private h1 ports_in_use=[]')
    warned('port-del dvs0 vm1')


def test_peers():
    def check(words, allowed):
        change('--end-traffic ' + words)
        for host, ends in ('h1', 'vm1 10.0.20.2'), ('h2', 'vm2 10.0.20.1'):
            trace = agent(host, 'pvrdma/trace ' + ends)
            assert ('each is an allowed peer' if allowed
                    else 'do not include') in trace, (words, trace)

    check('portgroup-add dvs0 web vlan=20 -- port-set dvs0 vm1 peers=web',
          False)
    check('port-set dvs0 vm2 portgroup=web', True)
    converse()
    check('port-set dvs0 vm2 portgroup=storage', False)
    check('port-set dvs0 vm1 peers=10.0.20.0/30', True)
    check('port-set dvs0 vm1 peers=10.0.20.4/30,::/1', False)

    # The host's own list holds beside the cluster's, and widens nothing.
    own = 'set Interface vm1 other_config:pvrdma-allowed-peers='
    vsctl(own + 'everybody')
    check('port-set dvs0 vm1 peers=nobody', False)
    vsctl(own + 'nobody')
    restart('h1', 'ovs-pvrdmad')
    check('port-set dvs0 vm1 peers=everybody', False)
    vsctl(own + 'group/storage')
    check('port-set dvs0 vm1 peers=storage', True)


def test_restart_alone():
    """Also the members of a group are known without the database."""
    pid = int(Path(SANDBOX, 'pvrdma-db.pid').read_text())
    subprocess.run(['ovs-appctl', '-t', SANDBOX + '/pvrdma-db.ctl', 'exit'],
                   check=True)
    wait_for("the server's end", lambda: ended(pid))
    for host in 'h1', 'h2':
        restart(host, 'ovs-pvrdmad', stop)
    for host in 'h1', 'h2':
        wait_for('the outage', lambda: 'problem' in agent(host, 'pvrdma/show'))
    converse()
    assert 'database is not reached' in agent('h1',
                                              'pvrdma/trace vm1 10.0.20.3')


def test_remedies():
    """The command that the trace advises has a lasting effect."""
    for mistake in 'vlan=21', 'path=memcpy':
        change('port-set dvs0 vm1 ' + mistake)
        change(re.search(r'\(pvrdma-ctl (\S+ \S+ \S+ [\w=]+)',
                         agent('h1', 'pvrdma/trace vm1 10.0.20.2'))[1])
        assert verdict('h1', 'vm1', '10.0.20.2') == 'tcp'


def test_definitions():
    assert 'FAIL' not in doctor() and not has_metric('definition')
    assert 'host h3 was not added' in doctor('h3')
    vsctl('remove Open_vSwitch . external_ids pvrdma-allow-options -- '
          'add-port dvs0 vm3 -- set Interface vm3 type=internal', host='h2')
    change('port-set dvs0 vm2 trust=host -- port-add dvs0 vm3 host=h2', 1)
    for name, text, metric in (('vm2', 'trust=host', 'option_lost'),
                               ('vm3', 'made by hand', 'failed')):
        assert re.search(f'FAIL +definition +port {name} .*{text}', doctor())
        assert has_metric(f'definition_{metric}.*"{name}"', host='h2')


def test_data_path():
    def on_both(words):
        for host in 'h1', 'h2':
            on(host, 'ip', *words.split())

    rule = ' ipproto tcp sport 7471 blackhole'
    for fault, mend, metric, text in (
            ('rule add' + rule, 'rule del' + rule, 'data_blocked',
             'h2, data port'),
            ('link set eth0 mtu 9000', 'link set eth0 mtu 1500',
             'drops_large_packets', 'the way to h2 drops large packets')):
        on_both(fault)
        a, b = pair()
        qa, qb = connect(a, b)
        Stream(a, qa, b, qb, seconds=60)
        assert re.search('FAIL +peer +' + text, doctor()), doctor()
        wait_for(metric, lambda: has_metric(f'peer_{metric}.*"h2"'))
        assert has_metric('peer_unreachable.*"h2"')
        a.kill()
        b.kill()
        on_both(mend)
        wait_for('the way', lambda: has_metric('peer_unreachable.*"h2"', 0))


def test_removal():
    """rping is told when its port moves, and when it is deleted behind the
    agent's back."""
    def unseen(*daemon):
        stop(*daemon)
        ctl('--end-traffic port-del dvs0 vm1')
        vsctl('del-port vm1', host='h2')

    for host, event in (('h1', lambda: change('--end-traffic port-set dvs0 '
                                              'vm1 host=h2')),
                        ('h2', lambda: restart('h2', 'ovs-pvrdmad', unseen))):
        said = Path('rping.' + host)
        with said.open('w') as log, subprocess.Popen(
                ['on', host, 'timeout', '100', 'pvrdma-run', '--port', 'vm1',
                 '--', 'rping', '-s', '-a', '10.0.20.1'], stderr=log) as rping:
            wait_for('rping', lambda: 'listens' in agent(host, 'pvrdma/show'))
            event()
            wait_for('the event', lambda: 'device removal' in said.read_text())
            rping.terminate()


def test_election():
    def cluster(host, words):
        return on(host, 'sh', '-c', f'pvrdma-cluster {words} 2>&1',
                  check=False)

    def set_by_leader(text):
        said = cluster('h2', 'election-timer ' + text)
        leader = re.search(r'this command on 10\.1\.0\.(\d)', said)
        if leader:
            said = cluster('h' + leader[1], 'election-timer ' + text)
        return 'The election timer is' in said

    assert 'with its unit' in cluster('h1', 'election-timer 5000')
    for text, shown in ('9 s', 9000), ('1.5S', 1500), ('1000ms', 1000):
        wait_for('a leader', lambda: set_by_leader(text))
        wait_for('all servers', lambda: all(
            f'Election timer: {shown}\n' in cluster(host, 'status')
            for host in SERVERS))
    assert '1000 ms' in cluster('h3', 'election-timer')


def test_full_disk():
    """A limit on the file's size stands for a full disk."""
    def cluster(words):
        return on('h3', 'sh', '-c', 'pvrdma-cluster %s 2>&1' % words,
                  check=False)

    def fail_writes():
        pid = Path(SANDBOX, 'h3/pvrdma-db.pid').read_text().strip()
        for limit in file.stat().st_size, 'unlimited':
            subprocess.run(['prlimit', '--pid', pid, f'--fsize={limit}:'],
                           check=True)
            on('h1', 'pvrdma-ctl', f'--db=unix:{SANDBOX}/h1/pvrdma-db.sock',
               'port-add', 'dvs0', os.urandom(4).hex())
            wait_for('the report', lambda: 'is damaged' in cluster('status'))

    file = Path(SANDBOX, 'h3/pvrdma-cluster.db')
    start = 'start 10.1.0.1 10.1.0.2 10.1.0.3'
    assert re.search('ok +server', doctor('h3')), doctor('h3')
    fail_writes()
    assert re.search('FAIL +server .*full disk', doctor('h3'))
    on('h3', libexec('pvrdma-write-metrics'), 'metrics.prom')
    assert 'file_damaged 1\n' in Path('metrics.prom').read_text()
    shutil.copy(file, 'damaged.db')
    on('h3', 'sh', '-ec', howto_blocks('backup.rst')[-1][1]
       .replace('/run/openvswitch', '$OVS_RUNDIR'))
    assert not cluster('check')

    fail_writes()
    assert 'written anew' in cluster('stop')
    assert 'is in the cluster' in cluster(start)
    cluster('stop')
    shutil.copy('damaged.db', file)
    assert 'move it away' in cluster(start)
    file.unlink()
    assert 'is in the cluster' in cluster(start + ' --no-keys')


if __name__ == '__main__':
    os.environ['PVRDMA_PEER_TIMEOUT'] = '18'    # Eight seconds in all.
    change(DEFINITION % 'h1 h2')
    run_tests(globals(), sys.argv[1:])
