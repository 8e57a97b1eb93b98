# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The arrays that a port declares: the setting, the guest's program, and the
cause of each missing disk.  tests/real-site has Linux and nvme-cli.

usage: vm-gateway-disks.py TEST...
"""
import contextlib
import importlib
import ipaddress
import json
import os
import shutil
import socket
import struct
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import nvme_array  # noqa: E402
from commands import (  # noqa: E402
    appctl, attempt, ctl, on, run_tests, stopped, wait_for)
from ctl import definitions, refused  # noqa: E402
from far import pid_of, restart  # noqa: E402
from gateway_guest import GatewayGuest, migration  # noqa: E402
from played_vm import Vm  # noqa: E402

dhcp = importlib.import_module('vm-dhcp')

HOSTS = 'h1', 'h2'
PATHS = nvme_array.PATHS
ALL = ','.join(PATHS)
MAGIC = b'pvrdma\0\1'
UUID = '11111111-2222-4333-8444-555555555555'
UUID_NQN = 'nqn.2014-08.org.nvmexpress:uuid:' + UUID
REVOKED = Path('revoked').resolve()
PROGRAM = dhcp.NIC_SCRIPT.with_name('disks')

# It logs its arguments, and makes the controller in sysfs unless the file
# "late" names the address.
NVME = r"""#!/bin/sh
echo "$*" >>calls
host=$(cat /etc/nvme/hostnqn)
for word; do
    case $word in
    --traddr=*) to=${word#*=} ;;
    --host-traddr=*) from=${word#*=} ;;
    --hostnqn=*) host=${word#*=} ;;
    esac
done
! grep -qsx $to late || exit 1
mkdir /sys/class/nvme/$to; cd /sys/class/nvme/$to
echo traddr=$to,trsvcid=4420,host_traddr=$from >address
echo rdma >transport; echo $host >hostnqn; echo nqn.disk >subsysnqn
"""

# A round for each line of input.
ROUNDS = f"""
import runpy, sys
connector = runpy.run_path({str(PROGRAM)!r})['Connector']()
for _ in sys.stdin:
    connector.run_once()
    print('done', flush=True)
"""


def name(addresses, array_name, vlan=0):
    ctl(f'--wait=hosts --may-exist native-add dvs0 {addresses} {vlan} '
        f'protocol=nvme name={array_name}')


def ask(vm, nqn='', is_stopping=False, seconds=1):
    """Returns the device's NQN and addresses, or None."""
    frame = (b'\xff' * 6 + bytes(6) + b'\x88\xb5'
             + struct.pack('8sB7x224s', MAGIC, is_stopping, nqn.encode()))
    with socket.socket(socket.AF_UNIX) as nic, \
            contextlib.suppress(TimeoutError):
        nic.connect(vm.qemu.paths[0] + '.net')
        nic.settimeout(seconds)
        nic.sendall(struct.pack('>I', len(frame)) + frame)
        n, nqn, rest = struct.unpack('26xB7x224s1024s',
                                     nic.makefile('rb').read(1282))
        return nqn.rstrip(b'\0').decode(), [
            str(ipaddress.IPv4Address(rest[i * 16 + 12:i * 16 + 16]))
            for i in range(n)]


def learn(vm, nqn='', **keywords):
    return wait_for('the answer', lambda: ask(vm, nqn, **keywords))


def test_settings():
    name(','.join(PATHS[:2]), 'a')
    name(','.join(PATHS[2:]), 'b')
    ctl('portgroup-add dvs0 db Arrays=b,a -- port-add dvs0 member portgroup=db'
        ' -- port-add dvs0 other portgroup=db arrays=NONE')
    before = definitions()
    for line in (f'native {PATHS[0]} vlan=0 name=a protocol=nvme',
                 'portgroup db vlan=0 arrays=a,b',
                 'port other portgroup=db arrays=none'):
        assert line + '\n' in before, before
    assert 'arrays=a,b' in ctl('portgroup-list')
    assert 'protocol nvme, name b' in ctl('show')
    assert ctl('native-list').split()[6] == 'name'

    refused('port-set dvs0 member arrays=c', 'array c', 'name=c')
    refused(f'port-set dvs0 member arrays={PATHS[0]}', 'by its name')
    refused('port-set dvs0 member arrays=a,none', 'none alone')
    refused(f'native-del dvs0 {PATHS[0]},{PATHS[1]}', 'port group db declares')
    refused(f'--may-exist native-add dvs0 {ALL} name=a', 'the array b')
    refused('native-add dvs0 192.0.2.9 name=a', 'give protocol=nvme')
    refused('native-add dvs0 192.0.2.9 protocol=nvme name=a/b', 'cannot name')
    refused('native-add dvs0 ' + ','.join(f'10.7.0.{n}' for n in range(61))
            + ' protocol=nvme name=a', '65 addresses')
    refused('apply -', '-:', 'declares the array b',
            data=before.replace(' name=b', '').encode())

    ctl('apply -', data=before.replace(' arrays=a,b', '').replace(' name=b',
                                                                  '').encode())
    assert 'arrays=a' not in definitions() and 'name=b' not in definitions()
    ctl('apply -', data=before.encode())
    assert definitions() == before

    # Another client can leave a declaration without its array.
    on('', 'ovsdb-client', 'transact', os.environ['PVRDMA_DB'], json.dumps([
        'Pvrdma', {'op': 'update', 'table': 'Port', 'row': {'arrays': 'gone'},
                   'where': [['name', '==', 'member']]}]))
    wait_status(1, 'port member declares the array gone')
    ctl('port-del dvs0 other')
    ctl('port-unset dvs0 member arrays')
    wait_status(0)


@contextlib.contextmanager
def guests_program(vm, mac):
    """Yields a function that has it run one round, and returns the arguments
    of nvme-cli.  Its sysfs and its nvme-cli are made up."""
    slot = 'sys/pci/0000:00:03'
    for file, text in {
            f'{slot}.0/net/eth0/address': mac, 'var/.keep': '',
            f'{slot}.1/config': b'\xad\x15\x20\x08'.ljust(0xf8, b'\0') + MAGIC,
            'sys/class/infiniband/r0/ports/1/gids/0': 'fe80::1',
            'sys/class/infiniband/r0/ports/1/gids/1': '::ffff:' + vm.address,
            'sys/class/nvme/.keep': '', 'etc/nvme/hostnqn': 'nqn.Image\n',
            'bin/nvme': NVME, 'bin/modprobe': '#!/bin/sh\n'}.items():
        Path(file).parent.mkdir(parents=True, exist_ok=True)
        Path(file).write_bytes(text.encode() if type(text) is str else text)
        Path(file).chmod(0o755)
    with contextlib.suppress(FileExistsError):
        os.symlink('../../../pci/0000:00:03.1',
                   'sys/class/infiniband/r0/device')

    def run_round():
        Path('calls').write_text('')
        print(file=process.stdin, flush=True)
        while (line := process.stdout.readline()) != 'done\n':
            assert line, 'the program has ended'
        return Path('calls').read_text().splitlines()

    with contextlib.closing(dhcp.Guest()) as guest, subprocess.Popen(
            [*guest.enter, 'unshare', '-m', 'sh', '-ec', """
             mount --bind sys /sys; mount --bind var /var/lib
             mount --bind etc /etc; PATH=$PWD/bin:$PATH exec "$@" """, 'sh',
             sys.executable, '-c', ROUNDS], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True) as process:
        guest.plug(vm.qemu.paths[0])
        yield run_round
        guest.nic.shutdown(socket.SHUT_RDWR)


def forget_controllers(*addresses):
    for address in addresses:
        shutil.rmtree(f'sys/class/nvme/{address}')


def test_guest():
    def call(address, *more):
        return ' '.join([f'connect-all --transport=rdma --traddr={address}',
                         f'--trsvcid=4420 --host-traddr={vm.address}',
                         '--ctrl-loss-tmo=-1', *more])

    as_clone = f'--hostnqn={UUID_NQN}', f'--hostid={UUID}'
    with GatewayGuest('initiator') as vm:
        assert learn(vm, 'nqn.Image') == ('', [])
        ctl(f'--wait=hosts port-set dvs0 {vm.port} portgroup=db -- set Port '
            f'{vm.port} external_ids:pvrdma-domain={UUID}')
        nqn, addresses = learn(vm)
        assert (nqn, sorted(addresses)) == (UUID_NQN, PATHS)

        with guests_program(vm, '02:00:00:00:00:01') as run_round:
            Path('late').write_text(PATHS[1] + '\n')
            Path('etc/nvme/discovery.conf').write_text(
                f'# -a {PATHS[0]}\n-t rdma --traddr={PATHS[3]}\n')
            assert sorted(wait_for('it', run_round)) == [
                call(address) for address in PATHS[:3]]
            assert wait_for('it', run_round) == [call(PATHS[1])]
            os.unlink('late')
            assert wait_for('it', run_round) == [call(PATHS[1])]
            assert not run_round()
            forget_controllers(PATHS[2])        # As when it is revoked.
            assert wait_for('it', run_round) == [call(PATHS[2])]

            # A NIC whose back end is not the device may hear anybody.
            forget_controllers(*PATHS[:3])
            Path('sys/pci/0000:00:03.1/config').write_bytes(
                b'\xad\x15\x20\x08'.ljust(256, b'\0'))
            assert not run_round()

        # A clone gets its own NQN, and keeps it when its original is gone.
        ctl('--wait=hosts port-add dvs0 first host=h2 host-nqn=nqn.image '
            f'-- port-set dvs0 {vm.port} arrays=b')
        wait_for('the claim', lambda: learn(vm, 'nqn.Image')[0] == UUID_NQN)
        with guests_program(vm, '02:00:00:00:00:02') as run_round:
            assert wait_for('it', run_round) == [call(PATHS[2], *as_clone)]
            ctl('--wait=hosts port-del dvs0 first')
            forget_controllers(PATHS[2])
            assert wait_for('it', run_round) == [call(PATHS[2], *as_clone)]

        ctl(f'--wait=hosts port-set dvs0 {vm.port} host-nqn=nqn.A,nqn.B')
        vm.qemu.move()
        assert learn(vm, 'nqn.Image') == ('nqn.A', PATHS[2:])
        assert learn(vm, 'nqn.b')[0] == 'nqn.b'


def wait_status(code, *words):
    def is_told():
        done = attempt('pvrdma-ctl', 'status', host='h2')
        print(done.stdout)
        return (done.returncode == code
                and all(word in done.stdout for word in words))

    wait_for(f'the status {words}', is_told, pause_s=0.3)


def wait_causes(vm, causes):
    wait_for(f'the causes {causes}', lambda: migration.state(
        vm.host(), vm.port).get('lost_causes', {}) == causes)


def test_causes():
    near, far = PATHS[0], PATHS[2]

    def fails(cause, *words):
        assert vm.attempt(f'connect to={near} timeout=20 ' + ' '.join(words))[
            'error'] not in ('none', 'timeout')
        wait_causes(vm, {near: cause})

    name(near, 'one')
    with GatewayGuest('initiator', 'arrays=one') as vm:
        wait_causes(vm, {near: 'not-tried'})
        fails('rejected')               # The array is late.
        wait_status(1, f'{vm.port} on h1: the path to the array {near} is '
                    'lost, and no other is live: the array takes no '
                    'connection', 'start its NVMe service', '0 of 1 live')

        os.environ['NVME_ARRAY_REVOKED'] = str(REVOKED)
        array.start()
        vm.run('connect to=' + near)
        wait_status(0, '1 of 1 live')

        # A guest that stops or boots raises nothing.
        learn(vm, is_stopping=True)
        vm.run('disconnect')
        wait_status(0, '0 of 0 live')
        vm.run('reset')
        vm.run('connect to=' + near)
        wait_status(0, '1 of 1 live')
        assert appctl('pvrdma/history').count('is lost') == 1

        REVOKED.touch()
        fails('denied')
        done = attempt('pvrdma-ctl', 'ping', vm.port, near, host='h1')
        assert done.returncode == 1 and 'accepted' in done.stdout and (
            f'{vm.port} has lost its path to {near}: the array refuses'
            in done.stdout), done
        assert 'refuses the guest that subsystem' in vm.doctor()
        REVOKED.unlink()

        ctl('--wait=hosts port-add dvs0 owner host=h1 host-nqn=nqn.other')
        fails('nqn-taken', 'host=nqn.other')
        ctl('--wait=hosts sync')
        restart('h1', 'ovs-pvrdmad')
        vm.await_agent()
        vm.qemu.move()
        wait_causes(vm, {near: 'nqn-taken'})

        # One fabric of two, to which the declaration gives no access.
        vm.run('connect to=' + near)
        vm.configure(f'peers={near}')
        name(far, 'one')
        wait_causes(vm, {far: 'no-way'})
        wait_status(1, f'{far} is lost: the switch has no way', '1 of 2 live')
        assert vm.attempt(f'connect to={far} timeout=1')['error'] != 'none'
        ctl(f'--wait=hosts port-unset dvs0 {vm.port} arrays')
        wait_status(0)


def test_outage():
    """A new agent knows the arrays without the database."""
    name(ALL, 'all')
    with GatewayGuest('initiator') as vm:
        vm.configure('arrays=all')
        assert sorted(learn(vm)[1]) == PATHS
        with stopped(pid_of('', 'pvrdma-db')):
            restart('h1', 'ovs-pvrdmad')
            assert sorted(learn(vm)[1]) == PATHS


def test_no_driver():
    name(PATHS[0], 'one')
    ctl('--wait=hosts port-add dvs0 bare host=h1 arrays=one')
    with Vm(shutil.which('pvrdma-vm'), 'bare', None, None, host='h1') as vm, \
            socket.socket(socket.AF_UNIX) as qemu:
        wait_status(0, '0 of 0 live')
        qemu.connect(vm.socket)
        wait_status(1, 'the guest has not loaded its driver')
    wait_status(0, '0 of 0 live')


def test_many():
    addresses = [f'192.0.2.{n}' for n in range(100, 164)]
    name(','.join(addresses), 'large')
    with GatewayGuest('initiator', 'arrays=large') as vm:
        assert learn(vm)[1] == addresses
        wait_status(1, '0 of 64 live', '50 further faults')


with nvme_array.two_fabrics(HOSTS) as array:
    nvme_array.admit('dvs0', HOSTS)
    run_tests(globals(), sys.argv[1:])
