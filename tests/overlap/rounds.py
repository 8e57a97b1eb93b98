# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Draws rounds of events, plays them on four hosts, and judges the traffic.

A round is a list of (START, EVENT, ARGUMENT...).  START is a delay in seconds,
or a step of that round's migration, such as 'va saved'.
"""
import collections
import contextlib
import itertools
import random
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import events
import nvme_array
import versions
from commands import ctl, on, scaled, wait_for
from ends import (PROGRAMS, RC, SRQ, UD, Database, Guest, Pair, Process,
                  StreamDatabase, resources)

# The RC pairs of each link.  Names begin with p for a process, and v for a VM.
# po has the last release's library, on a host with that release's agent.
LINKS = {'pa-pb': 8, 'va-vb': 8, 'va-pb': 16, 'vb-pa': 4, 'pa-po': 8,
         'va-po': 4}
DATABASES = 'vd', 'vs'
LINK_MBIT = 60                  # Less than the pairs want.
GAP_MS = 150
PATIENCE_S = 40

# What a process may gain: further lanes to its peers, and their buffers.
MORE_DESCRIPTORS, MORE_MIB = 16, 32


def say(*words):
    print(time.strftime('%T'), *words, flush=True)


class Bed:
    hosts = 'h1', 'h2', 'h3', 'h4'
    host_pairs = tuple(itertools.combinations(hosts, 2))
    links = tuple(LINKS)
    cm_peer = PROGRAMS / 'cm-peer'

    def __init__(self, stack, seed, n_more):
        """Of two agents, that with the lower name opens the streams.  So the
        seed gives the last release either role.  'stack' ends the arrays."""
        self.today = versions.from_environment('PVRDMA_TODAY')
        self.old_host = 'h4' if seed % 2 else 'h1'
        self.new_hosts = a, b, c = [host for host in self.hosts
                                    if host != self.old_host]
        self.totals = collections.Counter()
        self.excuses, self.steps = {}, {}
        versions.trust_devices()
        events.agent(self, self.old_host, 'term', 0)
        versions.check_agent(self.old_host, self.version_of(self.old_host))
        ctl('--wait=hosts', 'switch-add', 'dvs0', '--', 'switch-add-host',
            'dvs0', *self.hosts)
        nvme_array.admit(Database.switch, self.new_hosts)
        self.far_controller = b
        stack.enter_context(nvme_array.controllers(
            'dvs0', StreamDatabase.disk_file,
            dict(zip((b, a), StreamDatabase.paths))))
        self.ends = {end.name: end for end in (
            *(Process(name, host, self.version_of(host)) for name, host
              in (('pa', a), ('pb', c), ('po', self.old_host))),
            Guest('va', (a, b, c)), Guest('vb', (b, c, a)),
            Guest('vi', (c, a, b), 'vm-nvme', 'initiator'),
            Guest('vt', (b,), 'vm-nvme', 'target'), Database('vd', (a, c, b)),
            StreamDatabase('vs', (a,)))}
        self.idle_agents = self.agents_resources()
        self.ends['vi'].ask('connect to=' + self.ends['vt'].address)
        for name in DATABASES:
            self.ends[name].start_io()
        self.listener = self.start_cm('pb', 'listening', 'accept', '100000')
        self.holder = self.start_cm('pa', 'echo ok', 'hold')
        self.pairs = {link: [] for link in LINKS}
        self.tell_ends('pause')
        for link, n in LINKS.items():
            self.connect(link, (RC, RC, RC, SRQ) * (n // 4), 65536, GAP_MS)
            self.connect(link, [UD], 256, GAP_MS)
        self.pairs[events.RULED] = []
        self.connect(events.RULED, [RC] * 2, 65536, GAP_MS)
        self.connect('va-pb', [RC] * n_more, 256, 20 * GAP_MS)
        for host in self.hosts:
            on('', 'link-slow', host, f'{LINK_MBIT + n_more // 10}mbit')
        self.tell_ends('cont')

    def tell_ends(self, word):
        for name in {name for link in LINKS for name in link.split('-')}:
            self.ends[name].ask(word)

    def version_of(self, host):
        return (versions.from_environment('PVRDMA_RELEASED')
                if host == self.old_host else self.today)

    def start_cm(self, name, first_words, mode, *more):
        log = Path(mode + '.log')
        with open(log, 'wb') as file:
            process = subprocess.Popen(
                [*self.ends[name].prefix, self.cm_peer, mode,
                 self.ends['pb'].address, '7174', *more],
                stdout=file, stderr=file)
        wait_for(first_words, lambda: first_words in log.read_text())
        return process

    def connect(self, link, kinds, size, gap_ms):
        a, b = (self.ends[name] for name in link.split('-'))
        self.pairs[link] += [Pair(a, b, kind, size, gap_ms) for kind in kinds]

    def all_pairs(self):
        return itertools.chain(*self.pairs.values())

    def excuse(self, reason, *names):
        """These ends' or links' QPs may fail in this round, but not hang."""
        self.excuses.update(dict.fromkeys(names, reason))

    def agents_resources(self):
        return {host: resources(versions.pid_of(host, 'ovs-pvrdmad'))
                for host in self.hosts}

    def ends_resources(self):
        return {f'{name}.{i}': resources(pid)
                for name, end in self.ends.items()
                for i, pid in enumerate(end.pids())}

    def look(self):
        counts = {end: end.counts() for end in
                  {end for pair in self.all_pairs() for end in pair.ends}}
        for pair in self.all_pairs():
            pair.counts = [counts[end][qp['i']]
                           for end, qp in zip(pair.ends, pair.qps)]
        return {pair: pair.counts for pair in self.all_pairs()}

    def judge(self, is_last=False):
        """Returns the verdict on each pair that does not go on."""
        before = {} if is_last else self.look()

        # A traveller whose peer has failed waits for a minute.
        deadline = time.monotonic() + scaled(PATIENCE_S
                                             + 60 * bool(self.excuses))
        while True:
            time.sleep(0.3)
            verdicts = {pair: verdict for pair in self.look()
                        if (verdict := pair.judge(before.get(pair)))}
            if time.monotonic() > deadline or not any(
                    'hangs' in verdict for verdict in verdicts.values()):
                return verdicts

    def dump(self, name, pairs):
        Path(name + '.txt').write_text(''.join(
            [f'{pair} {[hex(qp["qpn"]) for qp in pair.qps]} {pair.counts}\n'
             for pair in pairs]
            + [f'== {host} {what}\n' + versions.agent(host, 'pvrdma/' + what)
               for host in self.hosts
               for what in ('show', 'channels', 'history')]))

    def check(self, name, is_last=False):
        """Returns the findings, and replaces the pairs that have ended."""
        verdicts = self.judge(is_last)
        findings = collections.Counter()
        for pair, verdict in verdicts.items():
            names = [end.name for end in pair.ends]
            excuse = next((self.excuses[name]
                           for name in (*names, '-'.join(names))
                           if name in self.excuses), None)
            if verdict == 'fails' and excuse:
                self.totals[f'pairs failed as {excuse}'] += 1
            else:
                findings[f'{pair} {verdict}'] += 1
        if findings:
            self.dump(name, verdicts)
        for pair in verdicts:
            pair.renew()
        self.excuses.clear()
        return [f'{n} x {text}' for text, n in findings.items()]

    def check_rdma_cm(self):
        size = Path('hold.log').stat().st_size
        self.ends['vi'].ask('io op=mix n=2 size=4096 timeout=60')
        assert not events.connect(self, 'pa'), 'rdma_cm does not connect'
        wait_for('an echo',
                 lambda: 'ok' in Path('hold.log').read_text()[size:])

    def check_array(self):
        wait_for('the handover', lambda: not any(
            'to be replaced' in versions.agent(host, 'pvrdma/show')
            for host in self.new_hosts))
        for name in DATABASES:
            self.ends[name].check_io()

    def play(self, round_):
        def run(start, name, *arguments):
            if start in self.steps:
                self.steps[start].wait()
            else:
                time.sleep(start)
            remark = events.EVENTS[name].function(self, *arguments)
            self.totals[f'{name} ({remark})' if remark else name] += 1
            if remark:
                say(' ', name, remark)

        self.steps = {f'{one[2]} {step}': threading.Event() for one in round_
                      for step in events.STEPS if one[1] == 'migrate'}
        with ThreadPoolExecutor(len(round_)) as pool:
            list(pool.map(lambda one: run(*one), round_))

    def finish(self, first_resources):
        """Returns the findings after all traffic and all programs end."""
        def leaks(before, after, n_descriptors):
            return [f'{name} had {before[name]} descriptors and MiB, and has '
                    f'{now}' for name, now in after.items()
                    if now[0] > before[name][0] + n_descriptors
                    or now[1] > before[name][1] + MORE_MIB]

        def leftovers():
            """An agent stays connected to the other hosts, and a relay.  Two
            sockets tell it the host's routes, and one its switch's rules."""
            return leaks(self.idle_agents, self.agents_resources(),
                         len(self.hosts) + 3) + [
                f'{host} has a channel' for host in self.hosts
                if 'channel ' in versions.agent(host, 'pvrdma/channels')]

        for pair in self.all_pairs():
            pair.tell('run', 0)
        findings = self.check('end', is_last=True)
        assert self.ends['vi'].disk() == self.ends['vt'].disk()
        for name in DATABASES:
            self.ends[name].end_io()
        findings += leaks(first_resources, self.ends_resources(),
                          MORE_DESCRIPTORS)
        self.totals['requests'] = sum(map(Pair.n_requests, self.all_pairs()))
        self.holder.kill()
        self.listener.kill()
        for end in self.ends.values():
            end.kill_guest()
        events.gateways(self, 'replace')        # They would idle for a minute.
        with contextlib.suppress(AssertionError):
            wait_for('the agents', lambda: not leftovers(), 20)
        return findings + leftovers()


def draw(bed, dice, n_events):
    def choose(choice):
        if isinstance(choice, (int, float)):
            return round(dice.uniform(0, choice), 2)
        return dice.choice(getattr(bed, choice) if isinstance(choice, str)
                           else choice)

    drawn = {}
    for name in dice.choices(list(events.EVENTS), k=100, weights=[
            one.weight for one in events.EVENTS.values()]):
        event = events.EVENTS[name]
        arguments = list(map(choose, event.choices))
        if len(drawn) < n_events:
            drawn.setdefault(event.uses.format(*arguments),
                             (choose(1.2), name, *arguments))
    round_ = sorted(drawn.values())
    mover = next((one for one in round_ if one[1] == 'migrate'), None)
    return [(f'{mover[2]} {choose(events.STEPS)}', *one[1:])
            if mover and one != mover and dice.random() < 0.6 else one
            for one in round_]


def travels(bed, is_whole):
    """Yields rounds in which va travels, and one host misses that."""
    def faults():
        source, peer = bed.ends['va'].host, bed.ends['pb'].host
        goal, = set(bed.new_hosts) - {source, peer}
        return goal, [
            ('agent', peer, 'hang', 1), ('partition', (source, peer), 2.5),
            ('agent', source, 'kill', 0.5), ('agent', goal, 'kill', 0.5),
            ('outage', peer, 3.5), ('outage', source, 3.5)]

    for i in range(6 if is_whole else 2):
        if is_whole or not i:
            yield [(0, *faults()[1][i]), (0.2, 'reload', 'va')]
        for step, outcome in (itertools.product(events.STEPS[1:],
                                                ('move', 'spoil'))
                              if is_whole else [('paused', 'move')]):
            goal, choices = faults()
            yield [(0, 'migrate', 'va', goal, 0.2, outcome),
                   (f'va {step}', *choices[i])]


def choose_rounds(bed, options):
    if options.travels:
        yield from travels(bed, options.all)
        return
    dice = random.Random(options.seed)
    deadline = time.monotonic() + options.seconds
    while time.monotonic() < deadline:
        yield options.play or draw(bed, dice, options.events)


def play_all(stack, options):
    bed = Bed(stack, options.seed, options.qps)
    for name, host in (place.split('@') for place in options.places):
        if bed.ends[name].host != host:
            bed.play([(0, 'migrate', name, host, 0, 'move')])
    findings = bed.check('start')
    first_resources = bed.ends_resources()
    started = time.monotonic()
    try:
        for n, round_ in enumerate(choose_rounds(bed, options)):
            say(f'round {n}: --play "{round_}"',
                *(bed.ends[name] for name in events.MOVERS))
            bed.play(round_)
            for finding in bed.check(f'round-{n}'):
                say('  FOUND', finding)
                findings.append(f'round {n}: {finding}')
            bed.check_rdma_cm()
            bed.check_array()
            bed.totals['rounds'] += 1
    except Exception:
        bed.dump('error', ())
        raise
    bed.totals['seconds'] = int(time.monotonic() - started)
    findings += bed.finish(first_resources)
    say(', '.join(f'{n} {what}' for what, n in sorted(bed.totals.items())))
    print(*findings or ['no finding'], sep='\n')
    return int(bool(findings))


def main(options):
    with nvme_array.two_fabrics(Bed.hosts) as array, \
            contextlib.ExitStack() as stack:
        array.start(Database.disk_file)
        return play_all(stack, options)
