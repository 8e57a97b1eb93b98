/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From a WQE to segments of its payload. */

#include "rc/requester.h"

#include <errno.h>
#include <string.h>

#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/turn.h"

/* Returns whether keys, ranges and rights allow all of 'wqe''s payload to be
 * read. */
bool
requester_may_read(const struct qp *qp, const struct swqe *wqe)
{
    return cursor_check(qp->pd, wqe->sge, wqe->n_sge, 0);
}

static enum chan_op
chan_op_of(const struct swqe *wqe)
{
    static const uint8_t ops[] = {
        [WR_RDMA_WRITE] = CHAN_OP_WRITE,
        [WR_RDMA_WRITE_WITH_IMM] = CHAN_OP_WRITE_IMM,
        [WR_SEND] = CHAN_OP_SEND,
        [WR_SEND_WITH_IMM] = CHAN_OP_SEND_IMM,
        [WR_SEND_WITH_INV] = CHAN_OP_SEND_INV,
    };
    return ops[wqe->opcode];
}

/* Builds the extension of a segment.  Returns its size. */
static inline uint32_t
put_ext(const struct swqe *wqe, enum chan_op op, unsigned int flags,
        uint8_t ext[CHAN_MAX_EXT])
{
    uint32_t n = 0;

    if ((op == CHAN_OP_WRITE || op == CHAN_OP_WRITE_IMM)
        && flags & CHAN_FIRST) {
        struct chan_reth reth = { wqe->remote_addr, wqe->rkey, wqe->length };
        memcpy(ext, &reth, sizeof reth);
        n = sizeof reth;
    }
    if (op != CHAN_OP_SEND && op != CHAN_OP_WRITE && flags & CHAN_LAST) {
        memcpy(ext + n, &wqe->imm, sizeof wqe->imm);
        n += sizeof wqe->imm;
    }
    return n;
}

/* Finds the memory of the next 'size' bytes of 'wqe''s payload.  Returns as
 * cursor_gather().  Adds to 'holds', also on failure. */
static inline int
gather_segment(const struct qp *qp, const struct swqe *wqe, uint32_t size,
               struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    if (PV_LIKELY(size == wqe->length)) {
        return size ? cursor_gather_wqe(qp, wqe, iov, np, holds) : 0;
    }
    struct cursor cursor;

    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, qp->sq.sent_ofs, 0,
                holds);
    return cursor_gather(&cursor, size, iov, np);
}

/* Returns the payload of the message that goes out behind the one at 'sent';
 * 0: none is known to. */
static uint32_t
next_length(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    const struct swqe *wqe = sq_entry(qp, r->sent + 1);

    return r->sent + 1 != sq_end(r) && wqe->opcode <= WR_SEND_WITH_IMM
           && !(wqe->flags & WR_FENCE) ? wqe->length : 0;
}

/* Sends the next segment of 'wqe', the one at 'sent', with 'max_psns' > 0 PSNs
 * at most.  Returns 0, EAGAIN if there is no room, or EACCES for a bad local
 * key or range. */
int
requester_send_segment(struct qp *qp, struct lane *lane, struct swqe *wqe,
                       uint32_t max_psns)
{
    struct send_queue *r = &qp->sq;
    struct transport_iov iov[CURSOR_MAX_IOV];
    struct mr_holds holds;
    uint8_t ext[CHAN_MAX_EXT];
    size_t n_iov = 0;
    uint32_t left = wqe->length - r->sent_ofs;
    uint32_t size = turn_segment_size(lane, &r->turn, left, max_psns);

    mr_holds_init(&holds);
    int error = gather_segment(qp, wqe, size, iov, &n_iov, &holds);
    if (PV_UNLIKELY(error) && size > CHAN_MAX_SEGMENT) {
        mr_holds_release(&holds);
        size = CHAN_MAX_SEGMENT;        /* It has many pieces, perhaps. */
        error = gather_segment(qp, wqe, size, iov, &n_iov, &holds);
    }
    if (PV_UNLIKELY(error)) {
        mr_holds_release(&holds);
        return error;
    }
    unsigned int flags = (r->sent_ofs ? 0 : CHAN_FIRST)
                         | (size == left ? CHAN_LAST : 0);

    enum chan_op op = chan_op_of(wqe);
    uint32_t ext_size = put_ext(wqe, op, flags, ext);
    if (wqe->flags & WR_SOLICITED && flags & CHAN_LAST) {
        flags |= CHAN_SOLICITED;
    }
    if (flags & CHAN_LAST && (wqe->flags & WR_SIGNALED || qp->sig_all)) {
        flags |= CHAN_ACK_REQ;
    }
    struct chan_hdr hdr = {
        .w0 = chan_w0(op, size, flags, qp->peer_qpn),
        .w1 = chan_w1(r->psn, qp->binding.peer, responder_ack_psn(qp)),
    };
    if (PV_UNLIKELY(size >= CHAN_MAX_SEGMENT)) {
        lane->transport->rest = left - size + next_length(qp);
    }
    error = lane->transport->ops->send(lane->transport, hdr, ext, ext_size,
                                       iov, n_iov, size);
    cursor_release_sent(&holds, lane->transport);
    if (error) {
        return error;
    }

    if (flags & CHAN_FIRST) {
        wqe->psn_first = r->psn;
    }
    r->psn = (r->psn + chan_n_segments(size)) & CHAN_PSN_MASK;
    if (PV_LIKELY(chan_psn_diff(r->psn, r->psn_high) > 0)) {
        r->psn_high = r->psn;
    }
    turn_charge(&r->turn, size);
    responder_was_acked(qp);
    lane->sent_last = true;
    if (flags & CHAN_LAST) {
        wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
        r->sent_ofs = 0;
        r->sent++;
        volley_sent(&lane->volley);
        qp_count(&qp->row->tx_messages, 1);
        qp_count(&qp->row->tx_bytes, wqe->length);
    } else {
        r->sent_ofs += size;
    }
    return 0;
}
