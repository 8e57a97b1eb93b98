# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""host-join and host-leave, with a server that pvrdma-cluster starts on h1.

usage: join.py TEST...

Runs in a bare sandbox with two hosts, whose own database is another cluster's
here.  Each test starts where the one before it ends.
"""
import hashlib
import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, on, run_tests, scaled, vsctl, wait_for)
from ctl import howto_blocks                    # noqa: E402
from far import restart, stop  # noqa: E402
from verbs_peer import Peer, connect, talk      # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
SERVER = f'unix:{SANDBOX}/h1/pvrdma-db.sock'
# The sandbox sets PVRDMA_DB; a host does not.
PLAIN = 'env', '-u', 'PVRDMA_DB', f'OVS_CTL_TIMEOUT={scaled(60)}'
JOIN = 'host-join 10.1.0.1 --switch dvs0'
UUID = '6f1c2a34-0b5d-4e6f-8a7b-9c0d1e2f3a4b'


def words(line):
    return [*PLAIN, 'pvrdma-ctl', *shlex.split(line)]


def ctl(host, line, *texts, status=0):
    """Runs pvrdma-ctl, which must print all 'texts'.  Returns all output."""
    done = attempt(*words(line), host=host)
    said = done.stdout + done.stderr
    assert done.returncode == status, done
    assert all(text in said for text in texts), (texts, done)
    return said


def start(host, line):
    return subprocess.Popen(['on', host, *words(line)], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def select(remote, database, **columns):
    """Returns the sorted rows of each table in 'columns'."""
    query = json.dumps([database] + [
        {'op': 'select', 'table': table, 'where': [], 'columns': names.split()}
        for table, names in columns.items()])
    answer = on('', 'ovsdb-client', 'transact', remote, query)
    return [sorted(result['rows'], key=str) for result in json.loads(answer)]


def name_file(host):
    return SANDBOX / host / 'openvswitch/system-id.conf'


def local_state(host):
    return (select(f'unix:{SANDBOX}/{host}/db.sock', 'Open_vSwitch',
                   Open_vSwitch='external_ids', Bridge='name', Port='name',
                   SSL='private_key certificate ca_cert'),
            name_file(host).exists() and name_file(host).read_text())


def state(host):
    return local_state(host), select(SERVER, 'Pvrdma', Host='name encap_ip',
                                     Host_Private='host', Switch='name hosts')


def setting(host, key):
    return dict(local_state(host)[0][0][0]['external_ids'][1]).get(key)


def refused(host, *cases):
    """Each case is a line and the words of its error; none changes a thing."""
    before = state(host)
    for line, *texts in cases:
        ctl(host, line, *texts, status=1)
    assert state(host) == before


def seen_by(host):
    health = json.loads(appctl('pvrdma/health', host=host))
    return [other['name'] for other in health['hosts']]


def make_fresh():
    """Takes the hosts out of the sandbox's cluster, which they joined by
    hand."""
    # The doctor's check of QEMU is slow, and has its own tests.
    os.symlink('/bin/false', SANDBOX / 'bin/qemu-system-x86_64')
    for host in 'h1', 'h2':
        ctl(host, 'host-leave', 'has left')
        assert setting(host, 'system-id') == host
        vsctl('remove Open_vSwitch . external_ids system-id pvrdma-encap-ip',
              host=host)
        name_file(host).parent.mkdir()
    assert not on('', 'pvrdma-ctl', 'list', 'Host')


def test_lab():
    make_fresh()
    fresh = local_state('h2')
    block, = (block for _, block in howto_blocks('cluster.rst')
              if '--no-keys' in block)
    for line in block.splitlines():
        host, command = line.split('# ', 1)
        said = on(host, *PLAIN, *shlex.split(command))
        is_first = host == 'h1' and 'host-join' in command
        assert ('Switch dvs0 is new' in said) == is_first, said
    assert 'h1, control port 7472 at 10.1.0.1: reachable' in said, said
    assert said.endswith('The doctor has found no fault.\n'), said
    assert (seen_by('h1'), seen_by('h2')) == (['h2'], ['h1'])
    assert name_file('h2').read_text() == 'h2\n'
    assert vsctl('list-br', host='h2') == 'dvs0'
    ctl('h2', 'show', 'dvs0', '10.1.0.1:7471', '10.1.0.2:7471')

    joined = state('h2')
    findings = json.loads(attempt(*words('-f json --switch=dvs0 host-join '
                                         '10.1.0.1'), host='h2').stdout)
    assert findings[0]['status'] == 'ok' and state('h2') == joined
    assert findings[0]['changed'] is False
    for line, changed in ((JOIN, 'false'), (JOIN + ' --switch=new', 'true'),
                          ('host-leave', 'true')):
        ctl('h2', '-f json --dry-run ' + line, f'{{"changed":{changed}}}')
    refused('h2', ('host-join 10.1.0.254', 'host-leave'),
            (JOIN + ' --name=h3', 'system-id h2 already'))
    ctl('h2', 'host-leave --dry-run', 'would leave')
    assert state('h2') == joined
    ctl('h2', 'host-leave')
    assert local_state('h2') == fresh and not seen_by('h2')
    assert ctl('h1', 'export').endswith('switch dvs0\n    host h1\n')
    assert 'h2' not in ctl('h1', 'host-list')
    ctl('h2', 'host-leave', 'in no cluster')


def test_refusals():
    schema = json.loads(Path(os.environ['PVRDMA_PKGDATADIR'],
                             'pvrdma.ovsschema').read_text())
    Path('old.ovsschema').write_text(json.dumps(schema | {'version': '1.1.0'}))
    on('', 'ovsdb-tool', 'create', 'old.db', 'old.ovsschema')
    server = ['on', 'h1', 'ovsdb-server', 'old.db', '-vconsole:off',
              f'--unixctl={SANDBOX}/old.ctl', '--remote=ptcp:6650:10.1.0.1']
    with subprocess.Popen(server) as old:
        try:
            wait_for('the old server', lambda: not attempt(
                'ovsdb-client', 'list-dbs', 'tcp:10.1.0.1:6650',
                host='h1').returncode)
            refused('h2', ('host-join 10.1.0.1:6650', 'schema before 1.6.0',
                           'pvrdma-cluster convert'))
        finally:
            old.terminate()

    appctl('ovsdb-server/add-remote', 'ptcp:6640:10.1.0.1',
           daemon='ovsdb-server')
    ctl('h1', 'create Host name=gone encap_ip=\'"fd00:1::2"\' encap_port=7471')
    refused('h2',
            ('host-join', 'usage'),
            ('host-join ""', 'empty'),
            ('host-join 10.1.0.1 --switch', 'needs a value'),
            ('host-join 10.1.0.1 --swatch=a', '--swatch=a is not understood'),
            ('host-join 10.1.0.1 --switch a/b', 'cannot name a switch'),
            (JOIN + ' -- show', 'alone'),
            ('show -- host-leave', 'alone'),
            ('host-join ptcp:6646', 'tcp:ADDRESS:PORT'),
            ('host-join 10.1.0', 'IPv4 or IPv6'),
            ('host-join 10.1.0.1:70000', 'the port must'),
            ('host-join tcp:10.1.0.1,ssl:10.1.0.2', 'both'),
            ('host-join ssl:10.1.0.1', '--private-key'),
            ('host-join 10.1.0.1:6649', 'pvrdma-cluster start'),
            ('host-join 10.1.0.1:6640', 'a server of the Pvrdma database'),
            ('host-join 10.1.0.1 10.1.0.254', 'different databases'),
            (JOIN + ' --ip 10.1.0.9', 'no such address'),
            (JOIN + ' --ip fd00:1::2', 'host-del gone'),
            (JOIN + ' --name h1', 'belongs to the host h1 at 10.1.0.1'))
    ctl('h1', 'host-del gone')
    restart('h2', 'ovs-pvrdmad', lambda *daemon: (
        stop(*daemon), refused('h2', (JOIN, 'systemctl start ovs-pvrdmad'))))


def test_spellings():
    ctl('h1', 'init ptcp:6646 ptcp:6648:[::]')
    wait_for('the new port', lambda: not attempt(
        'ovsdb-client', 'list-dbs', 'tcp:[fd00:1::1]:6648',
        host='h1').returncode)
    before = state('h2')
    for typed, ip, remote in (
            ('10.1.0.1', '10.1.0.2', 'tcp:10.1.0.1:6646'),
            ('TCP://10.1.0.1:6646', '10.1.0.2', 'tcp:10.1.0.1:6646'),
            ('[fd00:1::1]:6648', 'fd00:1::2', 'tcp:[fd00:1::1]:6648'),
            ('"10.1.0.1/24, FD00:1::1" tcp:10.1.0.2', '10.1.0.2',
             'tcp:10.1.0.1:6646,tcp:10.1.0.2:6646,tcp:[fd00:1::1]:6646')):
        ctl('h2', f'host-join {typed} --dry-run',
            f'h2 at {ip} would be in the cluster at {remote}.')
    assert state('h2') == before

    ctl('h1', 'host-leave')
    assert not ctl('h1', 'list Switch')
    refused('h1', ('host-join localhost', 'tcp:127.0.0.1:6646', 'loopback'))
    ctl('h1', 'host-join localhost --ip 10.1.0.1 --switch dvs0')
    assert setting('h1', 'pvrdma-remote') == 'tcp:127.0.0.1:6646'


def test_undone():
    """The second bridge fails, when all else has been changed."""
    vsctl('add-br br0 -- add-port br0 dvs1 -- set Interface dvs1 '
          'type=internal', host='h2')
    refused('h2', (JOIN + ' --switch dvs1', 'has a port named dvs1',
                   'all changes were taken back'))
    vsctl('del-br br0', host='h2')


def test_others():
    """The command waits for h1, which is cut off from the database.  The host
    h2 has a name as the packages of Open vSwitch give it."""
    vsctl(f'set Open_vSwitch . external_ids:system-id={UUID}', host='h2')
    name_file('h2').write_text('other\n')
    refused('h2', (JOIN, 'make the two equal'))
    name_file('h2').write_text(UUID + '\n')

    remote = 'set Open_vSwitch . external_ids:pvrdma-remote=tcp:10.1.0.1:'
    vsctl(remote + '6649')
    wait_for('the cut', lambda: ':6649"' in appctl('pvrdma/health'))
    with start('h2', JOIN) as joining:
        ctl('h1', f'wait-until Switch dvs0 hosts{{>=}}{UUID}')
        try:
            assert not joining.communicate(timeout=0.5)
        except subprocess.TimeoutExpired:
            vsctl(remote + '6646')
        said = joining.communicate()[0]
    assert not joining.returncode and 'warning' not in said, said
    assert seen_by('h1') == [UUID]


def test_leave():
    ctl('h2', '--wait=hosts port-add dvs0 p1 host=h1 -- '
        f'port-add dvs0 p2 host={UUID}')
    a, b = (Peer(port, ['on', host, 'pvrdma-run', '--port', port, '--'])
            for port, host in (('p1', 'h1'), ('p2', 'h2')))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    refused('h2', ('host-leave', 'in use: p2', '--end-traffic'))
    ctl('h2', 'host-leave --end-traffic', 'stay defined', 'p2')
    assert not vsctl('list-br', host='h2')
    assert setting('h2', 'system-id') == UUID and name_file('h2').exists()
    a.kill()
    b.kill()

    # The definition of p2 is a fault that the doctor finds.
    ctl('h1', JOIN, 'FAIL', 'has joined, but', status=2)
    ctl('h1', 'port-del dvs0 p2')


def test_own_database():
    """A host's own ports outlast a cluster, also one that is down."""
    ctl('h2', 'init-local')
    ctl('h2', f'switch-add dvs0 -- switch-add-host dvs0 {UUID} -- '
        f'port-add dvs0 own host={UUID}')
    vsctl('wait-until Port own', host='h2')
    ctl('h1', f'port-add dvs0 p2 host={UUID}')
    ctl('h2', JOIN, 'own database defines own')
    vsctl('wait-until Port p2', host='h2')
    assert vsctl('list-ports dvs0', host='h2').split() == ['own', 'p2']

    on('h1', 'pvrdma-cluster', 'stop')
    ctl('h2', 'host-leave', 'With --force', status=1)
    ctl('h2', 'host-leave --force', 'host-del ' + UUID)
    assert vsctl('list-ports dvs0', host='h2') == 'own'
    ctl('h2', 'port-list', 'own')


def keys(host):
    return (f' --private-key pki/{host}-privkey.pem --certificate '
            f'pki/{host}-cert.pem --ca-cert pki/switchca/cacert.pem')


def test_keys():
    make_fresh()
    on('h1', 'pvrdma-cluster', 'start', '10.1.0.1', *keys('h1').split())
    refused('h2',
            (JOIN + ' --private-key pki/h2-privkey.pem', '--certificate is'),
            (JOIN + keys('h3'), 'No such file'),
            (JOIN + keys('h2').replace('h2', 'h1', 1), 'is not the key of'),
            (JOIN + keys('h2') + ' --name=h3', 'names "h2"'))

    # A server's own socket has an operator's rights.
    ctl('h1', JOIN + keys('h1'), 'ssl:10.1.0.1:6646', 'is a member of dvs0')
    refused('h1', (JOIN + keys('h2'), 'has other keys', 'pvrdma-ca-cert'))
    assert not vsctl('get-ssl')


def obey(said):
    """Runs the one command for the operator that 'said' has."""
    command, = (line for line in said.splitlines() if line.startswith('    '))
    on('h1', *PLAIN, 'sh', '-c', command)


def test_role():
    before = state('h2')
    vsctl('set Open_vSwitch . external_ids:hostname=h2.example', host='h2')
    said = ctl('h2', JOIN + keys('h2'), 'Host h2 at', 'role may not define')
    assert seen_by('h1') == ['h2'] and not vsctl('list-br', host='h2')
    obey(said)
    assert 'may not define' not in ctl('h2', JOIN, 'is a member of dvs0')
    assert vsctl('list-br', host='h2') == 'dvs0'
    assert 'host h2' in on('h2', 'env', '-u', 'PVRDMA_DB', '-C', '/',
                           'pvrdma-ctl', 'export')

    obey(ctl('h2', 'host-leave', 'role may not define'))
    vsctl('set Open_vSwitch . external_ids:hostname=h2', host='h2')
    assert state('h2') == before


def test_interrupted():
    """The server refuses the agent's rows, so the command waits."""
    before = state('h2')
    ctl('h1', 'set RBAC_Permission Host insert_delete=false')
    with start('h2', JOIN + keys('h2')) as joining:
        wait_for('the remote', lambda: setting('h2', 'pvrdma-remote'))
        joining.terminate()
        said = joining.communicate()[0]
    assert joining.returncode == 1 and 'taken back' in said, said
    assert state('h2') == before
    ctl('h1', 'init')


def join_as_released(host):
    """Moves the keys to where host-join of 0.7.0 puts them."""
    names = 'pvrdma-private-key pvrdma-certificate pvrdma-ca-cert'
    files = ' '.join(setting(host, name) for name in names.split())
    vsctl(f'remove Open_vSwitch . external_ids {names} -- set-ssl {files} -- '
          'set SSL . external_ids:pvrdma-joined=keys', host=host)


def test_shared():
    """Name and keys stay if the host had them, or if OVN uses them now."""
    vsctl('set Open_vSwitch . external_ids:system-id=h2 -- set-ssl '
          + ' '.join(map(os.path.abspath, keys('h2').split()[1::2])),
          host='h2')
    name_file('h2').write_text('h2\n')
    before = state('h2')
    ctl('h2', f'--db={SERVER} {JOIN}' + keys('h2'), 'is a member of dvs0')
    ctl('h2', f'--db={SERVER} host-leave')
    assert state('h2') == before

    join_as_released('h1')
    vsctl('set Open_vSwitch . external_ids:ovn-remote=ssl:10.1.0.1:6642')
    ctl('h1', 'host-leave')
    assert setting('h1', 'system-id') == 'h1' and name_file('h1').exists()
    assert 'h1-cert.pem' in vsctl('get-ssl')
    on('h1', 'pvrdma-cluster', 'stop')


BACKUP = SANDBOX / 'h2/pvrdma-host.state'


def delete_conf_db(*commands, reboot=True):
    """'commands' of ovs-vsctl are the boot scripts of h2."""
    def delete(host, daemon):
        stop(host, daemon)
        on(host, 'sh', '-ec', 'cd "$OVS_DBDIR"; rm conf.db; ovsdb-tool create '
           'conf.db schema')

    (SANDBOX / 'h2/schema').write_text(
        on('h2', 'ovsdb-client', 'get-schema', 'Open_vSwitch'))
    if reboot:
        stop('h2', 'ovs-pvrdmad')
    restart('h2', 'ovsdb-server', delete)
    vsctl(' -- '.join(['--no-wait --retry init', *commands]), host='h2')
    if reboot:
        restart('h2', 'ovs-pvrdmad', lambda *_: None)


def settings():
    return select(
        f'unix:{SANDBOX}/h2/db.sock', 'Open_vSwitch',
        SSL='private_key certificate ca_cert external_ids',
        Bridge='name datapath_type other_config external_ids',
        Port='name tag protected external_ids',
        Interface='name type options other_config external_ids '
        'ingress_policing_rate'), [
            setting('h2', key) for key in (
                'system-id', 'pvrdma-remote', 'pvrdma-encap-ip',
                'pvrdma-joined', 'pvrdma-allow-options', 'pvrdma-private-key',
                'pvrdma-certificate', 'pvrdma-ca-cert')]


def wait_said(words, *command):
    wait_for(words, lambda: words in str(attempt(
        'ovs-appctl', '-t', 'ovs-pvrdmad', *command, host='h2')))


def test_deleted():
    obey(ctl('h2', JOIN + keys('h2')))
    ctl('h1', '--wait=hosts port-add dvs0 p1 host=h1 ip=10.0.0.1 -- port-add '
        'dvs0 p3 host=h1 ip=10.0.0.3 -- port-add dvs0 p2 host=h2')
    vsctl('set Open_vSwitch . external_ids:pvrdma-allow-options=companion -- '
          'set Bridge dvs0 other_config:pvrdma-path=tcp -- set Interface p2 '
          'other_config:pvrdma-allowed-peers=p1 -- add-port dvs0 own tag=7 '
          'protected=true -- set Interface own type=pvrdma options:max-qp=9 '
          'ingress_policing_rate=5000 -- add-port dvs0 up0 -- set Interface '
          'up0 type=hca options:device=mlx9', host='h2')
    before = settings()

    # Release 0.4.0 wrote no file.  A mistake is not what comes back.
    restart('h2', 'ovs-pvrdmad', lambda *a: (stop(*a), BACKUP.unlink()))
    wait_for('the file', BACKUP.exists)
    vsctl('--no-wait set Interface own options:max-qp=lots', host='h2')
    wait_said('lots', 'pvrdma/show')
    for reboot in True, False:
        delete_conf_db(reboot=reboot)
        wait_for('the settings', lambda: settings() == before)
    wait_said('do not include p3', 'pvrdma/trace', 'p2', '10.0.0.3')
    a, b = (Peer(port, ['on', host, 'pvrdma-run', '--port', port, '--'])
            for port, host in (('p1', 'h1'), ('p2', 'h2')))
    qa, qb = connect(a, b)
    talk(a, qa, b, qb, n=10)
    a.kill()
    b.kill()

    # What a boot script makes stays, and the cluster's database is not needed.
    on('h1', 'pvrdma-cluster', 'stop')
    delete_conf_db('add-br dvs0', 'add-port dvs0 own tag=8',
                   'set Interface own type=pvrdma',
                   'set Open_vSwitch . external_ids:pvrdma-allow-options=hca')
    vsctl('wait-until Interface p2 other_config:pvrdma-allowed-peers=p1',
          host='h2')
    assert vsctl('get Port own tag -- get Bridge dvs0 other_config',
                 host='h2').split() == ['8', '{pvrdma-path=tcp}']
    assert setting('h2', 'pvrdma-allow-options') == 'hca'
    wait_said('starting_ms', 'pvrdma/health')


def test_released():
    """The agent of 0.5.0 wrote the sample, on h2 of such a sandbox."""
    sample = Path(__file__).parents[1] / 'agent/released-state/0.5.0'
    stop('h2', 'ovs-pvrdmad')
    BACKUP.write_bytes((sample / BACKUP.name).read_bytes())
    delete_conf_db(reboot=False)
    restart('h2', 'ovs-pvrdmad', lambda *_: None)
    vsctl('wait-until Bridge dvs0 other_config:pvrdma-path=tcp -- '
          'wait-until Port own tag=7 protected=true -- '
          'wait-until Interface own type=pvrdma options:max-qp=9 '
          'other_config:pvrdma-allowed-peers=p1 ingress_policing_rate=5000 -- '
          'wait-until Interface up0 type=hca options:device=mlx9', host='h2')
    assert setting('h2', 'pvrdma-allow-options') == 'companion'
    wait_for('the port in the cluster', lambda: 'vlan' in on(
        '', 'pvrdma-ctl', 'find', 'Port_Binding', 'port=own', 'host=h2'))


def test_not_restored():
    def check_alone(words):
        wait_said(words, 'pvrdma/show')
        assert not setting('h2', 'pvrdma-remote')
        assert not vsctl('list-br', host='h2')

    on('', 'pvrdma-ctl', 'sync')
    whole = BACKUP.read_text()
    delete_conf_db('set Open_vSwitch . external_ids:system-id=clone')
    check_alone('has another external_ids:system-id')
    assert BACKUP.read_text() == whole

    def edited(old, new):
        body = whole.split('\n', 1)[1].replace(old, new)
        digest = hashlib.sha1(body.encode()).hexdigest()
        return f'PVRDMA STATE {digest}\n{body}'

    for text, words in (
            (whole.replace('p1', 'p3'), 'is damaged'),
            (edited('"version":1', '"version":2'), 'format version 2'),
            (edited('"tag":8', '"tag":8000'), 'contents are invalid')):
        BACKUP.write_text(text)
        delete_conf_db()
        check_alone(words)
        assert BACKUP.read_text() == text

    BACKUP.write_text(whole)
    delete_conf_db()
    wait_said('p2', 'pvrdma/show')
    ctl('h2', 'host-leave --force')
    wait_for('the removal', lambda: not BACKUP.exists())


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
