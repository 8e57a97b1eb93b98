# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The node's agent and its Open_vSwitch database, by Open vSwitch's tools."""
import json
import time
from pathlib import Path
from typing import Mapping, NamedTuple, Optional

from . import Json, Problem, run
from .tenants import FAIL_FAST, Limits, default_limits

# In external_ids, with the format's version: the plugin has made this port.
MARK = 'kubernetes-port'
VERSION = '1'

UPLINK = 'pods-uplink'
POLICIES = 'pvrdma-network-policy'      # In other_config.
ADMIN_POLICIES = 'kubernetes-admin-policies'    # In the host's external_ids.

# The kubelet gives the plugin 30 s for a container.
WAIT_S = 15.0


class Down(Problem):
    """The agent keeps a port down."""


class Port(NamedTuple):
    """What may change while the pod runs."""

    peers: str
    limits: Limits
    has_adapter: bool = False
    policies: str = ''          # The NetworkPolicies that narrow 'peers'.


def assign(column: str, values: Mapping[str, object]) -> list[str]:
    """Quotes the values for ovs-vsctl, which reads strings as JSON does."""
    return [f'{column}:{key}={json.dumps(str(value))}'
            for key, value in values.items()]


def columns_of(port: Port) -> list[str]:
    """A node's own agent may be too old for FAIL_FAST, so 0 is left out."""
    options = {key: value for key, value in port.limits.items()
               if value or key != FAIL_FAST}
    return (assign('options', options)
            + ['options:hca=trusted'] * port.has_adapter
            + assign('other_config', {'pvrdma-allowed-peers': port.peers})
            + assign('other_config', {POLICIES: port.policies})
            * bool(port.policies))


class Agent:
    def __init__(self, rundir: Path, switch: str, vlan: int = 0) -> None:
        self.rundir = rundir
        self.switch = switch
        self.vlan = vlan        # Of new ports; 0 for none.

    def vsctl(self, *words: str) -> str:
        return run('ovs-vsctl', f'--db=unix:{self.rundir}/db.sock',
                   '--no-wait', '--no-syslog', *words)

    def appctl(self, *words: str) -> str:
        try:
            pid = int((self.rundir / 'ovs-pvrdmad.pid').read_text())
            return run('ovs-appctl', '-t',
                       self.rundir / f'ovs-pvrdmad.{pid}.ctl', *words)
        except (OSError, ValueError, Problem) as error:
            raise Problem(f"the node's agent does not answer ({error}); see "
                          'the log of ovs-pvrdmad') from None

    def show(self, *port: str) -> list[Json]:
        return list(json.loads(self.appctl('pvrdma/show', *port,
                                           '--format=json')))

    def database(self) -> str:
        return self.vsctl('--if-exists', 'get', 'Open_vSwitch', '.',
                          'external_ids:pvrdma-remote').strip('"\n')

    def set_admin_policies(self, found: str) -> None:
        """Leaves the result of admin.survey() for the doctor."""
        self.vsctl('set', 'Open_vSwitch', '.',
                   *assign('external_ids', {ADMIN_POLICIES: found}))

    def ports(self) -> dict[str, Port]:
        """Returns the ports that the plugin has made, by name."""
        rows = json.loads(self.vsctl(
            '--format=json', '--columns=name,options,other_config', 'find',
            'Interface', f'external_ids:{MARK}={VERSION}'))['data']
        return {name: Port(dict(config).get('pvrdma-allowed-peers', ''),
                           {FAIL_FAST: 0}
                           | {key: int(text) for key, text in options
                              if key in default_limits() and text.isdecimal()},
                           dict(options).get('hca') == 'trusted',
                           dict(config).get(POLICIES, ''))
                for name, (_, options), (_, config) in rows}

    def add(self, name: str, pod: str, addresses: list[str],
            port: Port) -> None:
        self.vsctl(
            '--', '--may-exist', 'add-br', self.switch,
            '--', 'add-port', self.switch, name,
            *[f'tag={self.vlan}'] * bool(self.vlan),
            '--', 'set', 'Interface', name, 'type=pvrdma', *columns_of(port),
            *assign('options', {'ip': ','.join(addresses)}),
            *assign('other_config', {'pvrdma-pod': pod}),
            *assign('external_ids', {MARK: VERSION}))

    def change(self, name: str, port: Port) -> None:
        self.vsctl(
            '--if-exists', 'remove', 'Interface', name, 'options', FAIL_FAST,
            'hca', '--', '--if-exists', 'remove', 'Interface', name,
            'other_config', POLICIES,
            '--', '--if-exists', 'set', 'Interface', name,
            *columns_of(port))

    def set_uplink(self, options: Optional[dict[str, str]]) -> None:
        if options is None:
            self.delete(UPLINK)
        else:
            self.vsctl('--', '--may-exist', 'add-br', self.switch,
                       '--', '--may-exist', 'add-port', self.switch, UPLINK,
                       '--', 'set', 'Interface', UPLINK, 'type=hca',
                       'options={}', *assign('options', options))

    def delete(self, *names: str) -> None:
        if names:
            self.vsctl(*(word for name in names
                         for word in ('--', '--if-exists', 'del-port', name)))

    def wait_until_usable(self, name: str) -> None:
        """Waits until the port is up, and other nodes can learn of it."""
        deadline = time.monotonic() + WAIT_S
        pause_s = 0.002
        port: Json = {}
        while time.monotonic() < deadline:
            try:
                port = self.show(name)[0]
            except Problem:
                port = {}       # The agent may not have read the row yet.
            if port and 'pod' not in port:
                raise Problem("the node's agent does not know pods; upgrade "
                              'its package ovs-pvrdma')
            if port.get('state') == 'up' and port['published']:
                return
            time.sleep(pause_s)
            pause_s = min(2 * pause_s, 0.5)
        if 'reason' in port:
            raise Down(f'its port is down: {port["reason"]}')
        raise Problem('; '.join([
            'the cluster database has not stored its port',
            *(row['problem'] for row in self.show() if 'problem' in row)]))
