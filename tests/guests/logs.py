# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The last test: what daemons had to say during the others."""
import datetime
import re

from cases import NO_DATABASE, PROVOKED, case, want
from commands import scaled

# A daemon notices a cut link after two intervals of its probes.
LATE_S = scaled(10)

# What a slow machine causes at any time: a daemon misses a probe, and its peer
# hangs up.  And a client may end while a daemon writes to it.
MISSED_PROBE = 'no response to inactivity probe'
HARMLESS = (r'\|(timeval|ovs_rcu)\b|netlink_socket\|ERR\|fcntl'
            rf'|\|(jsonrpc|reconnect)\|.*({MISSED_PROBE}'
            r'|reset by peer|Broken pipe|Dropped \d+ log messages)')


def time_of(line):
    return datetime.datetime.strptime(
        line.split('|')[0], '%Y-%m-%dT%H:%M:%S.%f%z').timestamp()


def is_provoked(line, provoked):
    return any(float(begin) <= time_of(line) <= float(end) + LATE_S
               and re.search(pattern, line)
               for begin, end, pattern in provoked)


@case('logs', 'no daemon has a warning to give', 2)
def test_logs(bed):
    """But for those that a case declares, while it runs and just after."""
    for machine in bed.machines[:2]:    # The third is not always a host.
        machine.run('ls /run/pv/ovs-pvrdmad.log')
    warnings = [machine.run(
        "grep -shE '[|](WARN|ERR|EMER)[|]' /run/pv/*.log || true"
    ).splitlines() for machine in bed.machines]

    # After such a hang-up an agent rightly says that it has no database.
    outages = [(time_of(line), time_of(line), NO_DATABASE)
               for lines in warnings for line in lines if MISSED_PROBE in line]
    for machine, its in zip(bed.machines, warnings):
        provoked = outages + [line.split(' ', 2) for line in machine.run(
            'cat %s 2>/dev/null || true' % PROVOKED).splitlines()]
        lines = [line for line in its if not re.search(HARMLESS, line)
                 and not is_provoked(line, provoked)]
        want(not lines, '%s:\n%s' % (machine.name, '\n'.join(lines)))
