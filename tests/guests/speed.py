# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""How fast programs are by our ports, beside the same programs on the same
devices without us.

Emulated processors are slow, so figures mean nothing by themselves; whose
share is larger they do say, since both kinds take turns.
"""
import re
import statistics

from cases import case, make_rxe, on_host, packets, prove, want
from runner import BENCHMARK
from changes import prepare

ROUNDS = 5

# Each with what it prints that is taken: the column behind size and number.
PROGRAMS = (('ib_write_bw -s 65536 -n 1000', 1, 'MB/s'),
            ('ib_read_bw -s 65536 -n 500 -o 4', 1, 'MB/s'),
            ('ib_send_lat -s 64 -n 1000', 2, 'us'))

OURS, NATIVE = 'by a port', 'without us'


def run_once(bed, program, column, kind, port):
    """Runs it between two machines; returns its result."""
    first, second = bed.machines[:2]
    words = '%s -F -p %d ' % (program, port)
    if kind == OURS:
        ends = [on_host('pvrdma-run --port %s -- %s -x 0 ' % (name, words))
                for name in ('m1p1', 'm2p1')]
    else:
        ends = [words + '-d rxe0 -x 1 '] * 2
    before = packets(first)
    server = first.start(ends[0])
    first.until('ss -Hltn "sport = :%d" | grep .' % port)
    text = second.run(ends[1] + first.address)
    server.wait(60)
    want(packets(first) > before + 200, program + ': not by the device')
    found = re.search(r'^ *\d+ +\d+ +([\d. ]+)', text, re.MULTILINE)
    want(found, 'no result:\n' + text)
    return float(found.group(1).split()[column])


@case('speed', 'write, read and send, by ports and without us', 2,
      when=BENCHMARK)
def test_speed(bed):
    prepare(bed)
    prove(*bed.machines[:2])
    port = 18800
    print('%-33s %-10s %9s %9s %9s' % ('%d rounds in turn' % ROUNDS, '',
                                       'min', 'median', 'max'))
    for program, column, unit in PROGRAMS:
        results = {OURS: [], NATIVE: []}
        for number in range(2 * ROUNDS):
            # Each goes first as often as the other, but for one.
            kind = (OURS, NATIVE)[(number + number // 2) % 2]
            port += 1
            results[kind].append(run_once(bed, program, column, kind, port))
        for kind, values in results.items():
            print('%-33s %-10s %9.2f %9.2f %9.2f %s' % (
                program if kind == OURS else '', kind, min(values),
                statistics.median(values), max(values), unit))
        print('%-33s %-10s %19.2f' % ('', 'ratio', statistics.median(
            results[OURS]) / statistics.median(results[NATIVE])), flush=True)


@case('instructions', 'instructions between a program and its device', 1,
      when=BENCHMARK)
def test_instructions(bed):
    """Those on a fake device, and on rdma_rxe, agree, and keep to the aims.
    On a busy machine the second count has the progress thread's hand-overs."""
    machine = bed.machines[0]
    machine.run('command -v valgrind')
    if 'rxe0' not in machine.run('rdma link show 2>/dev/null || true'):
        make_rxe(machine)
    counts = []
    for device in '', 'PVRDMA_TEST_HCA=rxe0 ':
        text = machine.run(
            'cd /tmp && %s%s/tests/bench/hca-instructions --check --build %s'
            % (device, bed.source, bed.build), 300)
        print((device or 'a fake device') + '\n' + text, flush=True)
        counts.append([float(word) for word in
                       re.findall(r'([\d.]+) instructions', text)])
    fake, real = counts
    want(len(fake) == len(real) == 2
         and all(abs(a - b) <= 2 for a, b in zip(fake, real)),
         'they do not agree')
