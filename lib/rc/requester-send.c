/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From a WQE to segments of its payload. */

#include "rc/requester.h"

#include <errno.h>
#include <string.h>

#include "rc/turn.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"

/* Finds the memory of bytes [offset, offset + size) of 'wqe''s payload.
 * Returns as cursor_gather().  Adds to 'holds', also on failure. */
static int
gather(const struct qp *qp, const struct swqe *wqe, uint32_t offset,
       uint32_t size, struct transport_iov *iov, size_t *np,
       struct mr_holds *holds)
{
    struct cursor cursor;

    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, offset, 0, holds);
    return cursor_gather(&cursor, size, iov, np);
}

/* The common case of gather(): one SGE, all of it, in one piece of an ordinary
 * region. */
static inline int
gather_fast(const struct qp *qp, const struct swqe *wqe,
            struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    *np = 1;
    if (wqe->flags & WR_INLINE) {
        iov[0] = (struct transport_iov) { (uint8_t *) wqe->data, wqe->length };
        return 0;
    }
    if (wqe->n_sge == 1) {
        const struct sge *sge = &wqe->sge[0];
        const struct mr *mr = mr_lookup(qp->device, sge->lkey);
        if (PV_LIKELY(mr
                      && mr_covers(mr, qp->pd, sge->addr, sge->length, 0))) {
            iov[0].size = mr_piece_at(mr, sge->addr, sge->length, false,
                                      &iov[0].base);
            if (iov[0].size == sge->length) {
                return 0;
            }
        }
    }
    return gather(qp, wqe, 0, wqe->length, iov, np, holds);
}

/* Finds the memory of all of 'wqe''s payload: see gather().  'iov' has room
 * for CURSOR_MAX_IOV. */
int
requester_gather(const struct qp *qp, const struct swqe *wqe,
                 struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    return gather_fast(qp, wqe, iov, np, holds);
}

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

/* Finds the memory of the next 'size' bytes of 'wqe''s payload: see gather().
 * Returns as that does. */
static inline int
gather_segment(const struct qp *qp, const struct swqe *wqe, uint32_t size,
               struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    if (PV_LIKELY(size == wqe->length)) {
        return size ? gather_fast(qp, wqe, iov, np, holds) : 0;
    }
    return gather(qp, wqe, qp->rqst.sent_ofs, size, iov, np, holds);
}

/* Returns the payload of the message that goes out behind the one at 'sent';
 * 0: none is known to. */
static uint32_t
next_length(const struct qp *qp)
{
    const struct requester *r = &qp->rqst;
    const struct swqe *wqe = sq_entry(qp, r->sent + 1);

    return r->sent + 1 != requester_end(r) && wqe->opcode <= WR_SEND_WITH_IMM
           && !(wqe->flags & WR_FENCE) ? wqe->length : 0;
}

/* Sends the next segment of 'wqe', the one at 'sent', with 'max_psns' > 0 PSNs
 * at most.  Returns 0, EAGAIN if there is no room, or EACCES for a bad local
 * key or range. */
int
requester_send_segment(struct qp *qp, struct lane *lane, struct swqe *wqe,
                       uint32_t max_psns)
{
    struct requester *r = &qp->rqst;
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
        .w1 = chan_w1(r->psn, CHAN_ACK, responder_ack_psn(qp)),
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
