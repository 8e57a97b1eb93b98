# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The guest of the samples in tests/system/vm/released-vm.

It stops under a release's device and goes on under today's, so all that it
knows is in its RAM and in the dictionary 'known', which JSON can hold.  The
layouts are those of vm-driver-abi.h.

It is connected to itself by rdma_cm, so a sample has both ends:

    'client'  a program's RC QP, with a region of scattered pages
    'server'  the kernel's RC QP, with an SRQ, the DMA region and a fast region
"""
import ipaddress
import struct

from commands import wait_for
from sample_qemu import BAR_REGS, BAR_UAR, CONFIG, PAGE, RAM_ADDR

ADDRESS, MAC = '10.9.0.1', '52:54:00:00:00:01'
GID = ipaddress.ip_address('::ffff:' + ADDRESS).packed
UAR_ADDR = 0xe0000000
DEPTH = 8                       # Of each queue.

REG_DSR_LOW, REG_DSR_HIGH, REG_CTL, REG_REQUEST, REG_ERR = 4, 8, 12, 16, 20
REG_IMR = 28
(CREATE_PD, CREATE_MR, CREATE_CQ, DESTROY_CQ, CREATE_QP, MODIFY_QP, QUERY_QP,
 CREATE_UC, CREATE_BIND, CREATE_SRQ, MODIFY_SRQ, QUERY_SRQ) = (
    2, 4, 6, 8, 9, 10, 11, 13, 15, 17, 18, 19)
GSI, RC, UD = 1, 2, 4
RESET, INIT, RTR, RTS = range(4)
# The attributes that each transition requires, as enum ibv_qp_attr_mask.
RC_MASKS = {INIT: 0x38, RTR: 0x129180, RTS: 0x12e00}
GSI_MASK, UD_MASK = 0x40, 0x70
WRITE, SEND, READ, REG_MR = 0, 2, 4, 11
SUCCESS, FLUSHED = 0, 5
QP_FATAL = 1
ALL_RIGHTS = 15
GSI_QKEY = 0x80010000
REQ, REP, RTU, DREQ = 0x10, 0x13, 0x14, 0x15
MAD_BUFFER = 512

# The addresses of the two regions that are not those of the bus.
REGION_IOVA, FAST_IOVA, REGION_SIZE = 0x7f0000000100, 0x5000200, 6000
LONG = 5000                     # A message that crosses their pages.

# Communication IDs.
IDS = {'client': 0x1111, 'server': 0x2222, 'initiator': 0x3333}
PSNS = {'client': 0xabcdef, 'server': 0x123456}
OTHER = {'client': 'server', 'server': 'client'}


def text(word, size=LONG):
    return b''.join(b'%s %d ' % (word.encode(), i % 97)
                    for i in range(size // 2))[:size]


class Guest:
    def __init__(self, qemu, known=None):
        self.qemu = qemu
        self.known = dict(known or {'free': RAM_ADDR})

    # Memory.  A ring is [indices, first entry, number of entries, stride].

    def get(self, addr, size):
        return self.qemu.ram[addr - RAM_ADDR:addr - RAM_ADDR + size]

    def put(self, addr, data):
        self.qemu.ram[addr - RAM_ADDR:addr - RAM_ADDR + len(data)] = data

    def allocate(self, n_pages):
        addr = self.known['free']
        self.known['free'] += n_pages * PAGE
        self.put(addr, bytes(n_pages * PAGE))
        return addr

    def directory(self, pages):
        addr = self.allocate(2)
        self.put(addr, struct.pack('Q', addr + PAGE))
        self.put(addr + PAGE, struct.pack('%dQ' % len(pages), *pages))
        return addr

    def queue_pages(self, n_pages):
        """Returns the first page and the directory."""
        addr = self.allocate(n_pages)
        return addr, self.directory(range(addr, addr + n_pages * PAGE, PAGE))

    def index(self, addr):
        """A view, so that an index is read and written in one access."""
        at = addr - RAM_ADDR
        return memoryview(self.qemu.ram)[at:at + 8].cast('I')

    def push(self, ring, entry):
        indices, entries, n, stride = ring
        with self.index(indices) as index:
            self.put(entries + index[0] % n * stride, entry)
            index[0] = (index[0] + 1) % (2 * n)

    def pop_all(self, ring):
        indices, entries, n, stride = ring
        with self.index(indices) as index:
            tail, head = index
            index[1] = tail
        return [self.get(entries + (head + i) % n * stride, stride)
                for i in range((tail - head) % (2 * n))]

    # Commands.

    def attempt(self, opcode, payload):
        self.put(self.known['shared'] + PAGE,
                 struct.pack('QI4x168s', 1, opcode, payload))
        self.qemu.write(BAR_REGS, REG_REQUEST, 0)
        return not self.qemu.read(BAR_REGS, REG_ERR)

    def command(self, opcode, layout, *arguments):
        """Returns the payload of the response, if the command has one."""
        assert self.attempt(opcode, struct.pack(layout, *arguments)), opcode
        if opcode in (DESTROY_CQ, CREATE_BIND, MODIFY_SRQ):
            return None
        self.qemu.take_interrupt(0)
        response = self.get(self.known['shared'] + 2 * PAGE, 176)
        assert struct.unpack_from('IB', response, 8) == (1 << 31 | opcode, 0)
        return response[16:]

    def create(self, opcode, layout, *arguments):
        """Returns the first three numbers of the response."""
        return struct.unpack_from('3I', self.command(opcode, layout,
                                                     *arguments))

    def create_cq(self, context):
        addr, directory = self.queue_pages(2)
        handle = self.create(CREATE_CQ, 'QIII', directory, context,
                             4 * DEPTH, 2)[0]
        return {'handle': handle, 'uar': PAGE * bool(context),
                'ring': [addr + 8, addr + PAGE, 4 * DEPTH, 64]}

    def create_qp(self, name, kind, pd, context=0, srq=None, n_sges=2):
        cq = self.create_cq(context)
        n_pages = 2 if srq else 3
        addr, directory = self.queue_pages(n_pages)
        qpn, handle, _ = self.create(
            CREATE_QP, 'Q11I3H3B', directory, pd, cq['handle'], cq['handle'],
            srq['handle'] if srq else 0, DEPTH, 0 if srq else DEPTH, n_sges,
            0 if srq else 1, 0, 0, 1, n_pages, 1, 0, 0, kind, bool(srq))
        self.known[name] = {
            'qpn': qpn, 'handle': handle, 'cq': cq, 'uar': cq['uar'],
            'send': [addr, addr + PAGE, DEPTH, 128],
            'recv': [addr + 8, addr + 2 * PAGE, DEPTH, 32]}

    def modify(self, name, state, mask, qkey=0):
        """All attributes differ, so that no two can be confused."""
        peer = OTHER.get(name)
        attr = struct.pack(
            '9I4x2x7B31x16sIBBB5xB2xBB6s', state, 0, 3, 0, qkey,
            PSNS.get(name, 0), self.known.get(name + ' psn', 0),
            self.known[peer]['qpn'] if peer else 0, ALL_RIGHTS - 1,
            4, 8, 20, 1, 18, 6, 7, GID, 0x54321, 0, 63, 0x28, 2, 1, 1,
            bytes.fromhex(MAC.replace(':', '')))
        self.command(MODIFY_QP, 'II160s', self.known[name]['handle'],
                     1 | mask, attr)

    def query(self):
        """Returns the attributes of the queues."""
        return [self.command(QUERY_QP, 'II', self.known[name]['handle'],
                             0x1fffff).hex()
                for name in ('gsi', 'client', 'server', 'datagrams')] \
            + [self.command(QUERY_SRQ, 'I',
                            self.known['srq']['handle'])[:16].hex()]

    # Requests.  An SGE is (address, size, key).

    def ring_bell(self, queue, offset, bit):
        self.qemu.write(BAR_UAR, queue['uar'] + offset,
                        1 << bit | queue['handle'])

    def post_send(self, name, wr_id, opcode, sge=None, operands=b''):
        entry = struct.pack('QI4xII8x48s', wr_id, bool(sge), opcode, 2,
                            operands)
        self.push(self.known[name]['send'],
                  entry + (struct.pack('QII', *sge) if sge else b''))
        self.ring_bell(self.known[name], 0, 30)

    def post_recv(self, name, wr_id, sge):
        self.push(self.known[name]['recv'],
                  struct.pack('QI4xQII', wr_id, 1, *sge))
        self.ring_bell(self.known[name], *((8, 30) if name == 'srq'
                                           else (0, 31)))

    def poll(self, name):
        """Returns wr_id and status of each new completion."""
        cq = self.known[name]['cq']
        self.ring_bell(cq, 4, 31)
        return [struct.unpack_from('Q12xI', entry)
                for entry in self.pop_all(cq['ring'])]

    def expect(self, name, *wr_ids, status=SUCCESS):
        seen = []
        wait_for('completions of ' + name, lambda: seen.extend(self.poll(name))
                 or len(seen) >= len(wr_ids), seconds=30, pause_s=0.002)
        assert seen == [(wr_id, status) for wr_id in wr_ids], (name, seen)

    def buffer(self, number, size=LONG):
        """Returns an SGE in the DMA region."""
        return (self.known['buffers'] + 2 * PAGE * number, size,
                self.known['dma key'])

    def region(self, size=LONG):
        return REGION_IOVA, size, self.known['region key']

    def scattered(self, name, iova):
        """Returns the two pieces of a long message at the start of a region,
        whose pages descend."""
        first = PAGE - iova % PAGE
        return ((self.known[name] + 3 * PAGE - first, first),
                (self.known[name], LONG - first))

    def get_region(self, name='region', iova=REGION_IOVA):
        return b''.join(self.get(*piece)
                        for piece in self.scattered(name, iova))

    def put_region(self, data):
        for addr, size in self.scattered('region', REGION_IOVA):
            self.put(addr, data[:size])
            data = data[size:]

    def access_region(self, wr_id, opcode, number):
        self.post_send('server', wr_id, opcode, self.buffer(number),
                       struct.pack('QI', REGION_IOVA,
                                   self.known['region key']))

    def access_fast(self, wr_id, opcode):
        self.post_send('client', wr_id, opcode, self.region(),
                       struct.pack('QI', FAST_IOVA, self.known['fast key']))
        self.expect('client', wr_id)

    # rdma_cm.

    def post_mad_buffer(self, number):
        self.post_recv('gsi', number, (self.known['mads'] + number
                                       * MAD_BUFFER, 296,
                                       self.known['dma key']))

    def pass_mad(self, kind, sender, body, to=GID, answer=None):
        """Returns what follows the header of the MAD as it arrives, or of
        the one of the kind 'answer'."""
        addr = self.known['mads'] + (DEPTH - 1) * MAD_BUFFER
        self.put(addr, struct.pack('>I4xQH6xII224s', 0x01070203, 77, kind,
                                   IDS[sender], self.known.get(sender + ' to',
                                                               0), body))
        self.post_send('gsi', 99, SEND, (addr, 256, self.known['dma key']),
                       struct.pack('II8x16s3xB', 1, GSI_QKEY, to, 64))
        arrived = []

        def has_arrived():
            for number, status in self.poll('gsi'):
                assert status == SUCCESS
                if number != 99:
                    arrived.append(struct.unpack('>16xH6x232s', self.get(
                        self.known['mads'] + number * MAD_BUFFER + 40, 256)))
                    self.post_mad_buffer(number)
            return [data for got, data in arrived if got == (answer or kind)]

        return wait_for('a MAD', has_arrived, seconds=30, pause_s=0.002)[0]

    def ready(self, name):
        for state, mask in RC_MASKS.items():
            self.modify(name, state, mask)

    def accept(self, name, mad, psn_offset):
        self.known[name + ' to'] = int.from_bytes(mad[:4], 'big')
        self.known[name + ' psn'] = int.from_bytes(mad[psn_offset:][:3], 'big')
        self.ready(name)

    def connect(self):
        guid = self.get(self.known['shared'] + 80, 8)
        address = GID[12:].rjust(16, b'\0')
        request = self.pass_mad(REQ, 'client', struct.pack(
            '>Q8s8xI3xB3xBIHBBI16s16s5xBxB45xBH16s16s', 0x106 << 16 | 4420,
            guid, self.known['client']['qpn'] << 8 | 8, 4, 20 << 3,
            PSNS['client'] << 8 | 20 << 3 | 6, 0xffff, 3 << 4 | 7, 0xf0,
            0xffffffff, GID, GID, 64, 18 << 3, 0x40, 40000, address, address))
        self.accept('server', request, 44)
        reply = self.pass_mad(REP, 'server', struct.pack(
            '>4xI4xIBBxB8s', self.known['server']['qpn'] << 8,
            PSNS['server'] << 8, 8, 4, 7 << 5, guid))
        self.accept('client', reply, 20)
        self.pass_mad(RTU, 'client', b'')

    # The guest's life before a sample.

    def probe(self):
        qemu, known = self.qemu, self.known
        qemu.write(CONFIG, 0x10, 0xfe000000)
        qemu.write(CONFIG, 0x18, UAR_ADDR)
        qemu.write(CONFIG, 0x04, 6)
        qemu.write(CONFIG, qemu.read(CONFIG, 0x34), 1 << 31)
        known['shared'] = shared = self.allocate(3)
        (events, first), (notices, second) = map(self.queue_pages, (2, 2))
        known['events'] = [events + 8, events + PAGE, 512, 8]
        known['notices'] = [notices + 8, notices + PAGE, 1024, 4]
        self.put(shared, struct.pack(
            'I12x7Q', 20, shared + PAGE, shared + 2 * PAGE, 2, first, 2,
            second, UAR_ADDR // PAGE))
        for register, value in ((REG_DSR_LOW, shared % 2**32),
                                (REG_DSR_HIGH, shared >> 32), (REG_IMR, 0),
                                (REG_CTL, 0)):
            qemu.write(BAR_REGS, register, value)
        assert not qemu.read(BAR_REGS, REG_ERR)
        self.command(CREATE_BIND, 'III16sB', 1024, 0xfff, 0, GID,
                     self.get(shared + 275, 1)[0])

    def create_queues(self, kernel_pd, context, pd):
        addr, directory = self.queue_pages(2)
        self.known['srq'] = srq = {
            'handle': self.create(CREATE_SRQ, 'Q4I', directory, kernel_pd, 2,
                                  DEPTH, 1)[0],
            'uar': 0, 'recv': [addr + 8, addr + PAGE, DEPTH, 32]}
        self.create_qp('gsi', GSI, kernel_pd)
        self.create_qp('client', RC, pd, context)
        self.create_qp('server', RC, kernel_pd, srq=srq)
        self.create_qp('datagrams', UD, pd, context)
        for state in INIT, RTR, RTS:
            self.modify('gsi', state, GSI_MASK, GSI_QKEY)
        self.modify('datagrams', INIT, UD_MASK, 0x4711)
        self.create_and_destroy_cq()

    def create_and_destroy_cq(self):
        self.known['destroyed'] = self.create_cq(0)['handle']
        self.command(DESTROY_CQ, 'I', self.known['destroyed'])

    def boot(self):
        known = self.known
        self.probe()
        context = self.create(CREATE_UC, 'Q', UAR_ADDR // PAGE + 1)[0]
        kernel_pd, pd = (self.create(CREATE_PD, 'I', owner)[0]
                         for owner in (0, context))
        known.update({'pd': pd, 'kernel pd': kernel_pd})
        self.create_queues(kernel_pd, context, pd)
        for name, n_pages in (('mads', 1), ('buffers', 10), ('region', 3),
                              ('fast', 3)):
            known[name] = self.allocate(n_pages)
        region, fast = (self.directory([known[name] + 2 * PAGE, known[name]])
                        for name in ('region', 'fast'))
        for name, *create in (
                ('dma key', 0, 0, 0, kernel_pd, 1, 1, 0),
                ('region key', REGION_IOVA, REGION_SIZE, region, pd,
                 ALL_RIGHTS, 0, 2),
                ('fast key', 0, 0, 0, kernel_pd, 0, 2, 4)):
            known[name] = self.create(CREATE_MR, '3Q4I', *create)[1]
        known['fast key'] ^= 0x5a
        for number in range(4):
            self.post_mad_buffer(number)
        self.connect()
        self.post_send('server', 10, REG_MR, operands=struct.pack(
            'QQ5I', FAST_IOVA, fast, 12, 2, REGION_SIZE, 7, known['fast key']))
        self.expect('server', 10)
        for wr_id in 11, 12, 13, 14:
            self.post_recv('srq', wr_id, self.buffer(0))
        self.command(MODIFY_SRQ, 'II8xI', known['srq']['handle'], 2, 1)
        self.send_to_server('first', 11)

    def send_to_server(self, word, wr_id):
        self.put_region(text(word))
        self.post_send('client', 1, SEND, self.region())
        self.expect('client', 1)
        self.expect('server', wr_id)
        assert self.get(*self.buffer(0)[:2]) == text(word)

    def begin_requests(self):
        """Writes to the fast region, and leaves three requests queued behind a
        missing receive.  Needs no interrupt, so the VM may be paused."""
        self.put_region(text('fast'))
        self.access_fast(2, WRITE)
        self.put_region(text('region'))
        for number, word in (1, 'sent'), (2, 'written'):
            self.put(self.buffer(number)[0], text(word))
        self.post_send('server', 21, SEND, self.buffer(1, 100))
        self.access_region(22, WRITE, 2)
        self.access_region(23, READ, 3)
        self.ring_bell(self.known['client']['cq'], 4, 30)
        assert not self.poll('server')

    # Its life after a sample.

    def failed_qps(self):
        events = [struct.unpack('II', event)
                  for event in self.pop_all(self.known['events'])]
        return {name for name in ('gsi', 'client', 'server', 'datagrams')
                if (QP_FATAL, self.known[name]['handle']) in events}

    def finish_requests(self):
        """Needs no interrupt."""
        assert not self.poll('server') and not self.poll('client')
        self.post_recv('client', 3, (REGION_IOVA + LONG, 100,
                                     self.known['region key']))
        self.expect('client', 3)
        self.expect('server', 21, 22, 23)
        assert self.get(sum(self.scattered('region', REGION_IOVA)[1]),
                        100) == text('sent', 100)
        assert self.get_region() == text('written')
        assert self.get(*self.buffer(3)[:2]) == text('written')

    def check_intact(self):
        """Follows finish_requests(), in a VM that runs."""
        known = self.known
        self.qemu.take_interrupt(2)
        assert self.pop_all(known['notices']).count(
            struct.pack('I', known['client']['cq']['handle'])) == 1
        assert self.query() == known['attributes'], self.query()
        assert self.get_region('fast', FAST_IOVA) == text('fast')
        self.access_fast(4, READ)
        assert self.get_region() == text('fast')
        self.send_to_server('second', 12)
        assert not self.failed_qps()
        assert not self.attempt(DESTROY_CQ,
                                struct.pack('I', known['destroyed']))
        qpn = struct.pack('>I', known['server']['qpn'] << 8)
        assert self.pass_mad(DREQ, 'client', qpn)[:12] == struct.pack(
            '>II', known['server to'], IDS['server']) + qpn

    def check_failed(self, *others):
        """The RC QPs and 'others' have failed, exactly the open requests are
        flushed, and the objects serve a new connection."""
        self.expect('server', 21, 22, 23, status=FLUSHED)
        assert not self.poll('client')
        self.qemu.take_interrupt(1)
        assert self.failed_qps() == {'client', 'server', *others}
        assert not self.attempt(DESTROY_CQ,
                                struct.pack('I', self.known['destroyed']))
        for name in OTHER:
            self.modify(name, RESET, 0)
            self.put(self.known[name]['send'][0], bytes(16))
        for name, peer in OTHER.items():
            self.known[name + ' psn'] = PSNS[peer]
            self.ready(name)
        self.access_region(24, READ, 4)
        self.expect('server', 24)
        assert self.get(*self.buffer(4)[:2]) == text('region')
