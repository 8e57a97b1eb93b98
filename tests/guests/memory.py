# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Freed, private and shared memory on the machines' kernel.

The library uses other means before Linux 6.11, so run this with --kernel 6.1
as well."""
from cases import case

FREED = 'lost kept unsent churn'
TRACES = 'lazy-free released replaced yield pid-namespace threads'
PRIVATE = 'maps in-flight fork heap mremap lost kept'
SHARED = 'alone offered not-offered hugetlb twice'
HOSTILE = 'storm', 'scribble', 'stopped', 'killed'

JOIN_GROUP = '''
ovs-vsctl set Interface p1 options:direct-group=g \
    -- set Interface p2 options:direct-group=g
for i in $(seq 100); do
    ovs-appctl pvrdma/trace p1 p2 | grep -q "^direct copies: yes" && break
    sleep 0.1
done
'''


@case('memory', 'regions outlive their mappings, and take direct copies', 1)
def test_memory(bed):
    def run(names):
        return (f'echo "== {names}"; pvrdma-run --port p1 --port p2 -- '
                f'{bed.build}/tests/memory-cases {names}\n')

    script = run(FREED) + run(TRACES) + JOIN_GROUP
    script += ''.join(map(run, (PRIVATE, SHARED, *HOSTILE)))
    bed.machines[0].run('echo 2 >/proc/sys/vm/nr_hugepages')
    bed.machines[0].run(f'cd /tmp && {bed.build}/utilities/pvrdma-sandbox '
                        f"--ports p1,p2 -- sh -ec '{script}'", 900)
