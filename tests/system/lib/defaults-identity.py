# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Access belongs to one definition of a name, and ends with it.

usage: defaults-identity.py TEST...
"""
import os
import re
import subprocess
import sys
from pathlib import Path

from commands import ctl, on, vsctl, wait_for
from ctl import definitions
from tenants import (Tenant, add_by_hand, change, define, doctor, refuses,
                     run_each, state)

DISK = '10.0.0.50'
DOMAIN = """<domain><name>old</name><uuid>{0}</uuid><metadata>
  <p:device xmlns:p='urn:ovs-pvrdma:libvirt' version='1' domain='{0}'
            switch='dvs0' port='db' socket='{1}/db.sock' {2}/>
  </metadata></domain>"""
UUIDS = [f'00000000-0000-4000-8000-00000000000{n}' for n in (1, 2)]


def id_of(port):
    return re.search(rf'port {port} .*definition-id=(\w+)', ctl('export'))[1]


def test_lists():
    change('portgroup-add dvs0 app -- port-add dvs0 kept -- port-add dvs0 web '
           '-- portgroup-add dvs0 disks peers=web,kept')
    disk = define('disk', 'h2', DISK, 'target', 'peers=web,group/app')
    refuses('take it off that list too', 'apply -',
            re.sub(r'.*port web.*\n', '', ctl('export')))
    change('port-del dvs0 web -- portgroup-del dvs0 app')
    assert re.findall('peers=(\\S+)', ctl('export')) == ['kept', 'nobody']

    change('portgroup-add dvs0 app')
    web = define('web', 'h1', '10.0.0.1', 'initiator', 'portgroup=app')
    assert not web.connects(disk.address)
    change('port-set dvs0 disk peers=web')
    web.write(disk.address)

    vsctl('set Interface disk other_config:pvrdma-allowed-peers=web,kept',
          host='h2')
    wait_for('the list', lambda: 'own-peers' in ctl('list Port_Binding'))
    refuses('host h2 has the deleted kept', 'port-del dvs0 kept')


def test_earlier_lists():
    """As release 0.8.0 has left them."""
    change('port-add dvs0 disk host=h1 peers=gone')
    assert 'the peer gone of port disk matches nothing' in doctor('h1')


def test_running_vm():
    define('red', 'h2', DISK, 'target', 'vlan=10')
    blue = define('blue', 'h2', DISK, 'target', 'vlan=20')
    empty = blue.disk()
    for n, between in enumerate(('--', None), 1):
        port = f'db{n}'
        old = define(port, 'h1', f'10.0.0.{n}', 'initiator', 'vlan=10')
        old.write(DISK)
        delete = f'--end-traffic port-del dvs0 {port}'
        add = f'port-add dvs0 {port} host=h1 ip={old.address} vlan=20'
        for line in [f'{delete} -- {add}'] if between else [delete, add]:
            change(line)
        old.wait_log('another has its name')
        assert not old.connects(DISK)
        old.crash()
        assert not old.connects(DISK) and not state('h1', port)['sessions']
        old.reboot_without_port()
        assert blue.disk() == empty
        old.end()
    Tenant(port, 'h1', old.address, 'initiator').write(DISK)
    assert blue.disk() != empty


def test_saved_vm():
    """The port's export brings it back, and a new definition does not."""
    guest = define('db', 'h1,h2', '10.0.0.1', 'initiator')
    text, plain, qemu = ctl('export'), definitions(), guest.mover()
    guest.run('pause')
    qemu.source.stop()
    image = qemu.source.save()
    guest.end()
    ctl('wait-until Host_Private h1 ports_in_use=[]')
    refuses('saved or moving', 'port-del dvs0 db')
    for data in plain, text:
        guest.end()
        qemu.spare.end()
        change('--end-traffic port-del dvs0 db')
        change('apply -', data)
        guest = Tenant('db', 'h1', guest.address, 'initiator')
        qemu = guest.mover()
        with qemu.second_qemu() as destination, qemu.paused():
            assert qemu.source.save()           # That lets the port go.
            loaded = destination.load(image)
        assert ('another has the name' in qemu.spare.log()) == (data != text)
        assert loaded == (data == text), qemu.spare.log()


def test_ids():
    """Neither a file with the ids nor one without them cuts a connection."""
    disk = define('disk', 'h2', DISK, 'target')
    guest = define('db', 'h1', '10.0.0.1', 'initiator')
    text = ctl('export')
    guest.start_io(DISK)
    for data in text, definitions():
        assert not change('apply -', data) and ctl('export') == text
    refuses('--end-traffic', 'apply -', text.replace(id_of('db'), '5'))

    # An agent of release 0.8.0 has made the Interface without the id.
    vsctl('remove Interface db external_ids definition-id')
    wait_for('the id', lambda: id_of('db') in vsctl('list Interface db'))
    guest.end_io()
    guest.crash()
    guest.write(DISK)
    assert guest.disk() == disk.disk()


def hook(operation, uuid, attribute=''):
    program = Path(os.environ['PVRDMA_BINDIR'], 'pvrdma-libvirt')
    return subprocess.run(
        ['on', 'h1', program, 'hook', operation, '30'], text=True, check=False,
        input=DOMAIN.format(uuid, Path.cwd(), attribute), capture_output=True)


def test_domains():
    change('port-add dvs0 db host=h1')
    cases = [(UUIDS[0], f"port-id='{id_of('db')}'", True),
             (UUIDS[0], "port-id='0000000000000005'", False),
             (UUIDS[0], '', True), None,
             (UUIDS[0], '', False), (UUIDS[1], '', True)]
    for case in cases:
        if not case:
            change('set Port db external_ids:pvrdma-domain=' + UUIDS[1])
            continue
        done = hook('prepare', *case[:2])
        assert not hook('release', *case[:2]).returncode
        assert (not done.returncode) == case[2], (case, done)
        assert case[2] or 'another has its name' in done.stderr


def test_addresses():
    add_by_hand('h1', 'owner', DISK)
    on('h1', 'ovs-ofctl', 'mod-port', 'dvs0', 'owner', 'down')
    wait_for('down', lambda: state('h1', 'owner')['state'] == 'down')
    for host in 'h1', 'h2':
        add_by_hand(host, 'copy', DISK)
        wait_for('the refusal', lambda host=host: 'owner' in state(
            host, 'copy').get('reason', ''))
        vsctl('del-port copy', host=host)
    add_by_hand('h2', 'copy', DISK)
    on('h1', 'ovs-ofctl', 'mod-port', 'dvs0', 'owner', 'up')
    wait_for('up', lambda: state('h1', 'owner')['state'] == 'up')
    vsctl('del-port owner')
    wait_for('the copy', lambda: state('h2', 'copy')['state'] == 'up')
    vsctl('del-port copy', host='h2')


run_each(globals(), sys.argv[1:])
