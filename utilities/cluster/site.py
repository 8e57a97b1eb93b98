# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Makes a cluster of hosts, or adds hosts to one, from one machine.

Each step is a command of the manual, given on a host by SSH.  A host that has
done a step is left alone, so a second run goes on where the first has failed.

What a host says is untrusted.  It reaches another only as a quoted word."""
import ipaddress
import re
import shlex
from typing import NamedTuple, Optional

from tool.ssh import localize

from . import Error, keys

N_SERVERS = 3
DESCRIBE = """for key in system-id pvrdma-remote pvrdma-encap-ip; do
    value=$(ovs-vsctl --timeout=30 --if-exists get Open_vSwitch . \\
            external_ids:$key)
    echo "$key $value"
done
echo "connection $SSH_CONNECTION"
[ ! -s cert.pem ] || echo "certificate yes"
[ ! -S "${OVS_RUNDIR:-/run/openvswitch}/pvrdma-db.sock" ] || echo "server yes"
for port in "${PVRDMA_SYSFS:-/sys}"/class/infiniband/*/ports/*; do
    if grep -hs : "$port"/gids/* | grep -qv '^fe80:\\|^[0:]*$'; then
        echo "adapter ${port##*/infiniband/}"
    fi
done
"""
METRICS = """file=/var/lib/prometheus/node-exporter/pvrdma.prom
if [ ! -d "$(dirname "${PVRDMA_METRICS_FILE:-$file}")" ]; then
    echo 'install prometheus-node-exporter'
else
    systemctl enable --quiet --now pvrdma-metrics.timer 2>&1 || :
fi
"""


class Host(NamedTuple):
    destination: str            # For ssh; empty for this machine.
    system_id: str
    remote: str                 # Its cluster's servers, or ''.
    address: str                # '' if it is not known.
    caller: str                 # This machine's address, as it has seen it.
    has_keys: bool
    is_server: bool
    adapters: list[tuple[str, str]]     # Devices and ports with an address.


def say(host: Host, text: str) -> None:
    for line in text.splitlines():
        print(f'{keys.label(host.destination)}:',
              re.sub(r'[\x00-\x1f\x7f-\x9f]', '?', line), flush=True)


def run(host: Host, *words: str, or_else: str = 'exit') -> str:
    """The script is the shell's input, and no command may read it."""
    return keys.run_on(host.destination, f'umask 022; cd /\n'
                       f'{shlex.join(words)} </dev/null || {or_else}\n',
                       remedy='the other hosts are whole, so remove the '
                       'cause and repeat the command')


def describe(destination: str) -> Host:
    text = keys.run_on(destination, DESCRIBE)
    caller, _, own, *_ = [*keys.find_field('connection', text).split(),
                          '', '', '']
    return Host(destination, keys.find_field('system-id', text),
                keys.find_field('pvrdma-remote', text),
                keys.find_field('pvrdma-encap-ip', text)
                or (own if destination else ''),
                caller if destination else '',
                bool(keys.find_field('certificate', text)),
                bool(keys.find_field('server', text)),
                re.findall(r'(?m)^adapter (\w[\w.-]*)/ports/(\d+)$', text,
                           re.ASCII))


def find_address(host: Host, hosts: list[Host]) -> str:
    text = host.address
    if not host.destination:
        text = text or next((one.caller for one in hosts if one.caller), '')
    try:
        address = ipaddress.ip_address(text)
        if not address.is_loopback:
            return str(address)
    except ValueError:
        pass
    raise Error(f'{keys.label(host.destination)}: SSH does not show its '
                'address on the network; set external_ids:pvrdma-encap-ip of '
                'its Open vSwitch')


def find_server(hosts: list[Host]) -> Optional[Host]:
    """Returns the first server of the cluster that some of 'hosts' are in."""
    joined = [host for host in hosts if host.remote]
    server = next((host for host in joined if host.is_server), None)
    for host in joined:
        name = keys.label(host.destination)
        if not server or not re.match('(ssl|tcp):', host.remote):
            raise Error(f'{name} is in the cluster at {host.remote!r}; name '
                        'one of its servers too')
        if not set(host.remote.split(',')) & set(server.remote.split(',')):
            raise Error(f'{name} and {keys.label(server.destination)} are in '
                        'two clusters; run "pvrdma-ctl host-leave" on one')
    return server


def found(servers: list[Host], hosts: list[Host]) -> str:
    """Returns the new cluster's servers, as "host-join" takes them."""
    addresses = [find_address(host, hosts) for host in servers]
    for host in servers:
        say(host, run(host, 'pvrdma-cluster', 'enable', *addresses))
    return ','.join(f'ssl:[{one}]' if ':' in one else f'ssl:{one}'
                    for one in addresses)


def join(host: Host, remote: str) -> None:
    """Status 2 is the doctor's, and the host has joined.  Of the doctor's
    findings, which begin with their status, only the faults are shown."""
    text = run(host, 'pvrdma-ctl', 'host-join', remote,
               or_else='test $? = 2')
    say(host, re.sub(r'(?m)^(ok|warn|skip) .*\n', '', text))


def add_member(server: Host, switch: str, host: Host) -> None:
    """Only a new member gets uplinks, so one that was deleted stays away."""
    ctl = 'pvrdma-ctl', '--timeout=60', '--format=json'
    words = ['--', '--may-exist', 'switch-add', switch,
             '--', '--may-exist', 'switch-add-host', switch, host.system_id]
    if re.search(r'"changed": *true', run(server, *ctl, '--dry-run', *words)):
        for device, port in host.adapters:
            words += ['--', '--may-exist', 'uplink-add', switch,
                      host.system_id, device]
            words += [f'port={port}'] * (port != '1')
        run(server, *ctl, *words)
        for device, port in host.adapters:
            say(host, f'Port {port} of {device} is an uplink.')
    say(host, f'It is a member of {switch}.')


def enable(destinations: list[str], switch: str) -> None:
    """A new cluster's servers are the first three hosts, or else the first."""
    hosts = [describe(destination) for destination
             in dict.fromkeys(map(localize, destinations))]
    for host in hosts:
        if not re.fullmatch(r'[^-\s]\S*', host.system_id):
            raise Error(f'{keys.label(host.destination)} has the system-id '
                        f'{host.system_id!r}; set external_ids:system-id to '
                        'a word')
    server = find_server(hosts)
    if keyless := [host.destination for host in hosts
                   if not host.has_keys and not host.remote]:
        keys.make(keyless)
    if server:
        remote = server.remote
    else:
        server = hosts[0]
        remote = found(hosts[:N_SERVERS if len(hosts) >= N_SERVERS else 1],
                       hosts)

    failures = []
    for host in hosts:
        try:
            if not host.remote:
                join(host, remote)
            add_member(server, switch, host)
            if problem := keys.run_on(host.destination, METRICS).strip():
                say(host, f'warning: it writes no metrics yet: {problem}')
        except Error as error:
            failures.append(str(error))
    if failures:
        raise Error('\n'.join(failures))
    run(server, 'pvrdma-ctl', '--timeout=60', 'sync')
