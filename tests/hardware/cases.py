# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The cases, and the bed that they share."""
import contextlib
import functools
import io
import os
import re
import subprocess
from pathlib import Path

import speed
import verbs_peer
from commands import scaled
from ends import OnPort, Plain, run_pair
from machines import Failure, wait_for
from machines.device_gateway import started
from runner import Skip
from sandbox import ADDRESSES, NATIVE_PORT, Sandbox
from vms import PlayedVm

# The conformance cases that need no fault of the fake device, and in which
# rdma_rxe answers as the specification says.
VERBS = ('data/', 'order/', 'rd/test_read_sizes', 'rd/test_read_into_pieces',
         'rd/test_read_both_ways', 'rd/test_atomic_results',
         'rd/test_atomic_adds_up', 'srq/test_srq_many_qps',
         'srq/test_srq_empty_waits', 'srq/test_srq_limit',
         'uc/test_uc_send_and_write', 'cq/', 'device/',
         'limits/test_limits_key_of_another_namespace',
         'access/test_dereg_in_use_by_peer')
VERBS_S = scaled(300)


class Bed:
    """Starts the sandbox, and admits endpoints, when a case needs that."""

    def __init__(self, options, device, peer, directory):
        self.options = options
        self.device = device
        self.peer = peer
        self.plain = Plain(options.build, device)
        self.sandbox = Sandbox(options.build, directory)
        self.prepared = {}

    def prepare(self, what, function, *args):
        """Calls 'function' once.  If it fails, so does each later case."""
        if what not in self.prepared:
            try:
                self.prepared[what] = function(*args)
            except Failure as failure:
                self.prepared[what] = failure
        if self.prepared[what]:
            raise self.prepared[what]

    def ports(self):
        self.prepare('sandbox', self.sandbox.start, self.device,
                     self.options.uplink)
        return [OnPort(self.sandbox, self.device, *port)
                for port in ADDRESSES.items()]

    def proved_ports(self):
        """Without a probe, the first pair may begin on tcp."""
        ports = self.ports()
        self.prepare('probe', prove, self, ports)
        return ports

    def native_port(self, other):
        """Returns the port in native mode, which may reach the end 'other'."""
        address = list(self.device.gids)[:2][-1]
        if address == other.address:
            raise Skip('needs a second IPv4 address on %s'
                       % self.device.netdev)
        self.ports()
        self.prepare(other.address, self.sandbox.admit, address, other.address)
        return OnPort(self.sandbox, self.device, NATIVE_PORT, address)


@contextlib.contextmanager
def peers_on(bed, ports):
    """Yields a verbs-peer on each port."""
    os.environ['PVRDMA_PEER'] = bed.options.build + '/tests/verbs-peer'
    os.environ['PVRDMA_PEER_TIMEOUT'] = '18'
    os.environ['PVRDMA_PEER_PAUSE_US'] = '1000'
    peers = []
    try:
        for port in ports:
            peers.append(verbs_peer.Peer(port.port, port.prefix))
        yield peers
    except AssertionError as error:
        raise Failure('verbs-peer: %s' % error) from None
    finally:
        for peer in peers:
            peer.kill()


def prove(bed, ports):
    with peers_on(bed, ports) as peers:
        verbs_peer.connect(*peers)
        wait_for('a probe of the device', lambda: 'a probe passed'
                 in ''.join(bed.sandbox.history()))


def for_devices(program, *ends):
    """Returns the form of 'program' that these ends can run."""
    if program == 'rping' and not os.path.exists('/dev/infiniband/rdma_cm'):
        raise Skip('needs "modprobe rdma_ucm"')
    if program == 'data' and not all(end.has_atomics for end in ends):
        return 'data-no-atomics'
    return program


def verbs(mode, word, bed):
    """Conformance cases, with both endpoints on the device."""
    device = bed.device
    if 'atomic' in word and not device.has_atomics:
        raise Skip('the device has no atomic operations')
    try:
        result = subprocess.run(
            [bed.options.build + '/tests/conformance/test-conformance',
             mode + '/' + word],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, errors='replace', check=False, timeout=VERBS_S,
            env=dict(os.environ, PVRDMA_TEST_HCA=device.name,
                     PVRDMA_TEST_MODES=mode,
                     PVRDMA_TEST_GID_INDEX=str(device.gids[device.address])))
    except subprocess.TimeoutExpired:
        raise Failure('not ended after %d s' % VERBS_S) from None
    if result.returncode:
        raise Failure('\n'.join(line for line in result.stdout.splitlines()
                                if line and not line.endswith('passed')))


def left_device(sandbox, before):
    """Returns the agent's events that are not in 'before', unless they show
    that the QPs came to the device and stayed."""
    events = '\n'.join(line for line in sandbox.history()
                       if line not in before)
    if re.search(': hca, channel|to hca', events) and 'to tcp' not in events:
        return None
    return 'the data did not go by the device:\n' + events


def between_ports(program, bed):
    server, client = bed.proved_ports()
    before = set(bed.sandbox.history())
    run_pair(for_devices(program, server), server, client,
             None if program == 'rping' else '127.0.0.1')
    problem = left_device(bed.sandbox, before)
    if problem and program in ('uc', 'srq'):
        raise Skip('the device did not take it; the data went by tcp')
    if problem:
        raise Failure(problem)


def moves(bed):
    """Checked traffic leaves the device and returns to it."""
    if not bed.device.has_atomics:
        raise Skip('the device has no atomic operations')
    sandbox, ports = bed.sandbox, bed.proved_ports()
    before = set(sandbox.history())

    def wait_event(text):
        wait_for('"%s" in pvrdma/history' % text, lambda: any(
            text in line for line in set(sandbox.history()) - before))

    with peers_on(bed, ports) as peers:
        first, second = verbs_peer.connect(*peers)
        wait_event(': hca, channel')
        mix = verbs_peer.Mix(peers[0], first, peers[1], second, seconds=600)
        sandbox.vsctl('h1', 'set Interface h1p1 other_config:pvrdma-path=tcp')
        wait_event('from hca to tcp')
        sandbox.vsctl('h1', 'clear Interface h1p1 other_config')
        wait_event('from tcp to hca')
        mix.stop()
        with contextlib.redirect_stdout(io.StringIO()):
            mix.end_exact()


def exercise(guest):
    """The initiator compares each block that it reads."""
    for words in ('op=write n=4 size=131072',
                  'op=mix n=16 size=4096 skew=1024',
                  'op=mix n=16 size=8192 invalidate=local',
                  'op=read n=4 size=131072'):
        guest.run('io ' + words)


def between_vms(bed):
    bed.ports()
    before = set(bed.sandbox.history())
    guest, target = (
        PlayedVm(bed.sandbox, port, ADDRESSES[port], role)
        for port, role in (('h1p1', 'initiator'), ('h2p1', 'target')))
    with guest, target:
        guest.start()
        target.start()
        guest.run('connect to=' + target.address)
        wait_for('the device', lambda: '(transport)' in bed.sandbox.appctl(
            'h1', 'pvrdma/show'))
        exercise(guest)
        if guest.disk() != target.disk():
            raise Failure('the target has other data than were written')
        problem = left_device(bed.sandbox, before)
    if problem:
        raise Failure(problem + '\n' + guest.log())


def through_gateway(bed):
    """The array is a plain program on the same device."""
    for_devices('rping')
    bed.ports()
    array, disk = bed.device.address, Path(bed.sandbox.logs, 'array.disk')
    guest = PlayedVm(bed.sandbox, 'h1p1', ADDRESSES['h1p1'], 'initiator')
    ctl = functools.partial(bed.sandbox.run, 'h1', 'pvrdma-ctl',
                            '--wait=hosts')
    ctl('native-add', 'dvs0', array, 'protocol=nvme')
    with guest, started(bed.options.build + '/tests/nvme-array', array, disk):
        try:
            guest.start()
            guest.run('connect to=' + array)
            exercise(guest)
            if guest.disk() != disk.read_bytes():
                raise Failure('the array has other data than were written')
        except Failure as failure:
            raise Failure('\n'.join([str(failure),
                                     *bed.sandbox.history()[-5:]])) from None
        finally:
            ctl('--end-traffic', 'native-del', 'dvs0', array)


def with_native(program, remote, bed):
    """Each end is the server once."""
    other = bed.peer if remote else bed.plain
    port = bed.native_port(other)
    program = for_devices(program, port, other)
    run_pair(program, port, other)
    run_pair(program, other, port)


TITLES = {
    'data': 'WRITE, READ, atomics if possible', 'rc': 'ibv_rc_pingpong',
    'uc': 'ibv_uc_pingpong', 'srq': 'ibv_srq_pingpong',
    'ud': 'ibv_ud_pingpong', 'rping': 'rdma_cm: rping',
}


def make_list(with_peer):
    """Returns the name, title and function of each case."""
    cases = [('verbs/' + word.replace('test_', '').rstrip('/'), 'conformance',
              functools.partial(verbs, 'hca', word)) for word in VERBS]
    cases.append(('verbs/transport', 'conformance',
                  functools.partial(verbs, 'transport', 'order/')))
    cases += [('hca/' + program, TITLES[program],
               functools.partial(between_ports, program))
              for program in ('data', 'rc', 'uc', 'srq', 'rping')]
    cases.append(('hca/moves', 'to tcp and back under traffic', moves))
    cases.append(('vm/nvme', "NVMe between two VMs' devices", between_vms))
    cases.append(('vm/gateway', 'NVMe to an array', through_gateway))
    cases.append(('speed/programs', 'a round trip', speed.programs))
    cases.append(('speed/vms', 'an NVMe read', speed.vms))
    cases.append(('speed/doorbells', 'a signal beside a mapped page',
                  speed.doorbells))
    for group in ['native'] + ['peer'] * with_peer:
        cases += [('%s/%s' % (group, program), TITLES[program],
                   functools.partial(with_native, program, group == 'peer'))
                  for program in ('data', 'rc', 'ud', 'rping')]
    return cases
