# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Compares the agents' verdicts on a batch of networks with real packets."""
import json
import time

import hosts
import packets
from commands import scaled
from network import hosts_of

PAUSE_S = 0.2                   # Between two looks at the verdicts.
WINDOW_S = 2.5                  # More than two rounds of traces.
PATIENCE_S = scaled(20)         # For a verdict that must come.


class Trial:
    """One network, and what has been seen of it."""

    def __init__(self, net):
        self.net = net
        self.outcome = None     # Of the packets...
        self.later_outcome = None   # ...and of those after a later drop.
        self.pairs = [{}, {}]   # What each guest's agent shows now.
        self.question = None
        self.is_changed = False
        self.failure = None     # Its kind, and 'pairs' at that time.

    def ask(self):
        """A trace makes the pair, but only once the agent knows both ports."""
        a, b = self.net.guests
        if (not self.question or self.question.is_over()) \
                and not self.pairs[0]:
            self.question = hosts.Question(a.port.bridge.host, 'pvrdma/trace',
                                           a.port.name, str(b.address.ip))

    def n_passes(self):
        return sum(pair.get('verdict') == 'pass' for pair in self.pairs)

    def cause(self):
        """Returns the keyword of a refusal, if each agent that refuses has
        one."""
        causes = [pair.get('cause') for pair in self.pairs
                  if pair.get('verdict') != 'pass']
        return causes[0] if causes and all(causes) else None

    def fail(self, kind):
        self.failure = self.failure or (kind, self.pairs)

    def check(self):
        """Fails on what must not be seen at any time."""
        if not self.outcome.arrives and self.n_passes():
            self.fail('passes where packets are dropped')
        if self.is_changed and not self.net.change.drop \
                and self.n_passes() < 2:
            self.fail('leaves "pass" without a drop')

    def lacks(self):
        """Returns the failure that it would be if the verdicts stayed so."""
        if not all(self.pairs) or not self.question.is_over():
            return 'has no first verdict'
        if self.is_changed:
            return ('keeps "pass" after a drop'
                    if self.net.change.drop and self.n_passes() else None)
        if self.outcome.arrives and self.n_passes() < 2 and not self.cause():
            return 'is refused without a cause'
        return None


def look(trials):
    """Reads the verdicts.  Fails if a trace has hung a switch."""
    ports = {}
    for host in hosts_of(one.net for one in trials):
        hosts.call(host, 'ovs-vswitchd', [['version']])
        text, = hosts.call(host, 'ovs-pvrdmad',
                           [['pvrdma/show', '--format=json']])
        ports.update((one['port'], one['rules']) for one in json.loads(text)
                     if 'rules' in one)
    for trial in trials:
        guests = trial.net.guests
        trial.pairs = [
            next((pair for pair in ports.get(own.port.name, [])
                  if pair['peer_address'] == str(peer.address.ip)), {})
            for own, peer in (guests, guests[::-1])]
        trial.check()


def watch(trials, awaited, at_least_s):
    """Watches until none of 'awaited' lacks a verdict.  The patience begins
    anew whenever one comes, since a busy agent takes its pairs in turn."""
    started = progress_at = time.monotonic()
    fewest = len(trials) + 1
    while True:
        for trial in trials:
            trial.ask()
        time.sleep(PAUSE_S)
        now = time.monotonic()
        look(trials)
        due = [one for one in awaited if not one.failure and one.lacks()]
        if len(due) < fewest:
            fewest, progress_at = len(due), now
        if now >= (progress_at + PATIENCE_S if due else started + at_least_s):
            break
    for trial in due:
        trial.fail(trial.lacks())


def send_packets(trials):
    """The packets must arrive while the mirrors are idle, so that no copy
    counts.  They must also arrive afterwards: the switch drops a packet whose
    copy loops."""
    def send(trials):
        outcomes = packets.try_both_ways([one.net for one in trials])
        for trial, outcome in zip(trials, outcomes):
            trial.outcome = outcome

    send(trials)
    hosts.run(mirror.select(True)
              for one in trials for mirror in one.net.mirrors)
    send([one for one in trials if one.net.mirrors and one.outcome.arrives])


def fill_mac_tables(nets):
    for direction in range(2):
        packets.send([net for net in nets if net.has_learned], direction)
    hosts.run(command for net in nets for command in net.lies)


def change(trials):
    changes = [one.net.change for one in trials]
    mirrors = [mirror for one in changes for mirror in one.mirrors]
    hosts.run(command for mirror in mirrors for command in mirror.commands())
    hosts.run([mirror.select(True) for mirror in mirrors]
              + [command for one in changes for command in one.disguise])
    hosts.run(one.drop for one in changes if one.drop)
    for trial in trials:
        trial.is_changed = True


def confirm_drops(trials):
    """Shows by packets that the later drops are real."""
    nets = [one.net for one in trials]
    hosts.run(mirror.select(False) for net in nets
              for mirror in net.mirrors + net.change.mirrors)
    packets.forget(nets)
    for trial, outcome in zip(trials, packets.try_both_ways(nets)):
        trial.later_outcome = outcome
        if outcome.arrives and trial.failure:
            trial.failure = None    # The packets have a second way.


def run(nets):
    """Returns a Trial for each network."""
    trials = [Trial(net) for net in nets]
    hosts.run(command for net in nets
              for command in (*net.commands(), *packets.capturing(net)))
    send_packets(trials)
    fill_mac_tables(nets)
    watch(trials, [one for one in trials if one.outcome.arrives], 0)

    changing = [one for one in trials if one.net.change and not one.failure
                and one.n_passes() == 2]
    change(changing)
    watch(trials, trials, WINDOW_S)
    confirm_drops([one for one in changing if one.net.change.drop])

    hosts.run(command for net in nets for command in net.unroutes)
    hosts.run(command for net in nets for command in net.removal())
    for net in nets:
        packets.remove_captures(net)
    return trials
