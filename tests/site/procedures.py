# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The procedures of howto/cluster, upgrading, backup and maintenance.

A procedure's docstring is its title.  Site.check() follows each."""
import functools
import re
import shutil
import time

import first_day
import nvme_array
import versions
from bed import (AGENT, NEW, OLD, SANDBOX, SERVERS, Database, Guest, Large,
                 Pod, failures, holder_of, id_of, install, install_anew, sh)
from commands import attempt, ctl, on, stopped, vsctl, wait_for
from far import kill
from prometheus import LONGEST_WAIT_MINUTES

ALL = []
NEWER = '192.0.2.60'            # An array that the backups lack.
PEERS = '10.0.0.0/8'            # A list that they lack, and that ends nothing.


def procedure(function):
    ALL.append(function)
    return function


def planned(function):
    """Such a procedure raises no alert."""
    @functools.wraps(function)
    def watched(site):
        with site.without_alerts():
            function(site)
    return procedure(watched)


def enable(site, *hosts):
    site.type('cluster', '^pvrdma-cluster enable', *hosts)


def restart_server(site, host):
    sh(host, 'pvrdma-cluster stop')
    enable(site, host)


def await_handover(site, n_losses):
    wait_for('the handover',
             lambda: site.vms['db'].ask('status')['losses'] == n_losses
             and 'to be replaced' not in versions.agent('h1', 'pvrdma/show'))
    site.check_traffic()


@procedure
def four_commands(site):
    """the first day takes four commands"""
    site.vms['db1'] = first_day.type_commands(site)
    site.vms['db1'].ask('start size=8192 depth=2')
    wait_for('the status', lambda: '4 of 4 live' in on(
        'h1', 'pvrdma-ctl', 'status'), pause_s=0.3)


def clear(site):
    for vm in site.vms.values():
        vm.end_io()
        vm.kill_guest()
        vm.device.device.terminate()
        vm.device.device.wait()
        for host in SERVERS:
            sh(host, 'pvrdma-cluster stop')
    site.vms.clear()
    site.array.start('array.disk')
    for host in *SERVERS, 'h4':
        install_anew(host, OLD)


@procedure
def founding(site):
    """three hosts and servers are set up with keys"""
    clear(site)
    site.type('cluster', 'keys h1 h2 h3', 'h1')
    enable(site, *SERVERS)
    site.type('cluster', '^pvrdma-ctl host-join', *SERVERS)
    site.type('cluster', 'allow-options', 'h1')
    site.type('cluster', 'set-connection', 'h1')
    for name, host in zip(('va', 'vb', 'vc'), SERVERS):
        site.vms[name] = Guest(name, host, '*')
    ends = [*site.vms.values(), Pod('web', 'h2', '10.8.0.1')]
    for i, end in enumerate(ends):
        for other in ends[:i]:
            site.connect(end, other)
    nvme_array.admit(Database.switch, [id_of('h1'), id_of('h2')])
    site.vms['db'] = Database('db', 'h1', id_of('h2'))
    site.vms['db'].start_io()
    site.vms['large'] = Large('large', 'h1', 'h2', 120 if site.is_long else 24)


@planned
def upgrade(site):
    """the last release is upgraded host by host"""
    said = site.type('upgrading', 'dpkg-deb', 'h1', edits=[
        ('dpkg-deb.*', ''), ('new/usr/bin', NEW.path('utilities')),
        ('doctor', 'doctor || :')])     # The adapters are made up.
    assert 'finish the upgrade' in said and not failures(said), said
    for host in *SERVERS, 'h4':
        install(host, NEW)
        versions.restart(host, AGENT, NEW)
        versions.check_agent(host, NEW)
        for vm in site.vms.values():
            if vm.host == host:
                vm.device.reload()
        ctl('sync')
        site.check_traffic()
        site.pass_minutes(LONGEST_WAIT_MINUTES)
    site.type('upgrading', 'convert', 'h2')
    site.type('upgrading', 'replace-gateways$', 'h1')
    await_handover(site, 4)
    site.type('upgrading', 'replace-gateways --end', 'h1')
    await_handover(site, 8)

    # A renewal of the certificates needs the same restarts.
    site.type('cluster', 'keys h1 h2 h3', 'h1')
    for host in SERVERS:
        restart_server(site, host)


@procedure
def mistake(site):
    """a mistake is undone by the exported file"""
    before = ctl('export')
    assert not (said := site.type('backup', 'export >')), said
    site.type('cluster', 'portgroup-add dvs0 storage', 'h1')
    vsctl('wait-until Port vm1 tag=20')
    site.type('backup', '--dry-run apply')
    assert ctl('export') == before and 'vm1' not in vsctl('list-ports dvs0')


def recover(site, number, *edits):
    """After the backup a VM moves, and a pod's address goes to another host.
    The agent of the VM's new host is the last to find the new database."""
    vm = site.vms['va']
    early, late = ('h1', 'h2') if vm.host == 'h1' else ('h2', 'h1')
    gone = Pod('gone', late, f'10.8.{number}.1')
    site.type('backup', 'export >')
    gone.delete()
    vm.migrate(late)
    site.connect(Pod(f'heir{number}', early, gone.address), site.vms['vc'])
    site.connect(Pod(f'new{number}', late, f'10.8.{number}.2'), site.vms['vc'])
    ctl(f'--wait=hosts port-add dvs0 later host={id_of("h3")} -- '
        f'native-add san {NEWER} -- port-set dvs0 va peers={PEERS}')
    site.check_traffic()

    site.type('backup', 'pvrdma-cluster.lost')
    with stopped(versions.pid_of(late, AGENT)):
        site.type('backup', '--schema', edits=edits)
        site.type('backup', 'start [0-9. ]*$')
        for host in early, 'h3':
            await_agent(host)

        # A deleted port is awaited for 1 s, and a VM's port for 15 s.
        time.sleep(17 if site.is_long else 1.5)
    await_agent(late)
    site.type('backup', ' sync$')
    enable(site, *SERVERS)
    site.check_traffic()
    assert holder_of('va') == id_of(late)


def adopt(site):
    """Types the commands that the status gives."""
    def remedies():
        said = site.type('backup', 'ctl status', edits=[('\n', ' || :')])
        return re.findall('adopt it with "(.*?)"', said)

    ctl('sync')
    found = '\n'.join(wait_for('the status', remedies))
    assert f'native-add san {NEWER}' in found and PEERS in found, found
    sh('h1', found)
    ctl('sync')
    assert not remedies()
    assert site.type('backup', 'forget-policy').count('dropped: 0') == 2
    ctl(f'--wait=hosts --end-traffic native-del san {NEWER} -- '
        'port-set dvs0 va peers=everybody')


def await_agent(host):
    """Only the agent writes its hostname again."""
    ctl(f'wait-until Host {id_of(host)} -- set Host {id_of(host)} hostname=x')
    ctl(f'wait-until Host {id_of(host)} hostname!=x')


@procedure
def by_rows(site):
    """a lost cluster is restored from its rows"""
    before = ctl('export')
    leader = wait_for('a leader', lambda: [
        host for host in SERVERS
        if 'Role: leader' in site.type('cluster', 'cluster status', host)])
    site.type('cluster', 'election-timer', *leader)
    recover(site, 1)
    assert ctl('export') == before
    assert 'later' in vsctl('list-ports dvs0', host='h3')
    adopt(site)
    ctl(f'--wait=hosts port-add dvs0 later host={id_of("h3")}')
    ctl('--end-traffic --wait=hosts port-del dvs0 later')
    assert 'dvs0' in site.type('cluster', '--db=ssl', 'h2')


@procedure
def by_file(site):
    """a lost cluster is filled from the exported file"""
    before = ctl('export')
    recover(site, 2, ('--schema=rows.db', ''))
    versions.restart('h3', AGENT, NEW)
    await_agent('h3')
    if site.is_long:            # Beyond the agents' grace period.
        time.sleep(35)
        versions.restart('h1', AGENT, NEW)
        await_agent('h1')
    site.check_traffic()
    site.type('backup', '^pvrdma-ctl apply')
    assert ctl('export') == before
    ctl('sync')
    assert 'later' in vsctl('list-ports dvs0', host='h3')
    adopt(site)
    ctl(f'--wait=hosts port-add dvs0 later host={id_of("h3")}')


@procedure
def lost_server(site):
    """a server loses its disk"""
    site.type('backup', 'compact')
    kill('h2', 'pvrdma-db')
    sh('h2', 'rm /etc/openvswitch/pvrdma-cluster.*')
    enable(site, 'h2')
    assert sh('h1', 'pvrdma-cluster status').count(' at ssl:') == 3


@procedure
def reinstall(site):
    """a host and server is reinstalled"""
    vm, old_id = site.vms['vc'], [('OLD-ID', id_of('h3'))]
    ports = vsctl('list-ports dvs0', host='h3')
    vm.migrate('h2')
    sh('h3', 'pvrdma-cluster stop')
    install_anew('h3', NEW)
    site.type('maintenance', 'echo OLD-ID', edits=old_id)
    site.type('maintenance', 'keys h3', edits=old_id)
    site.type('maintenance', 'cluster enable')
    site.type('maintenance', 'host-join')
    assert vsctl('list-ports dvs0', host='h3') == ports
    assert not vsctl('get-ssl', host='h3') and holder_of('vc') == id_of('h2')
    vm.migrate('h3')


@procedure
def clone(site):
    """a clone becomes a further host"""
    on('', 'link-cut', 'h4')
    versions.stop('h4', AGENT)
    for pattern in '*.state', 'pvrdma-cluster.*', 'pvrdma/*.pem', '*/*.conf':
        for path in (SANDBOX / 'h3').glob(pattern):
            shutil.copy(path, str(path).replace('/h3/', '/h4/'))
    sh('h3', 'ovsdb-client backup Open_vSwitch >conf.backup')
    sh('h4', 'ovsdb-client restore Open_vSwitch <conf.backup')

    # The sandbox's hosts have their /etc at different paths.
    ids = vsctl('get Open_vSwitch . external_ids', host='h4')
    vsctl('--no-wait', 'set', 'Open_vSwitch', '.',
          'external_ids=' + ids.replace('/h3/', '/h4/'), host='h4')
    versions.start('h4', AGENT, NEW)

    site.type('maintenance', 'random/uuid')
    on('', 'link-restore', 'h4')
    assert 'new private key' in sh('h1', 'pvrdma-cluster keys h4')
    site.hosts.append('h4')
    said = site.type('cluster', '^pvrdma-ctl host-join', 'h4')
    assert 'may not define' in said
    site.type('cluster', 'dvs0 h4', 'h3')
    ctl('sync')
    site.vms['vb'].migrate('h4')
    refusal = attempt('pvrdma-ctl', 'host-drain', 'h1', host='h4').stderr
    assert 'on a server' in refusal and '{' not in refusal, refusal


@planned
def maintenance(site):
    """a host is taken down for maintenance"""
    def follow(pattern):
        assert 'warning' not in site.type('maintenance', pattern)

    def virsh(host):
        assert site.read('maintenance', f'vm1 qemu.*//{host}/')[0] == [vm.host]
        vm.migrate(host)

    def expect(**hosts):
        wait_for(str(hosts), lambda: all(holder_of(port) == id_of(host)
                                         for port, host in hosts.items()))

    vm = Guest('vm1', 'h1')
    site.connect(vm, site.vms['vc'])
    ctl('--wait=hosts port-add dvs0 app1 host=h1')
    follow('host-list')
    follow('host=h1,h2')
    site.read('maintenance', 'pvrdma-vm@vm1')   # migrate() starts the device.
    follow('doctor vm1')
    virsh('h2')
    for name in 'db', 'large':
        site.vms[name].migrate('h2')
    assert len(site.vms['large'].image) < 1 << 20
    for host in 'h1', 'h2':
        vsctl('--no-wait add-port dvs0 both -- set Interface both type=pvrdma',
              host=host)
        expect(both='h1')
    follow('host-drain')
    expect(vm1='h2', app1='h2', both='h2')

    # Other VMs and the pods stay on h1, so the answer stays no.
    wait_for('the handover', lambda: 'port db' not in site.type(
        'maintenance', 'ok-to-stop', edits=[('^', '! ')]))
    site.check_traffic()
    assert site.vms['db'].ask('status')['losses'] == 12

    versions.stop('h1', AGENT)
    sh('h1', 'pvrdma-cluster stop')
    site.check_traffic()
    site.pass_minutes(LONGEST_WAIT_MINUTES)
    said = on('h2', 'pvrdma-ctl', 'doctor', check=False)
    assert 'is drained, and does not answer' in said, said
    enable(site, 'h1')
    versions.start('h1', AGENT, NEW)
    ctl('sync')
    failure, = failures(site.type(
        'maintenance', 'doctor$', edits=[('^', '! ')]))
    assert re.search('both is down.* this host is drained', failure), failure
    follow('host-undrain')
    expect(vm1='h2', app1='h1', both='h1')
    virsh('h1')
    vsctl('del-port both', host='h2')


@procedure
def resets(site):
    """a guest resets controllers with writes open while its agent hangs"""
    db = site.vms['db']
    n_dropped = nvme_array.count_events(db.disk_file, 'dropped')
    with stopped(versions.pid_of(db.host, AGENT)):
        db.reset_controller(0, is_live=True)
    db.check_io()
    db.reset_controller(3, is_live=True)
    wait_for('the array', lambda: n_dropped + 2
             == nvme_array.count_events(db.disk_file, 'dropped')
             or nvme_array.check_versions(db.disk_file))


@procedure
def new_address(site):
    """a host gets a new address"""
    sh('h4', """echo 1 >/proc/sys/net/ipv4/conf/eth0/promote_secondaries
        ip address add 10.1.0.14/24 dev eth0
        ovs-vsctl set Open_vSwitch . external_ids:pvrdma-encap-ip=10.1.0.14""")
    ctl(f'wait-until Host {id_of("h4")} encap_ip=10.1.0.14')
    sh('h4', 'ip address delete 10.1.0.4/24 dev eth0')


@procedure
def removal(site):
    """the first host of a VM is removed"""
    ctl('--wait=hosts port-set dvs0 vb host=h4,*')
    site.vms['vb'].migrate('h2')
    sh('h1', re.search('(?m)^    .*', sh('h4', 'pvrdma-ctl host-leave'))[0])
    site.hosts.remove('h4')
    assert id_of('h4') not in ctl('list Host -- list Switch')


@procedure
def by_hand(site):
    """a host with a readable id joins by hand"""
    site.type('cluster', 'system-id=h1\n', 'h4', edits=[('h1', 'h4')])
    sh('h1', 'pvrdma-cluster keys h4')
    site.type('cluster', 'pvrdma-encap-ip', 'h4',
              edits=[('h1', 'h4'), ('ip=10.1.0.1', 'ip=10.1.0.14')])
    ctl('wait-until Host_Private h4')
    ctl('--wait=hosts switch-add-host dvs0 h4')
    site.hosts.append('h4')
    site.vms['vb'].migrate('h4')


@procedure
def accounts(site):
    """each request ran once, and each block was typed"""
    for pair in site.pairs:
        pair.tell('run', 0)
    site.check_traffic(has_ended=True)
    site.pairs.clear()
    assert site.vms['db'].ask('status')['losses'] == 14
    site.vms['db'].end_io()
    site.vms['db'].ask('start')

    # join.py types the first, and ctl-file.py applies the file.
    for pattern in '--no-keys', '^pvrdma-definition':
        site.read('cluster', pattern)
    assert not site.untyped, site.untyped
