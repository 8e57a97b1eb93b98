# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A guest that migrates under the ACLs of a real OVN."""
import contextlib
import time

import moves
import network_rules as net
from bed import PROCESS_PORTS, need_namespaces
from machines import migration
from runner import SOURCE, Skip, case, want

ROOT = SOURCE / '_build/ovn'
LATE_BINDING_S = 5


def attach(stack, port, host, is_bound=True):
    """Gives 'port' a companion on 'host'."""
    guest = net.Guest(port.name, host, port.number)
    guest.ip = port.ip
    net.shell(host, f'ovs-vsctl {guest.plug()} -- set Interface {port.name} '
              f'options:companion={guest.companion}' + (
                  '' if is_bound else f' -- remove Interface {guest.companion}'
                  ' external_ids iface-id'))
    stack.callback(net.shell, host, f'ovs-vsctl del-port {guest.companion} -- '
                   f'remove Interface {port.name} options companion')
    return guest


def leave_ovn(ovn):
    for host in net.HOSTS:
        ovn.stop_controller(host)
        net.shell(host, 'ovs-vsctl del-br under -- del-fail-mode dvs0')


def rebind(guest, host):
    """As a cloud management system does, some time after the migration."""
    time.sleep(LATE_BINDING_S)
    net.shell(guest.host, f'ovs-vsctl remove Interface {guest.companion} '
              'external_ids iface-id')
    guest.host = host
    net.shell(host, f'ovs-vsctl set Interface {guest.companion} '
              f'external_ids:iface-id={guest.name}')


@case('ovn', "a guest migrates under OVN's ACLs")
def migrates(bed):
    need_namespaces()
    if not (ROOT / 'usr/bin/ovn-controller').exists():
        raise Skip('no OVN')
    with moves.traveller(bed) as guest, contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.chdir(bed.directory))
        ovn = stack.enter_context(net.Ovn(ROOT, 'dvs0'))
        stack.callback(leave_ovn, ovn)
        target = moves.boot(bed, guest)
        attach(stack, guest.port, 'h1', is_bound=False)
        mover, array, stranger = (
            attach(stack, port, port.host)
            for port in (guest.port, target.port, PROCESS_PORTS[0]))
        ovn.add_ports('s', mover, array, stranger)
        ovn.nbctl('acl-add s to-lport 1001 ip drop -- acl-add s to-lport 1002 '
                  f'"udp.dst == 4791 && ip4.src != {stranger.ip}" '
                  'allow-related')
        mover.expect(array, net.PASSES)

        def want_refused():
            status, text = guest.attempt(f'rping -c -C 1 -a {stranger.ip}')
            want(status, text)
            mover.expect(stranger, f'from {stranger.name} to {mover.name}',
                         'priority 2001')

        with bed.process(PROCESS_PORTS[0], 'rping', '-s', '-P', '-a',
                         stranger.ip), \
                moves.unbroken_traffic(target, guest) as check:
            want_refused()
            for host in 'h1', 'h2':
                migration.move(guest, host)
                check()
                rebind(mover, host)
                mover.expect(array, net.PASSES)
                check()
                want_refused()
