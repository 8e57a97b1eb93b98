/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Receives, lent to a device.
 *
 * They stay in the QP's receive queue until they complete, so that taking them
 * back is forgetting that they were lent.  (For those of an SRQ see
 * shadow-srq.c.)  More are lent when few are left, all that there are.
 *
 *            tail            lent            head
 *     -------+---------------+---------------+----> receive queue
 *            | on the device | not yet       | */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>

#include "hca/ibv/windows.h"
#include "hca/memory/shadow-fast.h"
#include "hca/memory/shadow-sge.h"
#include "verbs/cq.h"
#include "verbs/explain.h"
#include "verbs/mr-private.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "wire/counters.h"

/* Receives posted in one call. */
#define BATCH_WRS 16
#define BATCH_SGES 64

struct batch {
    struct hca_recv_wr wrs[BATCH_WRS];
    struct hca_sge sges[BATCH_SGES];
    unsigned int n_wrs, n_sges;
};

/* Returns how many SGEs of 'rwqe' the device of 'link' takes.  A native peer
 * has no other path, so its messages must fit into these. */
uint32_t
shadow_recv_n_sge(const struct shadow_link *link, const struct rwqe *rwqe)
{
    uint32_t max_sge = hca_get_attr(link->hca)->max_sge;

    return rwqe->n_sge < max_sge ? rwqe->n_sge : max_sge;
}

/* Finds what the pieces of 'rwqe', of a queue in 'pd', are on 'link'.  What
 * is wrong with them the device shall find when a message needs them.  Returns
 * 0; EAGAIN if a region has to be registered first; with SHADOW_UNFIT why one
 * cannot be, or that the device takes fewer SGEs: then, too, all of 'out' is
 * filled. */
int
shadow_translate_recv(const struct pd *pd, struct shadow_link *link,
                      const struct rwqe *rwqe, struct hca_sge *out)
{
    int unfit = shadow_recv_n_sge(link, rwqe) < rwqe->n_sge
                ? SHADOW_UNFIT | EMSGSIZE : 0;
    bool failed = false;        /* No message gets past an earlier SGE. */

    for (unsigned int i = 0; i < rwqe->n_sge; i++) {
        int error = shadow_translate_sge(pd, link, &rwqe->sge[i],
                                         ACCESS_LOCAL_WRITE, &out[i]);
        if (error == EAGAIN && !failed) {
            return error;
        } else if (PV_UNLIKELY(error)) {
            failed = true;
            atomic_store(&link->bad_receives, true);
            unfit = error & SHADOW_UNFIT ? error : unfit;
        }
    }
    return unfit;
}

/* Adds 'rwqe', lent as number 'index', to 'batch'.  Returns as the above. */
static int
translate(const struct shadow_qp *s, const struct rwqe *rwqe, uint32_t index,
          struct batch *batch)
{
    struct hca_recv_wr *wr = &batch->wrs[batch->n_wrs];
    struct hca_sge *sges = &batch->sges[batch->n_sges];

    int error = shadow_translate_recv(s->qp->pd, s->sl->link, rwqe, sges);
    if (error && (error == EAGAIN || !s->sl->native)) {
        return error;
    }
    wr->wr_id = s->wr_id | SHADOW_RECV | index;
    wr->next = NULL;
    wr->sg_list = sges;
    wr->num_sge = shadow_recv_n_sge(s->sl->link, rwqe);
    if (batch->n_wrs) {
        wr[-1].next = wr;
    }
    batch->n_wrs++;
    batch->n_sges += rwqe->n_sge;
    return 0;
}

/* Posts 'batch'.  Returns how many the device took. */
static unsigned int
post(struct shadow_qp *s, struct batch *batch)
{
    struct hca_recv_wr *bad = NULL;
    unsigned int n = batch->n_wrs;

    if (n && hca_post_recv(s->hca, batch->wrs, &bad)) {
        n = 0;
        while (n < batch->n_wrs && &batch->wrs[n] != bad) {
            n++;
        }
    }
    s->n_lent += n;
    batch->n_wrs = batch->n_sges = 0;
    return n;
}

/* Returns the end of the QP's own receives, pulled if need be; says that more
 * are wanted if there are none. */
static uint32_t
own_end(struct qp *qp, struct shadow_qp *s)
{
    struct rq *rq = qp->rq;
    uint32_t head = atomic_load_explicit(&rq->head, memory_order_acquire);

    if (s->lent == head) {
        /* Say so first, look again after: also into a guest's ring. */
        atomic_store_explicit(&rq->starved, true, memory_order_seq_cst);
        head = atomic_load_explicit(&rq->head, memory_order_seq_cst);
        while (qp->source
               && head - atomic_load_explicit(&rq->tail, memory_order_relaxed)
                  < s->max_recv
               && pull_recv(qp)) {
            head = atomic_load_explicit(&rq->head, memory_order_relaxed);
        }
    }
    return head;
}

/* A receive of 's' cannot be lent: 'error', as of shadow_translate_recv().  A
 * guest's sends wait with it, since the peer may answer them. */
void
shadow_cannot_lend(struct shadow_qp *s, int error)
{
    if (error != EAGAIN) {
        s->recv_waits = false;
        shadow_unfit(s, error);
    } else if (!s->recv_waits && !s->sealed) {
        s->recv_waits = true;
        s->rts = s->rts && !s->qp->source;
        shadow_block(s);
    }
}

/* Returns 0, or as shadow_translate_recv() for the receive that is next. */
static int
lend_own(struct qp *qp, struct shadow_qp *s)
{
    struct batch batch = { .n_wrs = 0 };

    for (;;) {
        uint32_t end = own_end(qp, s), i = s->lent;
        int error = 0;
        while (i != end && s->n_lent + batch.n_wrs < s->max_recv) {
            const struct rwqe *rwqe = rq_entry(qp->rq, i);
            if (batch.n_wrs == BATCH_WRS
                || batch.n_sges + rwqe->n_sge > BATCH_SGES) {
                break;
            }
            error = translate(s, rwqe, i, &batch);
            if (error) {
                break;
            }
            i++;
        }
        unsigned int n = batch.n_wrs;
        unsigned int taken = post(s, &batch);
        s->lent += taken;
        if (!n || taken < n || error) {
            return error;
        }
    }
}

/* Lends the device what receives of 'qp' it has room for. */
void
shadow_lend(struct qp *qp)
{
    struct shadow_qp *s = shadow_of(qp);
    int error = 0;

    if (!s->sealed && !s->unfit
        && atomic_load_explicit(&qp->state, memory_order_relaxed) != QPS_ERR) {
        error = s->srq ? shadow_srq_lend(s->srq) : lend_own(qp, s);
    }
    if (PV_UNLIKELY(error)) {
        shadow_cannot_lend(s, error);
    } else {
        atomic_store_explicit(&s->recv_waits, false, memory_order_relaxed);
    }
}

/* Copies the SGEs of the receive that 's' waits for to 'sges', which has room
 * for WR_MAX_SGE.  Returns their number. */
static unsigned int
copy_next_sges(const struct shadow_qp *s, struct sge *sges)
{
    unsigned int n = 0;

    if (s->srq) {
        return shadow_srq_needs(s->srq, sges);
    }
    for (const struct rwqe *rwqe = rq_entry(s->qp->rq, s->lent);
         n < rwqe->n_sge; n++) {
        sges[n] = rwqe->sge[n];
    }
    return n;
}

/* Lends 's' the receives that its QP has, also those whose memory is new to
 * the device.  The mutex is held, and no lane.  Returns 0, or EINPROGRESS with
 * 's' parked. */
int
shadow_lend_all(struct shadow_qp *s)
{
    struct shadow_link *link = s->sl->link;
    struct lane *lane = s->sl->lane;

    while (!link->gone) {
        struct sge sges[WR_MAX_SGE];

        spin_lock(&lane->lock);
        if (!s->sealed) {
            shadow_lend(s->qp);
        }
        bool waits = s->recv_waits;
        unsigned int n = waits ? copy_next_sges(s, sges) : 0;
        spin_unlock(&lane->lock);
        if (!waits) {
            break;
        } else if (shadow_register(link, sges, n, true) == EINPROGRESS) {
            shadow_pinner_park(s);
            return EINPROGRESS;
        }
    }
    return 0;
}

/* Takes what is lent back: those of an SRQ stay where they are. */
void
shadow_take_back(struct shadow_qp *s)
{
    s->lent = atomic_load_explicit(&s->qp->rq->tail, memory_order_relaxed);
    s->n_lent = 0;
    s->recv_waits = false;
}

/* Completes the receive 'wr_id' of 's' as '*from' says. */
void
shadow_complete_recv(struct shadow_qp *s, const struct hca_wc *from,
                     uint64_t wr_id, struct cq_poller *poller)
{
    uint32_t flags = from->wc_flags & WC_WITH_IMM;
    uint32_t imm = flags ? from->imm : 0;
    struct qp *qp = s->qp;

    if (PV_UNLIKELY(s->silent)) {
        return;
    }
    if (PV_UNLIKELY(from->wc_flags & HCA_WC_MAY_INVALIDATE) && !from->status
        && hca_wc_invalidates(s->sl->link->hca, from->wc_flags)) {
        shadow_fast_received(s, from->imm);
        imm = from->imm;
        flags = WC_WITH_INV;
    }
    if (PV_UNLIKELY(atomic_load_explicit(&qp->state, memory_order_relaxed)
                    == QPS_RTR)) {
        shadow_established(s);
    }
    if (PV_UNLIKELY(from->status)) {
        explain_completion(qp->device, qp->qpn, wr_id, from->status);
    }
    const struct wc wc = {
        .wr_id = wr_id,
        .status = from->status,
        .opcode = from->status ? WC_RECV : from->opcode,
        .vendor_err = from->vendor_err,
        .byte_len = from->byte_len,
        .imm = imm,
        .qp_num = qp->qpn,
        .src_qp = qp->peer_qpn,
        .wc_flags = flags,
    };
    cq_complete(qp->recv_cq, poller, wc, true);
    qp_count(&qp->row->rx_messages, 1);
    qp_count(&qp->row->rx_bytes, from->byte_len);
}

/* The receive of its own that '*from' names, the oldest one lent, is done
 * with. */
void
shadow_received(struct shadow_qp *s, const struct hca_wc *from,
                struct cq_poller *poller)
{
    struct rq *rq = s->qp->rq;
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_relaxed);

    if (PV_UNLIKELY((uint32_t) from->wr_id != tail || !s->n_lent)) {
        return;                 /* Of no receive of ours. */
    }
    s->n_lent--;

    const struct rwqe *rwqe = rq_entry(rq, tail);
    struct hca_wc failed;
    from = shadow_sge_received(s, s->qp->pd, rwqe, from, &failed);
    shadow_complete_recv(s, from, rwqe->wr_id, poller);
    /* Release: pairs with the acquire in rq_next(). */
    atomic_store_explicit(&rq->tail, tail + 1, memory_order_release);
}
