# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The saved rows from which "start --schema" founds a cluster."""
import json
import shutil
from pathlib import Path
from typing import Any, Iterator

from . import Error, output

Json = dict[str, Any]
MAX_ARGUMENT_SIZE = 100_000     # Linux takes 128 KiB.


def are_in(schema: str) -> bool:
    """Returns whether the file of --schema is a saved database."""
    with open(schema, 'rb') as file:
        return file.read(5) == b'OVSDB'


def parse_version(text: str) -> list[int]:
    return [int(n) for n in text.split('.')]


def version_of(file: str) -> list[int]:
    """'file' is a schema, or a saved database."""
    command = 'db-version' if are_in(file) else 'schema-version'
    return parse_version(output('ovsdb-tool', command, file))


def select(file: str, table: str) -> list[Json]:
    query = ['Pvrdma', {'op': 'select', 'table': table, 'where': []}]
    answer = json.loads(output('ovsdb-tool', 'query', file, json.dumps(query)))
    return list(answer[0].get('rows', [])) if isinstance(answer, list) else []


def have_keys(file: str) -> bool:
    return any(row['target'].startswith('pssl:')
               for row in select(file, 'Connection'))


def transact(file: str, operations: list[Json]) -> None:
    answer = output('ovsdb-tool', 'transact', file,
                    json.dumps(['Pvrdma', *operations]))
    if '"error":' in answer:
        raise Error(f'--schema: the rows cannot be used ({answer.strip()}); '
                    'leave the option out, and apply the exported file')


def transact_in_parts(file: str, operations: list[Json]) -> None:
    half = len(operations) // 2
    if half and len(json.dumps(operations)) > MAX_ARGUMENT_SIZE:
        transact_in_parts(file, operations[:half])
        transact_in_parts(file, operations[half:])
    else:
        transact(file, operations)


def delete(table: str, row: Json) -> Json:
    return {'op': 'delete', 'table': table,
            'where': [['_uuid', '==', row['_uuid']]]}


def renew_hosts(file: str) -> Iterator[Json]:
    """Agents then keep the connections of ports that the rows lack, until each
    host has written its own rows again (agent/cluster/grace-period.h)."""
    for row in select(file, 'Host'):
        yield delete('Host', row)
        yield {'op': 'insert', 'table': 'Host', 'row': {
            column: value for column, value in row.items()
            if column not in ('_uuid', '_version', 'instance')}}


def renew_global(file: str) -> list[Json]:
    """Agents know a database by the UUID of this row.  With another one they
    keep the ports and restrictions that are newer than the rows, and adopt the
    others (agent/cluster/ovs-rows.h).  The operations need one transaction, or
    the rows of the connections would be collected."""
    return [operation for row in select(file, 'Global') for operation in (
        delete('Global', row),
        {'op': 'insert', 'table': 'Global', 'row': {
            column: value for column, value in row.items()
            if column not in ('_uuid', '_version')}})]


def delete_pods(file: str) -> Iterator[Json]:
    """A pod of the backup would take its address from the pod that has it."""
    pods = set()
    for row in select(file, 'Port_Binding'):
        if 'pod' in dict(row['options'][1]):
            pods.add((row['switch'], row['port'], row['host']))
            yield delete('Port_Binding', row)
    for row in select(file, 'Port_Gid'):
        if (row['switch'], row['port'], row['host']) in pods:
            yield delete('Port_Gid', row)


def prepare(file: str, directory: str, with_keys: bool, schema: str) -> str:
    """Returns a copy in 'directory' without what would mislead the agents,
    converted if 'schema' is newer than its own."""
    copy = str(Path(directory, 'rows.db'))
    shutil.copyfile(file, copy)
    if version_of(copy) < version_of(schema):
        output('ovsdb-tool', 'convert', copy, schema)
    operations = [*renew_hosts(copy), *delete_pods(copy)]

    # Rows from a time without keys must open no port, not even until "init".
    if with_keys and not have_keys(copy):
        operations.append({'op': 'update', 'table': 'Global', 'where': [],
                           'row': {'connections': ['set', []]}})
    transact_in_parts(copy, operations)
    transact(copy, renew_global(copy))
    return copy
