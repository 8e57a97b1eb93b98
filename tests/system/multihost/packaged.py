# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Commands of the manual and of messages, on hosts as the packages leave them.

usage: packaged.py TEST...
"""
import os
import re
import subprocess
import sys

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, try_ctl, vsctl, wait_for)
from ctl import howto_blocks, warned  # noqa: E402

IDS = {host: vsctl('get Open_vSwitch . external_ids:system-id',
                   host=host).strip('"') for host in ('h1', 'h2')}


def rename(host, hostname):
    vsctl(f'set Open_vSwitch . external_ids:hostname="{hostname}"', host=host)
    ctl(f'wait-until Host {IDS[host]} hostname="{hostname}"')


def check_refused(words, reason, data=b''):
    before = ctl('export')
    done = try_ctl(words, data=data)
    assert done.returncode == 1 and reason in done.stderr, done
    assert done.stderr.count('\n') <= 3 and ctl('export') == before, done


def type_command(command):
    for host in IDS if 'Open_vSwitch' in command else ['h1']:
        on(host, 'sh', '-ec', command)
    ctl('sync')


def at_terminal(*command):
    """Returns the output of 'command', which must fit a terminal's buffer."""
    ours, theirs = os.openpty()
    subprocess.run(command, stdout=theirs, check=True, timeout=60)
    os.close(theirs)
    with open(ours, 'rb', buffering=0) as terminal:
        return terminal.read(4096).decode()


def test_hostnames():
    assert 'not a valid' in attempt('ovs-appctl', 'pvrdma/show',
                                    host='h1').stderr
    done = try_ctl("""--wait=hosts switch-add dvs0
        -- switch-add-host dvs0 h1 h2 -- uplink-add dvs0 h2 mlx5_0
        -- portgroup-add dvs0 storage -- portgroup-add dvs0 batch
        -- port-add dvs0 vm1 host=h1,* ip=10.0.0.1/24 dhcp=true
        -- port-add dvs0 vm2 host=h1,h2 -- port-add dvs0 p1 host=h1""")
    assert not done.returncode and done.stderr.count(IDS['h2']) == 1, done
    assert 'mlx5_0' in ctl('uplink-list h2')
    assert 'mlx5_0' not in ctl('uplink-list h1')

    # People see hostnames, and scripts ids.
    for listing in 'port-list', 'uplink-list':
        seen = at_terminal('pvrdma-ctl', listing)
        assert re.search(r'\bh[12]\b', seen), seen
        assert not any(each in seen for each in IDS.values()), seen
        assert any(each in ctl(listing) for each in IDS.values())
    assert re.search(r'label="(host )?h1', ctl('graph')), ctl('graph')
    for command, value in ('host-drain', 'true'), ('host-undrain', 'false'):
        assert ctl(f'{command} h2 -- get Host {IDS["h2"]} drain').split() \
            == [value]
    check_refused('host-del h2', 'would come back')

    exported = ctl('export')
    assert not re.search(r'\bh[12]\b', exported), exported
    named = exported.replace(IDS['h1'], 'h1').replace(IDS['h2'], 'h2')
    assert not ctl('apply -', data=named)
    ctl('uplink-del dvs0 h2 mlx5_0 -- switch-del-host dvs0 h2')
    assert ctl('apply -', data=named) and ctl('export') == exported
    check_refused('apply -', 'defined twice', exported + '    host h2\n')

    rename('h2', 'h1')
    for words in ('host-drain h1', '--if-exists host-del h1', 'uplink-list h1',
                  'switch-add-host dvs0 h1', 'switch-del-host dvs0 h1',
                  'uplink-add dvs0 h1 x', '--if-exists uplink-del dvs0 h1 x',
                  'port-set dvs0 p1 host=h1,*', 'apply -'):
        check_refused(words, 'several hosts have the hostname h1', named)

    rename('h2', 'H2.example.org')
    for name in 'h2', 'H2', 'h2.EXAMPLE.org':
        assert 'mlx5_0' in ctl('uplink-list ' + name)
    for name in 'h', 'h2.example', 'h2.example.com':
        warned('--dry-run switch-add-host dvs0 ' + name,
               f'no host has joined as {name};')
    rename('h1', 'h2.example.com')
    check_refused('host-drain h2', 'give the domain too')
    rename('h1', 'h1')

    # A host cannot attract ports by its hostname.
    ctl('switch-add-host dvs0 later')
    for name in 'later', '*', IDS['h1']:
        rename('h2', name)
        assert IDS['h2'] not in ctl(f'--dry-run port-set dvs0 p1 host={name} '
                                    '-- get Port p1 requested_host hosts')
    ctl('switch-del-host dvs0 later')
    rename('h2', 'h2')


def test_uplinks():
    def read():
        return ctl('--bare --columns=options list Uplink_Definition').split()

    uplink = f'dvs0 {IDS["h2"]} mlx5_0'
    ctl(f'uplink-set {uplink} Priority=10 options:service_level=3')
    ctl(f'uplink-set {uplink} bypass-ipsec=true')
    assert read() == ['bypass-ipsec=true', 'device=mlx5_0', 'priority=10',
                      'service-level=3']
    vsctl('wait-until Interface mlx5_0 options:bypass-ipsec=true', host='h2')
    for words, reason in (
            (f'set {uplink} priorty=1', 'priority'),
            (f'set {uplink} port=0', 'from 1 to 255'),
            (f'set {uplink} vlan=5', 'settings of ports'),
            (f'set {uplink} name=x', 'keeps its name'),
            (f'set {uplink} type=roce', 'keeps its name'),
            (f'set {uplink}x priority=1', 'defines no uplink'),
            (f'unset {uplink} address', 'has no setting address')):
        check_refused('uplink-' + words, reason)
    ctl(f'uplink-unset {uplink} bypass_ipsec')
    warned(f'--may-exist uplink-add {uplink}',
           'loses priority=10 service-level=3,')
    assert read() == ['device=mlx5_0']


def test_undone():
    """The warning's command makes the very change that was undone."""
    def remedy():
        return re.search('undone.*"(pvrdma-ctl .*)"',
                         appctl('pvrdma/show', 'vm1'))

    ctl('--wait=hosts uplink-add dvs0 h1 mlx5_0')
    read = ('get Interface vm1 options other_config -- get Port vm1 tag -- '
            'get Interface mlx5_0 options')
    for change in (
            'set Interface vm1 options:max-rate=500Mbps options:max-qp=99',
            'remove Interface vm1 options max-qp -- set Port vm1 tag=7',
            'set Interface vm1 other_config:pvrdma-path=tcp',
            'clear Port vm1 tag -- clear Interface vm1 other_config',
            'set Interface mlx5_0 options:priority=5'):
        wanted = vsctl(f'--no-wait {change} -- {read}')
        command = wait_for('the warning', remedy)[1]
        wait_for('the repair', lambda: vsctl(read) != wanted)
        assert command in on('h1', 'pvrdma-ctl', 'doctor', 'vm1', check=False)
        type_command(command)
        assert vsctl(read) == wanted and not remedy(), (command, vsctl(read))


def test_howtos():
    """Each command of these pages that sets something on a port holds."""
    ctl('--wait=hosts port-unset dvs0 vm1 max-rate')
    for page in 'tuning', 'roce', 'native':
        text = ''.join(block for _, block in howto_blocks(page + '.rst'))
        commands = re.findall(
            r'(?m)^(?:[#$] )?((?:ovs-vsctl|pvrdma-ctl) .*'
            r'(?:\b(?:vm1|p1) |allow-options).*)', text.replace('\\\n', ''))
        assert commands, page
        for command in commands:
            type_command(command)
            shown = vsctl('list Interface -- list Open_vSwitch')
            for setting in re.findall(r'(?<=[ :])(?!vlan)\w[-\w]*=\S+',
                                      command):
                assert setting in shown.replace('"', ''), (command, shown)


run_tests(globals(), sys.argv[1:])
