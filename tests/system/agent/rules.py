# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""RDMA under OpenFlow rules.

usage: rules.py TEST...

Runs in a sandbox with the hosts h1 and h2.  The tests follow each other on the
guests below, and leave the bridge dvs0 with its one flow NORMAL.
"""
import json
import os
import re
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
import far  # noqa: E402
import network_rules as net  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, scaled, stopped, vsctl, wait_for)
from network_rules import (  # noqa: E402
    DENIED, HOSTS, LONGER_THAN_A_DENIAL_S, PASSES, Connection, Guest,
    add_flows, drop, program)
from verbs_peer import connect, talk  # noqa: E402

GROUP = 'ff12::7'

db, near, away, app1, app2 = GUESTS = [
    Guest(name, f'h{host}', number) for number, (name, host) in enumerate(
        (('db', 1), ('near', 1), ('away', 2), ('app1', 1), ('app2', 2)), 1)]


def rping(guest, address, *options):
    return ['on', guest.host, 'pvrdma-run', '--port', guest.name, '--',
            'rping', '-d', '-C', '1', '-a', address, *options]


def cm_connects(guest, target):
    return 'ESTABLISHED' in attempt(*rping(guest, target.ip, '-c')).stdout


def doctor(guest):
    return attempt('pvrdma-ctl', 'doctor', guest.name, host=guest.host).stdout


def reset_flows():
    for host in HOSTS:
        net.shell(host, 'echo priority=0,actions=NORMAL | '
                  'ovs-ofctl --bundle replace-flows dvs0 -')


def forget(*guests):
    """A port that goes down loses its verdicts."""
    for state in 'down', 'up':
        for one in guests:
            vsctl('set' if state == 'down' else 'clear', 'Port', one.name,
                  'trunks' + '=1' * (state == 'down'), host=one.host)
            wait_for(f'{one.name} {state}', lambda one=one: json.loads(one.ask(
                f'pvrdma/show {one.name} --format=json'))[0]['state'] == state)
        ctl('--wait=hosts sync')


def test_guests():
    for host in HOSTS:
        vsctl('add-port dvs0 nic', host=host)
    net.add(*GUESTS)
    ctl('--wait=hosts sync')


def test_connections():
    """One direction is dropped, and only by the other guest's host."""
    add_flows('h1', 'dvs0', drop(near, db), drop(db, app1, 'tcp'))
    add_flows('h2', 'dvs0', drop(db, away, 'in_port=nic,udp'))
    with net.running(*rping(db, db.ip, '-s', '-P')):
        refused = [Connection(db, near), Connection(away, db, gid=0)]
        for one in refused:
            one.send()
        wait_for('the server', lambda: ' listens ' in db.ask('pvrdma/show db'))
        assert cm_connects(app1, db) and cm_connects(app2, db)
        assert not cm_connects(near, db) and not cm_connects(away, db)
    assert not any(one.has_arrived() for one in refused)
    db.expect(away, DENIED, 'from db to away on host h2: bridge dvs0, table '
              '0, priority 32768: udp,in_port=', 'nw_dst=' + away.ip)
    assert 'drop RoCEv2 from near to db' in db.ask('pvrdma/history')
    assert re.search('^pvrdma_port_rule_denials_total{.*"db".*} 2$',
                     db.ask('pvrdma/metrics'), re.M)
    assert re.search('ok +rules +db is kept from near', doctor(db))

    ending = Connection(db, app1), Connection(app2, db)
    lasting = Connection(app1, app2)
    assert all(one.passes() for one in (*ending, lasting))
    add_flows('h1', 'dvs0', drop(db, app1), drop(app2, db))
    for one in ending:
        one.ends()
    assert lasting.passes()
    reset_flows()
    for one in near, away:
        db.expect(one, PASSES)
        assert Connection(db, one).passes()


def test_datagrams():
    """The first one waits for the verdict, and is neither lost nor leaked."""
    add_flows('h1', 'dvs0', drop(db, near))
    add_flows('h2', 'dvs0', drop(db, away))
    for is_group in False, True:
        forget(db)
        sender = program(db)
        ends = {one: (peer, far.ud(peer)) for one in GUESTS[1:]
                for peer in [program(one)]}

        def send(targets, n):
            """'n' datagrams to each of 'targets', or to the group."""
            for qp in [None] if is_group else [ends[x][1] for x in targets]:
                own = senders.setdefault(str(qp), far.ud(sender))['qp']
                sender('to', own, *((qp['qpn'], qp['gid']) if qp
                                    else (0xffffff, GROUP)))
                assert sender('send', own, n, 2000, 20000)['done'] == n

        def count(guest, ms):
            peer, qp = ends[guest]
            return peer('wait', qp['qp'], 5, 2000, ms)['done']

        senders = {}
        for peer, qp in ends.values() if is_group else ():
            peer('join', qp['qp'], GROUP)
        send(ends, 5)
        assert all(count(one, scaled(10) * 1000) == 5 for one in (app1, app2))
        assert [count(one, 100) for one in (near, away)] == [0, 0]

    add_flows('h1', 'dvs0', drop(app1, db), drop(db, app2))
    for one in app1, app2:
        db.expect(one, DENIED)
    send(ends, 5)
    assert [count(one, 200) for one in (app1, app2)] == [0, 0]
    reset_flows()


def test_addresses():
    """Each pair of addresses has its own verdict."""
    for n, one in enumerate((app1, app2), 1):
        vsctl(f'set Interface {one.name} options:ip=\'"{one.ip},fd09::{n}"\'',
              host=one.host)
    add_flows('h2', 'dvs0', 'udp6,ipv6_src=fd09::1,actions=drop')
    app1.expect('fd09::2', 'ipv6_src=fd09::1')
    assert Connection(app1, app2).passes()
    assert not Connection(app1, app2, gid=2).passes()
    reset_flows()
    app1.expect('fd09::2', PASSES)
    assert Connection(app1, app2, gid=2).passes()


def test_warn():
    add_flows('h1', 'dvs0', drop(db, near))
    for key, value in ('rules', 'Warn'), ('bypass-ovn', 'true'):
        vsctl(f'set Bridge dvs0 other_config={{pvrdma-{key}={value}}}')
        db.expect(near, 'pvrdma-rules=warn ignores', 'from db to near')
        connection = Connection(db, near)
        wait_for('the doctor', lambda: re.search(
            'warn +rules +db reaches near only by', doctor(db), re.I))
        assert connection.passes()
    vsctl('set Bridge dvs0 other_config:pvrdma-rules=wran')
    connection.ends()
    assert 'must be enforce or warn' in doctor(db)
    vsctl('clear Bridge dvs0 other_config')
    reset_flows()


def test_others():
    """Mirrors, companions' VLANs, and a peer that has no companion."""
    vsctl('add-port dvs0 span -- --id=@p get Port span -- '
          '--id=@a create Mirror name=a select_all=true output_vlan=77 -- '
          '--id=@b create Mirror name=b select_all=true output_port=@p -- '
          'set Bridge dvs0 mirrors=@a,@b')
    add_flows('h1', 'dvs0', 'in_port=e-db,actions=drop')
    db.expect(away, 'from db to away: bridge dvs0')
    db.expect('h2p1', 'from db to h2p1: bridge dvs0')
    wait_for('the other side', lambda: 'from db to h2p1 on host h1' in appctl(
        'pvrdma/trace', 'h2p1', db.ip, host='h2'))
    vsctl('clear Bridge dvs0 mirrors -- del-port span')
    reset_flows()
    for port in 'h1p1', 'h2p1':
        db.expect(port, 'passes out of the port that has a companion')
        a, b = program(db, 0), far.peer(port)
        qa, qb = connect(a, b)
        talk(a, qa, b, qb)

    vsctl('set Port e-near tag=3 -- set Port near tag=0')
    db.expect(near, 'NORMAL separates them')
    vsctl('clear Port e-near tag -- clear Port near tag')


def test_spoofing():
    """The bridge dvs0 has learned the peers' MACs on the wrong ports, and the
    way to another host leads through the bridge 'edge'."""
    net.shell('h1', '''ovs-vsctl del-port nic -- add-br edge -- \\
        set Bridge edge \\
        datapath_type=$(ovs-vsctl get Bridge dvs0 datapath_type) -- \\
        add-port edge nic -- add-port dvs0 out trunks=5,6 -- \\
        set Interface out type=patch options:peer=in -- add-port edge in -- \\
        set Interface in type=patch options:peer=out''')
    for one in GUESTS:
        vsctl(f'set Port {one.companion} tag=5', host=one.host)
    connections = [Connection(db, one) for one in (away, app2, near)]
    assert all(one.passes() for one in connections)
    for liar, victim in (db, away), (app1, app2), (app1, near), (app1, db):
        net.shell('h1', f'ovs-appctl fdb/add dvs0 {liar.companion} 5 '
                  + victim.mac)
    time.sleep(LONGER_THAN_A_DENIAL_S)
    assert all(one.passes() for one in connections)
    for one in away, app2, near:
        db.expect(one, PASSES)

    add_flows('h1', 'edge', drop(db, away, 'udp,dl_vlan=5,dl_dst=' + away.mac),
              drop(app2, db))
    vsctl('set Port e-near tag=6 -- set Port near tag=5')
    for one in connections:
        one.ends()
    db.expect(away, DENIED, 'from db to away: bridge edge')
    db.expect(near, DENIED, 'NORMAL separates them')


def test_hidden():
    """An absent monitor, and a false MAC on the second of three bridges, end
    nothing and excuse no drop."""
    net.shell('h1', '''ovs-vsctl del-port nic
        type=$(ovs-vsctl get Bridge dvs0 datapath_type)
        for pair in dvs0-middle middle-edge; do
            here=${pair%-*} there=${pair#*-}
            ovs-vsctl add-br $there -- set Bridge $there datapath_type=$type \\
              -- add-port $here $pair -- set Interface $pair type=patch \\
                 options:peer=$there-$here \\
              -- add-port $there $there-$here -- set Interface $there-$here \\
                 type=patch options:peer=$pair
        done
        ovs-vsctl add-port edge nic''')
    add_flows('h1', 'dvs0', 'priority=9,udp,actions=output:99,resubmit(,1)',
              'table=1,priority=0,actions=NORMAL',
              f'table=1,priority=9,udp,nw_dst={away.ip},'
              'actions=mod_vlan_vid:7,dvs0-middle')
    add_flows('h2', 'dvs0', 'priority=9,dl_vlan=7,actions=strip_vlan,NORMAL')
    peers = away, near, app1, app2
    connections = [Connection(db, one) for one in peers]
    assert all(one.passes() for one in connections)

    for vlan, victim in (7, away), (0, app2):
        net.shell('h1', f'ovs-appctl fdb/add middle middle-dvs0 {vlan} '
                  + victim.mac)
    time.sleep(LONGER_THAN_A_DENIAL_S)
    assert all(one.passes() for one in connections)
    db.expect(away, PASSES)

    add_flows('h1', 'edge', drop(db, away, 'udp,dl_vlan=7'),
              drop(db, app2, 'priority=9,udp').replace('drop', 'output:98'))
    add_flows('h1', 'dvs0', drop(db, near, 'table=1,udp'),
              f'table=1,udp,nw_src={db.ip},nw_dst={app1.ip},'
              'actions=ct(table=2)',
              'table=2,ct_state=+trk+new,ip,ct_nw_proto=17,ct_tp_dst=4791,'
              'actions=drop', 'table=2,priority=0,actions=NORMAL')
    for one in connections:
        one.ends()
    db.expect(away, DENIED, 'bridge edge', 'dl_vlan=7')
    db.expect(near, DENIED, 'bridge dvs0, table 1')
    db.expect(app1, DENIED, 'ct_tp_dst=4791')


def test_loops():
    """ofproto/trace would never end, and then take all memory.  Long traces
    leave the switch most of its time."""
    def memory():
        return int(Path(f'/proc/{switch}/statm').read_text().split()[1])

    switch = far.pid_of('h1', 'ovs-vswitchd')
    connection, bystanders = Connection(db, near), Connection(app1, app2)
    assert connection.passes() and bystanders.passes()
    before = memory()
    add_flows('h1', 'dvs0', f'udp,nw_src={db.ip},actions=ct(table=0)')
    connection.ends()
    db.expect(near, DENIED, 'too many steps', 'look for a ct()')
    assert re.search('warn +rules +db: .*limit "loop"', doctor(db))
    assert memory() < 2 * before

    # Each step meets the switch's limit of 4,096 flows.
    add_flows('h1', 'dvs0', f'udp,nw_src={db.ip},actions=resubmit(,1),'
              'ct(table=0)', *(
                  f'table={i},actions=resubmit(,{i + 1}),resubmit(,{i + 1})'
                  for i in range(1, 11)))
    for one in away, app1, app2:
        db.trace(one.ip)
    started, busy = time.monotonic(), far.processor_time(switch)
    add_flows('h1', 'dvs0', drop(app1, app2))
    wait_for('the end of a connection', lambda: not bystanders.passes(), 30)
    assert far.processor_time(switch) - busy < (time.monotonic() - started) / 2
    reset_flows()


def test_outages():
    """The switch loses its flows, and meanwhile both agents restart."""
    for host in HOSTS:
        vsctl('set-fail-mode dvs0 secure', host=host)
    reset_flows()
    connections = Connection(db, app1), Connection(db, app2)
    assert all(one.passes() for one in connections)

    def wait_out(*phrases):
        for one in app1, app2:
            db.expect(one, *phrases)
        time.sleep(LONGER_THAN_A_DENIAL_S)
        assert all(one.passes() for one in connections)

    with stopped(far.pid_of('h1', 'ovs-vswitchd')):
        assert Connection(db, app2).passes()
    far.restart('h1', 'ovs-vswitchd')
    wait_out('the last verdict holds', 'has no flows')
    assert Connection(app2, db).passes()
    for host in HOSTS:
        far.restart(host, 'ovs-pvrdmad')
    wait_out('not known to pass')
    waiting = Connection(app1, app2)
    waiting.send()
    assert not waiting.b('wait', waiting.qb, 1, 64, 500)['done']
    assert 'has no flows' in doctor(db)

    # The flows return in two steps.
    add_flows('h1', 'dvs0', 'arp,actions=NORMAL')
    wait_out('table 0, no match')
    reset_flows()
    assert waiting.has_arrived()

    # Without an outage, the lack of a flow is a rule.
    db.expect(app1, PASSES)
    db.expect(app2, PASSES)
    net.shell('h1', 'echo arp,actions=NORMAL | '
              'ovs-ofctl --bundle replace-flows dvs0 -')
    for one in connections:
        one.ends()

    # A switch that awaits its flows forwards by none.
    vsctl('set Open_vSwitch . other_config:flow-restore-wait=true')
    reset_flows()
    db.expect(app1, DENIED, 'flow-restore-wait')
    vsctl('clear Open_vSwitch . other_config')
    db.expect(app1, PASSES)


def test_late_rule():
    """A rule for incoming packets is added while their uplink is absent."""
    barred, allowed = Connection(db, app2), Connection(db, away)
    assert barred.passes() and allowed.passes()
    vsctl('del-port nic', host='h2')
    db.expect(app2, 'the last verdict holds')
    add_flows('h2', 'dvs0', drop(db, app2))
    time.sleep(LONGER_THAN_A_DENIAL_S)
    assert barred.passes() and allowed.passes()

    vsctl('add-port dvs0 nic', host='h2')
    wait_for('the end of the grace', lambda: not barred.passes(), 45)
    db.expect(app2, DENIED, 'on host h2')
    assert allowed.passes()


def test_uplinks():
    """Needs a sandbox with --ethernet."""
    def join(name):
        with open(os.environ['PVRDMA_SANDBOX'] + '/h2/netns',
                  encoding='ascii') as file:
            net.shell('h1', f'ip link add {name} up type veth peer name '
                      f'{name} netns {file.read()}')
        on('h2', 'ip', 'link', 'set', name, 'up')

    for host in HOSTS:
        net.shell(host, f'''ip address add 10.2.0.{host[1]}/24 dev dvs0
            ip link set dvs0 up
            echo 1 >/proc/sys/net/ipv4/conf/eth1/arp_ignore''')
    net.try_uplinks(('10.2.0.1', '10.2.0.2'), join)


def test_many():
    """1,035 pairs on one host."""
    crowd = net.Crowd(46)
    started, before = time.monotonic(), crowd.count_traces()
    crowd.use_all()
    crowd.cut(0)
    assert 2000 < crowd.count_traces() - before <= 300 * (time.monotonic()
                                                          - started)
    wait_for('the end of the pairs',
             lambda: 'rules with' not in appctl('pvrdma/show'), 90, pause_s=1)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
