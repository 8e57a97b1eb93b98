/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/shortcut.h"

#include "rc/responder-answer.h"
#include "verbs/cq.h"

/* What messages that take the shortcut may differ in. */
#define VARYING ((uint64_t) 0xffffff << 32 \
                 | (uint64_t) (CHAN_SOLICITED | CHAN_ACK_REQ) << 24)

/* Places the 'length' bytes at 'body', which the peer may write, where the
 * next receive of 'qp' says.  Returns that, or NULL if there is something
 * special about it. */
static inline const struct rwqe *
place(const struct qp *qp, const uint8_t *body, uint32_t length)
{
    const struct rq *rq = qp->rq;
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_relaxed);
    /* Acquire: pairs with the release in rq_commit(). */
    if (PV_UNLIKELY(tail == atomic_load_explicit(&rq->head,
                                                 memory_order_acquire))) {
        return NULL;
    }
    const struct rwqe *rwqe = rq_entry(rq, tail);
    const struct sge *sge = &rwqe->sge[0];
    if (PV_UNLIKELY(rwqe->n_sge != 1 || length > sge->length)) {
        return NULL;
    }
    uint8_t *base;
    if (PV_UNLIKELY(!cursor_sole_piece(qp, sge, length, ACCESS_LOCAL_WRITE,
                                       &base))) {
        return NULL;
    }
    copy_small(base, body, length);
    return rwqe;
}

/* The peer has executed everything up to and including 'psn', it says.
 * Completes the oldest request if it is just that, a SEND, and its completion
 * is for 'poller' or nobody.  Returns false if not, or if one that we executed
 * ourselves waits behind it. */
static inline bool
acked_one(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    const struct swqe *wqe = sq_entry(qp, r->tail);

    if (PV_UNLIKELY(r->tail == r->sent || wqe->psn_last != psn || r->n_rd
                    || r->unusual || wqe->opcode != WR_SEND
                    || (r->tail + 1 != r->sent
                        && wqe_is_local(sq_entry(qp, r->tail + 1))))) {
        return false;
    }
    if (wqe->flags & WR_SIGNALED || qp->sig_all) {
        if (PV_UNLIKELY(qp->send_cq != poller->cq)) {
            return false;
        }
        poller->wc[poller->got++] = (struct wc) {
            .wr_id = wqe->wr_id,
            .opcode = WC_SEND,
            .byte_len = wqe->length,
            .qp_num = qp->qpn,
            .src_qp = qp->peer_qpn,
        };
    }
    r->tail++;
    r->acked = psn;
    qp_rc(qp)->retry_left = qp->attr.retry_cnt;
    qp_rc(qp)->rnr_left = qp->attr.rnr_retry;
    return true;
}

/* May 'qp' receive, with nobody to be told of it?  Who only receives may stay
 * in RTR. */
static inline bool
may_receive(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return PV_LIKELY(state == QPS_RTS)
           || (state == QPS_RTR && qp->resp.established);
}

/* Executes the next message of 'lane', if it is one for 'qp' and there is
 * nothing special about it.  Returns false if not; then an acknowledgement
 * that it carries may have been heard, which does no harm twice. */
static inline bool
receive_one(struct lane *lane, struct qp *qp, struct cq_poller *poller)
{
    struct ring_end *ring = lane->ring;
    struct responder *resp = &qp->resp;
    uint64_t w0, w1;

    if (!ring_look(ring, &w0)) {
        return false;
    }
    const uint64_t plain = chan_w0(CHAN_OP_SEND, 0, CHAN_FIRST | CHAN_LAST,
                                   qp->qpn);
    uint32_t length = chan_length(w0);
    if (PV_UNLIKELY((w0 ^ plain) & ~VARYING || length - 1 >= CHAN_HEAD_BODY)) {
        return false;
    }
    if (lane->sent_last) {      /* We are likely to answer. */
        lane->sent_last = false;
        lane->n_one_way = 0;
        prefetch_write(ring_slot(ring->tx, ring->head));
    }
    const struct chan_slot *slot = ring_slot(ring->rx, ring->tail);
    copy_once(&w1, &slot->w1, sizeof w1);
    if (PV_UNLIKELY(!binding_accepts(&qp->binding, chan_syndrome(w1)))) {
        return false;
    }
    if (chan_acked(w1) != qp->sq.acked) {
        if (!acked_one(qp, chan_acked(w1), poller)) {
            requester_acked(qp, chan_acked(w1), poller);
        }
        if (poller->got == poller->n) {
            return false;
        }
    }
    if (PV_UNLIKELY(qp->recv_cq != poller->cq || resp->unusual
                    || chan_psn(w1) != resp->psn || !may_receive(qp))) {
        return false;
    }
    const struct rwqe *rwqe = place(qp, slot->body, length);
    if (PV_UNLIKELY(!rwqe)) {
        return false;
    }

    marks_store(lane, qp, resp->psn);
    poller->wc[poller->got++] = (struct wc) {
        .wr_id = rwqe->wr_id,
        .opcode = WC_RECV,
        .byte_len = length,
        .qp_num = qp->qpn,
        .src_qp = qp->peer_qpn,
    };
    uint32_t tail = atomic_load_explicit(&qp->rq->tail, memory_order_relaxed);
    /* Release: pairs with the acquire in rq_next(). */
    atomic_store_explicit(&qp->rq->tail, tail + 1, memory_order_release);
    responder_executed(qp, length, chan_flags(w0), false);
    ring_advance(lane->transport, ring, 1);
    return true;
}

/* Executes up to 'max' messages of 'lane', which is held and has a ring, for
 * 'poller', as long as there is nothing special about them.  Returns how
 * many. */
unsigned int
shortcut_receive(struct lane *lane, struct cq_poller *poller,
                 unsigned int max)
{
    struct qp *qp = lane->last_qp;
    unsigned int n = 0;

    if (PV_UNLIKELY(!qp || !poller->direct || qp->type != QP_RC || qp->srq
                    || qp->source || lane->unknown)) {
        return 0;
    }
    while (n < max && poller->got < poller->n
           && receive_one(lane, qp, poller)) {
        n++;
    }
    if (n) {
        atomic_store_explicit(&lane->next, lane->transport->next,
                              memory_order_relaxed);
        if (ring_owes_room(lane->ring)) {
            lane->transport->ops->flush(lane->transport);
        }
    }
    return n;
}
