# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The last test: what daemons had to say during the others."""
import datetime
import re

from cases import PROVOKED, case, want
from commands import scaled

# A daemon notices a cut link after two intervals of its probes.
LATE_S = scaled(10)

# What a slow machine causes at any time: a daemon misses a probe, and its peer
# hangs up.  And a client may end while a daemon writes to it.
HARMLESS = (r'\|(timeval|ovs_rcu)\b|netlink_socket\|ERR\|fcntl'
            r'|\|(jsonrpc|reconnect)\|.*(no response to inactivity probe'
            r'|reset by peer|Broken pipe|Dropped \d+ log messages)')


def is_provoked(line, provoked):
    when = datetime.datetime.strptime(
        line.split('|')[0], '%Y-%m-%dT%H:%M:%S.%f%z').timestamp()
    return any(float(begin) <= when <= float(end) + LATE_S
               and re.search(pattern, line)
               for begin, end, pattern in provoked)


@case('logs', 'no daemon has a warning to give', 2)
def test_logs(bed):
    """But for those that a case declares, while it runs and just after."""
    for machine in bed.machines[:2]:    # The third is not always a host.
        machine.run('ls /run/pv/ovs-pvrdmad.log')
    for machine in bed.machines:
        provoked = [line.split(' ', 2) for line in machine.run(
            'cat %s 2>/dev/null || true' % PROVOKED).splitlines()]
        lines = [line for line in machine.run(
            "grep -shE '[|](WARN|ERR|EMER)[|]' /run/pv/*.log || true"
        ).splitlines() if not re.search(HARMLESS, line)
            and not is_provoked(line, provoked)]
        want(not lines, '%s:\n%s' % (machine.name, '\n'.join(lines)))
