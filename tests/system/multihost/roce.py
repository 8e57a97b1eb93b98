# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Path roce, in a sandbox with --ethernet.  The VM is on h1p1."""
import contextlib
import errno
import json
import os
import re
import shutil
import signal
import sys
import threading
from pathlib import Path

import port_client
import port_messages as pm
from commands import ctl, on, run_tests, vsctl, wait_for
from ctl import refused, warned
from far import pid_of, restart, rundir
from played_vm import IO, Vm, exact
from roce_wire import (REPLY, REQUEST, Nic, WholeWire, Wire, arp, datagram,
                       mac_of)

OWN, NEIGHBOUR, ARRAY, STRANGER = (f'10.0.0.{n}' for n in (1, 2, 50, 51))
CAP_NET_ADMIN = 12
SEND_ONLY = 4


def ask(words, host='h1'):
    return on(host, 'ovs-appctl', '-t', 'ovs-pvrdmad',
              *f'pvrdma/{words}'.split(), check=False)


def shows(words, text, host='h1'):
    try:
        wait_for(f'"{text}" in {words}', lambda: text in ask(words, host))
    finally:
        print(ask(words, host))


def traces(text, address=ARRAY):
    shows(f'trace h1p1 {address}', text)


def state():
    return json.loads(ask('show --format=json h1p1'))[0]['roce']


def doctor():
    return on('h1', 'pvrdma-ctl', 'doctor', '--format=json', 'h1p1',
              check=False)


def has_no_tap():
    return 'pvr' not in vsctl('list-ports dvs0') + on('h1', 'ip', 'link')


def has_channel(port='h1p1'):
    shows('channels', f'roce {port}', port[:2])


def add_uplink(host='h1', options=''):
    vsctl('--may-exist add-port dvs0 up -- set Interface up type=roce '
          + options, host=host)


def played(port, address, role):
    vsctl(f'set Interface {port} options:ip={address} '
          f'options:mac=\'"{mac_of(address).hex(":")}"\'', host=port[:2])
    shows(f'show {port}', address, port[:2])
    return Vm(shutil.which('pvrdma-vm'), port, address, role)


@contextlib.contextmanager
def running(options=''):
    add_uplink(options=options)
    with played('h1p1', OWN, 'initiator') as vm:
        has_channel()
        traces('verdict: roce')
        yield vm


def check_process_beside_vm():
    """It can neither send by the VM's tap, nor report that tap as broken."""
    port_client.Place.rundir = rundir('h1')
    with pm.Guest('h1p1', qp_type=4) as guest:
        for channel in range(20):
            guest.say('broken', channel=channel)
        guest.say('resolve', qpn=guest.qpn, gid=pm.gid_of(ARRAY), gid_index=1)
        assert guest.heard() == {'resolved'}
        assert guest.word('resolved', 8) >> 16 == errno.EOPNOTSUPP
    assert 'the tap has failed' not in ask('history')


def test_refusals():
    with played('h1p1', OWN, 'initiator'):
        traces('or an uplink of type=roce')
    with running():
        traces('not by hca: the port is not in native mode')
        said = doctor()
        for words in 'h1p1 has tap pvr', 'MTU of 1500', 'user-space datapath':
            assert words in said
        shows(f'trace h1p2 {ARRAY}', 'that path is for VMs')
        on('h1', 'timeout', '60', 'pvrdma-run', '--port', 'h1p1', '--',
           'rping', '-c', '-a', ARRAY, check=False)
        shows('history', "path roce is for the port's VM")
        check_process_beside_vm()

        vsctl('add-port dvs0 nic -- set Interface nic type=internal '
              f'external_ids:attached-mac=\'"{mac_of(OWN).hex(":")}"\'')
        on('h1', 'ip', 'link', 'set', 'nic', 'up')
        for change, text, undo in (
                ('set Interface h1p1 options:companion=nic',
                 'remove options:companion',
                 'remove Interface h1p1 options companion'),
                ('set Interface h1p1 options:trust=none', 'withholds the tap',
                 'remove Interface h1p1 options trust'),
                ('set Interface h1p1 options:protocol=rocev1', 'for RoCE v1',
                 'remove Interface h1p1 options protocol'),
                ('set Open_vSwitch . external_ids:pvrdma-vm-user=1',
                 "does not run as the VMs' user",
                 'set Open_vSwitch . external_ids:pvrdma-vm-user=0')):
            vsctl(change)
            traces(text)
            assert text in doctor()
            wait_for('the end of the tap', has_no_tap)
            vsctl(undo)
            has_channel()

        vsctl('set Interface h1p1 options:ids=native')
        traces('not by hca: native endpoints are reached by an HCA')
        vsctl('set Interface up options:mtu=9000')
        wait_for('the finding', lambda: 'at most 4200' in doctor())
        vsctl('set Interface up options:mtu=jumbo')
        wait_for('the finding', lambda: 'must be a number' in doctor())
        assert state()['mtu'] == 9000 and 'multiplies' not in doctor()

        # The tap follows its port, and comes back.
        tap = state()['tap']
        vsctl('set Port h1p1 tag=7 protected=true')
        vsctl(f'wait-until Port {tap} tag=7 protected=true')
        vsctl(f'del-port {tap}')
        vsctl(f'wait-until Port {tap} tag=7')
        on('h1', 'ip', 'link', 'del', tap)
        wait_for('a new tap', lambda: tap in on('h1', 'ip', 'link'))
        has_channel()

        maker, = on('h1', 'pgrep', '-P', str(pid_of('h1', 'ovs-pvrdmad')),
                    'ovs-pvrdma-tap').split()
        status = Path(f'/proc/{maker}/status').read_text()
        assert f'CapPrm:\t{1 << CAP_NET_ADMIN:016x}' in status
        assert 'Seccomp:\t2' in status
        shows('metrics', '"ovs-pvrdma-tap"} 0')
        os.kill(int(maker), signal.SIGKILL)
        shows('metrics', '"ovs-pvrdma-tap"} 1')
        assert 'ovs-pvrdma-tap has died' in doctor()
        on('h1', 'ip', 'link', 'del', tap)
        shows('show h1p1', 'restart it with CAP_NET_ADMIN')


def test_central():
    ctl('--may-exist switch-add dvs0 -- switch-add-host dvs0 h1')
    refused('uplink-add dvs0 h1 roce port=2', 'a roce uplink takes')
    refused('uplink-add dvs0 h1 x type=iwarp', 'hca or roce')
    ctl('--wait=hosts uplink-add dvs0 h1 type=RoCE mtu=4200')
    assert re.search('dvs0-roce.*realised', ctl('definition-list'))
    assert re.search('dvs0-roce.* 4200 +up', ctl('uplink-list'))
    assert not ctl('--bare list Uplink'), 'older agents would see an HCA'
    Path('switch').write_text(ctl('export'))
    with played('h1p1', OWN, 'initiator'):
        has_channel()
        assert state()['mtu'] == 4200
        for words in 'uplink-del dvs0 h1 dvs0-roce', \
                f'native-del dvs0 {ARRAY}':
            warned('--dry-run ' + words)        # The VM has no connection.
        ctl('uplink-del dvs0 h1 dvs0-roce')
        wait_for('the end of the tap', has_no_tap)
        ctl('apply switch')
        has_channel()


def heard(wire, nic, addresses):
    """Returns those of 'addresses' whose ARP replies reach the guest."""
    wire.send(*(arp(REPLY, a, OWN) for a in [*addresses, ARRAY]))
    frames = nic.until(arp(REQUEST, ARRAY, ARRAY))
    return [a for a in addresses if arp(REQUEST, a, a) in frames]


def plugged_nic(wire, vm):
    """Returns the vmxnet3 of 'vm', once the device serves it."""
    wire.until(arp(REQUEST, OWN, OWN))
    nic = Nic(vm)
    nic.send(arp(REQUEST, OWN, ARRAY))
    wire.until(arp(REQUEST, OWN, ARRAY))
    wire.send(arp(REPLY, ARRAY, OWN))
    nic.until(arp(REPLY, ARRAY, OWN))
    return nic


def test_admission():
    wire = Wire()
    others = [NEIGHBOUR, '10.0.0.47', '10.0.0.48', STRANGER, '10.0.0.52']
    many = [f'10.0.1.{2 * n}' for n in range(1, 100)]
    vsctl(f'set Interface h1p2 options:ip={NEIGHBOUR}')
    with running() as vm:
        nic = plugged_nic(wire, vm)
        assert not heard(wire, nic, [STRANGER])
        wire.send(datagram(STRANGER, OWN, bytes(256)))
        shows('history', f'refused frames from ::ffff:{STRANGER}')

        # These need two messages.
        ctl(' -- '.join(f'native-add dvs0 {address}' for address in many))
        wait_for('the list', lambda: heard(
            wire, nic, [many[0], '10.0.1.197', many[-1]])
            == [many[0], many[-1]])
        for change, admitted in (
                ('set Bridge dvs0 other_config:pvrdma-native=any', others[1:]),
                ('set Interface h1p1 '
                 'other_config:pvrdma-allowed-peers=10.0.0.48/30',
                 others[2:4]),
                ('remove Bridge dvs0 other_config pvrdma-native', [])):
            vsctl(change)
            wait_for(change, lambda: heard(wire, nic, others) == admitted)


def test_forgery():
    wire = Wire()
    with running('options:traffic-class=AF31 options:ack-timeout=22') as vm:
        announcement = arp(REQUEST, OWN, OWN)
        wire.until(announcement)
        nic = Nic(vm)
        nic.send(arp(REQUEST, NEIGHBOUR, ARRAY), arp(REPLY, NEIGHBOUR, ARRAY),
                 arp(REQUEST, ARRAY, ARRAY), arp(REQUEST, OWN, STRANGER),
                 datagram(OWN, ARRAY, bytes(256)),
                 arp(REQUEST, OWN, ARRAY, mac_of(NEIGHBOUR)))
        assert set(wire.until(arp(REQUEST, OWN, ARRAY))) <= {announcement}

        nic.send(arp(REQUEST, OWN, ARRAY))
        wire.until(arp(REQUEST, OWN, ARRAY))
        wire.send(arp(REPLY, STRANGER, OWN), arp(REPLY, ARRAY, OWN))
        assert {frame[6:12] for frame in nic.until(arp(REPLY, ARRAY, OWN))} \
            == {mac_of(ARRAY)}

        vm.send(f'connect to={ARRAY}')
        packet = next(frame for _ in range(20)
                      if (frame := wire.receive()) != announcement)
        req = packet[62:-4]
        assert packet[15] == req[24 + 92] == 26 << 2
        assert req[24 + 95] >> 3 == 22

        good = datagram(ARRAY, OWN, req)
        wire.send(datagram(ARRAY, OWN, req, source_qpn=2))
        for frame, counter in (
                (good[:-1] + bytes([good[-1] ^ 1]), 'rx_bad_icrc'),
                (good[:-8], 'rx_malformed'),
                (datagram(ARRAY, OWN, req, qkey=1), 'rx_bad_qkey'),
                (datagram(STRANGER, OWN, req), 'rx_bad_address')):
            n = state()['counters'][counter]
            wire.send(frame)
            shows('metrics', f'port="h1p1",event="{counter}"}} {n + 1}\n')
        assert 'had a wrong ICRC' in doctor()

        # This REQ names the VM as its source.
        assert "native endpoint's MAD" not in vm.log()
        wire.send(good)
        wait_for('the log', lambda: "native endpoint's MAD" in vm.log())


def test_flood():
    def flood():
        while not done.wait(0.002):
            wire.send(*frames)

    def resident_kib():
        return int(re.search(r'RssAnon:\s*(\d+)', Path(
            f'/proc/{vm.worker()}/status').read_text())[1])

    wire, done = Wire(), threading.Event()
    frames = [arp(REQUEST, ARRAY, OWN), datagram(ARRAY, OWN, bytes(256)),
              datagram(STRANGER, OWN, bytes(256))] * 40
    with running('options:queue-length=200') as vm, \
            played('h1p2', NEIGHBOUR, 'target') as target, exact(vm, target):
        assert 'qlen 200' in on('h1', 'ip', 'link', 'show', state()['tap'])
        threading.Thread(target=flood, daemon=True).start()
        with vm.worker_stopped():
            wait_for('drops', lambda: 'queue full' in doctor())
        vm.wait_for_io()
        before = resident_kib()
        wait_for('the flood',
                 lambda: state()['counters']['rx_packets'] > 50000, 200)
        vm.wait_for_io()
        assert resident_kib() < before + 4096 or vm.is_sanitized()
        done.set()


def next_ecn():
    """Returns the ECN bits of the next SEND of the VM on h1."""
    wire = WholeWire()
    return next(frame[15] % 4 for _ in range(10000)
                if (frame := wire.packet())[6:12] == mac_of(OWN)
                and frame[42] == SEND_ONLY)


def test_succession():
    """The array is a VM of h2, which has left the cluster."""
    vsctl('remove Open_vSwitch . external_ids pvrdma-remote '
          '-- set Bridge dvs0 other_config:pvrdma-native=any', host='h2')
    add_uplink('h2')
    with running() as vm, played('h2p1', ARRAY, 'target') as target:
        has_channel('h2p1')
        tap = on('h1', 'ip', '-o', 'link', 'show', state()['tap']).split()[:2]
        with exact(vm, target):
            vm.reload()
            target.reload()
            wait_for('ECT', lambda: next_ecn() == 2)
            vsctl('set Interface up options:ecn=off')
            wait_for('the end of ECT', lambda: next_ecn() == 0)
            for _ in range(2):
                shows('qps h1p1', ' roce ')
                restart('h1', 'ovs-pvrdmad')
                shows('channels', '(resumed)')
                vm.wait_for_io()
            shows('qps h1p1', ' roce ')
            vm.reload()
        assert ' '.join(tap) in on('h1', 'ip', 'link'), 'the tap is another'

        vm.connect(target)
        vm.run(f'start n=0 {IO}')
        ctl(f'--end-traffic native-del dvs0 {ARRAY}')
        vm.run('wait', fails=True)
    wait_for('the end of the tap', has_no_tap)


if __name__ == '__main__':
    ctl(f'native-add dvs0 {ARRAY}')
    run_tests(globals(), sys.argv[1:])
