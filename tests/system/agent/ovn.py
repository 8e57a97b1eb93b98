# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Ports on the bridge of an ovn-controller.

usage: ovn.py TEST

Runs in a sandbox with the hosts h1 and h2.  The tests 'unseen', 'ignored' and
'plain' run in that order, with the ports p1 and p2.  The others need a bare
sandbox, and OVN in $OVN_ROOT.
"""
import json
import os
import re
import shutil
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
import network_rules as net  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, try_ctl, vsctl, wait_for)
from ctl import howto_blocks  # noqa: E402
from far import restart  # noqa: E402
from network_rules import (  # noqa: E402
    DENIED, HOSTS, LONGER_THAN_A_DENIAL_S, PASSES, Connection, Guest, Ovn)

PEERS = 'other_config:pvrdma-allowed-peers'


def follow(text, commands):
    """Runs a block of the how-to where the last sentence before it says."""
    sentence = text.split('. ')[-1]
    hosts = (HOSTS if 'on each host' in sentence
             else ['h1'] if 'on h1' in sentence else [''])
    return ''.join(on(host, 'env', f'n={host[1:]}', 'sh', '-ec', commands)
                   for host in hosts)


def use_stock_switch():
    """From the next start on h1, if Open vSwitch's build is at hand."""
    stock = Path(shutil.which('ovs-vsctl')).resolve().parents[1] \
        / 'vswitchd/ovs-vswitchd'
    script = Path(os.environ['PVRDMA_SANDBOX'], 'h1/ovs-vswitchd.start')
    if stock.exists():
        text, n = re.subn("'[^']*/ovs-vswitchd'", str(stock),
                          script.read_text())
        assert n == 1
        script.write_text(text)


def test_howto():
    (logical, taps, ports, check, deny, admit, vlans, allow,
     define, *_) = howto_blocks('ovn.rst')  # tests/attach types the rest.
    red1, red2, blue1, blue2 = (
        Guest(tenant + host[1], host, 0) for tenant in ('red', 'blue')
        for host in HOSTS)
    use_stock_switch()
    with Ovn(os.environ['OVN_ROOT']):
        for block in logical, taps, ports:
            follow(*block)
        red1.expect('red2', PASSES)
        connection = Connection(red1, red2)
        assert connection.passes()
        checked = follow(*check)
        assert PASSES in checked and 'from blue1 to red1' in checked, checked

        follow(*deny)
        connection.ends()
        red1.expect('red2', DENIED, 'bridge br-int', '2001, cookie 0x')
        assert not Connection(blue2, red1).passes()
        follow(*admit)
        red1.expect('red2', PASSES)
        assert Connection(red2, red1).passes()

        follow(*vlans)
        wait_for('the VLANs', lambda: 'other VLAN' in red1.ask(
            'pvrdma/trace red1 blue2'))
        for host in HOSTS:
            vsctl(f'del-port red{host[1]} -- del-port blue{host[1]}',
                  host=host)
        follow(*allow)
        follow(*define)
        blue1.expect('blue2', PASSES)


def test_more():
    db, app1, app2, wrong, routed = guests = [
        Guest(name, f'h{host}', number, 'br-int') for number, (name, host)
        in enumerate((('db', 1), ('app1', 1), ('app2', 2), ('wrong', 2),
                      ('routed', 2)), 1)]
    routed.ip = '10.8.0.5'
    with Ovn(os.environ['OVN_ROOT']) as ovn:
        ovn.add_ports('s9', *guests[:-1])
        ovn.add_ports('s8', routed)
        net.add(*guests)
        ovn.nbctl(f'lsp-set-port-security wrong "{wrong.mac} 10.9.0.99" -- '
                  'lr-add r' + ''.join(
                      f' -- lrp-add r r{n} 02:00:00:00:00:0{n} 10.{n}.0.254/24'
                      f' -- lsp-add s{n} u{n} -- lsp-set-type u{n} router -- '
                      f'lsp-set-addresses u{n} router -- lsp-set-options u{n} '
                      f'router-port=r{n}' for n in (8, 9)))
        db.expect(wrong, DENIED, 'from wrong to db')
        db.expect(routed, DENIED, 'options:router-mac')
        for one, n in (db, 9), (routed, 8):
            vsctl(f'set Interface {one.name} '
                  f'options:router-mac=02:00:00:00:00:0{n}', host=one.host)
        db.expect(routed, PASSES)
        connections = [Connection(db, one) for one in (app1, app2, routed)]

        def all_go_on():
            time.sleep(LONGER_THAN_A_DENIAL_S)
            assert all(one.passes() for one in connections)

        assert all(one.passes() for one in connections)
        ovn.stop_controller('h1')
        all_go_on()
        for host in HOSTS:
            restart(host, 'ovs-pvrdmad')
        all_go_on()
        ovn.start_controller('h1')
        all_go_on()
        for one in app1, app2, routed:
            db.expect(one, PASSES)
        ovn.nbctl('lsp-set-enabled app2 disabled')
        connections[1].ends()
        assert connections[0].passes() and connections[2].passes()


def expect_port(state, warning=None, name='h1p1'):
    def holds():
        port, = json.loads(appctl('pvrdma/show', name, '--format=json'))
        return port['state'] == state and (
            warning in port.get('warning', '') if warning
            else 'warning' not in port)

    wait_for(f'{state}, with the warning {warning}', holds)


def test_unseen():
    for close, reopen in (
            ('set-controller dvs0 ptcp:0:127.0.0.1', 'del-controller dvs0'),
            ('set-fail-mode dvs0 secure', None)):
        expect_port('up')
        vsctl(close)
        expect_port('down')
        if reopen:
            vsctl(reopen)
    done = attempt('pvrdma-ctl', 'doctor', 'h1p1', host='h1')
    assert done.returncode and 'set Port h1p1 tag=' in done.stdout, done

    for remedy, undo, warning in (
            ('set Port h1p1 tag=10', 'clear Port h1p1 tag', None),
            ('set Bridge dvs0 other_config:pvrdma-rules=warn',
             'clear Bridge dvs0 other_config', None),
            (f'set Interface h1p1 {PEERS}=10.9.0.0/24',
             f'set Interface h1p1 {PEERS}=everybody', 'has addresses')):
        vsctl(remedy)
        expect_port('up', warning)
        vsctl(undo)
        expect_port('down')

    # An agent's restart is no upgrade.
    restart('h1', 'ovs-pvrdmad')
    assert 'cannot see' in appctl('pvrdma/trace', 'h1p1', 'h1p2')
    ctl('set Port h1p1 allowed_peers=h2p1')
    expect_port('up')
    vsctl('set Interface h1p1 external_ids:iface-id=red '
          '-- set Interface h1p2 external_ids:iface-id=red')
    expect_port('up', 'has the iface-id of h1p2')


def test_ignored():
    """The companion of a port is refused, or withheld by its host."""
    vsctl(Guest('own', 'h1', 7).plug()
          + ' -- set Interface h1p2 options:companion=h1p2')
    ctl('--wait=hosts --may-exist switch-add dvs0 -- switch-add-host dvs0 h1 '
        '-- port-add dvs0 own host=h1 companion=e-own -- port-add dvs0 other '
        'host=h1 vlan=5 companion=e-own companion-ip=10.9.0.7')
    for name in 'h1p2', 'own', 'other':
        assert 'source port down' in appctl('pvrdma/trace', name, 'h1p1')
    vsctl('set Open_vSwitch . external_ids:pvrdma-allow-options=companion')
    for name in 'own', 'other':
        expect_port('up', name=name)


def test_plain():
    """Only h1 has rules, and those cannot see a port of h2."""
    seen, unseen = Guest('seen', 'h1', 8), Guest('h2p2', 'h2', 9)
    vsctl(f'set Interface h2p2 options:ip={unseen.ip}', host='h2')
    net.add(seen)
    net.add_flows('h1', 'dvs0', 'actions=normal')
    for one, other in (seen, unseen), (unseen, seen):
        one.expect(other, 'on h1 cannot see h2p2')
    assert not Connection(unseen, seen).passes()

    ctl('--wait=hosts set Port h2p2 allowed_peers=seen')
    seen.expect(unseen, 'RoCEv2 passes')
    connection = Connection(unseen, seen)
    assert connection.passes()
    wait_for('the forecast', lambda: 'this ends the traffic' in try_ctl(
        '--dry-run clear Port h2p2 allowed_peers').stderr)
    ctl('--end-traffic clear Port h2p2 allowed_peers')
    connection.ends()


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
