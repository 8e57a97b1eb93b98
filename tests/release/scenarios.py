# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the release and today's programs must do together.

A scenario has one sandbox, and its steps run in order in that sandbox.  An
upgrade uses only the commands that the documentation gives to operators.
"""
import contextlib
import json
from typing import Callable, NamedTuple

import closing
import gateway
import moves
import network_rules
import nvme_array
import stored
from commands import TIMEOUT, on, vsctl, wait_for
from exchange import (End, address_of, compare_all, compare_verbs, peers,
                      traffic, wait_for_path)
from far import DIRECT_PORTS, programs_streams
from played_vm import Vm, exact
from verbs_peer import Stream, connect
from versions import (
    agent, check_agent, from_environment, host_of, in_rundir, read, restart,
    start, stop, trust_devices)

OLD = from_environment('PVRDMA_RELEASED')
NEW = from_environment('PVRDMA_TODAY')

COMPANION_MAC = '52:54:00:00:00:01'
COMPANION_GID = 'fe80::5054:ff:fe00:1'

# What a step has recorded for the steps after it.
saved = {}


def give_addresses(*ports):
    for port in ports:
        vsctl('set Interface %s options:ip=%s'
              % (port, address_of(port)), host=host_of(port))
    for port in ports:
        wait_for('the address of ' + port, lambda p=port: address_of(p)
                 in agent(host_of(p), 'pvrdma/show', p))


def sync():
    OLD.run('', 'pvrdma-ctl', TIMEOUT, '--wait=hosts', 'sync')


def prepare_hosts():
    """The ports named p1 have the default trust.  The ports p2 use the relay,
    and the ports p3 hold the tunnel."""
    for host in 'h1', 'h2':
        vsctl(f'set Interface {host}p2 options:trust=none -- --if-exists '
              f'set Interface {host}p3 options:trust=host', host=host)
    give_addresses('h1p1', 'h1p2', 'h2p1', 'h2p2')
    wait_for('the addresses in the database', lambda: OLD.run(
        '', 'pvrdma-ctl', 'list', 'Port_Gid').count('::ffff:10.9.') == 4)
    sync()


def compare_paths(one, other):
    """Two libraries on memcpy, and on each kind of stream."""
    compare_all(End('h1p1', one), End('h1p2', other))
    compare_across(one, other)


def compare_across(on_h1, on_h2):
    compare_all(End('h1p1', on_h1), End('h2p1', on_h2))
    wait_for_path('h1p2', 'h2p2', 'tcp (relayed)')
    compare_verbs(End('h1p2', on_h1), End('h2p2', on_h2), 'tcp')
    compare_verbs(End('h1p3', on_h1), End('h2p3', on_h2), 'tcp')


def compare_defaults(on_h1, on_h2):
    """Ports without options take a direct stream."""
    with traffic((End('h1p1', on_h1), End('h2p1', on_h2))):
        wait_for('a direct stream', lambda: programs_streams(DIRECT_PORTS))


def released_traffic():
    return traffic((End('h1p1', OLD), End('h1p2', OLD)),
                   (End('h1p1', OLD), End('h2p1', NEW)),
                   (End('h2p2', OLD), End('h1p2', OLD)),
                   (End('h2p3', OLD), End('h1p3', OLD)))


def save_rows():
    stored.fill(OLD, '')
    assert stored.served_version() == OLD.schema()['version']
    saved['rows'] = stored.pvrdma_rows(OLD)


def check_rows():
    """Waits until the database has the saved rows, and no others."""
    def differences():
        return stored.differences(saved['rows'], stored.pvrdma_rows(OLD))

    with contextlib.suppress(AssertionError):
        wait_for('the saved rows', lambda: not differences())
    assert not differences(), '\n'.join(differences())


def check_converted():
    """The database has today's schema, and both pvrdma-ctl read it."""
    wait_for("today's schema",
             lambda: stored.served_version() == NEW.schema()['version'])
    check_rows()
    for version in OLD, NEW:
        for command, row in ('port-list', 'vm1'), ('native-list', 'a box'):
            assert row in version.run('', 'pvrdma-ctl', command), command


def upgrade_agent(host):
    check_agent(host, OLD)
    restart(host, 'ovs-pvrdmad', NEW)
    check_agent(host, NEW)


# --- Today's agents ---

def released_library_with_todays():
    prepare_hosts()
    check_agent('h1', NEW)
    compare_paths(OLD, NEW)
    compare_defaults(NEW, OLD)


def released_library_with_itself():
    compare_paths(OLD, OLD)


def released_library_limited():
    def is_throttled():
        port, = json.loads(agent('h1', 'pvrdma/show', '--format=json', 'h1p3'))
        return port.get('max_rate_waited_ms')

    with traffic((End('h1p3', OLD), End('h2p3', NEW))):
        assert 'relayed' not in agent('h1', 'pvrdma/show', 'h1p3')
        vsctl('set Interface h1p3 options:max-rate=20M', host='h1')
        wait_for('the library to wait for its limit', is_throttled)
        assert 'relayed' not in agent('h1', 'pvrdma/show', 'h1p3')


# --- Two hosts and a standalone database; the agents are upgraded first ---

def todays_library_under_released_agent():
    prepare_hosts()
    save_rows()
    check_agent('h1', OLD)
    compare_paths(NEW, OLD)
    compare_all(End('h1p1', NEW), End('h1p2', NEW))
    compare_all(End('h1p1', NEW), End('h2p1', NEW))


def first_agent_upgraded():
    with released_traffic():
        upgrade_agent('h1')
    check_rows()


def agents_side_by_side():
    check_agent('h1', NEW)
    check_agent('h2', OLD)
    compare_across(NEW, OLD)
    compare_across(OLD, NEW)
    compare_defaults(NEW, NEW)


def rules_beside_released_agent():
    """A rule on either host ends a connection."""
    new, old = (network_rules.Guest(f'h{n}p4', f'h{n}', n) for n in (1, 2))
    for one in new, old:
        one.ip = address_of(one.name)
    network_rules.add(new, old)
    sync()
    wait_for_path(new.name, old.name, 'tcp')
    compare_all(End(new.name, NEW), End(old.name, OLD))
    for one in new, old:
        with peers(End(old.name, OLD), End(new.name, NEW)) as (a, b):
            qa, qb = connect(a, b)
            stream = Stream(a, qa, b, qb)
            wait_for('the connection', lambda: 'tcp since' in agent(
                'h1', 'pvrdma/show', new.name))
            match = f'in_port={one.companion}'
            network_rules.add_flows(one.host, 'dvs0', match + ',actions=drop')
            assert stream.end()[0]['status']
        on(one.host, 'ovs-ofctl', 'del-flows', 'dvs0', match)
        for end, peer in (new, old), (old, new):
            wait_for_path(end.name, peer.name, 'tcp')
    for one in new, old:
        vsctl(f'del-port {one.name} -- del-port {one.companion}',
              host=one.host)


def families_beside_released_agent():
    """Today's agent enforces one address family for the pod of either node."""
    def admit(port, subnet):
        vsctl(f'set Interface {port} other_config:pvrdma-network-policy=p '
              f'other_config:pvrdma-allowed-peers={subnet}',
              host=host_of(port))

    new, old = 'h1p5', 'h2p5'
    for port in new, old:
        vsctl(f'add-port dvs0 {port} -- set Interface {port} type=pvrdma '
              f'options:ip={address_of(port)},fd0{port[1]}::5 '
              f'other_config:pvrdma-pod=shop/{port}', host=host_of(port))
        admit(port, '10.9.0.0/16')
    for port in new, old:
        wait_for_path(new, old, 'tcp')
        with peers(End(old, OLD), End(new, NEW)) as (a, b):
            qa, qb = connect(a, b)
            stream = Stream(a, qa, b, qb)
            wait_for('the connection', lambda: 'tcp since' in agent(
                'h1', 'pvrdma/show', new))
            admit(port, 'fd00::/8')
            assert stream.end()[0]['status']
        assert 'no common address family' in agent('h1', 'pvrdma/trace', new,
                                                   old)
        admit(port, '10.9.0.0/16')
    for port in new, old:
        vsctl('del-port', port, host=host_of(port))


def released_agent_dials():
    """h1 dials.  In the scenario "agents" h1 has today's agent."""
    upgrade_agent('h2')
    sync()
    compare_defaults(OLD, NEW)


def standalone_converted():
    with released_traffic():
        restart('', 'pvrdma-db', NEW)
        NEW.run('', 'pvrdma-cluster', 'convert')
        upgrade_agent('h2')
    check_converted()
    compare_all(End('h1p1', OLD), End('h2p1', NEW))


# --- Three servers with keys and roles; the database is upgraded first ---

def cluster_converted():
    give_addresses('h1p1', 'h2p1', 'h3p1')
    wait_for('the addresses in the database', lambda: OLD.run(
        '', 'pvrdma-ctl', 'list', 'Port_Gid').count('::ffff:10.9.') == 3)
    save_rows()
    with traffic((End('h1p1', OLD), End('h2p1', OLD))):
        for host in 'h1', 'h2', 'h3':
            restart(host, 'pvrdma-db', NEW)
            on(host, 'ovsdb-client', TIMEOUT, 'wait',
                'unix:' + in_rundir(host, 'pvrdma-db.sock'), 'Pvrdma',
                'connected')
    check_converted()


def both_agents_write_the_cluster():
    upgrade_agent('h1')
    restart('h2', 'ovs-pvrdmad', OLD)
    check_rows()
    for host in 'h1', 'h2':
        port = host + 'p2'
        vsctl('add-port dvs0 %s -- set Interface %s type=pvrdma '
              'options:ip=%s' % (port, port, address_of(port)), host=host)
    wait_for_path('h1p2', 'h2p2', 'tcp')
    NEW.run('', 'pvrdma-ctl', TIMEOUT, '--wait=hosts', 'sync')
    compare_all(End('h1p2', NEW), End('h2p2', OLD))


def group_binds_released_agent():
    """h1 has today's agent and h2 the released one."""
    def define(words):
        NEW.run('', 'pvrdma-ctl', TIMEOUT, '--wait=hosts',
                *words.split())

    def trace():
        return agent('h2', 'pvrdma/trace', 'h2p2', '10.9.9.1')

    define('--may-exist switch-add dvs0 -- switch-add-host dvs0 h1'
           ' -- portgroup-add dvs0 g peers=nobody'
           ' -- port-add dvs0 defined portgroup=g host=h1 ip=10.9.9.1')
    assert 'allowed peers of defined' in trace(), trace()
    define('--end-traffic portgroup-set dvs0 g peers=h2p2')
    wait_for('the allowed pair', lambda: 'verdict: tcp' in trace())
    for peers_ in 'group/all', '10.9.0.0/16':
        define('--may-exist portgroup-add dvs0 all -- --may-exist port-add'
               ' dvs0 h2p2 portgroup=all -- portgroup-set dvs0 g peers='
               + peers_)
        assert 'verdict: tcp' in trace(), trace()

    define('switch-add-host dvs0 h2'
           ' -- port-add dvs0 leased host=h2 ip=10.9.8.1/24 dhcp=true')
    wait_for('the port', lambda: '10.9.8.1' in NEW.run(
        '', 'pvrdma-ctl', 'list', 'Port_Gid'))


# --- One host: conf.db, the local database and the run directory ---

def identities():
    """Returns what programs see of each port's device."""
    seen = {}
    for port in 'p1', 'p2', 'p3':
        shown = on('', *OLD.on_port(port), 'ibv_devinfo', '-v')
        seen[port] = [line.split() for line in shown.splitlines()
                      if 'GID[' in line or '_guid:' in line]
        assert seen[port], shown
    return seen


def check_policy():
    wait_for_path('p1', 'p2', 'memcpy')
    wait_for_path('p1', 'p3', 'no path (peer not allowed)')
    wait_for_path('p2', 'p4', 'no path')


def configure_host():
    give_addresses('p1', 'p2')
    vsctl('set Port p4 tag=20 -- set Interface p1 '
          'other_config:pvrdma-allowed-peers=p2,p4 -- set Interface p2 '
          'options:mac=\'"02:00:00:00:12:34"\' -- add-port dvs0 tap1 -- '
          'set Interface tap1 type=absent external_ids:attached-mac=%s -- '
          'set Interface p3 options:companion=tap1' % COMPANION_MAC)
    wait_for('the MAC of the companion',
             lambda: COMPANION_GID in agent('', 'pvrdma/show', 'p3'))
    # The companion has no device, so from here on only .p3.json has the MAC.
    vsctl('clear Interface tap1 external_ids')
    memory = json.loads(read(in_rundir('', 'pvrdma', '.p3.json')))
    assert memory['companion_mac'] == COMPANION_MAC, memory
    check_policy()
    wait_for('the ports in the database', lambda: all(
        word in OLD.run('', 'pvrdma-ctl', 'list', 'Port_Gid') for word
        in (COMPANION_GID, 'fe80::ff:fe00:1234', address_of('p2'))))
    save_rows()
    saved['switch'] = stored.switch_rows('')
    saved['identities'] = identities()


def run_directory_opened():
    configure_host()
    key = read(in_rundir('', 'pvrdma', 'host.key'))
    one, other = End('p1', OLD), End('p2', OLD)
    with peers(one) as (holder,), traffic((one, other)):
        held = holder('qp')['qpn']
        upgrade_agent('')
        wait_for('the resumed session', lambda: 'pid %d' % holder.pid
                 in agent('', 'pvrdma/show', 'p1'))
        # The ticket of the lease keeps its QP numbers from newcomers.
        with peers(*[End('p1', NEW)] * 3) as newcomers:
            assert held not in [peer('qp')['qpn'] for peer in newcomers]
    assert read(in_rundir('', 'pvrdma', 'host.key')) == key
    assert identities() == saved['identities']
    # An upgrade of the packages leaves the released ovs-vswitchd running.
    wait_for('the released switch', lambda: COMPANION_GID in on(
        '', 'ovs-appctl', 'pvrdma/show', 'p3', check=False))


def databases_opened():
    for daemon in 'ovs-pvrdmad', 'ovs-vswitchd', 'ovsdb-server':
        stop('', daemon)
    for daemon in 'ovsdb-server', 'ovs-vswitchd', 'ovs-pvrdmad':
        start('', daemon, NEW)
    check_converted()
    check_policy()
    changes = stored.differences(saved['switch'], stored.switch_rows(''))
    assert not changes, changes
    assert identities() == saved['identities']
    compare_all(End('p1', NEW), End('p2', OLD))


def start_vm(version, port, role):
    return Vm(version.path('utilities', 'pvrdma-vm'), port, address_of(port),
              role)


def released_device_upgraded():
    """Each keeper runs the workers of both versions."""
    trust_devices()
    prepare_hosts()
    for keeper, other, doorbells in ((OLD, NEW, 'auto'), (NEW, OLD, 'auto'),
                                     (NEW, OLD, 'trapped')):
        vsctl(f'set Interface h1p1 options:doorbells={doorbells}', host='h1')
        NEW.run('', 'pvrdma-ctl', TIMEOUT, '--wait=hosts', 'sync')
        with Vm(moves.install(keeper, 'h1'), 'h1p1', address_of('h1p1'),
                'initiator') as guest, \
                start_vm(OLD, 'h2p1', 'target') as old, exact(guest, old):
            has_fuse = 'by page fault' in agent('h1', 'pvrdma/show', 'h1p1')
            assert not has_fuse or doorbells == 'auto'
            for version in other, keeper, other:
                moves.install(version, 'h1')
                guest.reload()
                guest.wait_for_io()


class Scenario(NamedTuple):
    name: str
    sandbox: list[str]                  # Command, up to its COMMAND.
    steps: dict[str, Callable]          # By title.


def sandbox(version, options):
    return [version.path('utilities', 'pvrdma-sandbox'), *options.split()]


ALL = [
    Scenario('library', sandbox(NEW, '--hosts 2 --ports p1,p2,p3'), {
        "its library with today's agent and peers":
            released_library_with_todays,
        "its library at both ends, with today's agent":
            released_library_with_itself,
        'its library on a port with a rate limit': released_library_limited}),
    Scenario('agents', sandbox(OLD, '--hosts 2 --ports p1,p2,p3'), {
        "today's library under its agent":
            todays_library_under_released_agent,
        'an agent is upgraded under traffic': first_agent_upgraded,
        "its agent beside today's": agents_side_by_side,
        "the network's rules beside its agent": rules_beside_released_agent,
        "NetworkPolicy's address families beside its agent":
            families_beside_released_agent,
        'its standalone database is converted': standalone_converted}),
    Scenario('cluster', sandbox(OLD, '--hosts 3 --raft 3 --ssl --ports p1'), {
        'its clustered database is converted': cluster_converted,
        'both agents write to the converted cluster':
            both_agents_write_the_cluster,
        "its agent enforces a port group's peers":
            group_binds_released_agent}),
    Scenario('host', sandbox(OLD, '--ports p1,p2,p3,p4'), {
        'its run directory and tickets are opened': run_directory_opened,
        'its conf.db and local database are opened': databases_opened}),
    Scenario('device', sandbox(NEW, '--hosts 2'), {
        "its device's state and keeper go on with today's, and back":
            released_device_upgraded}),
    Scenario('migration', sandbox(OLD, '--hosts 2 --ports p1'), {
        "a VM moves from its host to today's, and back": moves.there_and_back,
        'a VM with a state of version 2': moves.version_2_moves,
        'a VM that began under its device is reloaded, and moves':
            moves.reloaded_and_moved,
        'a stale VM does not move to it': moves.stale_stays,
        'its device beside a QEMU with a blocker':
            moves.stuck_beside_release}),
    Scenario('greeting', sandbox(OLD, '--hosts 2 --ports p1'), {
        "its host opens a direct stream to today's": released_agent_dials}),
    Scenario('gateway', nvme_array.WITH_FABRIC + sandbox(
        OLD, '--hosts 2 --bare --network loopback --trust vm-user'), {
        'its NVMe gateway outlives an upgrade, and is then replaced':
            gateway.outlives_upgrade}),
    Scenario('closing', nvme_array.WITH_FABRIC + sandbox(
        OLD, '--hosts 2 --bare --network loopback --trust vm-user'), {
        'ports that rules cannot see keep only what they were using':
            closing.keeps_what_runs}),
]
