# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What pvrdma-ctl refuses or warns of, on a database without agents.

usage: ctl-guard.py TEST
"""
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
from commands import ctl, run_tests, try_ctl  # noqa: E402
from ctl import refused, warned  # noqa: E402

DEFINITION = """switch-add s -- switch-add-host s h1 h2
    -- portgroup-add s g vlan=20 peers=@g,10.0.1.0/24 trust=none
    -- portgroup-add s other vlan=20 -- native-add s 10.0.0.9 20
    -- uplink-add s h1 d
    -- port-add s a portgroup=g host=h1 ip=10.0.0.1 mac=02:00:00:00:00:01
    -- port-add s b portgroup=g host=h2 ip=10.0.0.2
    -- port-add s c portgroup=other host=h1 peers=a
    -- port-add s d vlan=30 ip=10.0.0.1"""


def references():
    for words in ('port-add s e portgroup=g ip=10.0.0.2/24',
                  'port-set s b ip=::ffff:10.0.0.1', 'set Port d vlan=20',
                  'portgroup-set s g vlan=30', 'port-set s c ip=10.0.0.9',
                  'native-add s 10.0.0.2 20', 'port-set s c mac=020000000001',
                  'portgroup-set s other ip=10.0.0.7'
                  ' -- port-add s e portgroup=other'):
        refused(words, 'both have the address')
    warned('port-set s a ip=10.0.0.2 -- port-set s b ip=10.0.0.1')
    for words in ('set Switch s name=t', 'destroy Switch s',
                  'set Port d switch=t', 'set Port_Group other name=x',
                  'destroy Port_Group other'):
        refused(words, 'does not exist')
    refused('set Port a name=x', 'the old name a')
    refused('destroy Port a', 'take it off that list too')
    warned('port-del s a')
    warned('port-set s c max-qp=5')


def copies():
    """The id and the domain of a port stand for one VM."""
    key = 'external-ids:pvrdma-domain'
    uuid = 'abcdef01-0000-4000-8000-000000000000'
    ctl(f'set Port a external_ids:pvrdma-domain={uuid}')
    whole = ctl('export')
    line = re.search(r' *port a .*\n', whole)[0]
    same_id = re.search(r'external-ids:definition-id=\S+', line)[0]
    for copy, cause in (
            (f'port e {key}={uuid.upper()}', 'same pvrdma-domain'),
            (f'switch t\nport e {key}={uuid}', 'same pvrdma-domain'),
            (f'port e {key}=1\nport f {key}=1', 'same pvrdma-domain'),
            (f'port e {same_id}', 'same definition-id')):
        refused('--end-traffic apply -', cause, 'line ', data=whole + copy)

    # A line without the keys keeps them, also if it has another change.
    bare = re.sub(r' external-ids:\S+', '', whole)
    assert not ctl('apply -', data=bare) and ctl('export') == whole
    warned('apply -', data=bare.replace('port a ', 'port a max-qp=9 '))
    assert uuid in ctl('export') and same_id in ctl('export')
    warned('apply -', data=whole.replace(f' {key}={uuid}', '').replace(
        same_id, 'external-ids:definition-id=1'))
    assert key not in ctl('export')

    # What an earlier release has let in can be restored.
    ctl('switch-del s')
    warned('apply -', 'same pvrdma-domain', data=f'{whole}port e {key}={uuid}')
    warned('apply -', data=ctl('export').replace(' ip=', ' max-qp=9 ip='))


def nqns():
    nqn = 'nqn.2027-01.example:a'
    ctl(f'create Host name=h1 features:host-nqn=nqn.h1 '
        f'\'features:"used-nqns/s/a"="1,{nqn}"\' '
        f'\'features:"host-nqns/s/deleted"={nqn}\' '    # That is void.
        '-- create Port_Binding switch=s port=a host=h1 ids=namespace '
        'hw_version=18 options:defined=true')
    for words in f'port-set s b host-nqn={nqn}', \
            f'portgroup-set s other host-nqn={nqn.upper()}':
        refused(words, 'takes a host NQN from port a of', '--end-traffic')
    warned(f'port-set s d host-nqn={nqn}')      # No host has that port.
    refused('port-set s d host=h1', 'takes a host NQN from port a of')
    warned('--dry-run port-del s a -- port-set s d host=h1')
    warned('--dry-run port-set s c host-nqn=nqn.h1', 'widens', 'of host h1')
    warned('port-set s c host-nqn=nqn.c')
    warned('port-unset s c host-nqn', 'no longer owns the host NQN nqn.c')
    warned(f'portgroup-set s g host-nqn={nqn}', 'widens the access of port b')
    refused('port-set s b host-nqn=nqn.b', 'takes a host NQN from port b of')


def older_agents():
    """h1 and h3 have the last release."""
    def too_old(host):
        return f'the agent of host {host} is too old for {option},'

    option = 'companion-ip=10.7.0.1'
    ctl('create Host name=h1 version=0.9.0'
        ' -- create Host name=h2 features:companion-ip=true'
        ' -- create Host name=h3 version=0.9.0')
    warned('port-set s b doorbells=polled host-nqn=nqn.2027-01.example:a')
    for words in (f'portgroup-set s g {option}', 'port-set s b host=h1',
                  'port-add s e portgroup=g host=h1',
                  f'portgroup-add s empty {option}'):
        warned(words, too_old('h1'))
    warned('port-set s a max-qp=5')
    warned('switch-add-host s h3', too_old('h3'))


def races():
    """Of two changes that exclude each other, one wins."""
    with ThreadPoolExecutor() as pool:
        for i in range(10):
            ctl(f'switch-add t{i}')
            done = list(pool.map(try_ctl, (
                f'port-add s x{i} ip=10.5.0.{i + 1}', f'switch-del t{i}',
                f'port-add s y{i} ip=10.5.0.{i + 1}', f'port-add t{i} p')))
            assert done[0].returncode + done[2].returncode == 1, done
            assert not ctl(f'find Port switch=t{i}'), done


def peers():
    for spelling in 'g', '@g', 'group:g', 'GROUP/g', 'portgroup=g':
        for command in 'port-set s d peers=', 'set Port d allowed_peers=':
            warned(command + spelling, *['port/g'] * (spelling == 'g'))
            assert ctl('get Port d allowed_peers') == '["group/g"]\n'
    for name in 'typo', 'group/typo':
        warned('port-add s/%s peers=%s' % (name[0] * 2, name),
               name + ' of port', 'matches nothing')
    warned('port-add s other peers=other', 'write group/other')
    for wrong in '10.0.0.0/33', '10.0.0.*', 'group/', 'fd00::/129':
        refused('port-set s d peers=' + wrong, wrong)


def widening():
    for words, text in (
            ('portgroup-set s g peers=everybody', 'ports a, b of switch s'),
            ('portgroup-set s g peers=10.0.0.0/16', 'include 10.0.0.0/16'),
            ('add Port_Group g allowed_peers c', 'include c'),
            ('port-set s a peers=other', 'include group/other'),
            ('port-set s a portgroup=other', 'admits every peer'),
            ('port-del s a -- port-add s a host=h1', 'admits every peer'),
            ('port-set s c portgroup=g', 'have group/g among their peers'),
            ('port-set s c ip=10.0.1.5', 'new address'),
            ('portgroup-unset s g vlan', 'VLAN 0 is in reach'),
            ('clear Port d vlan', 'any VLAN'),
            ('set Port c options:hca=trusted', 'hca=trusted'),
            ('portgroup-set s other direct-group=x', 'direct-group=x'),
            ('portgroup-unset s g trust', 'trust=none is lifted')):
        warned('--dry-run ' + words, text)
    for words in ('portgroup-set s g peers=b,10.0.1.128/25,10.0.1.1',
                  'port-set s c peers=nobody hca=off max-qp=9',
                  'port-add s new portgroup=g',
                  'switch-del s -- ' + DEFINITION):
        warned('--dry-run ' + words)


def bind(port, host, *columns):
    ctl('create', 'Port_Binding', 'switch=s', 'port=' + port, 'host=' + host,
        'vlan=20', 'up=true', 'ids=namespace', *columns)


def gid(address):
    return f'\'"::ffff:{address}"\''


def report(host, ports, *connections):
    """Writes rows as an agent that has been asked writes them."""
    ctl(f'create Host name={host} features:keeps-ports=true '
        'features:ports-in-use=true features:peer-groups=true'
        + ''.join(f' -- --id=@{n} create Live_Connection host={host} switch=s '
                  f'kind=qp {columns}'
                  for n, columns in enumerate(connections))
        + f' -- create Host_Private host={host} ports_in_use={ports} '
        f'alive_at={int(time.time() + 3600) * 1000} '
        'connections_state=complete connections='
        + ','.join(f'@{n}' for n in range(len(connections))))


def doubts():
    """Without a report, each connection counts that a port can have."""
    warned('--dry-run port-set s n peers=10.0.0.9')
    refused('uplink-set s h1 d port=2', 'may end the traffic of port n of',
            'the new uplink may not be up')
    refused('port-set s b companion=tap mac=02:00:00:00:00:02',
            'may end the traffic of ports a, b of', "the network's rules")
    for state, cause in (('[]', 'too old'), ('partial', 'just restarted'),
                         ('asked', 'has not answered')):
        ctl(f'set Host_Private h1 connections_state={state}')
        refused('port-set s n peers=10.0.0.9', 'may end the traffic of ports '
                'm, n of', 'not known, since host h1', cause)
        refused('port-set s b mac=02:00:00:00:00:02 -- port-set s a peers=n,m',
                'ends the traffic of ports a, b of')
        for words in ('port-set s n max-qp=9', 'port-set s c peers=nobody',
                      'port-set s a ip=10.0.0.1,10.0.0.7'):
            warned('--dry-run ' + words)
    ctl('set Host_Private h1 connections_state=complete')


def traffic():
    a, b, m = gid('10.0.0.1'), gid('10.0.0.2'), '\'"fd00::1"\''
    ctl('port-add s n host=h1 vlan=20 ids=native hca=trusted ip=10.0.0.4 -- '
        'port-add s m -- create Uplink host=h1 switch=s name=d device=d '
        'port=1 link_layer=ethernet state=up')
    report('h1', 'a,n,m', f'port=a gid={a} peer=b peer_gid={b}',
           f'port=m gid={m} peer=m peer_gid={m}',
           f'port=n gid={gid("10.0.0.4")} peer_gid={gid("10.0.0.9")} uplink=d')
    report('h2', 'b', f'port=b gid={b} peer=a peer_gid={a}')
    for port, host, address in ('a', 'h1', a), ('b', 'h2', b), ('m', 'h1', m):
        ctl(f'create Port_Gid switch=s port={port} host={host} vlan=20 '
            f'gid={address} type=rocev2')
    for port, host in ('a', 'h1'), ('b', 'h2'), ('c', 'h1'):
        bind(port, host, 'options:defined=true')
    bind('n', 'h1', 'options:defined=true', 'options:hca=trusted',
         'ids=native')
    bind('m', 'h1')
    bind('m', 'h2', 'claim=later', 'up=false')
    refused('port-set s c ip=fd00::1', 'both have the address')

    ending = (
        ('--force switch-del s', 'ports a, b, n'), ('port-del s b', 'port b'),
        ('switch-del-host s h2', 'port b'), ('destroy Port b', 'port b'),
        ('port-set s a host=h2', 'port a'), ('port-unset s a host', 'port a'),
        ('set Port b name=z', 'port b'), ('port-unset s b ip', 'ports a, b'),
        ('port-set s a vlan=5', 'ports a, b'), ('host-drain h1', 'port m'),
        ('port-set s a peers=nobody', 'ports a, b'),
        ('port-set s b portgroup=other', 'ports a, b'),
        ('portgroup-set s g path=memcpy', 'ports a, b'),
        ('native-del s 10.0.0.9 20', 'port n'),
        ('uplink-del s h1 d', 'port n'), ('port-set s m vlan=5', 'port m'),
        ('set Port m allowed_gids=fd00::2', 'port m'),
        ('port-set s m peers=a', 'port m'))
    ctl('switch-set s protect-traffic=no')
    for words, ports in ending:
        warned('--dry-run ' + words, f'ends the traffic of {ports} of')
    ctl('remove Switch s options pvrdma-protect-traffic')
    for words, ports in ending:
        refused(words, f'traffic of {ports} of', '--end-traffic')
    doubts()
    for words in ('port-del s c', 'portgroup-set s g vlan=21 path=tcp',
                  'port-set s n peers=10.0.0.9', 'port-set s m peers=m',
                  'port-set s a peers=b', 'port-set s b host=h22',
                  'port-set s b ip=10.0.0.2,10.0.0.3'):
        ctl(words)
    warned('port-del s b --end-traffic', 'ends the traffic of port b')


if __name__ == '__main__':
    warned(DEFINITION)
    run_tests(globals(), sys.argv[1:2], '')
