# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Inputs that follow the protocols, made by the clients of the system tests.

Each generator yields the inputs of the fuzzer with its name.  The fuzzer's own
file describes the steps around the messages.
"""
import struct
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[1:1] = str(TESTS / 'support'), str(TESTS / 'system/multihost')
import port_client                              # noqa: E402
import port_messages as pm                      # noqa: E402
import roce_wire                                # noqa: E402
from port_messages import gid_of, message       # noqa: E402

CHANNEL = 0xc4a20000            # Plus an index: see agent-guest.c.
FD_KINDS = {'direct-share': 1, 'socket': 3, 'held-stream': 3}
QPN, NATIVE = 0x100, gid_of('10.0.0.9')
ALL_FLAGS = pm.HCA | pm.DIRECT | pm.SOCKETS
VM_FLAGS = ALL_FLAGS | pm.VM | pm.ROCE


def counted(data):
    return bytes([len(data)]) + data


def said(name, flags=0, **values):
    """For fuzz_guest_say()."""
    body = message(name, **values)[16:]
    n_bytes = max(len(body.rstrip(b'\0')), min(len(body), 48))
    return (struct.pack('=BBH', pm.LAYOUTS[name][0], FD_KINDS.get(name, 0),
                        flags) + counted(body[:n_bytes]))


def each_message(gid, channel):
    known = {'qpn': QPN, 'peer_qpn': QPN, 'first': QPN, 'channel': channel,
             'gid': gid, 'n_lanes': 2}
    for name in pm.LAYOUTS:
        yield said(name, **{member: known[member] for member, _
                            in pm.members_of(name) if member in known})


class Guest:
    """One of fuzz-session."""
    CLOSE, SCRIBBLE, WAIT, UPLINK, BRIDGE, LIST, SAY = range(7)

    def __init__(self, index):
        self.index, self.gid = index, gid_of(f'10.0.0.{1 + index}')

    def step(self, step, operands=b''):
        return bytes([4 * step + self.index]) + operands

    def say(self, *words, **values):
        return self.step(self.SAY, said(*words, **values))

    def begin(self, flags=ALL_FLAGS, qp_type=2):
        return (self.say('hello', flags) + self.say('attrs')
                + self.say('lease', first=QPN)
                + self.step(self.SCRIBBLE, struct.pack(
                    '=HI', 4096, QPN | 3 << 24 | qp_type << 28)))

    def reach(self, name, gid, **values):
        return self.say(name, qpn=QPN, peer_qpn=QPN, gid=gid, gid_index=1,
                        **values)


def session():
    a, b, native = map(Guest, range(3))
    wishes = a.reach('connect', b.gid) + b.reach('connect', a.gid)
    end = a.step(a.LIST) + b.step(b.CLOSE) + a.step(a.WAIT, b'\x0a')
    for last in each_message(b.gid, CHANNEL):
        yield (a.begin(VM_FLAGS) + b.begin() + wishes + a.step(a.SAY, last)
               + end)
    for last in each_message(NATIVE, CHANNEL):
        yield (native.begin(VM_FLAGS) + native.reach('connect', NATIVE)
               + native.step(a.SAY, last) + a.step(a.UPLINK))

    yield (a.begin(qp_type=4) + b.begin(qp_type=4) + a.reach('resolve', b.gid)
           + b.say('attach', qpn=QPN) + a.reach('resolve', b'\xff') + end)
    yield (a.begin() + b.begin() + wishes + a.step(a.CLOSE) + b.step(b.CLOSE)
           + b''.join(
               one.say('hello', ALL_FLAGS | pm.RESUMES)
               + b''.join(one.say('resume', ticket=bytes([i]))
                          for i in range(4))
               + one.reach('connect', other.gid, channel=CHANNEL + 3)
               for one, other in ((a, b), (b, a))))

    request = {'size': 292,
               'data': struct.pack('!4B3I', 1, 1, 0, 2, 1, 0, QPN)}
    yield (a.begin() + b.begin() + b.say('cm-listen', own=b'2')
           + a.say('cm', own_gid=a.gid, gid=b.gid, **request)
           + b.say('cm', own_gid=b.gid, gid=a.gid, own=b'2', peer=b'1',
                   service=0, **request) + end)
    request.update(own_gid=native.gid, gid=NATIVE)
    yield (native.begin() + native.say('cm-listen')
           + native.say('cm', **request)
           + b''.join(a.step(a.BRIDGE, kind + counted(
               message('cm', **request)[16:112])) for kind in (b'\7', b'\x08'))
           + native.say('cm', peer=b'\xff' * 16, service=0, **request)
           + a.step(a.UPLINK))


def attach():
    """The agent's side: its hello and attributes, and then each type."""
    def told(kind, body, n_fds=None):
        return (bytes([2, kind, *((0,) if n_fds is None else (2, n_fds))])
                + counted(port_client.packet(kind, body)))

    ones = struct.pack('=I', 1)
    ready = (told(port_client.HELLO,
                  struct.pack('=IHHIIQ', port_client.MAGIC, 4, 0, 1, 1, 1))
             + told(port_client.ATTRS, bytes(144) + b'\1\2\0\4' + 10 * ones))
    yield ready + told(port_client.CHANNEL, 2 * ones, 2)
    yield ready + b'\0\1\0\1' + told(port_client.LEASE, 3 * ones)
    for kind in range(26, 65):
        yield ready + told(kind, 4 * ones)


def far():
    """The guests send each message after each of the corpus' dialogues."""
    lie = 43
    messages = list(each_message(gid_of('fd00::a'), CHANNEL))
    for path in sorted((TESTS / 'fuzz/corpus/far').iterdir()):
        for name in 'hca-qp', 'hca-key', 'marks', 'transport', 'vm-leave':
            yield (path.read_bytes()
                   + bytes([lie, 4 * (name == 'vm-leave'), 0])
                   + messages[list(pm.LAYOUTS).index(name)])


def neighbour_frames(source, target):
    """A solicitation, a probe, an advertisement and an MLD query."""
    mac = roce_wire.mac_of('10.0.0.1')
    group = 'ff02::1:ff00:' + target[-1]
    asked = bytes([135]) + bytes(7) + roce_wire.ip6(target)
    return [roce_wire.icmp6(mac, source, group, asked + b'\1\1' + mac),
            roce_wire.icmp6(mac, '::', group, asked),
            roce_wire.icmp6(mac, source, 'ff02::1', b'\x88\0\0\0\x20\0\0\0'
                            + roce_wire.ip6(source) + b'\2\1' + mac),
            roce_wire.icmp6(mac, source, 'ff02::1', b'\x82' + bytes(27))]


def trace():
    show = (b'system@ovs-system: hit:0\n  br0:\n    tap 1/1: (system)\n'
            b'    eth0 2/2: (system)\n'
            b'    t 3/3: (geneve: remote_ip=10.0.0.2)\0')
    option = b'{class=0x102,type=0x80,len=4,0x10002}'

    def step(lines, actions):
        return (b'bridge("br0")\n 0. ip, priority 1\n    ' + lines
                + b'\nFinal flow: \nMegaflow: dp_hash=0/0x1\n'
                b'Datapath actions: ' + actions)

    fork = step(
        b'set_field:0x1->tun_id\n    ct(commit,table=1)\n    '
        b'nat(src=10.0.0.9:7)\n     -> will be resumed at table 1.',
        b'ct(commit,zone=1,mark=0x1,nat(src=10.0.0.9:7)),recirc(0x1)\n=\n'
        b'recirc(0x1)\nFlow: reg0=0x1\nMegaflow: tun_id=0x1')
    for last in (
            step(b'clone(mod_vlan_vid:5,output:2)\n    mod_vlan_vid:5\n'
                 b'    output:2', b'push_vlan(vid=5,pcp=0),2,pop_vlan'),
            step(b'load:0x1->NXM_OF_IP_TTL[]\n    FLOOD',
                 b'check_pkt_len(size=9,gt(drop),le(set(ipv4(ttl=1)),2))'),
            step(b'output:3', b'set(tunnel(tun_id=0x1,dst=10.0.0.2,'
                 b'geneve(%b))),3' % option),
            step(b'output:3', b'clone(tnl_push(tnl_port(3),header(ipv4('
                 b'src=10.0.0.1,dst=10.0.0.2),geneve(vni=0x1,options(%b)))),2)'
                 % option)):
        for first in fork, step(b'NORMAL\n     -> learned port', b'drop'):
            yield show + first + b'\0' + last


def companion():
    for last in '2', '3':
        asked = roce_wire.arp(roce_wire.REQUEST, '10.0.0.1', '10.0.0.' + last)
        for frame in asked, *neighbour_frames('fd00::1', 'fd00::' + last):
            yield b'\xfe' + counted(frame)
        yield b'\0' + counted(asked) + b'\xff' + counted(
            roce_wire.arp(roce_wire.REPLY, '10.0.0.' + last, '10.0.0.1'))


def sockets():
    yield bytes([1, 0]) + bytes(2 * 12)
    yield bytes([1, 1, 0, 0, 4, 0, 2 + 8, 32]) + bytes(32 + 2 * 12)


def relay():
    yield bytes([0, 0xf7, 1, 0x77, 3, 0xf7] + [128, 0xf7, 129, 0xf7] * 4)
    yield bytes([240, 0x11] + [1, 0xf7, 3, 0xf7, 128, 0xf7] * 4 + [225, 1])


def keeper():
    yield 2 * (b'\x18' + struct.pack('=II', 1, 1023))


REQ, REP, RTU, REJ, DREQ, DREP = range(1, 7)


def heard(kind, step=0):
    """For fuzz_cm_answer()."""
    return bytes([step, kind, 0, 0])


def ucma():
    take = b'\x27'
    yield heard(REQ) + take + b'\xa2' + heard(RTU) + heard(DREQ) + take
    yield b'\x21' + heard(REP) + take + b'\x22\x24' + heard(DREP) + take
    yield b'\x21' + heard(REJ) + b'\xb1' + heard(REP) + b'\x76' + take
    yield heard(REQ + 8, 128) + take + b'\x23'


def bridge():
    first, second = b'\1\0\0', b'\x08\0\0'
    yield heard(REQ) + 3 * first + heard(RTU) + heard(DREQ) + first
    yield heard(REQ + 8, 7) + 3 * first
    yield b'\2' + first + heard(REP) + 2 * second
    yield b'\2' + first + heard(REJ) + first + b'\xc8'


# Operations of vm-guest.c.
KERNEL_RC, PROGRAM_RC, SHARED_RC, DATAGRAM, GSI = range(5)
KERNEL_MR, PROGRAM_MR, DMA_MR, FAST_MR = range(4)
WRITE, WRITE_IMM, SEND, _, READ, SWAP, ADD, _, SEND_INV, _, LOCAL_INV, REG = (
    range(12))
ARM, MAD = (b'\x0e', b'\x1e'), b'\xce\x0f\0'


def sge(region, shift):
    """Of 8 << 'shift' bytes."""
    return bytes([region, 0, *((8, shift) if shift < 9 else (128, shift - 4))])


def send(qp, opcode, own, remote=0, shift=0):
    return (bytes([9, qp, opcode]) + sge(remote, shift)
            + b'\1' * (opcode == REG) + b'\2\1\0' + 2 * sge(own, shift))


def receive(qp, region):
    return bytes([1, qp, 1]) + 2 * sge(region, 11) + b'\0'


def dialogues():
    """Yields the operations of a target, and then those of an initiator."""
    for shift in 0, 11:
        yield ([*ARM, *[receive(SHARED_RC, PROGRAM_MR)] * 2],
               [send(PROGRAM_RC, opcode, PROGRAM_MR, PROGRAM_MR,
                     shift * (opcode < SWAP))
                for opcode in (SEND, WRITE_IMM, READ, SWAP, ADD)])
        yield ([send(KERNEL_RC, REG, 0), *ARM, receive(KERNEL_RC, DMA_MR)],
               [send(KERNEL_RC, opcode, DMA_MR, FAST_MR, shift)
                for opcode in (WRITE, READ, SEND_INV, REG, LOCAL_INV)])
    yield ([receive(KERNEL_RC, DMA_MR)],
           [send(KERNEL_RC, opcode, DMA_MR, KERNEL_MR, 9)
            for opcode in (SEND, WRITE, READ)])
    yield ([receive(DATAGRAM, PROGRAM_MR), receive(GSI, DMA_MR)],
           [send(DATAGRAM, SEND, PROGRAM_MR), MAD,
            send(GSI, SEND, DMA_MR, 0, 5)])


def vm_driver():
    for target, initiator in dialogues():
        yield b'\5' + b''.join(target + initiator) + b'\3\x13' * 4
    yield b'\5' + b''.join(bytes([12, i, 0]) for i in range(32))
    yield b'\5' + b''.join(bytes([0x2c, i, 2, 0]) for i in range(20, -1, -1))
    yield b'\5' + b''.join(bytes([0x1c, 1, i, 0]) for i in (4, 3, 6, 0))
    yield b'\5\xae\0\x5e\x18'


def vm_state():
    for seed in vm_driver():
        for target in 0, 1:
            yield bytes([4, target]) + bytes(12) + seed

    # The last of these records are regions with runs, and have one changed.
    for record in range(8, 14):
        yield bytes([240, 0, record, 16, 97, 0]) + bytes(8) + next(vm_driver())


def vm_peer():
    pause, reload = b'\x0e' * 3, b'\x0c'
    for path in 8, 1, 2, 2 + 16, 3, 4:
        for i, (target, initiator) in enumerate(dialogues()):
            yield (bytes([path, 5]) + b''.join(b'\1' + one for one in target)
                   + pause + b''.join(b'\0' + one for one in initiator)
                   + pause + (b'\x46', reload, b'\x86', b'\x08')[i % 4]
                   + pause + b'\0\3\0\x13')


def vm_wire():
    yield b''.join(bytes([1, len(frame) - 1]) + frame
                   for frame in 2 * neighbour_frames('fe80::2', 'fe80::1'))
    yield b'\0' + receive(GSI, DMA_MR) + b'\2\x0f\0\0' * 8
    yield (b'\0' + MAD + b'\0' + send(GSI, SEND, DMA_MR, 0, 5)) * 4
    yield bytes([3, 10, 4, PROGRAM_RC, 0, 0, PROGRAM_MR, 4, 0,
                 3, 12, 0, PROGRAM_RC, 1, 0, PROGRAM_MR, 4, 0])


GENERATORS = {function.__name__.replace('_', '-'): function for function in (
    attach, bridge, companion, far, keeper, relay, session, sockets, trace,
    ucma, vm_driver, vm_peer, vm_state, vm_wire)}
