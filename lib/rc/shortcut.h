/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SHORTCUT_H
#define VERBS_SHORTCUT_H 1

/* Small SENDs over shared memory, when nothing is special.
 * ========================================================
 *
 * Most messages are SENDs of one piece that fit a slot of the ring, from and
 * to RC QPs where nothing waits, was refused or is repeated.  They go from the
 * program's request to the ring, and from there to the program's buffer and
 * completion, with a third of the instructions that requester, responder and
 * transport need for all there can be.
 *
 *     shortcut_post()     instead of sq_next() ... requester_run()
 *     shortcut_receive()  instead of peek() ... responder_handle() ...
 *
 * Both do all or nothing: whatever is special they leave to the long way, as
 * they find it, and what they did looks as if that had done it.  So neither
 * the peer nor anybody else here can tell.
 *
 * Thread-safety: the lane is held.
 *
 * Trust: as on the long way, a slot's words are read once, into copies, and
 * keys, ranges and rights are checked for each message. */

#include "hca/express-post.h"
#include "rc/requester.h"
#include "transport/ring.h"
#include "verbs/cursor.h"
#include "verbs/qp-private.h"

unsigned int shortcut_receive(struct lane *, struct cq_poller *,
                              unsigned int max);

/* One piece, SEND: see express_shape(). */
#define SHORTCUT_SHAPE ((uint64_t) WR_SEND << 32 | 1)

/* Is 'qp', which may send, on 'lane', which is held, and may what is posted
 * now go out now? */
static inline bool
shortcut_is_open(const struct qp *qp, const struct lane *lane)
{
    const struct send_queue *r = &qp->sq;

    return lane->ring && ring_has_room(lane->ring, 1)
           && lane == atomic_load_explicit(&qp->lane, memory_order_relaxed)
           && atomic_load_explicit(&qp->state, memory_order_relaxed)
              == QPS_RTS
           && qp->bound == QP_BOUND && qp->type == QP_RC && !qp->no_express
           && !r->unusual && !qp_rc(qp)->wait && r->sent == r->head
           && r->head - r->tail < r->wq.max_wr
           && chan_psn_diff(r->psn, r->acked) <= REQUESTER_MAX_IN_FLIGHT
           && list_is_empty(&lane->turns) && !lane->turn;
}

/* Copies the payload 'sge' of a request with 'flags' to 'body', and what has
 * to be kept to 'wqe'.  Returns false if that is not for us. */
static inline bool
shortcut_fill(const struct qp *qp, struct swqe *wqe, unsigned int flags,
              const struct hca_sge *sge, uint8_t *body)
{
    uint32_t length = sge->length;

    if (PV_UNLIKELY(length - 1 >= CHAN_HEAD_BODY)) {
        return false;
    }
    if (flags & WR_INLINE) {
        if (PV_UNLIKELY(length > qp->sq.wq.max_inline)) {
            return false;
        }
        copy_small(wqe->data, (const void *) (uintptr_t) sge->addr, length);
        copy_small(body, wqe->data, length);
        wqe->n_sge = 0;
        return true;
    }

    const struct sge piece = { sge->addr, length, sge->lkey };
    uint8_t *base;
    if (PV_UNLIKELY(!qp->sq.wq.max_sge
                    || !cursor_sole_piece(qp, &piece, length, 0, &base))) {
        return false;
    }
    copy_small(body, base, length);
    wqe->n_sge = 1;
    wqe->sge[0] = piece;
    return true;
}

/* Posts 'wr' to 'qp', whose lane a moment ago was 'lane', which is held, if it
 * can take the shortcut.  Returns false if not: nothing was done. */
static inline bool
shortcut_post(struct qp *qp, struct lane *lane, const struct hca_send_wr *wr)
{
    struct send_queue *r = &qp->sq;

    if (PV_UNLIKELY(!wr || wr->next || express_shape(wr) != SHORTCUT_SHAPE
                    || wr->send_flags
                       & ~(WR_SIGNALED | WR_SOLICITED | WR_INLINE)
                    || !shortcut_is_open(qp, lane))) {
        return false;
    }
    struct ring_end *ring = lane->ring;
    struct swqe *wqe = sq_entry(qp, r->head);
    struct chan_slot *slot = ring_slot(ring->tx, ring->head);
    if (PV_UNLIKELY(!shortcut_fill(qp, wqe, wr->send_flags, wr->sg_list,
                                   slot->body))) {
        return false;
    }

    uint32_t length = wr->sg_list->length;
    unsigned int flags = CHAN_FIRST | CHAN_LAST;
    if (wr->send_flags & WR_SOLICITED) {
        flags |= CHAN_SOLICITED;
    }
    if (wr->send_flags & WR_SIGNALED || qp->sig_all) {
        flags |= CHAN_ACK_REQ;
    }
    struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_SEND, length, flags, qp->peer_qpn),
        .w1 = chan_w1(r->psn, qp->binding.peer, responder_ack_psn(qp)),
    };
    if (PV_UNLIKELY(ring_publish(ring, hdr, 1))) {
        lane->transport->ops->ring(lane->transport);
    }

    /* The peer is at it already; the rest is for us. */
    wqe->wr_id = wr->wr_id;
    wqe->opcode = WR_SEND;
    wqe->flags = wr->send_flags;
    wqe->imm = wr->imm;
    wqe->length = length;
    wqe->psn_first = wqe->psn_last = r->psn;
    r->psn = r->psn_high = (r->psn + 1) & CHAN_PSN_MASK;
    r->head = r->sent = r->head + 1;
    responder_was_acked(qp);
    lane->sent_last = true;
    qp_count(&qp->row->tx_messages, 1);
    qp_count(&qp->row->tx_bytes, length);
    return true;
}

#endif /* lib/rc/shortcut.h */
