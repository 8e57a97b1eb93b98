# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The random choices behind one network, and a record of them.

A feature is a choice that should leave the network working.  A fault is one
that should break it.  Neither is a promise: only real packets decide."""
import collections
import random


class Dice:
    """Makes no feature or fault that is in 'without'.  'planned' is the one
    fault to make, as its name and the number of its opportunity."""

    def __init__(self, seed, without, planned=None):
        self.random = random.Random(seed)
        self.without, self.planned = without, planned
        self.features = set()
        self.offered = set()        # Also what was barred or not taken.
        self.opportunities = collections.Counter()

    def one_of(self, *values):
        return self.random.choice(values)

    def note(self, feature):
        self.features.add(feature)

    def chance(self, feature, probability):
        self.offered.add(feature)
        is_taken = (self.random.random() < probability
                    and feature not in self.without)
        if is_taken:
            self.note(feature)
        return is_taken

    def pick(self, **weights):
        """Returns one of the features.  If all are barred, the first stays."""
        self.offered.update(weights)
        names = [name for name, weight in weights.items()
                 if weight and name not in self.without] or [*weights][:1]
        name, = self.random.choices(names, [weights[one] for one in names])
        self.note(name)
        return name

    def fault(self, name):
        """Offers an opportunity.  Returns True if it is the planned one."""
        self.offered.add(name)
        if name in self.without:
            return False
        self.opportunities[name] += 1
        return self.planned == (name, self.opportunities[name])

    def plan_fault(self):
        """Returns one of the opportunities so far.  The kinds that each hop
        offers would crowd out the others, so they get less weight."""
        name, = self.random.choices(
            [*self.opportunities],
            [n ** -2 for n in self.opportunities.values()])
        return name, self.random.randint(1, self.opportunities[name])
