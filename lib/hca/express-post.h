/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_EXPRESS_POST_H
#define VERBS_EXPRESS_POST_H 1

/* Posting a request that is like the one before, see express.h: inline, for
 * front ends whose programs' requests have the layout of ibv_send_wr. */

#include "base/spinlock.h"
#include "hca/express.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "wire/counters.h"

enum express_result {
    EXPRESS_POSTED,
    EXPRESS_OTHER,              /* It is another: nothing was done. */
    EXPRESS_REFUSED,            /* It is in the send queue; the device has not
                                 * taken it: express_refused(). */
};

/* Returns the number of pieces and the opcode of 'wr' as one. */
static inline uint64_t
express_shape(const struct hca_send_wr *wr)
{
    uint64_t shape;

    _Static_assert(offsetof(struct hca_send_wr, opcode)
                   == offsetof(struct hca_send_wr, num_sge) + 4, "");
    memcpy(&shape, (const char *) wr + offsetof(struct hca_send_wr, num_sge),
           sizeof shape);
    return shape;
}

/* Posts 'wr' to 'qp', whose lane a moment ago was 'lane', which is held, if it
 * is like the one before.  Each value is compared and stored in the send
 * queue's free entry at once; what is there counts only when 'head' moves. */
static inline enum express_result
express_post(struct qp *qp, const struct lane *lane,
             const struct hca_send_wr *wr)
{
    struct express *x = qp_express(qp);
    struct send_queue *r = &qp->sq;

    if (PV_UNLIKELY(atomic_load_explicit(&x->warmth, memory_order_relaxed)
                    != atomic_load_explicit(&lane_express(lane)->warmth,
                                            memory_order_relaxed)
                    || !wr || wr->next
                    || express_shape(wr) != express_shape(&x->wr)
                    || r->head - r->tail >= x->max_send)) {
        return EXPRESS_OTHER;
    }
    struct swqe *wqe = sq_entry(qp, r->head);
    wqe->kind = x->kind;
    if (PV_UNLIKELY(wr->send_flags
                    & ~(WR_FENCE | WR_SIGNALED | WR_SOLICITED))) {
        return EXPRESS_OTHER;
    }
    wqe->flags = wr->send_flags;
    x->wr.send_flags = wr->send_flags | WR_SIGNALED;
    wqe->rkey = wr->rkey;       /* Which a SEND has not. */
    if (PV_UNLIKELY(!x->no_rkey && wr->rkey != x->rkey)) {
        return EXPRESS_OTHER;
    }
    const struct hca_sge *sge = wr->sg_list;
    wqe->sge[0].lkey = sge->lkey;
    if (PV_UNLIKELY(sge->lkey != x->lkey)) {
        return EXPRESS_OTHER;
    }
    uint64_t length = sge->length, addr = sge->addr;
    wqe->length = wqe->sge[0].length = x->sge.length = length;
    wqe->sge[0].addr = x->sge.addr = addr;
    if (PV_UNLIKELY(length - 1 >= x->max_length
                    || addr - x->iova > x->size - length)) {
        return EXPRESS_OTHER;
    }
    wqe->wr_id = wr->wr_id;
    wqe->imm = x->wr.imm = wr->imm;
    wqe->remote_addr = x->wr.remote_addr = wr->remote_addr;
    struct counters_row *row = qp->row;
    counters_add(&row->tx_bytes, length);
    counters_add(&row->tx_messages, 1);
    wqe->psn_first = x->next_psn;
    wqe->psn_last = x->next_psn++;
    x->wr.wr_id = x->wr_id | r->head;
    r->head = r->sent = r->head + 1;
    return PV_LIKELY(!x->direct.post(x->direct.qp,
                                     (struct ibv_send_wr *) &x->wr,
                                     (struct ibv_send_wr **) &x->bad))
           ? EXPRESS_POSTED : EXPRESS_REFUSED;
}

/* Completes what 'wc', of the device, says was executed, in place, if it is
 * an expected one of a QP of 'cq' that its program wants to hear of.  Returns
 * false if it is another. */
static inline bool
express_complete(const struct cq *cq, const struct lane *lane, struct wc *wc)
{
    uint64_t id = wc->wr_id, next = id + 1;
    struct express *x
        = lane_express(lane)->by_slot[id >> 48 & lane_express(lane)->mask];
    struct qp *qp = LIST_ELEMENT(x, struct qp, express_room);
    const struct swqe *wqe;

    if (PV_UNLIKELY(x->expected != id || wc->status || qp->send_cq != cq
                    || (uint32_t) id == qp->sq.sent)) {
        return false;
    }
    wqe = sq_entry(qp, (uint32_t) id);
    if (PV_UNLIKELY(!(wqe->flags & WR_SIGNALED) && !qp->sig_all)) {
        return false;
    }
    wc->wr_id = wqe->wr_id;
    wc->qp_num = qp->qpn;
    x->expected = next;
    qp->sq.tail = (uint32_t) next;
    return true;
}

#endif /* lib/hca/express-post.h */
