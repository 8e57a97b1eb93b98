# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The node's init container: checks the settings, finds out whose agent
serves the node, and gets that agent its keys."""
import base64
import dataclasses
import os
import time

from . import HOST, Problem, api, keys, log, networks, settings

# The program tells, not a process: the node may still be starting its agent.
OWN_AGENTS = ('usr/sbin/ovs-pvrdmad', 'usr/local/sbin/ovs-pvrdmad')
SIGNER_S = 300


def find_service() -> str:
    address = os.environ.get('DATABASE_SERVICE_HOST')
    if not address:
        raise Problem('the Service "database" is missing; apply the whole '
                      'manifest')
    address = f'[{address}]' if ':' in address else address
    return f'ssl:{address}:{settings.DATABASE_PORT}'


def find_address(subnets: list[str]) -> str:
    """Returns the node's address for data."""
    if not subnets:
        return os.environ['NODE_IP']
    addresses = networks.read_addresses()
    for subnet in subnets:
        if found := networks.within(addresses, [subnet]):
            return found[0]
    raise Problem(f'the node has no address in {", ".join(subnets)}, only '
                  f'{", ".join(addresses)}; add a subnet to the setting '
                  '"network"')


def get_keys(host: str) -> None:
    key = keys.make_key()
    name = api.call(api.certificates.create_certificate_signing_request, {
        'metadata': {'generateName': 'ovs-pvrdma-'},
        'spec': {'request': keys.encode(keys.make_request(key, host)),
                 'signerName': keys.SIGNER,
                 'usages': ['digital signature', 'client auth',
                            'server auth']}})['metadata']['name']
    log.info('waiting for the Deployment "database" to sign %s', name)
    started = time.monotonic()
    while (waited_s := time.monotonic() - started) < SIGNER_S:
        time.sleep(0.1 + waited_s / 20)
        status = api.call(api.certificates.read_certificate_signing_request,
                          name)['status']
        for condition in status.get('conditions', []):
            if condition['type'] != 'Approved':
                raise Problem(f'no certificate: {condition.get("message")}')
        if 'certificate' in status:
            own, end, authority = base64.b64decode(
                status['certificate']).partition(b'END CERTIFICATE-----\n')
            keys.save(key, own + end, authority)
            return
    raise Problem(f'{name} was not signed in {SIGNER_S} s; see why the '
                  'Deployment "database" does not run')


def run_setup() -> None:
    try:
        given = settings.parse(settings.read_config_map())
    except Problem as problem:
        raise Problem(f'ConfigMap "settings": {problem}') from None
    node = dataclasses.replace(
        given, database=given.database or [find_service()],
        packaged=any((HOST / path).exists() for path in OWN_AGENTS))
    if not node.packaged:
        node = dataclasses.replace(node, address=find_address(node.network))
    if not node.packaged and any(server.startswith('ssl:')
                                 for server in node.database):
        get_keys(settings.host_name(os.environ['NODE_NAME']))
    for key, own_key, is_set in (
            ('direct-streams', 'direct-streams',
             node.direct_streams != 'auto'),
            ('network', 'encap-ip', bool(node.network))):
        if node.packaged and is_set:
            log.warning('%s does not apply to a node with its own agent; set '
                        'external_ids:pvrdma-%s there', key, own_key)
    node.save()
