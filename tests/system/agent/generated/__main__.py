# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Compares the verdicts on generated networks with real packets.

Runs in a sandbox with "--bare --hosts N".  Each two hosts take one batch of
networks after the other."""
import argparse
import collections
import concurrent.futures
import sys
import time

sys.dont_write_bytecode = True
import hosts  # noqa: E402
import report  # noqa: E402
import topology  # noqa: E402
import trial  # noqa: E402
from network import format_command  # noqa: E402

ENOUGH = 100                    # For the shares of check_mix() to hold.


def parse_arguments():
    parser = argparse.ArgumentParser(prog='generated', description=__doc__)
    add = parser.add_argument
    add('--seed', type=int, default=1, help='that of the first network')
    add('--count', type=int, default=1,
        help='networks; a single one is printed')
    add('--without', type=lambda text: text.split(','), default=[],
        metavar='NAME,...', help='features and faults to leave out, as the '
        'totals name them; this changes what a seed gives')
    add('--switch', metavar='PROGRAM', help='another ovs-vswitchd')
    add('--batch', type=int, default=30, help='networks made together')
    options = parser.parse_args()
    if min(options.count, options.batch) < 1:
        parser.error('--count and --batch must be at least 1')
    if options.without and (unknown := {*options.without}
                            - (names := topology.list_choices())):
        parser.error(f'--without: {min(unknown)} is unknown; there are: '
                     + ' '.join(sorted(names)))
    if not hosts.list_pairs():
        parser.error('there are no two hosts; run this under '
                     '"pvrdma-sandbox --bare --hosts 2"')
    return options


def check_mix(totals):
    """A broken bed would drop all packets, and an agent could name a cause for
    each refusal."""
    n = totals.n.total()
    assert n / 4 < totals.n[True] < n * 3 / 4, 'about half should pass'
    assert totals.verdicts[True]['pass'] > totals.n[True] / 2, \
        'most of the passing networks should have the verdict "pass"'


def work(pair, batches, options):
    """Returns the trials of all batches that it gets."""
    trials = []
    hosts.prepare(pair, options.switch)
    for seeds in batches:
        nets = [topology.generate(one, pair, options.without) for one in seeds]
        try:
            trials += trial.run(nets)
        except Exception as error:
            collections.deque(batches, 0)       # The other threads end too.
            if len(nets) == 1:
                print(*map(format_command, nets[0].commands()), sep='\n')
            raise AssertionError(f'seeds {seeds[0]} to {seeds[-1]}; "--batch '
                                 '1" finds the network') from error
    return trials


def main():
    options = parse_arguments()
    seeds = range(options.seed, options.seed + options.count)
    batches = iter([seeds[i:i + options.batch]
                    for i in range(0, len(seeds), options.batch)])
    totals, started = report.Totals(), time.monotonic()
    pairs = hosts.list_pairs()
    with concurrent.futures.ThreadPoolExecutor(len(pairs)) as pool:
        trials = sum(pool.map(lambda pair: work(pair, batches, options),
                              pairs), [])
    for one in trials:
        totals.add(one)
    if options.count == 1:
        print(report.describe(trials[0]))
    else:
        totals.print_failures()
        totals.print()
        print(f'{time.monotonic() - started:6.0f} seconds')
    if options.count >= ENOUGH and not totals.failures:
        check_mix(totals)
    return bool(totals.failures)


if __name__ == '__main__':
    sys.exit(main())
