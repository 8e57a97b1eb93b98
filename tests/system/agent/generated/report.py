# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The totals of a run, and the description of a network."""
import collections
import json

from network import format_command


def describe(trial):
    """Returns the network as commands, with its packets and verdicts."""
    net = trial.net
    kind, pairs = trial.failure or ('agrees with its packets', trial.pairs)
    lines = [f'=== seed {net.seed} {kind}', f'# fault: {net.fault}; features: '
             + ' '.join(sorted(net.features))]

    def add(title, commands, outcome=None):
        lines.extend([f'# {title}'] * bool(commands))
        lines.extend(map(format_command, commands))
        lines.extend(f'# {one}' for one in (outcome.describe() if outcome
                                            else ()))

    add('The healthy network:', list(net.commands())
        + [mirror.select(True) for mirror in net.mirrors], trial.outcome)
    add('Before the traces:', net.lies)
    if trial.is_changed:
        add('After the verdict "pass":',
            [command for mirror in net.change.mirrors
             for command in (*mirror.commands(), mirror.select(True))]
            + net.change.disguise + [net.change.drop] * bool(net.change.drop),
            trial.later_outcome)
    lines += (f'# {guest.port.name} shows: {json.dumps(pair)}'
              for guest, pair in zip(net.guests, pairs))
    return '\n'.join(lines)


class Totals:
    def __init__(self):
        self.n = collections.Counter()      # By whether the packets arrive.
        self.verdicts = {True: collections.Counter(),
                         False: collections.Counter()}
        self.features = collections.defaultdict(collections.Counter)
        self.changes = collections.Counter()
        self.failures = collections.defaultdict(list)

    def add(self, trial):
        net, arrives = trial.net, trial.outcome.arrives
        self.n[arrives] += 1
        for feature in net.features:
            if not feature.startswith('later_'):
                self.features[feature][arrives] += 1
        self.features[f'fault {net.fault or "(none)"}'][arrives] += 1
        if trial.is_changed and not (trial.later_outcome
                                     and trial.later_outcome.arrives):
            self.changes[net.change.name] += 1
        if trial.failure:
            detail = (net.change.name if trial.is_changed
                      else net.fault or 'no fault')
            self.failures[f'{trial.failure[0]} ({detail})'].append(trial)
        self.verdicts[arrives][
            'failure' if trial.failure
            else trial.pairs[0]['verdict'] if not arrives
            else 'pass' if trial.is_changed or not trial.cause()
            else f'refused for {trial.cause()}'] += 1

    def print_failures(self):
        """Describes the smallest network of each kind."""
        for trials in self.failures.values():
            trials.sort(key=lambda one: len(describe(one)))
            print(describe(trials[0]), end='\n\n')

    def print(self):
        print(f'{"feature":32} passing dropping')
        for name, counts in sorted(self.features.items()):
            print(f'{name:32} {counts[True]:7} {counts[False]:8}')
        print(f'\n{self.n.total():6} networks')
        for arrives, title in (True, 'passing'), (False, 'dropping'):
            print(f'{self.n[arrives]:6} {title}')
            for name, n in self.verdicts[arrives].most_common():
                print(f'{n:10} {name}')
        print(f'{self.changes.total():6} changed later')
        for name, n in self.changes.most_common():
            print(f'{n:10} {name}')
        print(f'{sum(map(len, self.failures.values())):6} failures')
        for kind, trials in sorted(self.failures.items()):
            print(f'{len(trials):10} {kind}: seeds',
                  *(one.net.seed for one in trials[:6]))
