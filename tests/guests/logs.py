# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The last test: what daemons had to say during the others."""
from cases import case, want


@case('logs', 'no daemon has a warning to give', 2)
def test_logs(bed):
    """But for what tests provoke: connections that are cut, an agent that
    is stopped, and VMs that get no memory windows.  Nor do the warnings of a
    slow machine count."""
    for machine in bed.machines[:2]:
        text = machine.run(
            "grep -hE '[|](WARN|ERR|EMER)[|]' /run/pv/*.log | grep -vE "
            "'jsonrpc|reconnect|stream_ssl|pvrdma_peers|timeval|"
            "the cluster database .* is not reached|"
            "ovs_rcu|has not yet had the switch.s policy|"
            "terminating with signal 15|VM of pid .*PVRDMA_RXE_WINDOWS|"
            "netlink_socket[|]ERR[|]fcntl' || true")
        want(not text, '%s:\n%s' % (machine.name, text))
