# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What is newer than the backup outlasts a restore of the cluster's database.

usage: restore.py TEST...

Runs in a bare sandbox with three hosts, of which h1 is the only server.
"""
import json
import os
import re
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/overlap')
import nvme_array                                       # noqa: E402
from commands import (                                  # noqa: E402
    appctl, attempt, ctl, on, run_tests, stopped, try_ctl, vsctl, wait_for)
from ends import Database                               # noqa: E402
from far import pid_of, restart, rundir                 # noqa: E402

HOSTS = 'h1', 'h2', 'h3'
OLD_ARRAY, NEW_ARRAY, ARRAY = '192.0.2.40', '192.0.2.41', '192.0.2.42'

BACKUP = f'''switch-add dvs0 -- switch-add-host dvs0 h1 h2
    -- portgroup-add dvs0 web
    -- port-add dvs0 db host=h1 -- port-add dvs0 former host=h1
    -- port-add dvs0 member host=h1 portgroup=web
    -- port-add dvs0 left host=h1 portgroup=web
    -- portgroup-add dvs0 disks peers=db,former,group/web
    -- port-add dvs0 disk host=h2 portgroup=disks
    -- port-add dvs0 tagged host=h2 vlan=0
    -- port-add dvs0 moved host=h1,h2 -- port-add dvs0 roams host=h1,*
    -- native-add dvs0 {OLD_ARRAY} -- native-add dvs0 {ARRAY} protocol=nvme'''
NEWER = f'''port-add dvs0 newer host=h1
    -- portgroup-set dvs0 disks peers=db,newer,group/web
    -- port-unset dvs0 left portgroup -- port-set dvs0 tagged vlan=20
    -- switch-add-host dvs0 h3 -- port-set dvs0 moved host=h1,h3
    -- set Port tagged allowed_gids='"fe80::1"' -- switch-set dvs0 path=tcp
    -- native-del dvs0 {OLD_ARRAY}
    -- native-add dvs0 {NEW_ARRAY} "description=Ann's array"
    -- --may-exist native-add dvs0 {ARRAY} wire-vlan=7 name=disks
    -- port-set dvs0 db arrays=disks'''
KEPT = {'the peers of port disk', 'the port group of port left',
        'the VLAN of port tagged', 'the allowed addresses of port tagged',
        'the hosts of port moved', 'the hosts of switch dvs0',
        'the wanted arrays of port db',
        'the path of switch dvs0', f'the native endpoint {NEW_ARRAY}',
        f'the native endpoint {ARRAY}',
        f'the deletion of the native endpoint {OLD_ARRAY}'}


def change(line):
    ctl('--wait=hosts --end-traffic ' + line)


def back_up():
    Path('rows.db').write_text(on(
        'h1', 'ovsdb-client', 'backup', f'unix:{rundir("h1")}/pvrdma-db.sock',
        'Pvrdma'))
    Path('export').write_text(ctl('export'))


def await_agents():
    """Only the agent writes its hostname again."""
    for host in HOSTS:
        ctl(f'wait-until Host {host} -- set Host {host} hostname=x')
        ctl(f'wait-until Host {host} hostname!=x')
    ctl('sync')


def lose_database(*options):
    on('h1', 'pvrdma-cluster', 'stop')
    Path(rundir('h1'), 'pvrdma-cluster.db').unlink()
    on('h1', 'pvrdma-cluster', 'start', '10.1.0.1', '--no-keys', *options)
    restart('h2', 'ovs-pvrdmad')
    await_agents()


def findings():
    """Returns the status's remedy for each of its messages about kept rules.
    """
    done = try_ctl('status --format=json')
    found = {one['message']: one.get('remedy')
             for one in json.loads(done.stdout) if one['check'] == 'kept'}
    assert done.returncode or not found, done
    return found


def kept():
    return {re.sub('.* earlier database | on switch.*', '', message)
            for message in findings()}


def adopt_all():
    for remedy in findings().values():
        ctl('--wait=hosts '
            + re.search('adopt it with "pvrdma-ctl (.*)", or ', remedy)[1])


def trace(source, target, host='h1'):
    return appctl('pvrdma/trace', source, target, host=host, check=False)


def admitted(*ports):
    """Returns those of 'ports' that may reach the port "disk"."""
    verdicts = [{port for port in ports if re.search(
        'verdict: (tcp|memcpy)', trace(*pair(port), host))}
        for host, pair in (('h1', lambda port: (port, 'disk')),
                           ('h2', lambda port: ('disk', port)))]
    return verdicts[0] if verdicts[0] == verdicts[1] else verdicts


def arrays():
    return {one for one in (OLD_ARRAY, NEW_ARRAY, ARRAY)
            if 'is a native endpoint of' in trace('db', one)}


def check_newer():
    wait_for('the newer list', lambda: {'db', 'newer', 'member'} == admitted(
        'db', 'former', 'newer', 'member', 'left'))
    assert arrays() == {NEW_ARRAY, ARRAY}
    assert 'pinned' in trace('db', 'former')
    assert vsctl('get Port tagged tag', host='h2') == '20'
    assert 'only the gids fe80::1' in appctl('pvrdma/show', 'tagged',
                                             host='h2', check=False)
    assert vsctl('list-ports dvs0', host='h3').split() == ['moved', 'roams']
    assert 'may not be on' not in appctl('pvrdma/show', host='h3')


def prepare():
    change(BACKUP)
    back_up()
    change(NEWER)
    check_newer()
    assert not findings()


def test_rows():
    prepare()
    before = ctl('native-list')
    lose_database('--schema=rows.db')
    check_newer()
    assert kept() == KEPT, findings()
    assert any(one.startswith('h1, h2, h3 keep ') for one in findings())

    restart('h1', 'ovs-pvrdmad')
    await_agents()
    check_newer()
    assert kept() == KEPT, findings()

    # Neither a new peer nor a deleted port brings the former peer back.
    change('port-add dvs0 third host=h1 -- add Port_Group disks '
           'allowed_peers third')
    wait_for('the new peer', lambda: {'newer', 'third'} == admitted(
        'former', 'newer', 'third'))
    change('port-del dvs0 third')
    assert admitted('former', 'newer') == {'newer'}
    adopt_all()
    wait_for('the adoption', lambda: not findings())
    check_newer()
    assert sorted(ctl('native-list').split()) == sorted(before.split())

    # From now on the database decides.
    change(f'native-del dvs0 {NEW_ARRAY} -- native-add dvs0 {OLD_ARRAY} '
           '-- port-set dvs0 disk peers=former')
    wait_for('the change', lambda: admitted('db', 'former') == {'former'})
    assert arrays() == {OLD_ARRAY, ARRAY} and not findings()


def test_file():
    prepare()
    lose_database()
    assert arrays() == {NEW_ARRAY, ARRAY}
    restart('h1', 'ovs-pvrdmad')
    await_agents()
    change('apply export')
    wait_for('the status', lambda: kept() == KEPT)
    check_newer()

    for host in HOSTS:
        assert findings()
        appctl('pvrdma/forget-policy', host=host)
    wait_for('the status', lambda: not findings())
    wait_for('the backup', lambda: {'former', 'left'} == admitted(
        'former', 'left', 'newer'))
    assert arrays() == {OLD_ARRAY, ARRAY}
    wait_for('the ports', lambda: not vsctl('list-ports dvs0', host='h3'))


def test_many():
    """The status has the next ones when the first are adopted."""
    change('switch-add dvs0 -- switch-add-host dvs0 h1 h2 h3')
    back_up()
    change('native-add dvs0 ' + ','.join(
        f'192.0.{n // 200}.{n % 200 + 1}' for n in range(400)))
    before = sorted(ctl('native-list').split('\n'))
    lose_database('--schema=rows.db')
    assert '368 further settings' in kept()
    for _ in range(13):
        change(' -- '.join(re.findall(
            'with "pvrdma-ctl (.*?)", or ', str(findings().values()))))
    assert not findings() and sorted(ctl('native-list').split('\n')) == before


def test_forged():
    """A host's word gets into a remedy only as arguments of pvrdma-ctl."""
    with stopped(pid_of('h3', 'ovs-pvrdmad')):
        for value, remedy in (('["a;b", "$(c)"]', "pvrdma-ctl 'a;b' '$(c)'"),
                              ('a;b', None)):
            on('h1', 'pvrdma-ctl', 'set', 'Host_Private', 'h3',
               'kept:x=' + json.dumps(value))
            found, = findings().values()
            assert (found and found.split('"')[1]) == remedy, found
        ctl('clear Host_Private h3 kept')


def test_disk():
    """All paths of a VM lead to arrays that the backup lacks, and that its
    list there does not admit.  The adoption needs no --end-traffic."""
    with nvme_array.two_fabrics(HOSTS[:2]) as array:
        array.start('array.disk')
        nvme_array.admit('san', HOSTS[:2])
        change('native-del san ' + ','.join(nvme_array.PATHS))
        vm = Database('vm', HOSTS[:2])
        try:
            change('port-set san vm peers=' + nvme_array.PATHS[0])
            back_up()
            arrays = ','.join(nvme_array.PATHS)
            change(f'native-add san {arrays} protocol=nvme -- '
                   f'port-set san vm peers={arrays}')
            vm.start_io()
            ctl('port-unset san vm max-rate')
            use_kept_arrays(vm)
        finally:
            vm.kill_guest()
            for one in vm.devices.values():
                one.device.terminate()
                one.device.wait()


def use_kept_arrays(vm):
    lose_database('--schema=rows.db')
    assert len(findings()) == len(nvme_array.PATHS) + 1
    vm.check_io()
    restart('h1', 'ovs-pvrdmad')
    await_agents()
    vm.check_io()

    vm.qemu.paths[1] = vm.devices['h2'].socket
    vm.qemu.move()
    vm.host = 'h2'
    vm.check_io()
    wait_for('the status', lambda: '4 of 4 live' in try_ctl('status').stdout)
    for host in HOSTS[:2]:
        done = attempt('ovs-appctl', '-t', 'ovs-pvrdmad',
                       'pvrdma/forget-policy', host=host)
        assert 'port vm has a live path' in done.stderr, done

    adopt_all()
    wait_for('the adoption', lambda: not findings())
    vm.check_io()
    assert not vm.ask('status')['losses']
    vm.end_io()


run_tests(globals(), sys.argv[1:])
