# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""NVMe over RDMA from played VMs, by their hosts' HCAs: to the kernel's target
on a plain host, and to another VM."""
import base64
import contextlib
import hashlib
import json
import os
import re
import struct
import time

import id_tables
import nvmet
from cases import LINK_CUT, NO_WINDOWS, case, on_host, packets, want, want_in
from commands import scaled, wait_for
from runner import BENCHMARK
from changes import TESTS, WATCH, prepare, wait_path
from played import DISK_SIZE, Played

BIG = 128 << 10
MTU = 4096                      # The largest.
BLOCK = 512

NO_LISTENER, CONSUMER_REJECT = 8, 28    # Reasons of a REJ.
INVALID_QUEUE_SIZE = 4                  # nvmet's, in the private data.
REMOTE_ACCESS_ERROR = 10                # enum ibv_wc_status.

TRACING = '/sys/kernel/tracing'


def registrations(machine):
    """Returns how many regions the kernel has been asked to register."""
    return int(machine.run(
        'set -e; cd {0}; test -e kprobe_events || {{ mount -t tracefs none '
        '{0}; cd {0}; echo "p:reg rdma_rxe:rxe_reg_user_mr" >kprobe_events; '
        'echo 1 >events/kprobes/reg/enable; }}; cat kprobe_profile'
        .format(TRACING)).split()[1])


def fill(guest):
    guest('io op=write n=%d size=%d' % (DISK_SIZE // BIG, BIG))


def verify(guest):
    """All that the target has acknowledged is on its disk."""
    guest('io op=read n=%d size=%d' % (DISK_SIZE // BIG, BIG),
          checked=DISK_SIZE // BLOCK)


def exercise(guest, other, remote=True):
    """Writes and reads in each layout; all data cross both machines' HCAs.
    With 'remote', the target invalidates keys when it is asked to."""
    before = [packets(machine) for machine in (guest.machine, other)]
    fill(guest)
    n_bytes = DISK_SIZE
    for n, size, words in ((16, 4096, 'skew=1024'),
                           (8, BIG, 'skew=512'),
                           (16, 8192, 'invalidate=local'),
                           (16, 512, 'skew=3584 depth=8')):
        # Small writes travel in the capsule and have no key.
        n_keys = n if size > 4096 else n // 2
        n_remote = n_keys if remote and 'local' not in words else 0
        guest('io op=mix n=%d size=%d %s' % (n, size, words), done=n,
              checked=n * size // BLOCK // 2, remote=n_remote,
              local=n_keys - n_remote)
        n_bytes += n * size
    for machine, old in zip((guest.machine, other), before):
        n = packets(machine) - old
        want(n >= n_bytes // MTU, '%s: %d packets by its HCA for %d bytes'
             % (machine.name, n, n_bytes))


def hold_counts(guest, *others):
    """No I/O needs an agent.  Only a scattered one to an array needs a
    registration."""
    n = 24
    for pages in 'contiguous', 'scattered':
        line = 'io op=read n=%d size=8192 pages=%s' % (n, pages)
        regions = registrations(guest.machine)
        started = time.monotonic()
        calls = [each.agent_calls() for each in (guest, *others)]
        guest(line, done=n)
        calls = [each.agent_calls() - old
                 for each, old in zip((guest, *others), calls)]
        # Each of the two connections sends a keep-alive every few seconds.
        want(max(calls) <= 4 + time.monotonic() - started,
             '%s: %s agent calls' % (line, calls))
        regions = registrations(guest.machine) - regions
        want((regions == 0) == (pages == 'contiguous' or not guest.native),
             '%s: %d registrations' % (line, regions))


def start_io(guest, words=''):
    """Starts endless I/O, and waits until some is done."""
    guest('start op=mix size=16384 ' + words)
    wait_for('I/O', lambda: guest('status')['done'] >= 8)


def want_failure(guest, *errors):
    """The I/O ends with one of 'errors', and without wrong data."""
    answer = guest.attempt('wait')
    want(answer['error'] in errors and not answer['bad'], str(answer))


def reconnect(guest, line):
    """Tries until it works, as nvme-rdma does."""
    deadline = time.monotonic() + scaled(90)
    while (answer := guest.attempt(line))['error'] != 'none':
        want(time.monotonic() < deadline, '%s: %s' % (line, answer))
        time.sleep(0.5)


# --- To an array ------------------------------------------------------------

@contextlib.contextmanager
def array_and_guest(bed, windows=True, flags=''):
    """Yields the array, a VM in native mode on m1, and the line that
    connects it."""
    prepare(bed)
    first, array = bed.machines[0], bed.machines[2]
    nvmet.start(array)
    first.run('modprobe rdma_ucm')
    first.run(on_host('pvrdma-ctl native-add dvs0 %s || true' % array.address))
    with Played(bed, first, 'initiator', '10.2.0.111', True, windows,
                flags) as guest:
        guest.boot()
        first.until(on_host('ovs-appctl pvrdma/trace %s ::ffff:%s | grep -F '
                            '"verdict: hca"' % (guest.port, array.address)))
        yield array, guest, 'connect to=%s nqn=%s' % (array.address, nvmet.NQN)


def compare_disks(array, guest):
    stored = array.run('dd if=%s bs=%d count=1 iflag=direct status=none | '
                       'md5sum' % (nvmet.DISK, DISK_SIZE))
    want(stored == guest.disk_hash(), 'the array has other data')


def wait_no_queues(array):
    array.until('! rdma resource show qp | grep "type RC"')


@case('array', "a VM writes and reads the kernel's NVMe target", 3,
      before='third')
def test_array(bed):
    with array_and_guest(bed) as (array, guest, connect):
        guest(connect + ' port=4421', error='rejected', code=NO_LISTENER)
        guest(connect + ' queue=64', error='rejected', code=CONSUMER_REJECT,
              status=INVALID_QUEUE_SIZE)
        guest(connect)
        exercise(guest, array)
        compare_disks(array, guest)
        hold_counts(guest)
        guest('disconnect')
        wait_no_queues(array)
        guest.kill()


@case('array-resets', 'the array or the VM ends with I/O in flight', 3,
      before='third')
def test_array_resets(bed):
    with array_and_guest(bed) as (array, guest, connect):
        guest(connect)
        fill(guest)
        start_io(guest)
        nvmet.set_listening(array, False)
        want_failure(guest, 'disconnected', 'completion', 'nvme')
        guest(connect, error='rejected', code=NO_LISTENER)
        nvmet.set_listening(array, True)
        reconnect(guest, connect)
        verify(guest)

        fill(guest)
        start_io(guest)
        guest('reset')
        guest.machine.until('! rdma resource show qp | grep "type RC"')
        wait_no_queues(array)
        guest(connect)
        verify(guest)

        start_io(guest)
        guest.kill()
        wait_no_queues(array)
        guest.boot()
        guest(connect)
        guest('io op=mix n=8 size=8192', checked=64)
        guest.kill()


@case('array-crash', 'a device in native mode refuses to leave, and crashes',
      3, before='third')
def test_array_crash(bed):
    with array_and_guest(bed) as (_, guest, connect):
        guest(connect)
        fill(guest)
        start_io(guest)
        guest.reload('in native mode')
        guest.machine.run(
            'PYTHONPATH=%s/tests/support python3 -Bc "import played_qemu; '
            "c = played_qemu.Carrier('%s.sock'); c.start(); "
            'assert not c.begin_log(); c.stop(); assert not c.save(); '
            'c.start()"' % (bed.source, guest.path))
        want(guest.log().count('migrate the VM: in native mode') == 2,
             guest.log())
        guest('stop')

        start_io(guest)
        guest.machine.run('kill -9 ' + guest.worker())
        want_failure(guest, 'completion')
        reconnect(guest, connect)
        verify(guest)
        guest.kill()


@case('array-cable', 'the array stops answering; the uplink goes down', 3,
      before='third', warns=LINK_CUT)
def test_array_cable(bed):
    with array_and_guest(bed) as (array, guest, connect):
        guest(connect)
        for machine in array, guest.machine:
            fill(guest)
            start_io(guest, 'timeout=20')
            machine.set_link(False)
            try:
                want_failure(guest, 'completion', 'disconnected', 'timeout')
                answer = guest.attempt(connect + ' timeout=10')
                want(answer['error'] != 'none', 'connected without a cable')
            finally:
                machine.set_link(True)
            reconnect(guest, connect)
            verify(guest)
        fill(guest)
        compare_disks(array, guest)
        guest.kill()


@case('array-no-windows', 'rdma_rxe gets no windows unless they are allowed',
      3, before='third', warns=NO_WINDOWS)
def test_array_no_windows(bed):
    with array_and_guest(bed, windows=False) as (_, guest, connect):
        answer = guest.attempt(connect)
        want(answer['error'] in ('create', 'completion'), str(answer))
        want_in('PVRDMA_RXE_WINDOWS', guest.log())
        guest.kill()


@case('vm-listens', 'native endpoints reach a VM at options:native-listen', 3,
      before='third')
def test_vm_listens(bed):
    """The played target accepts at 4420, and rejects other numbers itself."""
    prepare(bed)
    first, third = bed.machines[0], bed.machines[2]
    nvmet.start(third)          # For its device.
    first.run('modprobe rdma_ucm')
    first.run(on_host('pvrdma-ctl native-add dvs0 %s || true' % third.address))
    with Played(bed, first, 'target', '10.2.0.112', True) as target:
        def listen_at(*numbers):
            first.run(on_host('ovs-vsctl ' + (
                'set Interface %s options:native-listen=%s'
                % (target.port, ','.join(map(str, numbers))) if numbers
                else 'remove Interface %s options native-listen'
                % target.port)))
            first.until(
                'test "$(rdma resource show cm_id | grep LISTEN | grep -oP '
                '"%s:\\K\\d+" | sort | xargs)" = "%s"'
                % (target.address, ' '.join(map(str, numbers))))

        def connect(number, mode='once'):
            return '%s/tests/cm-peer %s %s %d' % (bed.build, mode,
                                                  target.address, number)

        target.boot()
        first.until(on_host('ovs-appctl pvrdma/trace %s ::ffff:%s | grep -F '
                            '"verdict: hca"' % (target.port, third.address)))
        want_in('REJECTED %d ' % NO_LISTENER, third.run(connect(4420)))

        listen_at(4420, 4421)
        want_in('REJECTED %d ' % CONSUMER_REJECT, third.run(connect(4421)))
        want_in('REJECTED %d ' % NO_LISTENER, third.run(connect(4422)))
        # An NVMe write of block 0, with the data in the capsule.
        data = os.urandom(BLOCK)
        capsule = struct.pack('<BBHI24xQ24x', 1, 0x40, 0x1234, 1,
                              1 << 56 | BLOCK) + data
        text = third.run('echo %s | base64 -d | %s' % (
            base64.b64encode(capsule).decode(), connect(4420, 'ask')))
        want_in('answer %s\n' % struct.pack('<Q4xH2x', 1, 0x1234).hex(), text)
        want_in(hashlib.md5(data.ljust(DISK_SIZE, b'\0')).hexdigest(),
                target.disk_hash())

        listen_at(4421)
        want_in('REJECTED %d ' % NO_LISTENER, third.run(connect(4420)))
        listen_at()
        want_in('REJECTED %d ' % NO_LISTENER, third.run(connect(4421)))
        target.kill()


# --- Between VMs ------------------------------------------------------------

@contextlib.contextmanager
def two_guests(bed):
    """Yields an initiator on m1, a target on m2, and the line that connects
    them."""
    prepare(bed)
    first, second = bed.machines[:2]
    guest = Played(bed, first, 'initiator', '10.8.0.1', windows=False)
    target = Played(bed, second, 'target', '10.8.0.2', windows=False)
    with guest, target:
        guest.boot()
        target.boot()
        for one, other in (guest, target), (target, guest):
            one.machine.until(on_host(
                'ovs-appctl pvrdma/trace %s ::ffff:%s | grep -F "verdict: hca"'
                % (one.port, other.address)))
        yield guest, target, 'connect to=' + target.address
        guest.kill()
        target.kill()


def want_path(guest, target, path):
    """The I/O that is running comes to take 'path'."""
    guest.machine.until(on_host(
        'test $(ovs-appctl pvrdma/show %s | grep -c "(%s)  %s since") = 2'
        % (guest.port, target.port, path)))
    guest.machine.run(WATCH % TESTS[path], 300)


def check_ids(guest, target):
    """The switch's tables have the numbers that the host's kernel has."""
    def sh(line):
        return guest.machine.run(on_host(line))

    def agree():
        ids[:] = id_tables.read(sh, guest.port) or []
        peers = {qp['lqpn']: qp['rqpn'] for qp in json.loads(sh(
            'rdma -j resource show qp')) if qp.get('comm') == 'pvrdma-worker'}
        return len(ids) == 2 and all(
            set(qp['shared_hca_qpns']) == peers.keys()
            and qp['peer_hca_qpn'] == peers[qp['hca_qpn']]
            and (qp['device'], qp['peer']) == ('rxe0', target.port)
            for qp in ids)

    ids = []
    wait_for("the kernel's numbers", agree)
    found = sh(f'ovs-appctl pvrdma/find-qp {ids[0]["shared_hca_qpns"][-1]}')
    for qp in ids:
        want_in(f'port {guest.port} qp {qp["qpn"]:#x} ', found)


@case('vms', 'NVMe between two VMs stays on the HCAs', 2)
def test_vms(bed):
    with two_guests(bed) as (guest, target, connect):
        for server in 'kernel', 'program':
            target('serve as=' + server)
            guest(connect)
            wait_path(guest.machine, target.port, 'transport', 2)
            exercise(guest, target.machine, server == 'kernel')
            hold_counts(guest, target)
            want(guest.disk_hash() == target.disk_hash(), 'the disks differ')
        check_ids(guest, target)


@case('vms-back', 'VMs go from hca to tcp and back under I/O', 2)
def test_vms_back(bed):
    with two_guests(bed) as (guest, target, connect):
        guest(connect)
        fill(guest)
        start_io(guest)
        want_path(guest, target, 'hca')
        target.machine.run(on_host('ovs-vsctl set Interface %s other_config:'
                                   'pvrdma-path=tcp' % target.port))
        want_path(guest, target, 'tcp')
        target.machine.run(on_host('ovs-vsctl clear Interface %s other_config'
                                   % target.port))
        want_path(guest, target, 'hca')
        guest('stop')
        want(guest.disk_hash() == target.disk_hash(), 'the disks differ')


@case('vms-reload', 'devices on hca are reloaded, and crash, under I/O', 2)
def test_vms_reload(bed):
    with two_guests(bed) as (guest, target, connect):
        guest(connect)
        fill(guest)
        start_io(guest)
        for one in guest, target:
            one.reload(': reloaded')
            want_path(guest, target, 'hca')
        guest('stop')
        want(guest.disk_hash() == target.disk_hash(), 'the disks differ')

        start_io(guest)
        guest.machine.run('kill -9 ' + guest.worker())
        want_failure(guest, 'completion')
        reconnect(guest, connect)
        verify(guest)


@case('vms-move', 'a VM whose QPs are on hca moves, under I/O', 2,
      after='uplinks')
def test_vms_move(bed):
    """Both hosts are on m1, since a played guest keeps its RAM."""
    bed.machines[0].run(
        'cd $(mktemp -d) && ulimit -l unlimited && '
        'PVRDMA_PROGDIR={0}/tests PYTHONPATH={1}/tests/support '
        '{0}/utilities/pvrdma-sandbox --hosts 2 --ports p1 --network loopback '
        '--trust vm-user -- python3 {1}/tests/system/vm/vm-migration.py hca'
        .format(bed.build, bed.source), 900)


def want_refused(guest, target, words):
    digest = guest('digest')['digest']
    target('access ' + words, status=REMOTE_ACCESS_ERROR)
    guest('digest', digest=digest)


@case('vms-keys', 'a VM refuses invalidated keys and its DMA key', 2)
def test_vms_keys(bed):
    with two_guests(bed) as (guest, target, connect):
        for op, words in (('write', 'pages=contiguous'),
                          ('read', 'pages=scattered invalidate=local')):
            guest(connect)
            guest('io op=read n=1 size=8192 ' + words)
            want_refused(guest, target, 'op=' + op)
        guest(connect)
        page = guest('expose')
        digest = guest('digest')['digest']
        target('access key=%(key)d addr=%(addr)d' % page, status=0)
        want(guest('digest')['digest'] != digest, 'a valid key wrote nothing')
        want_refused(guest, target, 'key=%d addr=%d'
                     % (page['dma_key'], page['addr'] + BLOCK))


@case('vms-resets', 'a VM ends, or its uplink does, with I/O in flight', 2)
def test_vms_resets(bed):
    with two_guests(bed) as (guest, target, connect):
        guest(connect)
        fill(guest)
        start_io(guest)
        target('reset')
        want_failure(guest, 'disconnected', 'completion')
        reconnect(guest, connect)
        verify(guest)

        fill(guest)
        start_io(guest)
        want_path(guest, target, 'hca')
        # Without rdma_ucm this leaves /dev/infiniband without a device.
        target.machine.run('modprobe -r rdma_ucm && rdma link delete rxe0', 30)
        try:
            want_path(guest, target, 'tcp')
        finally:
            target.machine.run('rdma link add rxe0 type rxe netdev eth0 && '
                               'modprobe rdma_ucm')
        want_path(guest, target, 'hca')
        guest('stop')
        want(guest.disk_hash() == target.disk_hash(), 'the disks differ')
        start_io(guest)         # Both are killed under it.


# --- Counts -----------------------------------------------------------------

N_READS = 32
READS = [(size, pages) for size in (4096, BIG)
         for pages in ('contiguous', 'scattered')]


def read_line(size, pages):
    return 'io op=read depth=1 n=%d size=%d pages=%s' % (N_READS, size, pages)


def count_calls(guest, line):
    """Returns the system calls of pvrdma-vm during 'line', by name."""
    machine = guest.machine
    worker = guest.worker()
    tracer = machine.start(
        'echo $$ >/run/strace.pid; exec strace -f -c -U calls,name -o '
        '/run/strace -p ' + worker, 600)
    machine.until('! grep "TracerPid:[[:space:]]*0" '
                  '/proc/%s/task/*/status' % worker)
    guest(line, done=N_READS)
    machine.run('kill -INT $(cat /run/strace.pid)')
    tracer.done.wait(60)
    return {name: int(count) for count, name in re.findall(
        r'^ *(\d+) (\w+)$', machine.run('cat /run/strace'), re.MULTILINE)}


@case('array-calls', "system calls of a VM's device per NVMe read", 3,
      when=BENCHMARK, before='third')
def test_array_calls(bed):
    flags = '--doorbells=trapped'
    with array_and_guest(bed, flags=flags) as (_, guest, connect):
        guest(connect)
        for size, pages in READS:
            guest(read_line(size, pages))
            calls = count_calls(guest, read_line(size, pages))
            print('%6d B, %-10s %s' % (size, pages, ', '.join(
                '%s %.1f' % (name, n / N_READS) for name, n in sorted(
                    calls.items(), key=lambda item: -item[1]))), flush=True)
