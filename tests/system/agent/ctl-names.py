# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Ambiguous and mistyped names, and old rows, on a database without agents.

usage: ctl-names.py TEST
"""
import json
import os
import sys
import time

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, try_ctl  # noqa: E402
from ctl import definitions, refused, warned  # noqa: E402

GROUP = 'whole port group', 'group/db', 'port/db'
PORT = 'peer db of', 'now stands for the port', 'group/db', 'port/db'


def peers(name, table='Port'):
    value = json.loads(ctl(f'-f json get {table} s/{name} allowed_peers'))
    return set(value if isinstance(value, list) else [value])


def write(table, name, row):
    """Changes a row without the checks of pvrdma-ctl."""
    answer = on('', 'ovsdb-client', 'transact',
                'unix:%s/db.sock' % os.environ['OVS_RUNDIR'],
                json.dumps(['Pvrdma', {'op': 'update', 'table': table,
                                       'where': [['name', '==', name]],
                                       'row': row}]))
    assert json.loads(answer) == [{'count': 1}], answer


def bare_names():
    warned('switch-add s -- portgroup-add s db -- port-add s x portgroup=db')
    for words in ('port-add s web peers=db', 'portgroup-add s front peers=db',
                  'port-add s edited -- set Port edited allowed_peers=db',
                  'add Port edited allowed_peers x 10.0.0.1',
                  'remove Port edited allowed_peers 10.0.0.1',
                  'port-add s pinned peers=db', 'port-add s gone peers=db,x'):
        warned(words, *GROUP)
    warned('port-add s heir portgroup=front -- port-add s own portgroup=front '
           '-- port-set s pinned peers=group/db -- port-add s both '
           'peers=db,group/db -- remove Port gone allowed_peers group/db')
    warned('add Port own allowed_peers x', *GROUP)
    warned('port-add s named peers=PORT/db', 'matches nothing')
    before = {'web': {'group/db'}, 'heir': {'group/db'}, 'named': {'db'},
              'edited': {'group/db', 'x'}, 'own': {'group/db', 'x'},
              'pinned': {'group/db'}, 'both': {'group/db'}, 'gone': {'x'}}
    after = dict(before, web={'db'}, heir={'db'}, edited={'db', 'x'},
                 own={'db', 'x'})

    def check(expected):
        assert {name: peers(name) for name in expected} == expected

    check(before)
    text = definitions()
    assert 'web peers=db\n' in text and 'named peers=s/db\n' in text, text
    assert 'external-ids' not in text, text

    # Each way to define the port, each time after a restore.
    for words, data in (('port-add s db', ''),
                        ('port-add s y -- set Port y name=db', ''),
                        ('apply -', text + 'port db\n')):
        ctl('switch-del s')
        warned('apply -', *GROUP, data=text)
        assert definitions() == text and not ctl('apply -', data=text)
        warned(words, *PORT, data=data)
        check(after)
    assert 'bare-peers' not in ctl('list Port -- list Port_Group')
    ctl('port-del s db')
    check({name: its - {'db'} or {'nobody'} for name, its in after.items()})

    # A port that a host makes changes no list, until an operator defines it.
    ctl('switch-del s')
    ctl('apply -', data=text)
    ctl('create Port switch=s name=db created_by=h1')
    warned('port-set s x max-qp=5')
    check(before)
    assert 'web peers=group/db\n' in definitions()
    assert 'although a port has that name' in try_ctl(
        '--db=unix:%s/db.sock doctor' % os.environ['OVS_RUNDIR']).stdout
    warned('port-add s db', *PORT)
    check(after)

    # port/NAME is nothing but a port.
    warned('port-set s web peers=port/db')
    for name in 'everybody', 'Nobody', '10.0.0.1', 'fd00::1', 'group/db', '':
        refused('port-set s web peers=port/' + name, 'port/' + name)
    ctl('port-del s db')
    ctl('port-set s web peers=port/db,group/db,x')
    ctl('remove Port web allowed_peers group/db')
    assert peers('web') == {'db', 'x'}
    ctl('remove Port web allowed_peers port/db')
    assert peers('web') == {'x'}


def mistyped():
    ctl('create Host name=h1 -- create Host name=h2 -- create Host name=idle')
    warned('switch-add s -- switch-add-host s h1 h2 idle -- uplink-add s h2 d '
           '-- port-add s a host=h2 peers=b -- port-add s b host=h1,h2')
    text = ctl('export')
    stray = 'ports a, b: host h2 was not added', 'uplink d: switch s has no'
    for old, new, texts in (
            ('host h2', 'host H2',
             (*stray, 'H2 of switch s matches no agent')),
            ('host h2', '', stray), (' host ', ' #host ', stray),
            ('h2', 'hh2', ['hh2 of switch s matches no agent, but h2 does']),
            ('host idle', 'host idel', ['matches no agent, but idle does']),
            ('host=h2', 'host=H2', ['port a: host H2 was not added']),
            ('peers=b', 'peers=B', ['peer B of port a'])):
        wrong = text.replace(old, new)
        plan = ctl('apply - --dry-run', data=wrong)
        assert all(each in plan for each in texts), plan
        warned('apply -', *texts, data=wrong)

        # The mistake is still in the file when the database has it too.
        if '#' not in wrong and 'matches no agent' not in texts[0]:
            warned('apply -', texts[0], data=wrong)
        ctl('apply -', data=text)
        warned('apply -', data=text)
    refused('apply -', 'the deleted b', data=text.replace('port b', 'port B'))
    warned('--dry-run set Switch s hosts=h1,idle', *stray)
    warned('--dry-run switch-add-host s H1', 'but h1 does')
    warned('--dry-run switch-del-host s h2 -- switch-add-host s later')
    warned('apply -', 'new one beside switch s',
           data='pvrdma-definition 1\nswitch S')


def old_rows():
    """Export warns exactly if its text does not restore."""
    def pairs(**values):
        return ['map', list(values.items())]

    warned('switch-add s -- portgroup-add s g -- port-add s a ip=10.0.0.1 '
           '-- port-add s b')
    warned('export')
    good = ctl('export')
    for table, name, row, cause in (
            ('Port', 'b', {'options': pairs(ip='10.0.0.1')}, 'both have'),
            ('Port', 'b', {'options': pairs(colour='red')}, 'colour'),
            ('Port', 'b', {'port_group': 'gone'}, 'no port group gone'),
            ('Port', 'b', {'allowed_peers': '10.0.0.*'}, '10.0.0.*'),
            ('Port', 'b', {'allowed_gids': 'box'}, 'a GID is'),
            ('Port', 'b', {'allowed_peers': ['set', ['a', 'Everybody']]},
             'alone'),
            ('Port', 'b', {'name': '.b'}, 'cannot be the name'),
            ('Port_Group', 'g', {'name': 'g h'}, 'cannot name'),
            ('Switch', 's', {'hosts': 'h/1'}, 'cannot name'),
            ('Port', 'b', {'allowed_peers': 'x y'}, "as 'port b peers=x,y ")):
        write(table, name, row)
        done = try_ctl('export')
        assert not done.returncode and cause in done.stderr, done
        assert 'warning: export: line ' in done.stderr, done
        assert 'nothing was changed' not in done.stderr, done
        ctl('switch-del s')
        if 'will refuse' in done.stderr:
            refused('apply -', cause, data=done.stdout)
        else:
            assert 'peers=x,y' in ctl('apply -', data=done.stdout)
        ctl('apply -', data=good)

    # A port that was made by hand has the address of a defined one.
    ctl('create Port switch=s name=h created_by=h1 -- create Host_Private '
        f'host=h1 alive_at={int(time.time()) * 1000} -- create Port_Binding '
        'switch=s port=h host=h1 up=true ids=namespace')
    warned('export')
    ctl('create Port_Gid switch=s port=h host=h1 type=rocev2 '
        'gid=\'"::ffff:10.0.0.1"\'')
    warned('export s', 'both have the address 10.0.0.1')
    assert ctl('export') == good


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:2], '')
