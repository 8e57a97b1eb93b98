# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Compares the agents' verdicts with real packets, on ordinary OVN networks.

usage: ovn-networks.py [NETWORK...]

Runs in a sandbox with three hosts and --ethernet, with OVN in $OVN_ROOT.  The
networks are those of support/ovn_networks.py, by default all.
"""
import contextlib
import json
import os
import sys

sys.dont_write_bytecode = True
from commands import appctl, ctl, vsctl, wait_for  # noqa: E402
from namespace_guest import deliveries  # noqa: E402
from network_rules import HOSTS, Connection  # noqa: E402
from neutron import Cloud  # noqa: E402
from ovn_networks import (  # noqa: E402
    ALWAYS_TUNNEL, NETWORKS, PACKETS, titled)
from ovn_site import Site  # noqa: E402

faults = []


def show_ports():
    return {port['port']: port for host in HOSTS for port in json.loads(
        appctl('pvrdma/show', '--format=json', host=host)) if 'port' in port}


def read_verdicts(pairs):
    """Returns what the agents say of each pair, at its two ends."""
    ports = show_ports()
    return {pair: [next((one for one in ports[own.name].get('rules', [])
                         if one['peer_port'] == peer.name), {})
                   for own, peer in ((pair.a, pair.b), (pair.b, pair.a))]
            for pair in pairs}


def is_right(pair, end):
    verdict = end.get('verdict')
    if pair.limit:
        return verdict != 'pass' and end.get('cause') == pair.limit \
            and bool(end.get('remedy'))
    if pair.passes:
        return verdict == 'pass'
    return verdict == 'denied' or verdict == 'unknown' and (
        pair.may_wait or 'cause' in end)


def check_verdicts(when, pairs):
    """Waits for the right verdicts.  A forbidden pair may at no time pass."""
    last, leaks = read_verdicts(pairs), set()

    def are_right():
        last.update(read_verdicts(pairs))
        leaks.update(pair for pair in pairs for end in last[pair]
                     if not pair.passes and end.get('verdict') == 'pass')
        return all(is_right(pair, end) for pair in pairs for end in last[pair])

    for pair in pairs:
        appctl('pvrdma/trace', pair.a.name, pair.b.ip, host=pair.a.host)
    with contextlib.suppress(AssertionError):
        wait_for('the verdicts', are_right, 20, pause_s=0.3)
    for pair, ends in last.items():
        wrong = [end for end in ends if not is_right(pair, end)]
        end = (wrong or ends)[0]
        report(not wrong and pair not in leaks, when, pair, ' '.join(
            end[key] for key in ('verdict', 'cause', 'reason') if key in end)
            + ', and has passed' * (pair in leaks))


def check_packets(when, site, pairs):
    """Shows that each network is what its function says."""
    ways = {pair: {(a, b), (b, a)} for pair in pairs
            for a, b in [(site.stacks[pair.a], site.stacks[pair.b])]}
    arrived = deliveries(set().union(*ways.values()), set().union(
        *(ways[pair] for pair in pairs if pair.passes)))
    for pair in pairs:
        n = len(ways[pair] & arrived)
        report((n == 2) == pair.passes, when, pair,
               f'packets arrive in {n} of 2 directions')


def check_data(pairs):
    for pair in pairs:
        connection = Connection(pair.a, pair.b)
        passes = connection.passes()
        connection.a.kill()
        connection.b.kill()
        report(passes == pair.passes, 'RDMA', pair,
               'data arrives' if passes else 'no data arrives')


def report(is_ok, when, pair, text):
    line = f'{when}: {pair.title} ({pair.a.name}, {pair.b.name}): {text}'
    print('ok   ' if is_ok else 'WRONG', line, flush=True)
    if not is_ok:
        faults.append(line)


def check_remedies(when, site, remedies, pairs):
    """Applies 'remedies', and checks 'pairs' again."""
    if commands := sorted(remedies - {PACKETS}):
        site.nbctl(' -- '.join(commands))
    for pair in pairs:
        if pair.remedy in remedies:
            pair.limit = ''
    check_packets(when, site, pairs)
    check_verdicts(when, pairs)


def check_warning(pairs):
    """The remedy for any limit."""
    for host in HOSTS:
        vsctl('set Bridge br-int other_config:pvrdma-rules=warn', host=host)
    ctl('--wait=hosts sync')
    check_data([pair for pair in pairs if pair.limit and not pair.remedy])


def main(names):
    cloud = Cloud()
    pairs = [pair for name in names
             for pair in titled(name, *NETWORKS[name](cloud))]
    remedies = {pair.remedy for pair in pairs} - {'', PACKETS}
    with Site(os.environ['OVN_ROOT']) as site:
        site.boot(cloud)
        wait_for('the ports', lambda: all(
            port['state'] == 'up' for port in show_ports().values()))
        ctl('--wait=hosts sync')

        # RDMA may come first, when no switch or router has learned anything.
        check_verdicts('at first', pairs)
        check_remedies('after packets', site, {PACKETS}, pairs)
        check_data([pair for pair in pairs if pair.moves_data])
        if local := remedies - {ALWAYS_TUNNEL}:
            check_remedies('after remedies', site, local, pairs)

        # This gives a gateway port on a tenant's host the limit "media".
        if ALWAYS_TUNNEL in remedies and site.read_version() >= (24, 9):
            check_remedies('always tunnelled', site, {ALWAYS_TUNNEL}, [
                pair for pair in pairs
                if pair.remedy == ALWAYS_TUNNEL or not pair.passes])
        check_warning(pairs)
    print(f'{len(names)} networks, {len(pairs)} pairs, {len(faults)} faults')
    sys.exit('\n'.join(faults) or None)


if __name__ == '__main__':
    main(sys.argv[1:] or list(NETWORKS))
