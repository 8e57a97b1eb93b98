# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Stores settings with the released programs, and compares them later."""
import json
import os

from commands import TIMEOUT, on, vsctl
from versions import in_rundir

# The tables that operators write are compared in full.  Agents write the
# others again and again, so only the columns that identify things count.
OPERATOR_TABLES = ['Switch', 'Port', 'Native_Endpoint']
AGENT_TABLES = {
    'Host': ['name', 'hostname', 'encap_ip', 'encap_port', 'drain'],
    'Port_Binding': ['switch', 'port', 'host', 'vlan', 'mac', 'up'],
    'Port_Gid': ['switch', 'vlan', 'gid', 'port', 'host', 'type'],
    'Connection': ['target', 'role', 'read_only'],
}
SWITCH_TABLES = {
    'Bridge': ['_uuid', 'name', 'other_config', 'external_ids'],
    'Port': ['_uuid', 'name', 'tag'],
    'Interface': ['_uuid', 'name', 'type', 'options', 'other_config', 'error'],
}


def fill(version, host):
    """Writes a row with every kind of setting into the Pvrdma database."""
    version.run(
        host, 'pvrdma-ctl', TIMEOUT, 'switch-add', 'stored',
        '--', 'set', 'Switch', 'stored', 'options:pvrdma-path=tcp',
        'external_ids:owner=operator',
        '--', 'port-add', 'stored', 'vm1', 'vlan=20', 'host=h9',
        '--', 'native-add', 'stored', '192.0.2.1', '20', 'a box')
    version.run(
        host, 'pvrdma-ctl', TIMEOUT, 'set', 'Port', 'vm1',
        'allowed_peers=vm2,vm3', 'allowed_gids="::ffff:10.0.0.1"')


def select(remote, database, tables):
    """Returns the sorted rows of each of 'tables', a map to their columns."""
    query = [{'op': 'select', 'table': table, 'where': [], 'columns': columns}
             for table, columns in tables.items()]
    answer = json.loads(on('', 'ovsdb-client', TIMEOUT, 'transact',
                           remote, json.dumps([database, *query])))
    assert all('rows' in result for result in answer), answer
    return {table: sorted(json.dumps(row, sort_keys=True)
                          for row in result['rows'])
            for table, result in zip(tables, answer)}


def pvrdma_remote():
    remotes = os.environ.get('PVRDMA_DB') or 'unix:' + in_rundir('', 'db.sock')
    return remotes.split(',')[0]


def pvrdma_rows(released):
    """Returns what the Pvrdma database has in the released columns."""
    schema = released.schema()['tables']
    tables = {table: ['_uuid', *schema[table]['columns']]
              for table in OPERATOR_TABLES}
    rows = select(pvrdma_remote(), 'Pvrdma', {**tables, **AGENT_TABLES})
    assert all(rows[table] for table in OPERATOR_TABLES), rows
    return rows


def switch_rows(host):
    """Returns the settings in the conf.db of 'host'."""
    vsctl('wait-until Open_vSwitch .', host=host)
    return select('unix:' + in_rundir(host, 'db.sock'), 'Open_vSwitch',
                  SWITCH_TABLES)


def served_version():
    return on('', 'ovsdb-client', TIMEOUT, 'get-schema-version',
              pvrdma_remote(), 'Pvrdma').strip()


def differences(before, after):
    """Returns the rows that only one of two results of select() has."""
    return ['%s: %s %s' % (table, 'lost' if row in rows else 'new', row)
            for table, rows in before.items()
            for row in sorted(set(rows) ^ set(after[table]))]
