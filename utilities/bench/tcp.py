# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-bench --tcp: verbs programs on two hosts, beside plain sockets,
iperf3 and UCX's tcp on the same link, processors and sizes, in turn.

The server is on host h2 and processor 0, the client on h1 and processor 1."""
import csv
import json
import math
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from aims import Aims

SERVER, CLIENT = 'h2', 'h1'
CPUS = {SERVER: '0', CLIENT: '1'}
SIZES = {'bw-4k': 4 << 10, 'bw-16k': 16 << 10, 'bw-64k': 64 << 10,
         'bw-256k': 256 << 10, 'bw-1m': 1 << 20, 'bw-4m': 4 << 20}
GIB = 1 << 30
BYTES, MESSAGES = 2 * GIB, 100000       # Of a bandwidth's run, at most.
IPERF3_BLOCK = 1 << 20          # The largest that it takes.
ROUNDS_8B, ROUNDS_LARGE = 20000, 1000
FEW = 10                        # Messages of a run that measures the start.
TIMEOUT_S = 100
LISTEN_S = 20
TRUST_S = 20
CALIBRATIONS = 8
UCX_WARM_UP = 10000             # Messages; its default.
TESTS = ['default', 'relayed', 'lat', 'wlat', *SIZES, 'rdma', 'fair']

# Debian 13's ucx_perftest expects mpirun unless its input is a terminal.
UCX_PERFTEST = ['sh', '-c', 'exec ucx_perftest "$@" </dev/ptmx', 'sh']

# Columns of perftest's only row of figures, and of 'ucx_perftest -v'.
LAT_TYPICAL, BW_AVERAGE = 4, 3
UCX_MEDIAN_US, UCX_MB_S = 1, 5


class Error(Exception):
    """Something that the user should read."""


def on(host, command, **options):
    return subprocess.run(['on', host] + command, check=True, text=True,
                          capture_output=True, stdin=subprocess.DEVNULL,
                          timeout=TIMEOUT_S, **options).stdout


def ucx_warm_up(most):
    """Options that keep ucx_perftest's warm-up within 'most' messages."""
    return ['-w', str(most)] if most < UCX_WARM_UP else []


def calibrated(run, pick=float):
    """Returns the result of 'run', a run of perftest, whose figure 'pick'
    takes from it.  perftest prints 0 if it was preempted while it measured
    the processor's clock."""
    for _ in range(CALIBRATIONS):
        result = run()
        if pick(result):
            return result
    raise Error('perftest printed 0 in %d runs: it cannot measure the clock; '
                'try a quieter machine' % CALIBRATIONS)


def iperf3_title(size):
    return ('iperf3 -l %d' % min(size, IPERF3_BLOCK)
            + (', its largest' if size > IPERF3_BLOCK else ''))


def relays_time():
    """Seconds of processor time that the relays of this sandbox's hosts have
    taken: processes of the agents, no children of ours."""
    ticks = 0
    sandbox = os.environ['PVRDMA_SANDBOX'].encode()
    for pid in filter(str.isdigit, os.listdir('/proc')):
        try:
            with open('/proc/%s/cmdline' % pid, 'rb') as file:
                words = file.read().split(b'\0')
            if words[0].endswith(b'/ovs-pvrdma-relay') \
                    and words[1].startswith(sandbox):
                with open('/proc/%s/stat' % pid, encoding='ascii') as file:
                    fields = file.read().rpartition(')')[2].split()
                ticks += int(fields[11]) + int(fields[12])  # User, system.
        except (OSError, IndexError):
            continue                    # It has just ended.
    return ticks / os.sysconf('SC_CLK_TCK')


class Bench:
    def __init__(self, cycles, floor_dir, most):
        self.cycles = cycles
        self.most = most                # Messages of a run.
        self.rows = []                  # For the CSV file.
        self.dir = floor_dir
        self.address = on(SERVER, ['printenv', 'PVRDMA_ADDRESS']).strip()
        self.port = 19000
        self.failures = 0
        self.aims = Aims()

    # --- Running ---

    def start(self, host, command, env, output, cpu=None):
        return subprocess.Popen(
            ['on', host, 'taskset', '-c', cpu or CPUS[host]] + command,
            env=env, stdin=subprocess.DEVNULL, stdout=output,
            stderr=subprocess.STDOUT, text=True)

    def wait_for_listener(self, server, command):
        deadline = time.monotonic() + LISTEN_S
        while not on(SERVER, ['ss', '-Hltn', 'sport', '=',
                              ':%d' % self.port]).strip():
            if server.poll() is not None or time.monotonic() > deadline:
                raise Error('the server did not start: ' + ' '.join(command))
            time.sleep(0.02)

    def run(self, server, client, env=None, cpu=None):
        """Runs both ends, both on processors 'cpu' if that is given; returns
        what the client printed."""
        env = dict(os.environ, **(env or {}))
        with self.start(SERVER, server, env, subprocess.DEVNULL,
                        cpu) as process:
            try:
                self.wait_for_listener(process, server)
                with self.start(CLIENT, client, env, subprocess.PIPE,
                                cpu) as other:
                    output = other.communicate(timeout=TIMEOUT_S)[0]
                if other.returncode:
                    raise Error('%s ended with %d:\n%s' % (
                        ' '.join(client), other.returncode, output[-1000:]))
                process.wait(10)
            except subprocess.TimeoutExpired as late:
                raise Error('%s: no end' % ' '.join(client)) from late
            finally:
                if process.poll() is None:
                    process.kill()
        return output

    def run_timed(self, server, client, env=None):
        """The same; also returns the processor time of both ends: of all
        children that have ended meanwhile, which are these two, and what
        looked whether the server listens."""
        before = os.times()
        output = self.run(server, client, env)
        after = os.times()
        return output, (after.children_user + after.children_system
                        - before.children_user - before.children_system)

    # --- What is run ---

    def count_of(self, size):
        return min(BYTES // size, MESSAGES, self.most)

    def perftest(self, program, options, column, scale=1.0):
        """Returns a figure of it, and the processor time."""
        return calibrated(
            lambda: self.perftest_once(program, options, column, scale),
            lambda result: result[0])

    def perftest_once(self, program, options, column, scale):
        self.port += 1
        command = [program, '-F', '-x', '0', '-p', str(self.port)] + options
        output, cpu = self.run_timed(
            ['pvrdma-run', '--port', SERVER + 'p1', '--'] + command,
            ['pvrdma-run', '--port', CLIENT + 'p1', '--'] + command
            + [self.address])
        rows = [line.split() for line in output.splitlines()
                if re.match(r'\s*\d+\s+\d+\s+[\d.]+\s', line)]
        if not rows:
            raise Error('%s printed no figures:\n%s' % (program, output))
        return float(rows[-1][column]) * scale, cpu

    def latency(self, program='ib_send_lat', size=8, rounds=ROUNDS_8B):
        return self.perftest(program, ['-C', '-s', str(size), '-n',
                                       str(min(rounds, self.most))],
                             LAT_TYPICAL, 1 / self.cycles)[0]

    def per_gib(self, measure, size):
        """A rate, and seconds of processor time per GiB: of a whole run, less
        those of one of a few messages, since start and end cost as much as
        some GiB do.  'measure' is called with a number of messages."""
        few = measure(FEW)[1]
        rate, cpu = measure(self.count_of(size))
        return rate, ((cpu - few) * GIB
                      / (size * (self.count_of(size) - FEW)))

    def bandwidth(self, size, *options):
        return self.per_gib(lambda n: self.perftest(
            'ib_send_bw', ['-s', str(size), '-n', str(n)] + list(options),
            BW_AVERAGE), size)

    def relayed_bandwidth(self, size):
        """Also returns the relays' processor time per GiB: theirs is nearly
        all for bytes, of the run with few messages, too."""
        before = relays_time()
        rate, cpu = self.bandwidth(size, '-e')
        return rate, cpu, ((relays_time() - before) * GIB
                           / (size * (self.count_of(size) + FEW)))

    def ucx(self, test, size, count, column, scale):
        self.port += 1
        command = UCX_PERFTEST + ['-p', str(self.port), '-t', test, '-s',
                                  str(size), '-n', str(min(count, self.most))]
        command += ucx_warm_up(self.most)
        output, cpu = self.run_timed(
            command, command + ['-f', '-v', self.address],
            {'UCX_TLS': 'tcp', 'UCX_WARN_UNUSED_ENV_VARS': 'n'})
        rows = [line.split(',') for line in output.splitlines()
                if re.match(r'\s*\d+,[\d.]+,', line)]
        if not rows:
            raise Error('ucx_perftest printed no figures:\n' + output)
        return float(rows[-1][column]) * scale, cpu

    def iperf3(self, size, count):
        self.port += 1
        server = ['iperf3', '-s', '-1', '-p', str(self.port)]
        output, cpu = self.run_timed(
            server, ['iperf3', '-c', self.address, '-p', str(self.port),
                     '-l', str(min(size, IPERF3_BLOCK)), '-n',
                     str(size * count), '-J'])
        received = json.loads(output)['end']['sum_received']
        return received['bits_per_second'] / 8 / (1 << 20), cpu

    def program(self, name):
        """The path of tests/bench/NAME, which is not installed."""
        path = os.path.join(self.dir, name)
        if not os.access(path, os.X_OK):
            raise Error('tests/bench/%s is only in the build tree' % name)
        return path

    def floor(self, mode, size):
        self.port += 1
        command = [self.program('tcp-floor'), mode, str(size),
                   self.address, str(self.port)]
        return float(self.run(command + ['listen'],
                              command + ['connect']).split()[0])

    def sockets(self, size):
        """The rate of plain sockets with buffers of 'size' bytes, where iperf3
        has none so large; else, and without the build tree, None."""
        there = os.access(os.path.join(self.dir, 'tcp-floor'), os.X_OK)
        return (self.floor('stream', size) * 1e6 / (1 << 20)
                if there and size > IPERF3_BLOCK else None)

    def fair(self):
        """Its threads may run where they like, as those of programs do: two of
        one that are on two processors can keep each other from a lane."""
        self.port += 1
        command = ['pvrdma-run', '--port']
        program = ['--', self.program('fair'), '-n', '100', '-p',
                   str(self.port)]
        output = self.run(command + [SERVER + 'p1'] + program,
                          command + [CLIENT + 'p1'] + program
                          + [self.address], cpu='0,1')
        return [float(word) for word in output.split()]

    # --- Telling ---

    def record(self, name, unit, *columns):
        """Notes each round for the CSV file: ours, and perhaps theirs."""
        self.rows += [[name, unit, number, *figures]
                      for number, figures in enumerate(zip(*columns), 1)]

    def line(self, title, unit, ours, others):
        """A row for 'ours', a figure for each round, and one for each of
        'others': name, figures, what the ratio must be, if anything ('<=
        1.1').  That is the median of the rounds' ratios: where a machine's
        speed changes between two rounds, medians of both may be of different
        speeds."""
        print('%-46s %6s %9.4g %9.4g %9.4g'
              % (title, unit, min(ours), statistics.median(ours), max(ours)),
              flush=True)
        self.record(title.strip(), unit, ours)
        for name, figures, must in others:
            self.record(title.strip() + ', beside ' + name, unit, ours,
                        figures)
            # Too little processor time can be none, or less, by the clock.
            ratio = statistics.median(
                our / their if their > 0 else math.inf
                for our, their in zip(ours, figures))
            print('%-46s %6s %9.4g %9.4g %9.4g %7.2f  %s'
                  % ('  ' + name, unit, min(figures),
                     statistics.median(figures), max(figures), ratio,
                     self.aims.judge(must, ratio)), flush=True)

    def test_lat(self, rounds):
        figures = [(self.latency(), self.floor('latency', 8),
                    self.ucx('tag_lat', 8, ROUNDS_8B, UCX_MEDIAN_US, 1000)[0])
                   for _ in range(rounds)]
        ours, raw, ucx = zip(*figures)
        self.line('ib_send_lat 8 B, half round trip, median', 'ns', ours,
                  [('raw ping-pong, polling', raw, '<= 1.15'),
                   ('UCX tcp, tag_lat', ucx, '<= 1')])

    def test_wlat(self, rounds):
        """The target of a WRITE looks at its memory, that of a SEND polls."""
        for size in SIZES['bw-64k'], SIZES['bw-256k'], SIZES['bw-1m']:
            figures = [[self.latency(program, size, ROUNDS_LARGE)
                        for program in ('ib_write_lat', 'ib_send_lat')]
                       for _ in range(rounds)]
            writes, sends = zip(*figures)
            self.line('ib_write_lat %d B, half round trip, median' % size,
                      'ns', writes, [('ib_send_lat', sends, '')])

    def test_bw(self, rounds, size):
        figures = [self.bandwidth(size) + self.bandwidth(size, '-e')
                   + self.per_gib(lambda n: self.iperf3(size, n), size)
                   + self.per_gib(lambda n: self.ucx('tag_bw', size, n,
                                                     UCX_MB_S, 1), size)
                   + (self.sockets(size),)
                   for _ in range(rounds)]
        polling, _, sleeping, cpu, iperf, iperf_cpu, ucx, ucx_cpu, sockets \
            = zip(*figures)
        best = max(polling, sleeping, key=statistics.median)
        large = size >= 65536
        title = 'ib_send_bw %d B, ' % size
        beside_iperf = (iperf3_title(size), iperf, '>= 0.95' if large else '')
        self.line(title + 'polling', 'MiB/s', polling, [])
        self.line(title + 'sleeping (-e)', 'MiB/s', sleeping,
                  [beside_iperf] + ([('plain sockets, as large', sockets, '')]
                                    if sockets[0] else []))
        self.line('  processor time of both ends', 's/GiB', cpu,
                  [('iperf3', iperf_cpu, '<= 1.1' if large else ''),
                   ('UCX tcp', ucx_cpu, '')])
        self.line(title + 'the better of both', 'MiB/s', best,
                  [beside_iperf, ('UCX tcp, tag_bw', ucx, '>= 1')])

    def test_rdma(self, rounds):
        """WRITEs and READs: their target's program takes no part."""
        for size in SIZES['bw-64k'], SIZES['bw-1m'], SIZES['bw-4m']:
            options = ['-s', str(size), '-n', str(self.count_of(size))]
            figures = [(self.perftest('ib_write_bw', options, BW_AVERAGE)[0],
                        self.iperf3(size, self.count_of(size))[0],
                        self.perftest('ib_read_bw', options, BW_AVERAGE)[0])
                       for _ in range(rounds)]
            writes, iperf, reads = zip(*figures)
            for name, ours in ('ib_write_bw', writes), ('ib_read_bw', reads):
                self.line('%s %d B' % (name, size), 'MiB/s', ours,
                          [(iperf3_title(size), iperf, '>= 0.95')])

    def set_trust(self, trust):
        """Sets options:trust of both ports, or with None removes it, and
        waits until both agents choose the path that follows from it."""
        verdict = 'verdict: tcp ' + ('(relayed)' if trust == 'none'
                                     else '(tunnel)')
        deadline = time.monotonic() + TRUST_S
        for host, peer in (SERVER, CLIENT), (CLIENT, SERVER):
            port = host + 'p1'
            on(host, ['ovs-vsctl', 'set', 'Interface', port,
                      'options:trust=' + trust] if trust else
               ['ovs-vsctl', 'remove', 'Interface', port, 'options', 'trust'])
            trace = ['ovs-appctl', 'pvrdma/trace', port, peer + 'p1']
            while verdict not in on(host, trace):
                if time.monotonic() > deadline:
                    raise Error('%s: no "%s" after %d s:\n%s'
                                % (port, verdict, TRUST_S, on(host, trace)))
                time.sleep(0.02)

    def test_default(self, rounds):
        """Ports without options, in turn with trusted ones and with UCX."""
        size = SIZES['bw-1m']
        count = self.count_of(size)

        def both():
            return self.latency(rounds=ROUNDS_8B // 4), self.perftest(
                'ib_send_bw', ['-s', str(size), '-n', str(count)],
                BW_AVERAGE)[0]

        figures = []
        for _ in range(rounds):
            self.set_trust(None)
            try:
                default = both()
            finally:
                self.set_trust('host')
            figures.append(default + both()
                           + self.ucx('tag_bw', size, count, UCX_MB_S, 1)[:1])
        latency, bandwidth, trusted_latency, trusted, ucx = zip(*figures)
        self.line('default ports: ib_send_lat 8 B', 'ns', latency,
                  [('trust=host', trusted_latency, '<= 2')])
        self.line('default ports: ib_send_bw 1 MiB', 'MiB/s', bandwidth,
                  [('trust=host', trusted, ''), ('UCX tcp, tag_bw', ucx, '')])
        self.line('trust=host: ib_send_bw 1 MiB', 'MiB/s', trusted,
                  [('UCX tcp, tag_bw', ucx, '>= 1')])
        self.record('default-lat8', 'ns', latency, trusted_latency)
        self.record('default-bw1m', 'MiB/s', bandwidth, ucx)
        self.record('trusted-bw1m', 'MiB/s', trusted, ucx)

    def test_relayed(self, rounds):
        self.set_trust('none')
        try:
            latencies = [self.latency() for _ in range(rounds)]
            self.line('relayed: ib_send_lat 8 B', 'ns', latencies, [])
            for size in SIZES.values():
                figures = [self.relayed_bandwidth(size)
                           for _ in range(rounds)]
                bw, cpu, relays = zip(*figures)
                self.line('relayed: ib_send_bw %d B' % size, 'MiB/s', bw, [])
                self.line('  processor time of both ends', 's/GiB', cpu, [])
                self.line('  and of both relays', 's/GiB', relays, [])
        finally:
            self.set_trust('host')

    def test_fair(self, rounds):
        indices, shares, rates = zip(*(self.fair()
                                       for _ in range(min(rounds, 5))))
        self.record("Jain's index", '', indices)
        print('%-46s %6s %9.4f %9.4f %9.4f %14s' % (
            "100 QPs, one with 1 GiB messages: Jain's index", '',
            min(indices), statistics.median(indices), max(indices),
            self.aims.judge('>= 0.95', min(indices))))
        print('%-46s %6s %9.3f %9.3f %9.3f' % (
            "  that one's part of an equal share", '', min(shares),
            statistics.median(shares), max(shares)))
        print('%-46s %6s %9.4g %9.4g %9.4g' % (
            '  all together', 'MB/s', min(rates), statistics.median(rates),
            max(rates)), flush=True)

    def run_tests(self, names, rounds, strict):
        print('%-46s %6s %9s %9s %9s %7s  %s' % ('', 'unit', 'min', 'median',
                                                 'max', 'ratio', 'must be'))
        for name in names:
            try:
                if name in SIZES:
                    self.test_bw(rounds, SIZES[name])
                else:
                    getattr(self, 'test_' + name)(rounds)
            except (Error, subprocess.SubprocessError) as error:
                print('%s failed: %s' % (name, error), flush=True)
                self.failures += 1
        return 1 if self.failures or strict and self.aims.n_missed else 0


def check_machine(tests):
    needed = [('ib_send_lat', 'perftest'), ('ucx_perftest', 'ucx-utils'),
              ('ss', 'iproute2'), ('taskset', 'util-linux')]
    if set(tests) & {*SIZES, 'rdma'}:
        needed.append(('iperf3', 'iperf3'))
    for program, package in needed:
        if not shutil.which(program):
            raise Error('%s is missing: install the package %s'
                        % (program, package))


# BBR, which may be the default, takes the pauses of a processor that two hosts
# share for a slow link: its rate is a lottery.
SET_RENO = 'echo reno >/proc/sys/net/ipv4/tcp_congestion_control'


def own_loopback():
    """What gives a command a loopback device for itself, without BBR.  Where
    that is forbidden it has what the machine has."""
    command = ['unshare', '--net', 'sh', '-c',
               'ip link set lo up && %s && exec "$@"' % SET_RENO, 'sh']
    tried = subprocess.run(command + ['true'], check=False,
                           capture_output=True)
    return [] if tried.returncode else command


def in_sandbox(script, options, network):
    """Runs ourselves between two hosts made of 'network'.  Returns the exit
    status and the rows for the CSV file."""
    sandbox = os.path.join(os.path.dirname(script), 'pvrdma-sandbox')
    with tempfile.NamedTemporaryFile('r', newline='') as figures:
        status = subprocess.run(
            (own_loopback() if network == 'loopback' else [])
            + [sandbox, '--hosts', '2', '--ports', 'p1', '--network', network,
               '--', sys.executable, script, '--tcp', network, '--rounds',
               str(options.rounds), '--tests', ','.join(options.tests),
               '--messages', str(options.messages), '--csv', figures.name]
            + ['--strict'] * options.strict, check=False).returncode
        return status, list(csv.reader(figures))[1:]


def main(script, options, cycles, write_csv):
    check_machine(options.tests)
    here = os.environ.get('PVRDMA_SANDBOX')
    networks = ['namespaces', 'loopback'] if options.tcp == 'both' \
        else [options.tcp]
    if not here:
        statuses, rows = [], []
        for network in networks:
            status, more = in_sandbox(script, options, network)
            prefix = network + ': ' if len(networks) > 1 else ''
            statuses.append(status)
            rows += [[prefix + row[0]] + row[1:] for row in more]
        if options.csv:
            write_csv(options.csv, rows)
        return max(statuses)
    print('Two hosts, %s; %d rounds, in turn.' % (
        'in namespaces, joined by veth pairs and a bridge'
        if options.tcp == 'namespaces' else 'on the loopback device',
        options.rounds))
    if options.tcp == 'namespaces':
        for host in SERVER, CLIENT:
            on(host, ['sh', '-c', SET_RENO])
    print('Ports have options:trust=host, except in the rows that say '
          '"default" or "relayed".')
    print("An RC completion says that the peer executed the request; UCX's "
          'and iperf3\'s do not.')
    bench = Bench(cycles, os.path.join(os.path.dirname(script), os.pardir,
                                       'tests', 'bench'), options.messages)
    status = bench.run_tests(options.tests, options.rounds, options.strict)
    if options.csv:
        write_csv(options.csv, bench.rows)
    return status
