# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The setting dhcp, and real DHCP clients on a device's vmxnet3 socket.

usage: pvrdma-sandbox --hosts 2 -- vm-dhcp.py TEST...
"""
import contextlib
import importlib
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import threading
from pathlib import Path

sys.dont_write_bytecode = True
from commands import ctl, on, run_tests, try_ctl, vsctl, wait_for  # noqa: E402
from ctl import definitions, refused, warned  # noqa: E402
from far import kill, restart, rundir  # noqa: E402
from port_client import ATTRS, HELLO, Endpoint, Place, packet  # noqa: E402

migration = importlib.import_module('vm-migration')

MAC = '02:00:00:00:0d:01'
VM_DHCP, HELLO_VM, HELLO_DHCP = 51, 4, 16384
TESTS = Path(os.environ['PVRDMA_TESTDIR'])
NIC_SCRIPT = next(filter(Path.exists,
                         (TESTS / 'nic', TESTS / '../utilities/guest/nic')))
OPTIONS_AT = 14 + 20 + 8 + 240
TYPE_ACK, TYPE_NAK = bytes([53, 1, 5]), bytes([53, 1, 6])

# Runs in the guest's namespace.  It hands out the other end of eth0.
HOLDER = f'''
import socket, subprocess, sys
subprocess.run(['sh', '-ec', """
    ip link add eth0 address {MAC} type veth peer name wire mtu 9000
    ip link set wire arp off up; ip link set eth0 up"""], check=True)
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
wire.bind(('wire', 3))
parent = socket.socket(fileno=0)
socket.send_fds(parent, [b'.'], [wire.fileno()])
parent.recv(1)
'''

UDHCPC_SCRIPT = '''#!/bin/sh
case $1 in
deconfig) ip -4 address flush dev eth0 ;;
bound | renew) ip address replace $ip/$mask dev eth0 ;;
esac
echo "$1 $ip/$mask mtu=$mtu other=$router$dns$routes$staticroutes" >>events
'''

# Without a writable /sys, networkd waits for no udev.  Its user is root, which
# is the only one in an ordinary user's namespace.
NETWORKD_SCRIPT = r'''
mount -t tmpfs -o ro none /sys
mount -t tmpfs none /run
mount -t tmpfs none /etc/systemd
echo systemd-network:x:0:0::/: >passwd
mount --bind passwd /etc/passwd
mkdir -p netif /etc/systemd/network /run/systemd/netif
mount --bind netif /run/systemd/netif
printf '%s\n' [Match] Name=eth0 [Network] DHCP=ipv4 LinkLocalAddressing=no \
    IPv6AcceptRA=no [DHCPv4] UseMTU=yes ClientIdentifier=mac \
    >/etc/systemd/network/00-eth0.network
exec /lib/systemd/systemd-networkd
'''


class Guest:
    """A network namespace whose eth0 leads to a device, as a vmxnet3 does."""

    def __init__(self):
        self.nic = None
        self.hurries = False    # Answers are changed to renew after 2 s.
        self.unicasts = set()   # The ids of requests that were unicast.
        self.answers = []       # The options of the answers to those.
        self.parent, child = socket.socketpair()
        with child:
            self.holder = subprocess.Popen(
                ['unshare', '-n', sys.executable, '-c', HOLDER], stdin=child)
        self.wire = socket.socket(
            fileno=socket.recv_fds(self.parent, 1, 1)[1][0])
        self.enter = ['nsenter', '-t', str(self.holder.pid), '-n']
        threading.Thread(target=self.to_device, daemon=True).start()

    def close(self):
        self.parent.close()
        self.holder.wait()

    def plug(self, path):
        nic = socket.socket(socket.AF_UNIX)
        nic.connect(path + '.net')
        self.nic = nic
        threading.Thread(target=self.to_guest, args=[nic], daemon=True).start()

    def to_device(self):
        with contextlib.suppress(OSError):
            while frame := self.wire.recv(9100):
                if frame[36:38] == b'\0\x43' and not frame[0] & 1:
                    self.unicasts.add(frame[46:50])
                with contextlib.suppress(AttributeError, OSError):
                    self.nic.sendall(struct.pack('>I', len(frame)) + frame)

    def to_guest(self, nic):
        stream = nic.makefile('rb')
        with contextlib.suppress(OSError):
            while prefix := stream.read(4):
                frame = stream.read(*struct.unpack('>I', prefix))
                if frame[46:50] in self.unicasts:
                    self.answers.append(frame[OPTIONS_AT:])
                if self.hurries:
                    frame = frame.replace(struct.pack('>BBI', 58, 4, 600),
                                          struct.pack('>BBI', 58, 4, 2))
                self.wire.send(frame)

    def forget(self):
        self.unicasts.clear()
        self.answers.clear()

    def was_answered(self, option):
        return any(option in answer for answer in list(self.answers))

    def run(self, line):
        return on('', *self.enter, 'sh', '-ec', line)

    def addresses(self):
        return re.findall(r'inet (\S+)', self.run('ip -4 address show eth0'))

    @contextlib.contextmanager
    def client(self, *command):
        process = subprocess.Popen([*self.enter, *command])
        try:
            yield process
        finally:
            process.kill()
            process.wait()
            self.run('ip -4 address flush dev eth0')


def line_of(port):
    return re.search(f'port {port} (.*)', definitions())[1]


def interface(port):
    return vsctl(f'--if-exists get Interface {port} options')


def test_settings():
    ctl('switch-add-host dvs0 h1 h2 -- portgroup-add dvs0 g dhcp=Yes'
        ' -- port-add dvs0 plain ip=10.8.0.1/24'
        ' -- port-add dvs0 member ip=10.8.0.2/23 portgroup=g host=h1')
    warned('--wait=hosts port-add dvs0 own host=h1 DHCP=on '
           'ip=fd00::3,10.8.0.3/24', 'DHCP gives only 10.8.0.3')
    assert line_of('plain') == 'ip=10.8.0.1'
    assert line_of('own') == 'host=h1 ip=fd00::3,10.8.0.3/24 dhcp=true'
    assert line_of('member') == 'portgroup=g host=h1 ip=10.8.0.2/23'
    assert 'dhcp=true' in ctl('portgroup-list')
    assert interface('member') == '{dhcp="true", ip="10.8.0.2/23"}'

    # Released agents create no port that has an unknown option.
    assert 'dhcp' not in ctl('--columns=options list Port'
                             ' -- --columns=options list Port_Group')

    refused('port-set dvs0 plain dhcp=true', 'ip=10.8.0.1/24 dhcp=true')
    refused('port-set dvs0 member ip=fd00::2', 'needs an IPv4 address')
    refused('portgroup-set dvs0 g dhcp=maybe', 'options:dhcp must')

    before = definitions()
    ctl('--wait=hosts port-unset dvs0 own dhcp'
        ' -- port-set dvs0 member dhcp=off')
    assert line_of('own') == 'host=h1 ip=fd00::3,10.8.0.3'
    assert 'dhcp' not in interface('own')
    assert 'dhcp="false"' in interface('member')
    ctl('--end-traffic --wait=hosts port-del dvs0 own -- port-del dvs0 member'
        ' -- portgroup-del dvs0 g')
    ctl('apply -', data=before)
    assert definitions() == before


def test_new_routes():
    """Any change that gives a guest another route is warned of."""
    def routes(words):
        done = try_ctl(words)
        assert not done.returncode, done
        return re.findall('warning: ports? (.*) of switch r: dhcp-routes .* '
                          'route to (.*) with its', done.stderr)

    asks = 'dhcp=true dhcp-routes=true'
    ctl('switch-add r -- switch-add-host r h2 -- port-add r quiet '
        'ip=10.8.0.1/24 dhcp=true')
    assert not routes('native-add r 192.0.2.1 protocol=nvme')
    assert not routes(f'portgroup-add r g {asks} -- port-add r a portgroup=g '
                      f'ip=10.8.0.2/24 -- port-add r b ip=10.8.0.3/24 {asks} '
                      'peers=192.0.2.2')
    for words, *wanted in (
            ('native-add r 192.0.2.2 protocol=nvme', ('a, b', '192.0.2.2')),
            ('native-add r 192.0.2.3 protocol=nvme', ('a', '192.0.2.3')),
            ('native-add r 192.0.2.4',),
            ('native-add r 10.8.0.9,fd00::9 protocol=nvme',),
            ('native-add r 192.0.2.5 7 protocol=nvme',),
            ('port-set r b peers=192.0.2.0/30', ('b', '192.0.2.1, 192.0.2.3')),
            ('port-set r a vlan=7', ('a', '192.0.2.5')),
            ('port-set r a hca=off',),
            ('native-add r 192.0.2.6 7 protocol=nvme',),
            ('port-unset r a hca', ('a', '192.0.2.5, 192.0.2.6')),
            ('port-set r quiet dhcp-routes=true',),
            ('port-set r a host=h2',),
            ('uplink-add r h2 absent1', ('a', '192.0.2.5, 192.0.2.6'))):
        assert (got := routes(words)) == wanted, (words, got)
    ctl('--wait=hosts switch-del r')


def lease_for(flags):
    """Plays a device on h1p1.  Returns the bodies of its VM_DHCP."""
    Place.rundir = rundir('h1')
    device = Endpoint('h1p1', hello=False)
    with device.sock:
        pidfd = os.pidfd_open(os.getpid())
        device.send(packet(HELLO, device.hello_body(), 1, flags=flags),
                    [pidfd])
        os.close(pidfd)
        device.xid = 1
        device.sock.recv(4096)
        device.call(ATTRS)
    return [body for kind, _, _, body, _ in device.notices if kind == VM_DHCP]


def test_by_hand():
    lease = bytes([10, 7, 0, 1]) + struct.pack('=HH', 20, 0)
    vsctl('set Interface h1p1 options:dhcp=true options:ip=10.7.0.1/20')
    wait_for('the lease', lambda: lease_for(HELLO_VM) == [lease])


def renew_until(udhcpc, guest, event):
    """Renews until a unicast request gets an ACK and the script 'event'.
    A second signal during a renewal would make udhcpc drop its lease."""
    events = Path('events')
    guest.forget()

    def renew():
        start = len(events.read_text())
        udhcpc.send_signal(signal.SIGUSR1)
        wait_for('an answer', lambda: re.search(
            '(renew|bound) .*\n', events.read_text()[start:]))
        return (guest.was_answered(TYPE_ACK)
                and event in events.read_text()[start:])

    wait_for(event, renew)


def check_udhcpc(vm, guest):
    script = Path('udhcpc.sh').resolve()
    script.write_text(UDHCPC_SCRIPT)
    script.chmod(0o755)
    Path('events').touch()
    lease = f'{vm.address}/24 mtu= other=\n'
    with guest.client('busybox', 'udhcpc', '-f', '-i', 'eth0', '-T', '1', '-t',
                      '0', '-O', 'mtu', '-s', script) as udhcpc:
        wait_for('the hint', lambda: 'lacks dhcp=true' in vm.log())
        ctl(f'--end-traffic --wait=hosts port-set dvs0 {vm.port} '
            f'ip={vm.address}/24 dhcp=true')
        wait_for('the lease',
                 lambda: 'bound ' + lease in Path('events').read_text())

        vm.reload()
        renew_until(udhcpc, guest, 'renew ' + lease)
        vm.qemu.move()
        guest.plug(vm.spare.socket)
        renew_until(udhcpc, guest, 'renew ' + lease)

        ctl('uplink-add dvs0 h2 type=roce mtu=4200')
        lease = lease.replace('mtu=', 'mtu=4200')
        renew_until(udhcpc, guest, 'renew ' + lease)
        kill('h2', 'ovs-pvrdmad')
        renew_until(udhcpc, guest, 'renew ' + lease)
        restart('h2', 'ovs-pvrdmad', end=lambda *_: None)


def check_networkd(vm, guest):
    guest.hurries = True
    guest.forget()
    with guest.client('unshare', '-m', 'sh', '-ec', NETWORKD_SCRIPT):
        wait_for('the lease',
                 lambda: guest.addresses() == [vm.address + '/24'])
        wait_for('the MTU', lambda: 'mtu 4200' in guest.run('ip link'))
        lease, = wait_for('the lease file',
                          lambda: list(Path('netif/leases').glob('[0-9]*')))
        assert not re.search('ROUTE|DNS', lease.read_text())
        routes = guest.run('ip -4 route').splitlines()
        assert [route.split()[0] for route in routes] == ['10.9.0.0/24']

        ctl(f'--end-traffic port-set dvs0 {vm.port} ip=10.9.0.78/24')
        wait_for('the change', lambda: guest.addresses() == ['10.9.0.78/24'])
        assert guest.was_answered(TYPE_NAK)


def check_routes(vm, guest):
    """By the guest package's script, and by systemd-networkd."""
    def routes():
        return re.findall(r'(?m)^(192\S+) dev eth0', guest.run('ip -4 route'))

    def await_routes(*wanted):
        wait_for(f'the routes {wanted}', lambda: routes() == list(wanted))

    def ask_for(*wanted):
        def asks():
            guest.run('exec unshare -m sh -ec "mount -t tmpfs none /run; '
                      'mkdir /run/ovs-pvrdma-guest; '
                      ': >/run/ovs-pvrdma-guest/eth0; busybox udhcpc -fq '
                      f'-i eth0 -T 1 -O staticroutes -s {NIC_SCRIPT}"')
            return routes() == list(wanted)

        wait_for(f'the routes {wanted}', asks)

    near, far, denied = (f'192.0.2.{n}' for n in (50, 51, 52))
    ctl(f'--wait=hosts uplink-add dvs0 h2 absent0 -- native-add dvs0 {near},'
        f'{far},{denied},10.9.0.99,fd00::50 protocol=nvme -- native-add dvs0 '
        '192.0.2.60 -- native-add dvs0 192.0.2.61 7 protocol=nvme')
    ask_for()
    ctl(f'--end-traffic port-set dvs0 {vm.port} dhcp-routes=true '
        f'peers={near},{far},192.0.2.60/31,10.9.0.99')
    ask_for(near, far)
    ctl(f'--end-traffic native-del dvs0 {near}')
    ask_for(far)
    guest.run('ip -4 address flush dev eth0')
    with guest.client('unshare', '-m', 'sh', '-ec', NETWORKD_SCRIPT):
        await_routes(far)
        ctl(f'native-add dvs0 {near} protocol=nvme')
        await_routes(near, far)


def check_other_mac(vm, guest):
    guest.run('ip link set eth0 address 02:00:00:00:0d:02')
    with guest.client('busybox', 'udhcpc', '-f', '-i', 'eth0', '-T', '1', '-t',
                      '0', '-s', '/bin/true'):
        wait_for('the refusal', lambda: f"the port's, {MAC};"
                 in vm.spare.log())


def test_clients():
    with migration.Traveller('initiator', 'h1', 'h2', 'mac=' + MAC) as vm, \
            contextlib.closing(Guest()) as guest:
        guest.plug(vm.socket)
        check_udhcpc(vm, guest)
        check_networkd(vm, guest)
        check_routes(vm, guest)
        check_other_mac(vm, guest)


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
