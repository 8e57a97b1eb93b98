# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Today's programs open what a release has stored.

usage: released-state.py RELEASES TEST...

RELEASES is a list with commas; released-state/README describes the samples.
Runs in a sandbox with the hosts h1 and h2, each with the ports p1 to p3.
"""
import contextlib
import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import archives                                         # noqa: E402
import port_client                                      # noqa: E402
from commands import (                                  # noqa: E402
    appctl, attempt, ctl, on, try_ctl, vsctl, wait_for)
from far import ended, restart, rundir, stop            # noqa: E402

HERE = Path(__file__).parent
SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
H1 = Path(rundir('h1'))
SCHEMA = json.loads(Path(os.environ['PVRDMA_PKGDATADIR'],
                         'pvrdma.ovsschema').read_bytes())
SERVER = '127.3.0.1'
DEFINITIONS = ('Switch', 'Port', 'Port_Group', 'Uplink_Definition',
               'Native_Endpoint')

# "init" brings these up to date.  The server fills a connection's state in.
UPDATED = ('RBAC_Role', 'RBAC_Permission')
UNSTORED = ('_version', 'is_connected', 'status', 'internal_version')


def read_rows(source, tables):
    """'source' is a standalone file, or a server."""
    answer = json.loads(on(
        '', 'ovsdb-tool' if isinstance(source, Path) else 'ovsdb-client',
        'query', source, json.dumps(['Pvrdma', *(
            {'op': 'select', 'table': table, 'where': []}
            for table in tables)])))
    return {table: result['rows'] for table, result in zip(tables, answer)}


def read_file(data, is_clustered=False):
    Path('copy.db').write_bytes(data)
    path = Path('copy.db')
    if is_clustered:
        path = Path('standalone.db')
        path.unlink(missing_ok=True)
        on('', 'ovsdb-tool', 'cluster-to-standalone', path, 'copy.db')
    schema = json.loads(path.read_bytes().splitlines()[1])
    return read_rows(path, [table for table in schema['tables']
                            if table not in UPDATED])


def check_rows(wanted, remote, ignored=()):
    """Each column of each row is there."""
    found = read_rows(remote, wanted)
    assert wanted['Port'] and wanted['Native_Endpoint']
    for table, rows in wanted.items():
        for row in rows:
            columns = {name: value for name, value in row.items()
                       if name not in (*UNSTORED, *ignored)}
            assert any(columns.items() <= other.items()
                       for other in found[table]), (table, row, found[table])


def served_version(remote):
    return on('', 'ovsdb-client', '--timeout=5', 'get-schema-version', remote,
              'Pvrdma', check=False).strip()


def await_conversion(remote):
    wait_for('the schema', lambda: served_version(remote) == SCHEMA['version'])


def with_unfit_schema():
    """Returns a command's prefix.  The samples' rows violate that schema."""
    schema = json.loads(json.dumps(SCHEMA))
    schema['version'] = '9.0.0'
    schema['tables']['Switch']['columns']['name']['type'] = {
        'key': {'type': 'string', 'maxLength': 1}}
    Path('unfit').mkdir(exist_ok=True)
    Path('unfit/pvrdma.ovsschema').write_text(json.dumps(schema))
    return 'env', f'PVRDMA_PKGDATADIR={Path("unfit").resolve()}'


# Servers.

class Server:
    """Of a cluster of its own, on h1."""

    def __init__(self):
        self.folder = SANDBOX / 'server'
        self.file = self.folder / 'pvrdma-cluster.db'
        self.remote = f'unix:{self.folder}/pvrdma-db.sock'
        self.folder.mkdir(exist_ok=True)
        self.file.unlink(missing_ok=True)

    def command(self, *words, prefix=()):
        return ['on', 'h1', *prefix, 'env',
                *(f'OVS_{kind}DIR={self.folder}'
                  for kind in ('RUN', 'DB', 'LOG')), 'pvrdma-cluster',
                f'--client=punix:{self.folder}/client.sock', *words]

    def start(self, *words, prefix=()):
        return attempt(*self.command('start', SERVER, *words, prefix=prefix))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        attempt(*self.command('stop'))


def test_start(files):
    with Server() as server:
        server.file.write_bytes(files['clustered.db'])
        done = server.start()
        is_current = json.loads(files['standalone.db'].splitlines()[1])[
            'version'] == SCHEMA['version']
        assert ('Converted from version' in done.stdout) != is_current, done
        assert served_version(server.remote) == SCHEMA['version']
        check_rows(read_file(files['clustered.db'], True), server.remote)
        assert 'Gateway_Path' in ctl(f'--db={server.remote} list RBAC_Role')


def test_foreground(files):
    with Server() as server:
        server.file.write_bytes(files['clustered.db'])
        process = subprocess.Popen(server.command('--foreground', 'start',
                                                  SERVER))
        await_conversion(server.remote)
        check_rows(read_file(files['clustered.db'], True), server.remote)
    assert not process.wait()


def test_restore(files):
    """The rows of hosts and of Global are made anew."""
    Path('rows.db').write_bytes(files['standalone.db'])
    with Server() as server:
        done = server.start('--no-keys', '--schema=rows.db')
        assert served_version(server.remote) == SCHEMA['version'], done
        check_rows(read_file(files['standalone.db']), server.remote,
                   ('_uuid', 'instance'))
    assert Path('rows.db').read_bytes() == files['standalone.db']


def test_failure(files):
    Path('rows.db').write_bytes(files['standalone.db'])
    with Server() as server:
        done = server.start('--no-keys', '--schema=rows.db',
                            prefix=with_unfit_schema())
        assert done.returncode and 'maximum allowed' in done.stderr, done
        assert not server.file.exists()
        assert Path('rows.db').read_bytes() == files['standalone.db']

        server.file.write_bytes(files['clustered.db'])
        done = server.start(prefix=with_unfit_schema())
        assert done.returncode and 'keeps version' in done.stderr, done
        assert served_version(server.remote) < SCHEMA['version']
        check_rows(read_file(files['clustered.db'], True), server.remote)


def test_keys(files):
    with Server() as server:
        record = server.file.with_suffix('.keys')
        record.write_bytes(files[record.name])
        said = server.start().stderr
        record.unlink()
    assert 'key file /tmp/pvrdma-sample/key is missing' in said, said


def test_export(files):
    with Server() as server:
        assert not server.start('--no-keys').returncode
        ctl(f'--db={server.remote} apply -', data=files['export'])
        # An export spells an IPv4 address without its prefix.
        rows = json.loads(json.dumps(read_file(files['standalone.db']))
                          .replace('"allowed_gids": "::ffff:',
                                   '"allowed_gids": "'))
        # From 0.9.0 on it has the ports' ids, which were their namespaces.
        for row in rows['Port'] * (b'definition-id' in files['export']):
            row['external_ids'] = ['map', [
                ['definition-id', f'{row["namespace"] % 2**63:016x}']]]
        check_rows({table: [row for row in rows[table]
                            if row.get('switch', row.get('name')) == 'stored']
                    for table in DEFINITIONS}, server.remote,
                   ('_uuid', 'generation', 'namespace'))


def stop_database():
    pid = int((SANDBOX / 'pvrdma-db.pid').read_text())
    on('', 'ovs-appctl', '-t', SANDBOX / 'pvrdma-db.ctl', 'exit')
    wait_for('the end of the database', lambda: ended(pid))


@contextlib.contextmanager
def database_away():
    stop_database()
    yield
    with open('server.restart', 'ab') as log:
        process = subprocess.Popen([SANDBOX / 'pvrdma-db.start'], stdout=log,
                                   stderr=log, stdin=subprocess.DEVNULL)
    with open('pids', 'a', encoding='ascii') as pids:
        print(process.pid, file=pids)
    wait_for('the database', lambda: served_version(os.environ['PVRDMA_DB']))


def test_refused(files):
    """A server that has run since that release has not converted."""
    remedy = 'pvrdma-cluster convert'
    with database_away():
        Path('rows.db').write_bytes(files['standalone.db'])
        on('', 'ovsdb-tool', 'transact', 'rows.db', json.dumps(['Pvrdma', *(
            {'op': 'delete', 'table': table, 'where': []}
            for table in ('Host', 'Host_Private', 'Port_Binding',
                          'Port_Gid'))]))
        (SANDBOX / 'pvrdma.db').write_bytes(
            Path('rows.db').read_bytes())
    for words in 'show', 'switch-add new':
        done = try_ctl(words)
        assert done.returncode and remedy in done.stderr, done
    wait_for('the refusal', lambda: remedy in appctl('pvrdma/show'))
    assert 'schema before 1.6.0' in Path(
        os.environ['OVS_LOGDIR'], 'h1-ovs-pvrdmad.log').read_text()
    found = attempt('pvrdma-ctl', 'doctor', host='h1').stdout.splitlines()
    assert [line for line in found if line.split()[:2] == ['FAIL', 'database']
            and remedy in line], found
    assert read_rows(os.environ['PVRDMA_DB'], ['Host']) == {'Host': []}

    on('', 'pvrdma-cluster', 'convert')
    with database_away():
        pass    # Unlike a cluster's, this server describes its first schema.
    ctl('wait-until Host h1 -- wait-until Host h2')
    wait_for('the end of the refusal',
             lambda: remedy not in appctl('pvrdma/show'))


# Hosts.

def restart_agent(meanwhile):
    restart('h1', 'ovs-pvrdmad', lambda *daemon: (stop(*daemon), meanwhile()))


def test_local(files):
    """The host has another name than those of the sample."""
    remote = f'unix:{H1}/db.sock'
    vsctl('remove Open_vSwitch . external_ids pvrdma-remote -- '
          'set Open_vSwitch . external_ids:system-id=alone')

    def install():
        appctl('ovsdb-server/remove-db', 'Pvrdma', daemon='ovsdb-server',
               check=False)
        (H1 / 'pvrdma.db').write_bytes(files['standalone.db'])

    restart_agent(install)
    await_conversion(remote)
    wait_for('the host', lambda: 'alone' in on(
        'h1', 'pvrdma-ctl', f'--db={remote}', 'host-list', check=False))
    check_rows(read_file(files['standalone.db']), remote, ('cfg',))


def test_run_directory(files):
    def install():
        for name in 'host.key', '.h1p3.json':
            (H1 / 'pvrdma' / name).write_bytes(files[name])

    vsctl('add-port dvs0 tap1 -- set Interface tap1 type=absent -- '
          'set Interface h1p3 options:companion=tap1')
    restart_agent(install)
    assert 'fe80::5054:ff:fe00:1' in appctl('pvrdma/show', 'h1p3')
    port_client.Place.rundir = H1
    ends, channels = [], set()
    for port, held in json.loads(files['tickets.json']).items():
        ends.append(end := port_client.Endpoint(port))
        assert end.resume(bytes.fromhex(held['lease']))[:3] == (
            port_client.QP, held['qpn'], 1)
        channels.add(end.resume(bytes.fromhex(held['channel']))[1])
        if 'quota' in held:
            assert end.resume(bytes.fromhex(held['quota']))[:3] == (
                port_client.MR, 0, 7)
    assert len(channels) == 1


def test_view(files):
    """The file counts only for its owner, which changes with each boot."""
    path = H1 / 'pvrdma-view.state'
    sample = json.loads(files[path.name].partition(b'\n')[2])

    def install():
        own = json.loads(path.read_text().partition('\n')[2])
        body = json.dumps(sample | {'owner': own['owner']}) + '\n'
        path.write_text(f'PVRDMA STATE '
                        f'{hashlib.sha1(body.encode()).hexdigest()}\n{body}')

        # Today's policy would have the native endpoints.
        name = 'pvrdma-policy.state'
        (H1 / name).write_bytes(Path(__file__).with_name(
            'released-state').joinpath('0.3.0', name).read_bytes())

    ctl('sync')
    wait_for('the view', path.exists)
    with database_away():
        restart_agent(install)
        for row in sample['Port_Gid']:
            wait_for(row['gid'], lambda row=row: row['port'] in appctl(
                'pvrdma/trace', 'h1p1', row['gid'], check=False))
        for row in sample['Native_Endpoint']:
            assert 'native endpoint' in appctl('pvrdma/trace', 'h1p1',
                                               row['gid'])


def read_gateway_sample():
    return archives.read(HERE.parent / 'vm/released-vm' / RELEASE
                         / 'saved-3.tar.xz')


def test_port_file(_):
    """A port keeps its id and its host NQN, unless the file is a later one."""
    data = read_gateway_sample()['.vm.json']
    stored, path = json.loads(data), H1 / 'pvrdma/.vm.json'
    ctl('--wait=hosts --may-exist switch-add-host dvs0 h1 -- port-add dvs0 vm '
        'host=h1 -- set Port vm '
        f'external_ids:definition-id={stored["id"]:016x}')

    later = json.dumps(stored | {'version': 3})
    restart_agent(lambda: path.write_text(later))
    ctl('--wait=hosts sync')
    assert stored['host_nqns'] not in ctl('list Host')

    restart_agent(lambda: path.write_bytes(data))
    wait_for('the NQN', lambda: stored['host_nqns'] in ctl('list Host'))

    vsctl('add-port dvs0 tap1 -- set Interface tap1 type=dummy external_ids:'
          'attached-mac=52:54:00:00:00:01 -- set Interface h1p3 '
          'options:companion=tap1')
    path = path.with_name('.h1p3.json')
    wait_for('a new file', path.exists)
    assert json.loads(path.read_bytes())['version'] == 2


def test_gateway(_):
    """The next agent adopts a gateway, and goes on with a handover."""
    files = {name: data for name, data in read_gateway_sample().items()
             if 'nvme' in name}
    name, = (name for name in files if name.endswith('.json'))
    stored = json.loads(files[name])
    ctl('--wait=hosts switch-add-host dvs0 h1 -- port-add dvs0 p1 host=h1')
    restart_agent(lambda: [(H1 / name).write_bytes(data)
                           for name, data in files.items()])
    if stored['version'] < 3:
        assert 'release 0.8.0' in Path(os.environ['OVS_LOGDIR'],
                                       'h1-ovs-pvrdmad.log').read_text()
        assert not (H1 / name).exists()
        return
    port, = json.loads(appctl('pvrdma/show', '--format=json', 'p1'))
    gateway, = port['gateways']
    assert (gateway['name'], gateway['uplink'], gateway['fences']) == (
        stored['name'], stored['uplink'], True)
    assert json.loads((H1 / name).read_bytes()) == stored


for RELEASE in sys.argv[1].split(','):
    for test in sys.argv[2:]:
        print('---', RELEASE, test, flush=True)
        globals()['test_' + test](archives.read(
            HERE / 'released-state' / RELEASE / 'stored.tar.xz'))
