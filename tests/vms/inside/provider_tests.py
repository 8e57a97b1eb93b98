# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What rdma-core's suite does not ask of a provider and its device."""
import time
import unittest

from args_parser import parser
from pyverbs import enums
from pyverbs.addr import AHAttr, GlobalRoute
from pyverbs.cq import CQ
from pyverbs.device import Context
from pyverbs.mr import MR
from pyverbs.pd import PD
from pyverbs.pyverbs_error import PyverbsRDMAError
from pyverbs.qp import QP, QPAttr, QPCap, QPInitAttr
from pyverbs.srq import SRQ, SrqAttr, SrqInitAttr
from pyverbs.wr import SGE, RecvWR, SendWR

GID_INDEX = 1                   # Any but the first, which may be of RoCE v1.
DEPTH = 8
N_MESSAGES = 4
SGE_COUNTS = (3, 5, 6, 10, 20)
PIECE = 8                       # Bytes of an SGE.
ROOM = 32 * PIECE               # For a message.


class Loop:
    """An RC QP that is connected to itself."""

    def __init__(self, n_sge, shared=False):
        self.n_sge = n_sge
        self.context = Context(name=parser.get_config()['dev'])
        self.pd = PD(self.context)
        self.cq = CQ(self.context, 2 * DEPTH)
        self.source, self.sink = (
            MR(self.pd, N_MESSAGES * ROOM, enums.IBV_ACCESS_LOCAL_WRITE)
            for _ in range(2))
        self.srq = SRQ(self.pd, SrqInitAttr(SrqAttr(DEPTH, n_sge))
                       ) if shared else None
        self.qp = QP(self.pd, QPInitAttr(
            qp_type=enums.IBV_QPT_RC, scq=self.cq, rcq=self.cq, srq=self.srq,
            cap=QPCap(DEPTH, DEPTH, n_sge, n_sge)))
        attr = QPAttr()
        attr.dest_qp_num = self.qp.qp_num
        attr.timeout, attr.retry_cnt, attr.rnr_retry = 20, 7, 7
        attr.ah_attr = AHAttr(is_global=1, gr=GlobalRoute(
            dgid=self.context.query_gid(1, GID_INDEX), sgid_index=GID_INDEX))
        self.qp.to_rts(attr)

    def pieces(self, mr, message):
        return [SGE(mr.buf + message * ROOM + i * PIECE, PIECE, mr.lkey)
                for i in range(self.n_sge)]

    def exchange(self, opcode):
        """Sends messages, which must arrive whole.  Returns the completions
        of the receives."""
        texts = [''.join(f'{message}:{i:<6}' for i in range(self.n_sge))
                 for message in range(N_MESSAGES)]
        for message, text in enumerate(texts):
            self.source.write(text, len(text), message * ROOM)
            (self.srq or self.qp).post_recv(
                RecvWR(message, self.n_sge, self.pieces(self.sink, message)))
        for message in range(N_MESSAGES):
            self.qp.post_send(SendWR(100 + message, opcode, self.n_sge,
                                     sg=self.pieces(self.source, message)))
        completions = []
        while len(completions) < 2 * N_MESSAGES:        # Until the alarm.
            completions += self.cq.poll(2 * N_MESSAGES)[1]
            time.sleep(0.001)
        assert not any(wc.status for wc in completions), list(
            map(str, completions))
        assert texts == [self.sink.read(len(text), message * ROOM).decode()
                         for message, text in enumerate(texts)]
        return [wc for wc in completions if wc.opcode == enums.IBV_WC_RECV]


class Provider(unittest.TestCase):
    def count_sges(self, shared):
        for n_sge in SGE_COUNTS:
            received = Loop(n_sge, shared).exchange(enums.IBV_WR_SEND)
            self.assertEqual([(wc.wr_id, wc.byte_len) for wc in received],
                             [(i, n_sge * PIECE) for i in range(N_MESSAGES)])

    def test_sge_counts(self):
        self.count_sges(shared=False)

    def test_sge_counts_of_an_srq(self):
        self.count_sges(shared=True)

    def test_too_many_sges_are_refused(self):
        limit = Loop(1).context.query_device().max_sge
        with self.assertRaises(PyverbsRDMAError):
            Loop(limit + 1)

    def test_send_with_invalidate_arrives_plain(self):
        received = Loop(1).exchange(enums.IBV_WR_SEND_WITH_INV)
        self.assertEqual([wc.wc_flags for wc in received], [0] * N_MESSAGES)
