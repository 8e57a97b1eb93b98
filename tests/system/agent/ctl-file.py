# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-ctl export and apply, on a database without hosts.

usage: ctl-file.py TEST
"""
import json
import os
import random
import re
import resource
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import ctl, run_tests, try_ctl  # noqa: E402
from ctl import definitions, howto_blocks, refused, warned  # noqa: E402

FULL = os.environ.get('PVRDMA_FULL') == 'yes'
HEAD = 'pvrdma-definition 1\n'
FILE = HEAD + """
switch s path=tcp protect-traffic=true
    host h1
    uplink h1 u device=mlx5_0 priority=5
    native 10.0.0.9 vlan=20 description="the array"
    portgroup g vlan=20 max-pinned=8G peers=10.0.0.0/24,group/g
    port a portgroup=g host=h1 ip=10.0.0.1
    port b vlan=3 allowed-gids=10.0.0.2 peers=nobody external-ids:Owner=X
"""
NAMES = ('007', '1e3', 'true', 'No', 'null', '0x10', 'port', 'group', 'Vm',
         'vm', 'a#b', '@at', 'group:x', 'ü名', 'a\\b', '“q”', '-1')
TEXTS = NAMES + ('a b', '#', 'it\'s "so"', '\x1b[2J', 'a\nb\r', '\\x41', '\t',
                 'k=v', '\u00a0', '\u202e')
ID = r', \["definition-id", "\w+"\]|\["definition-id", "\w+"\](, )?'
COLUMNS = {
    'Switch': 'name,options,hosts',
    'Port_Group': 'switch,name,vlan,allowed_peers,options',
    'Port': 'switch,name,vlan,requested_host,allowed_gids,allowed_peers,'
            'port_group,options,inherited',
    'Uplink_Definition': 'switch,host,name,options',
    'Native_Endpoint': 'switch,vlan,gid,description',
}


def rows():
    """The definitions as the database has them, without the exporter."""
    lines = ctl('-f json --oneline ' + ' '.join(
        f'-- --columns={columns},external_ids list {table}'
        for table, columns in COLUMNS.items())).split('\n')[:-1]
    return [sorted(re.sub(ID, '', json.dumps(row))
                   for row in json.loads(line)['data'])
            for line in lines]


def empty():
    ctl(' '.join('-- --all destroy ' + table for table in COLUMNS))
    assert ctl('export') == HEAD


def random_switch(rng, switch):
    """Yields the commands that define it."""
    def some(*items):
        return [item for item in items if rng.random() < 0.5]

    def note(table, record, column='external_ids'):
        return ['set', table, record, '%s:%s=%s' % (
            column, *map(json.dumps, rng.sample(TEXTS, 2)))]

    def shared():
        peers = rng.choice((['nobody'], ['everybody'], rng.sample(
            ['10.1.0.0/16', 'fd00::/8', '10.2.0.1', 'FD00::1',
             *('portgroup:' + name for name in groups),
             *(switch + '/' + name for name in ('later', *ports)
               if name in ('later', *NAMES))], 4)))
        return some('vlan=%d' % rng.randrange(3), 'peers=' + ','.join(peers),
                    'max-pinned=%dMiB' % rng.choice((5, 2048)), 'trust=HOST',
                    'path=' + rng.choice(('auto', 'tcp')),
                    'direct-group=' + rng.choice(NAMES))

    hosts, groups = rng.sample(NAMES, 3), rng.sample(NAMES, 3)
    ports = rng.sample(TEXTS, 8)
    yield ['switch-add', switch, *some('path=hca', 'protect-traffic=true')]
    yield ['switch-add-host', switch, *hosts]
    yield from some(note('Switch', switch), note('Switch', switch, 'options'))
    for i, host in enumerate(hosts):
        yield ['uplink-add', switch, host, 'd', 'name=' + switch,
               *some('port=2')]
        yield ['native-add', switch, '10.3.0.1', str(i),
               *some('description=' + rng.choice(TEXTS))]
    yield from some(['switch-del-host', switch, hosts[0]])
    for group in groups:
        yield ['portgroup-add', switch, group, *shared()]
        yield from some(note('Port_Group', f'{switch}/{group}'))
    for i, port in enumerate(ports, 1):
        port = f'{switch}/{port}'
        yield ['port-add', port, *shared(), *some(
            'host=' + rng.choice(hosts), 'portgroup=' + rng.choice(groups),
            f'ip=10.0.0.{i}/24,fd00::{i}', f'mac=02-00-00-00-00-0{i}')]
        yield from some(note('Port', port),
                        ['set', 'Port', port, 'allowed_gids=fd00::5,1.2.3.4'])


def round_trips():
    for seed in range(100 if FULL else 12):
        rng = random.Random(seed)
        switches = rng.sample(NAMES, 2)
        states = []
        for _ in range(2):
            empty()
            ctl(*[word for switch in switches
                  for command in random_switch(rng, switch)
                  for word in ('--', *command)])
            done = try_ctl('export')
            assert not done.stderr, done
            states.append((done.stdout, rows()))

        # Into an empty database, and then over another definition.
        empty()
        for text, stored in states:
            ctl('apply -', data=text)
            assert (ctl('export'), rows()) == (text, stored), (seed, text)
            assert text.replace('\n', '').replace('\u00a0', '').isprintable()
            assert not ctl('apply -', data=text)
        assert not ctl('apply -', data=''.join(ctl('export', name)
                                               for name in switches))


def differences():
    commands, text = (block for _, block in howto_blocks('cluster.rst')
                      if 'storage vlan=20' in block)
    ctl('switch-add dvs0 -- switch-add-host dvs0 h1 h2 h3')     # As host-join.
    subprocess.run(['sh', '-ec', commands], check=True, capture_output=True)
    assert definitions() == text

    warned('apply -', data=FILE)
    kept = ctl('get Port a _uuid namespace')
    new = FILE.replace('port b vlan=3', 'port c vlan=3').replace('0/24', '0/8')
    plan = ctl('apply - --dry-run', data=new).splitlines()
    assert [' '.join(line.split()[:3]) for line in plan[:-1]] == [
        'switch s path=tcp', '- portgroup g', '+ portgroup g', '- port b',
        '+ port c'], plan
    assert 'widens the access of port a of switch s' in plan[-1], plan
    assert definitions('s') == FILE
    assert ctl('apply -', data=new).splitlines() == plan[:-1]
    assert definitions('s') == new and definitions('dvs0') == text
    assert ctl('get Port a _uuid namespace') == kept

    # Rows that hosts made are neither exported nor removed.
    ctl('create Port switch=s name=h vlan=9 created_by=h1')
    ctl('apply -', data=HEAD + 'switch s')
    assert ctl('export s') == HEAD + '\nswitch s\n'
    assert ctl('get Port h created_by') == 'h1\n'


def as_saved():
    shouted = FILE
    for word in ('pvrdma-definition', 'switch', 'host', 'uplink', 'native',
                 'portgroup', 'port', 'vlan', 'tcp', 'true', 'nobody',
                 'peers', 'group/', 'external-ids', 'device', 'allowed-gids'):
        shouted = shouted.replace(word, word.upper())
    lines = FILE.splitlines(True)
    for text in (FILE.replace('\n', '\r\n'), FILE.replace('\n', '\r'),
                 '\ufeff' + FILE, FILE.replace('    ', '\t'), FILE.rstrip(),
                 '# a\n\n' + FILE.replace('\n', ' \t# it\'s "b\n\n'), shouted,
                 FILE.replace('"', "'"), ''.join(lines[:3] + lines[:2:-1]),
                 FILE.replace('8G', '8192MiB').replace('vlan=', 'tag=')
                 .replace('group/g', '@g').replace('0.9 ', '0.9/24 ')):
        empty()
        warned('apply -', data=text)
        assert definitions() == FILE and not ctl('apply -', data=text), text


def mistakes():
    ctl('apply -', data=FILE)
    for line, cause in (
            ('prot c', 'not "prot"'), ('port', 'name is missing'),
            ('port vlan=1', 'name is missing'), ('port a', 'first in line 8'),
            ('port c vlan = 1', 'KEY=VALUE'), ('port c vlan=5000', 'VLAN'),
            ('port c vlan=1 TAG=1', 'twice'), ('port c ip=', 'empty'),
            ('port c allowed-gids=,', 'empty'), ('port c peers=', 'nobody'),
            ('port c allowed-gids=x', 'a GID is'), ('port c/d', 'directory'),
            ('port c max-pined=1G', 'max-pinned'), ('port "c', 'not closed'),
            ('port c portgroup=x', 'no port group x'), ('host a b', 'own'),
            ('port c ip=10.0.0.1 vlan=20', 'both have'), ('port c#', 'blank'),
            ('port c peers=a;b', 'a;b'), ('port “c”', 'curved'),
            ('port c\u00a0vlan=1', 'no-break'), ('port "\\xff"', 'UTF-8'),
            ('port c \\', 'one line'), ('port c\0', 'null'),
            ('portgroup x host=h1', 'of a port'), ('native box', 'a GID is'),
            ('native 10.0.0.8 ip=1', 'description'), ('<<<<<<< HEAD', 'word'),
            ('uplink h1 v port=0', '255'), ('switch t path=fast', 'memcpy'),
            ('switch t vlan=1', 'protect-traffic'),
            ('switch t protect-traffic=yse', 'true or false')):
        refused('apply -', 'line 10: ', cause,
                data=FILE.replace('8G', '1G') + line)
    refused('apply -', 'line 7: ', 'port group g', data=''.join(
        line for line in FILE.splitlines(True) if 'portgroup g' not in line))
    for data, cause in ((FILE.encode('utf-16'), 'UTF-16'), ('', 'empty'),
                        (FILE.replace('n 1', 'n 2', 1), 'format version'),
                        ('switch s', 'version is missing')):
        refused('apply -', 'line 1: ', cause, data=data)
    refused('apply -', 'line 2: ', 'no switch', data=HEAD + 'port a')
    with open('huge', 'wb') as file:
        file.truncate(1 << 40)
    for name in 'huge', '/dev/zero':
        refused('apply ' + name, 'at most 64 MiB')
    os.unlink('huge')
    refused('apply .', 'Is a directory')


def large():
    """Four times the ports take at most four times the memory."""
    peaks = []
    for n in (12500, 50000) if FULL else (1000, 4000):
        text = HEAD + '\nswitch s\n' + ''.join(
            [f'    host h{i:04}\n' for i in range(n // 50)]
            + [f'    portgroup g{i:04} vlan=1 peers=group/g{i:04}\n'
               for i in range(n // 50)]
            + [f'    port p{i:05} portgroup=g{i // 50:04} host=h{i // 50:04} '
               f'ip=10.1.{i // 250}.{i % 250 + 1}\n' for i in range(n)])
        empty()
        warned('apply -', data=text)
        peaks.append(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)
        assert definitions() == text and not ctl('apply -', data=text)
    assert peaks[1] < 4.4 * peaks[0], peaks


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:2], '')
