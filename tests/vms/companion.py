# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Guests whose vmxnet3 is a tap on the bridge, their port's companion."""
import contextlib
import os
import signal

import programs
import storage
from bed import PROCESS_PORTS, end_daemon, need_namespaces
from machines import spawn
from runner import Skip, case, want


def restart_switch(bed, port, datapath):
    """The sandbox's ovs-vswitchd makes every interface a dummy.  With the
    datapath "netdev" this starts one that opens real interfaces."""
    script = end_daemon(port, 'ovs-vswitchd', signal.SIGTERM).read_text()
    if datapath == 'netdev':
        script = script.replace("'--enable-dummy=override'", '')
    port.tool('ovs-vsctl', '--no-wait', 'set', 'Bridge', 'dvs0',
              f'datapath_type={datapath}')
    spawn(['sh', '-c', script], bed.site.directory / 'restarted-switch.err')

    # ovs-vsctl returns when ovs-vswitchd has applied the change.
    port.tool('ovs-vsctl', 'set', 'Bridge', 'dvs0',
              f'external_ids:datapath={datapath}')


@contextlib.contextmanager
def tap(guest):
    """Yields the name of a tap that gives the guest's port its MAC."""
    port, name = guest.port, f'tap-{guest.name}'
    port.tool('ip', 'tuntap', 'add', name, 'mode', 'tap')
    port.tool('ip', 'link', 'set', name, 'up')
    port.tool('ovs-vsctl', 'add-port', 'dvs0', name,
              '--', 'set', 'Interface', name,
              f'external_ids:attached-mac="{port.mac}"',
              '--', 'set', 'Interface', port.name, f'options:companion={name}',
              '--', 'remove', 'Interface', port.name, 'options', 'mac')
    try:
        yield name
    finally:
        port.tool('ovs-vsctl', 'del-port', name, '--', 'remove', 'Interface',
                  port.name, 'options', 'companion')
        port.tool('ip', 'link', 'del', name)


@case('companion', 'a vmxnet3 that is a tap on the bridge')
def companion(bed):
    need_namespaces()
    if not os.access('/dev/net/tun', os.R_OK | os.W_OK):
        raise Skip('no access to /dev/net/tun')
    a, b = bed.unbooted('a'), bed.unbooted('b')
    with contextlib.ExitStack() as stack:
        restart_switch(bed, a.port, 'netdev')
        stack.callback(restart_switch, bed, a.port, 'dummy')
        for guest in a, b:
            name = stack.enter_context(tap(guest))
            guest.start_qemu(guest.device_arguments('--tap', name))
        for guest in a, b:
            guest.wait_ready()
        b.wait_until(f'ping -c 1 -W 2 {a.port.ip}')
        want(a.port.mac in b.run(f'ip neigh show {a.port.ip}'),
             'b has another MAC for a')
        programs.pingpong(a, b, 'rc', '-e')
        programs.rping(a, b)
        storage.nvme(a, b)

        # No Ethernet leads to these.
        for port in PROCESS_PORTS:
            programs.rping_with_process(bed, a, port)
