#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Ports on the bridge of an ovn-controller.

usage: ovn.py TEST...

Runs in a sandbox with the hosts h1 and h2.  The test 'howto' needs a bare one,
and OVN in $OVN_ROOT.  The others follow each other on the ports p1 to p3 of
each host, and only set OVN's keys.
"""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import (  # noqa: E402
    TIMEOUT, appctl, attempt, ctl, on, run_tests, vsctl, wait_for)
from ctl import howto_blocks  # noqa: E402
from far import (  # noqa: E402
    datagrams, ended, exact_meanwhile, peer, restart, stop, ud,
    wait_for_traffic)
from verbs_peer import SUCCESS, Stream, connect, talk  # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
HOSTS = 'h1', 'h2'
GROUP = 'ff12::7'
PEERS = 'other_config:pvrdma-allowed-peers'
BYPASS = 'other_config:pvrdma-bypass-ovn'
CAUSE = "OVN's rules for its iface-id do not apply to RDMA"


def host_of(port):
    """The ports are h1p2 and so on, or red1 and so on."""
    return 'h' + re.search('[12]', port)[0]


def shown(port):
    text = appctl('pvrdma/show', port, '--format=json', host=host_of(port),
                  check=False)
    return json.loads(text)[0] if text else {}


def is_up(*ports):
    for port in ports:
        wait_for(port + ' up', lambda: shown(port).get('state') == 'up')


def is_held(*ports):
    for port in ports:
        wait_for(port + ' held down',
                 lambda: CAUSE in shown(port).get('reason', ''))
        assert shown(port)['state'] == 'down'


def warns(port, words):
    wait_for(f'the warning "{words}" of {port}',
             lambda: words in shown(port).get('warning', ''))


def is_quiet(port):
    wait_for('no warning of ' + port, lambda: 'warning' not in shown(port))


def doctor(port):
    return attempt('pvrdma-ctl', 'doctor', port, host=host_of(port))


def verdict(source, target, words):
    for qp_type in 'RC', 'UD':
        wait_for(f'{source} to {target}: {words}', lambda: re.search(
            'verdict: .*' + words,
            appctl('pvrdma/trace', source, target, '--qp-type=' + qp_type,
                   host=host_of(source), check=False)))


@contextlib.contextmanager
def running(*command):
    with open('background.log', 'ab') as log, subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log,
            stderr=log) as process:
        try:
            yield process
        finally:
            process.kill()


def rping(port, address, *options):
    return ['on', host_of(port), 'pvrdma-run', '--port', port, '--', 'rping',
            '-d', '-C', '1', '-a', address, *options]


@contextlib.contextmanager
def listening(port, address):
    with running(*rping(port, address, '-s', '-P')):
        wait_for('the server', lambda: ' listens ' in appctl(
            'pvrdma/show', port, host=host_of(port)))
        yield


def cm_connects(port, address):
    return 'ESTABLISHED' in attempt(*rping(port, address, '-c')).stdout


def test_traffic():
    """OVN arrives under traffic between two tenants, and leaves again."""
    vsctl('set Interface h1p1 external_ids:iface-id=red options:ip=10.9.0.1 '
          '-- set Interface h1p2 options:ip=10.9.0.2 '
          '-- set Interface h1p3 options:ip=10.9.0.3 '
          '-- set Open_vSwitch . external_ids:ovn-remote=unix:none')
    wait_for('the addresses', lambda: '::ffff:10.9.0.3'
             in shown('h1p3')['gids'])
    is_up('h1p1')               # OVN's bridge is br-int.
    is_quiet('h1p2')

    tenant, near, far, other = map(peer, ('h1p1', 'h1p2', 'h2p1', 'h1p3'))
    member, witness, sender = ud(tenant), ud(other), ud(near)
    tenant('join', member['qp'], GROUP)
    other('join', witness['qp'], GROUP)
    near('to', sender['qp'], 0xffffff, GROUP)
    datagrams(near, sender['qp'], [(tenant, member['qp']),
                                   (other, witness['qp'])])
    unicast, single = ud(near), ud(tenant)
    near('to', unicast['qp'], single['qpn'], single['gid'])
    datagrams(near, unicast['qp'], [(tenant, single['qp'])])
    target = peer('h1p1')
    qa, qb = connect(far, target)
    stream = Stream(far, qa, target, qb)
    wait_for_traffic(far)

    with listening('h1p1', '10.9.0.1'):
        assert cm_connects('h1p2', '10.9.0.1')
        vsctl('set Open_vSwitch . external_ids:ovn-bridge=dvs0')
        is_held('h1p1')
        assert stream.end()[0]['status'] != SUCCESS
        assert not cm_connects('h1p2', '10.9.0.1')
    near('send', unicast['qp'], 5, 2000, 2000)
    datagrams(near, sender['qp'], [(other, witness['qp'])])
    for qp in member, single:
        assert tenant('wait', qp['qp'], 1, 2000, 200)['done'] == 0
    verdict('h2p1', 'h1p1', 'destination port down')
    is_up('h1p2')
    warns('h1p2', 'has no iface-id')
    assert re.search('warn +port +h1p2 is up: OVN manages bridge dvs0',
                     doctor('h1p2').stdout, re.I)

    wait_for('the status', lambda: all(
        words in vsctl('get Interface h1p1 status')
        for words in (CAUSE, 'VLAN', 'list of peers', BYPASS + '=true')))
    done = doctor('h1p1')
    assert done.returncode and all(words in done.stdout for words in (
        CAUSE, 'set Port h1p1 tag=', 'set Interface h1p1 ' + PEERS,
        f'set Bridge dvs0 {BYPASS}=true')), done

    vsctl('remove Open_vSwitch . external_ids ovn-bridge')
    is_up('h1p1')
    is_quiet('h1p2')
    verdict('h2p1', 'h1p1', 'tcp')
    qa, qb = connect(far, target)
    talk(far, qa, target, qb)
    for each in tenant, near, far, other, target:
        each.kill()
    vsctl('set Open_vSwitch . external_ids:ovn-bridge-h1=dvs0')
    is_held('h1p1')


def test_one_sided():
    """A VLAN or a list on the tenant's port alone keeps other ports out."""
    vsctl('set Port h1p1 tag=10')
    for other in 'h1p2', 'h2p1':
        verdict(other, 'h1p1', 'other VLAN')
        verdict('h1p1', other, 'other VLAN')
    is_quiet('h1p1')

    vsctl(f'clear Port h1p1 tag -- set Interface h1p1 {PEERS}=h1p3')
    for other in 'h1p2', 'h2p1':
        verdict(other, 'h1p1', 'peer not allowed')
        verdict('h1p1', other, 'peer not allowed')
    is_quiet('h1p1')

    tenant, stranger, listed = map(peer, ('h1p1', 'h1p2', 'h1p3'))
    member, witness, sender = ud(tenant), ud(listed), ud(stranger)
    tenant('join', member['qp'], GROUP)
    listed('join', witness['qp'], GROUP)
    stranger('to', sender['qp'], 0xffffff, GROUP)
    datagrams(stranger, sender['qp'], [(listed, witness['qp'])])
    assert tenant('wait', member['qp'], 1, 2000, 200)['done'] == 0
    with listening('h1p1', '10.9.0.1'):
        assert cm_connects('h1p3', '10.9.0.1')
        assert not cm_connects('h1p2', '10.9.0.1')
    for each in tenant, stranger, listed:
        each.kill()

    vsctl(f'set Interface h1p1 {PEERS}=10.9.0.0/24')
    warns('h1p1', 'has addresses')


def test_remedies():
    vsctl(f'set Interface h1p1 {PEERS}=everybody -- set Port h1p1 tag=0')
    is_held('h1p1')

    # A port that is held down leaves its address to others.
    vsctl('set Interface h1p2 options:ip=10.9.0.1')
    verdict('h1p3', '10.9.0.1', 'memcpy')
    vsctl('set Interface h1p2 options:ip=10.9.0.2')

    vsctl(f'set Bridge dvs0 {BYPASS}=ture')
    warns('h1p1', 'must be true or false')
    assert 'must be true or false' in doctor('h1p1').stdout
    is_held('h1p1')
    vsctl(f'set Bridge dvs0 {BYPASS}=Yes')
    is_up('h1p1')
    is_quiet('h1p1')
    vsctl('remove Bridge dvs0 other_config pvrdma-bypass-ovn '
          '-- set Bridge dvs0 external_ids:pvrdma-bypass-ovn=true')
    warns('h1p1', f'the nearest is {BYPASS} of the Bridge')
    is_held('h1p1')
    vsctl('remove Bridge dvs0 external_ids pvrdma-bypass-ovn')

    # The companion gives both the iface-id and the VLAN.
    vsctl('add-port dvs0 tap -- set Interface tap external_ids:iface-id=blue '
          '-- set Interface h1p2 options:companion=tap')
    is_held('h1p2')
    vsctl('set Port tap tag=20')
    is_up('h1p2')
    vsctl('set Interface h1p2 external_ids:iface-id=blue')
    warns('h1p2', 'has the iface-id of tap')

    # One remedy gives way to another under traffic.
    vsctl(f'set Bridge dvs0 {BYPASS}=true')
    verdict('h2p1', 'h1p1', 'tcp')
    with exact_meanwhile():
        vsctl(f'set Bridge dvs0 {BYPASS}=false '
              f'-- set Interface h1p1 {PEERS}=h2p1')
        verdict('h2p2', 'h1p1', 'peer not allowed')
    vsctl(f'set Interface h1p1 {PEERS}=everybody')
    is_held('h1p1')


def test_central():
    """The cluster's VLANs and lists count, also while its database is away."""
    ctl('switch-add dvs0 -- switch-add-host dvs0 h1 '
        '-- portgroup-add dvs0 green')
    ctl('--wait=hosts port-add dvs0 green1 host=h1 portgroup=green')
    vsctl('set Interface green1 external_ids:iface-id=green')
    is_held('green1')
    assert 'pvrdma-ctl port-set dvs0 green1 vlan=' in doctor('green1').stdout
    for command, result in (('portgroup-set dvs0 green vlan=30', is_up),
                            ('port-set dvs0 green1 vlan=0', is_held),
                            ('portgroup-set dvs0 green peers=group/green',
                             is_up)):
        ctl(command)
        result('green1')

    ctl('set Port h1p1 allowed_peers=h2p1')
    is_up('h1p1')
    ctl('set Port h1p1 allowed_peers=everybody')
    is_held('h1p1')
    ctl('--wait=hosts set Port h1p1 allowed_peers=h2p1')

    # As in an upgrade, the next agent finds a tenant's connection running.
    def make_tenant(*daemon):
        stop(*daemon)
        vsctl('set Interface h1p3 external_ids:iface-id=yellow')

    vsctl('clear Interface h1p2 options external_ids')
    verdict('h1p2', 'h1p3', 'memcpy')
    a, b = peer('h1p2'), peer('h1p3')
    qa, qb = connect(a, b)
    stream = Stream(a, qa, b, qb)
    wait_for_traffic(a)
    database = int((SANDBOX / 'pvrdma-db.pid').read_text())
    os.kill(database, signal.SIGSTOP)
    try:
        restart('h1', 'ovs-pvrdmad', make_tenant)
        is_up('h1p1', 'green1')
        is_held('h1p3')
        assert stream.end()[0]['status'] != SUCCESS
    finally:
        os.kill(database, signal.SIGCONT)
        a.kill()
        b.kill()


def start_ovn(stack):
    """Starts OVN until 'stack' is closed.  Returns the controllers."""
    def start(host, *command):
        return stack.enter_context(running(
            'on', host, 'env', f'OVN_RUNDIR={SANDBOX}', *command))

    for name in 'nb', 'sb':
        file, socket = SANDBOX / f'{name}.db', SANDBOX / f'{name}.sock'
        os.environ[f'OVN_{name.upper()}_DB'] = f'unix:{socket}'
        on('', 'ovsdb-tool', 'create', file,
           f'{os.environ["OVN_ROOT"]}/usr/share/ovn/ovn-{name}.ovsschema')
        start('fabric', 'ovsdb-server', file, f'--remote=punix:{socket}',
              f'--unixctl={SANDBOX}/{name}.ctl')
        wait_for(name, socket.exists)
    on('', 'ovn-nbctl', TIMEOUT, 'init')
    start('fabric', shutil.which('ovn-northd'))
    controllers = []
    for host in HOSTS:
        vsctl(f'set Open_vSwitch . external_ids:ovn-remote=unix:{socket} '
              'external_ids:ovn-encap-type=geneve '
              f'external_ids:ovn-encap-ip=10.1.0.{host[1]}', host=host)
        controllers.append(start(host, shutil.which('ovn-controller'),
                                 f'unix:{SANDBOX}/{host}/db.sock'))
    for host in HOSTS:
        vsctl('wait-until Bridge br-int', host=host)
    return controllers


def follow(text, commands):
    """Runs a block of the how-to where the last sentence before it says."""
    sentence = text.split('. ')[-1]
    hosts = (HOSTS if 'on each host' in sentence
             else ['h1'] if 'on h1' in sentence else [''])
    return ''.join(on(host, 'env', f'n={host[1:]}', 'sh', '-ec', commands)
                   for host in hosts)


def check_tenants():
    """Each tenant's first port reaches its own second at 10.0.0.2."""
    is_up('red1', 'red2', 'blue1', 'blue2')
    for tenant in 'red', 'blue':
        verdict(tenant + '1', '10.0.0.2', 'tcp')
        assert f'belongs to {tenant}2' in appctl('pvrdma/trace', tenant + '1',
                                                 '10.0.0.2')
    with listening('red2', '10.0.0.2'):
        assert cm_connects('red1', '10.0.0.2')
    on('', 'ovn-nbctl', TIMEOUT, 'wait-until', 'Logical_Switch_Port', 'red1',
       'up=true')
    assert vsctl('get Interface tap-red1 external_ids:ovn-installed') \
        == '"true"'


def use_stock_switch():
    """Replaces the ovs-vswitchd of h1, if Open vSwitch's build is at hand."""
    stock = Path(shutil.which('ovs-vsctl')).resolve().parents[1] \
        / 'vswitchd/ovs-vswitchd'
    script = SANDBOX / 'h1/ovs-vswitchd.start'
    if stock.exists():
        text, n = re.subn("'[^']*/ovs-vswitchd'", str(stock),
                          script.read_text())
        assert n == 1
        script.write_text(text)
        restart('h1', 'ovs-vswitchd', stop)


def test_howto():
    (logical, taps, ports, vlans, check, allow, define, peers,
     opt_in) = howto_blocks('ovn.rst')
    with contextlib.ExitStack() as stack:
        controller, _ = start_ovn(stack)
        for block in logical, taps, ports:
            follow(*block)
        is_held('red1', 'red2', 'blue1', 'blue2')
        follow(*vlans)
        check_tenants()
        with listening('red2', '10.0.0.2'):
            assert not cm_connects('blue1', '10.0.0.2')
        checked = follow(*check)
        assert 'belongs to red2' in checked, checked
        assert re.search('ok +port +red1 is up\n', checked), checked

        follow(*peers)
        wait_for('no VLAN', lambda: shown('red2')['vlan'] == 0)
        ctl('--wait=hosts sync')
        check_tenants()

        use_stock_switch()
        vsctl(f'set Interface red1 {PEERS}=everybody')
        is_held('red1')
        assert CAUSE in doctor('red1').stdout

        # The bridge stays OVN's without a controller and without its remote.
        wait_for("the controller's keys", lambda: 'ct-zone-' in vsctl(
            'get Bridge br-int external_ids'))
        controller.kill()
        wait_for('its end', lambda: ended(controller.pid))
        vsctl('remove Open_vSwitch . external_ids ovn-remote')
        restart('h1', 'ovs-pvrdmad', stop)
        is_held('red1')
        follow(*opt_in)
        is_up('red1')

        for host in HOSTS:
            vsctl(f'del-port red{host[1]} -- del-port blue{host[1]} '
                  '-- remove Bridge br-int other_config pvrdma-bypass-ovn',
                  host=host)
        follow(*allow)
        follow(*define)
        check_tenants()
        is_quiet('red1')


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
