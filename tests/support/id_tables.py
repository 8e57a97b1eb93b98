# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The three views of a port's QP numbers, for a comparison."""
import json


def members(value):
    """OVSDB writes a set of one as that member."""
    return value[1] if isinstance(value, list) else [value]


def read(sh, port):
    """sh() runs a line on the port's host.  Returns the entries of pvrdma/ids
    if Interface:status and the table Translation agree, and otherwise None."""
    ids, = json.loads(sh(f'ovs-appctl pvrdma/ids {port} --format=json'))
    status = sh(f'ovs-vsctl --if-exists get Interface {port} status:hca_qps')
    rows = json.loads(sh(
        'pvrdma-ctl -f json --columns=virtual_id,physical_id,namespace,device,'
        f'peer,peer_id,shared_ids find Translation port={port}'))['data']
    agree = status.strip('"\n').split() == [
        f'{qp["qpn"]:#x}={qp["hca_qpn"]:#x}' for qp in ids['hca']
    ] and sorted([*row[:-1], members(row[-1])] for row in rows) == [
        [qp['qpn'], qp['hca_qpn'], ids['namespace'], qp.get('device'),
         qp['peer'], qp['peer_qpn'], sorted(qp['shared_hca_qpns'])]
        for qp in ids['hca']]
    return ids['hca'] if agree else None
