# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of pvrdma-ctl on an empty database; the argument names one."""
import json
import os
import signal
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from commands import ctl, run_tests, scaled, try_ctl  # noqa: E402
from ctl import libexec, refused  # noqa: E402


def query(line):
    return json.loads(ctl('--format=JSON ' + line))


def stores(line, where, expected):
    ctl(line)
    assert query('get ' + where) == expected, (line, query('get ' + where))


def add_host(name, age_s=0):
    ctl('create Host name=%s -- create Host_Private host=%s alive_at=%d'
        % (name, name, (time.time() - age_s) * 1000))


def values():
    ctl('switch-add a -- switch-add b -- port-add a p -- port-add b p -- '
        'portgroup-add a g')
    refused('set Port p vlan=1', 'a/p or b/p')
    stores('set Port a/p vlan=VLAN20', 'Port a/p vlan', 20)
    assert query('get port b/p vlan') == []
    stores('port-set b/p vlan=tag=7', 'Port b/p vlan', 7)
    stores('set Switch a options:pvrdma-path=TCP', 'Switch a options',
           {'pvrdma-path': 'tcp'})
    refused('set Switch a options:pvrdma-path=tpc', 'memcpy, hca or tcp')
    refused('add Switch a options pvrdma_path=tcp', 'options:pvrdma-path')
    refused('set Global . options:pvrdma-path=tcp', 'of the Switch')
    stores('set Port_Group a/g options:max-pinned=4GiB options:path=HCA '
           'options:hw-version=vmx-18 options:protocol=RoCEv1',
           'Port_Group a/g options',
           {'max-pinned': '4G', 'path': 'hca', 'hw-version': '18',
            'protocol': 'rocev1'})
    stores('port-set a p "ip=10.0.0.1/24, FD00::1/64" mac=02-AA-00-00-00-01',
           'Port a/p options',
           {'ip': '10.0.0.1,fd00::1', 'mac': '02:aa:00:00:00:01'})
    refused('set Port a/p options:max-pinned=4X', 'max-pinned must be')

    peers = 'Port a/p allowed_peers'
    stores('port-set a p peers=a/q,10.0.0.2/24', peers,
           ['::ffff:10.0.0.2', 'q'])
    stores('add %s a/r FD00::2/64' % peers, peers,
           ['::ffff:10.0.0.2', 'fd00::2', 'q', 'r'])
    stores('remove %s 10.0.0.2 a/q' % peers, peers, ['fd00::2', 'r'])
    refused('add %s b/q' % peers, 'b/q')
    stores('set Port a/p allowed_peers=NOBODY', peers, ['nobody'])
    stores('set Port a/p allowed_gids=10.0.0.1/24', 'Port a/p allowed_gids',
           ['::ffff:10.0.0.1'])
    refused('set Port a/p allowed_gids=10.0.0.0/24', 'not a network')
    refused('add Port a/p allowed_gids 10.0.0.256', 'a GID is')

    for words in ('vlan=20 box', 'VLAN20 box', 'box vlan=20', '" 20" box',
                  'tag=20 description=box'):
        stores('native-add a 10.9.0.5/24 ' + words,
               'Native_Endpoint a/10.9.0.5 vlan description', [20, 'box'])
        ctl('native-del a 10.9.0.5 vlan=20')
    for words in ('vlan=x', 'vlan=5000', '-1', '20,30', '20 vlan=30'):
        refused('native-add a 10.9.0.5 ' + words, 'VLAN')
    stores('create Native_Endpoint switch=a gid=FD00:0::9/64 vlan=vlan3',
           'Native_Endpoint fd00::9 gid vlan', ['fd00::9', 3])
    refused('create Native_Endpoint switch=a gid=box', 'a GID is')

    add_host('h1')
    stores('set Host h1 drain=Yes', 'Host h1 drain', True)
    ctl('set-connection Read-Only PTCP:0:127.0.0.1')
    assert ctl('get-connection') == 'read-only role="" ptcp:0:127.0.0.1\n'
    refused('set-connection ptcp:0:127.0.0.1 read-only', 'before its target')
    refused('set-connection ptcp:66466:127.0.0.1', 'no connection')
    refused('--dry-run init-local', 'no dry run')
    refused('--file=other.db init-local', 'from another file')
    refused('--file=other.db show', 'options of init-local')


# In an order in which each succeeds.
COMMANDS = '''init-local; init; sync; switch-add s; switch-add-host s h;
switch-set s path=tcp; export; apply other.pvrdma;
portgroup-add s g; portgroup-set s g max-qp=5; portgroup-list;
portgroup-unset s g max-qp; port-add s p; port-set s p vlan=2;
port-unset s p vlan; uplink-add s h d; native-add s 10.0.0.1;
create Host name=h; host-drain h; host-undrain h; host-list; uplink-list;
switch-list; port-list; native-list; definition-list; show; graph;
set-connection ptcp:0:127.0.0.1; get-connection; del-connection;
set-ssl /k /c /a; get-ssl; del-ssl; comment x; list Port; find Port name=p;
get Port p name; set Host h hostname=x; add Host h external_ids a=b;
remove Host h external_ids a; clear Host h external_ids; wait-until Host h;
destroy Native_Endpoint 10.0.0.1; --if-exists native-del s 10.0.0.1;
uplink-set s h d priority=1; uplink-unset s h d priority;
uplink-del s h d; port-del s p; portgroup-del s g; switch-del-host s h;
host-del h; switch-del s; cdi'''

CHANGES = '''--may-exist switch-add s; --may-exist switch-add-host s h;
switch-set s path=tcp; apply other.pvrdma;
--may-exist portgroup-add s g; portgroup-set s g max-qp=5;
--may-exist port-add s p portgroup=g; --if-exists portgroup-unset s g max-qp;
port-set s p max-cq=2; --if-exists port-unset s p max-cq;
--may-exist uplink-add s h d;
--may-exist native-add s 10.0.0.1; host-drain h;
--end-traffic host-drain h; host-undrain h;
set-connection ptcp:0:127.0.0.1; del-connection; set-ssl /k /c /a; del-ssl;
set Host h hostname=x; add Host h external_ids a=b;
remove Host h external_ids a; --if-exists native-del s 10.0.0.1;
uplink-set s h d priority=1; --if-exists uplink-unset s h d priority;
--if-exists uplink-del s h d; --if-exists port-del s p;
--if-exists portgroup-del s g; --if-exists switch-del-host s h;
--if-exists host-del h; --if-exists switch-del s;
--wait=hosts --may-exist switch-add t'''


def write_file():
    with open('other.pvrdma', 'w') as file:
        file.write('pvrdma-definition 1\nswitch other\n')


def sample(column, kind):
    """A value of the type 'kind'.  Names are those of COMMANDS."""
    if isinstance(kind, dict) and 'key' in kind:
        key = sample(column, kind['key'])
        return (['map', [[key, sample(column, kind['value'])]]]
                if 'value' in kind else key)
    if isinstance(kind, dict):
        choices = kind.get('enum') or sample(column, kind['type'])
        return choices[1][0] if isinstance(choices, list) else choices
    if kind == 'string':
        return ('fd00::1' if 'gid' in column else 'h' if 'host' in column
                else {'switch': 's', 'port_group': 'g', 'created_by': '',
                      'encap_ip': '127.0.0.1'}.get(column, 'p'))
    if column == 'alive_at':
        return int(time.time() * 1000)
    return {'boolean': True, 'integer': 2 ** 50 if '_at' in column else 1
            }[kind]


def every_column():
    """No command relies on a table that it has not asked for."""
    def client(*words):
        return json.loads(subprocess.check_output(
            ['ovsdb-client', words[0],
             'unix:%s/db.sock' % os.environ['OVS_RUNDIR'], *words[1:]]))

    names = {'Switch': 's', 'Host': 'h', 'Port_Group': 'g',
             'Uplink_Definition': 'd'}
    for table, schema in client('get-schema', 'Pvrdma')['tables'].items():
        if schema.get('isRoot') and table not in ('Global', 'RBAC_Role'):
            row = {name: sample(name, column['type'])
                   for name, column in schema['columns'].items()
                   if 'uuid' not in str(column)}
            if table in names:
                row['name'] = names[table]
            assert 'error' not in str(client('transact', json.dumps(
                ['Pvrdma', {'op': 'insert', 'table': table, 'row': row}])))
    assert query('port-list')['data'][0][3:5] == ['h', 'up']
    write_file()
    for line in COMMANDS.split(';') + ['doctor', 'status',
                                       '--force switch-del s',
                                       '--force host-del h']:
        for options in '--dry-run ', '--dry-run --format=json ':
            done = try_ctl(options + line)
            assert done.returncode in (0, 1), done


def every_command():
    # No switch runs here, so its checks fail.
    done = try_ctl('--format=json doctor')
    assert done.returncode == 1 and json.loads(done.stdout), done

    os.makedirs(os.path.join(os.environ['OVS_RUNDIR'], 'pvrdma', 'p'))
    walked = {'status', 'doctor', 'host-join', 'host-leave',    # See join.py.
              'bundle',                                 # See monitoring.py.
              'ping', 'top',                # See vm-gateway-alerts.py.
              'allow-stale',                # See vm-gateway-stale.py.
              'allow-stuck', 'qemu-check',  # See vm-stuck.py.
              'qemu-build',                 # See tests/qemu.
              'host-ok-to-stop',            # See vm-gateway-fabrics.py.
              'vm-attach', 'vm-detach'}                 # See tests/attach.
    write_file()
    for line in COMMANDS.split(';'):
        query(line)
        walked.update(line.split())
    for line in ctl('--commands').splitlines():
        name = line.split(',')[1]
        assert name in walked, 'add %s to COMMANDS' % name

    assert query('switch-add a -- port-add a p') == {'changed': True}
    ports = query('port-list')
    assert ports['data'][0][:2] == ['a', 'p']
    assert query('switch-add b -- port-list') == ports | {'changed': True}
    assert query('show')['ports'] == ports
    lines = ctl('-f json port-list -- get Port p name -- sync -- port-list')
    same = ports | {'changed': False}
    assert list(map(json.loads, lines.splitlines())) == [same, 'p', same]
    lines = ctl('-f json --oneline comment -- port-list').splitlines()
    assert [json.loads(line) for line in lines] == [{}, ports]
    stores(r"""set Switch a 'external_ids={"k 1"="a\"b, c", n="5"}'""",
           'Switch a external_ids', {'k 1': 'a"b, c', 'n': '5'})


def changes():
    """A dry run knows of a change, and a repetition makes none."""
    write_file()
    ctl('init-local')
    assert query('init-local') == {'changed': False}
    ctl('create Host name=h')
    for line in CHANGES.split(';'):
        told = [query(dry + line)['changed'] for dry in ('--dry-run ', '') * 2]
        assert told == [True, True, False, False], (line, told)


def native_lists():
    ctl('switch-add s -- native-add s "10.0.0.1, fd00::1,10.0.0.2" '
        'protocol=nvme')
    refused('native-add s 10.0.0.3,nonsense', 'nonsense')
    refused('native-add s ,', 'a GID is')
    ctl('native-del s 10.0.0.2,fd00::1')
    assert ctl('export').count('protocol=nvme') == 1
    assert len(query('native-list')['data']) == 1


def status():
    """Faults come first, by hostname, and fit a screen."""
    uuid = '7a516dfa-0000-4000-8000-000000000000'
    add_host(uuid)
    ctl(f'set Host {uuid} hostname=north -- switch-add s')
    summary = {line['check']: line for line in query('status')}
    assert summary['hosts']['alive'] == 1 and not summary['paths']['total']
    for i in range(30):
        ctl(f'port-add s p{i} -- create Port_Binding switch=s port=p{i} '
            f'host={uuid} up=true ids=namespace starved=true '
            + ('live_arrays=a' if i < 29 else 'lost_arrays=b'))
    done = try_ctl('status')
    lines = done.stdout.splitlines()
    assert done.returncode == 1 and len(lines) <= 24, done
    assert lines[0].startswith('FAIL') and 'p29 on north' in lines[0], lines
    assert '17 further' in done.stdout and '29 of 30 live' in lines[-1], lines
    assert try_ctl('status --format=json').stdout.count('starved') == 30

    ctl(f'set Host_Private {uuid} alive_at=1')
    assert 'north is dead' in try_ctl('status').stdout
    ctl(f'set Host {uuid} drain=true')
    assert '1 drained (north)' in ctl('status')
    done = try_ctl('--db=unix:absent status')
    assert done.returncode == 1, done


def late_reader():
    """The time ends after the commit, while the output fills a pipe."""
    words = (f'pvrdma-ctl -t 1000 switch-add a -- set Switch a '
             f'external_ids:text={"x" * 1000}'
             + ' -- get Switch a external_ids' * 200).split()
    with subprocess.Popen(words, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, pipesize=4096) as blocked:
        assert blocked.stdout.read(1)
        blocked.send_signal(signal.SIGALRM)
        assert 'the commands have run' in blocked.stderr.read()
    assert blocked.returncode == 1
    ctl('get Switch a name')


def late_hosts():
    for name in ('h1', 'h2', 'h3'):
        add_host(name)
    ctl('set Host_Private h2 cfg=100')
    done = try_ctl('--wait -t 2s switch-add a')
    assert done.returncode == 1 and 'acted on it: h1,h3;' in done.stderr
    ctl('get Switch a name')
    refused('-t 1 wait-until Switch b', 'timeout after 1 s')

    # Without a timeout: hosts that die while they are waited for.
    with subprocess.Popen(['pvrdma-ctl', 'sync'], text=True,
                          stderr=subprocess.PIPE) as waiting:
        ctl('wait-until Global . cfg=2')
        ctl('set Host_Private h1 alive_at=1 -- set Host_Private h3 cfg=100')
        _, message = waiting.communicate(timeout=scaled(60))
    assert waiting.returncode == 1 and 'on it: h1;' in message, message


def vm_defaults():
    """The check that pvrdma-vm's unit makes before it starts the program."""
    program = libexec('pvrdma-check-defaults')
    line = b'OPTIONS=--doorbells=polled\n'
    for data, number in ((line + b'PVRDMA_RXE_WINDOWS=yes\r\n\r\n', None),
                         (b'# ' + line, None),
                         (b'OPTIONS="--a\n --b"\n', None),
                         (b'OPTIONS=--a \\\n --b\n', None),
                         (b'export ' + line, 1),
                         (line.decode().encode('utf-8-sig'), 1),
                         (line.decode().encode('utf-16'), 1),
                         (b'OPTS=--a\n', 1),
                         (line + line, 2),
                         (b'OPTIONS="--a"\n --user=b\n', 2)):
        with open('defaults', 'wb') as file:
            file.write(data)
        done = subprocess.run([program, 'defaults'], capture_output=True,
                              text=True, check=False)
        assert done.returncode == (2 if number else 0), (data, done)
        assert not number or 'line %d ' % number in done.stderr, (data, done)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:2], '')
