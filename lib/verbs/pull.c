/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/pull.h"

#include <errno.h>

#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "verbs/srq.h"

#define KNOWN_FLAGS (WR_FENCE | WR_SIGNALED | WR_SOLICITED | WR_INLINE)

/* Adds up the lengths of 'n_sge' pieces. */
static uint64_t
sum_sges(const struct sge *sge, uint32_t n_sge)
{
    uint64_t length = 0;

    for (uint32_t i = 0; i < n_sge; i++) {
        length += sge[i].length;
    }
    return length;
}

/* Can 'wqe', as a source made it, be executed?  Its length is ours to
 * tell. */
bool
pull_check_send(const struct qp *qp, struct swqe *wqe)
{
    const struct wq *wq = &qp->sq.wq;

    if (wqe->flags & ~(unsigned int) KNOWN_FLAGS) {
        return false;
    }
    if (wqe->flags & WR_INLINE) {
        if (wqe->n_sge || wqe->length > wq->max_inline) {
            return false;
        }
    } else {
        if (wqe->n_sge > wq->max_sge) {
            return false;
        }
        uint64_t length = sum_sges(wqe->sge, wqe->n_sge);
        if (length > qp->device->attr.max_msg_size) {
            return false;
        }
        wqe->length = length;
    }
    return (wqe->opcode <= WR_SEND_WITH_IMM && qp->type != QP_UD)
           || !qp->engine->check_send(qp, wqe);
}

/* Moves what the source of 'qp' has to the send queue, as far as there is
 * room.  The lane is held.  Returns whether there was anything. */
PV_FLATTEN bool
pull_sends(struct qp *qp)
{
    struct send_queue *r = &qp->sq;
    uint32_t head = r->head;
    struct swqe *wqe;

    while ((wqe = sq_next(qp)) && qp->source->pull_send(qp, wqe)) {
        if (!pull_check_send(qp, wqe)) {
            if (qp->source->refuse_send) {
                qp->source->refuse_send(qp, wqe);
            }
            wqe->opcode = WR_MALFORMED;
            wqe->flags = WR_SIGNALED;
            wqe->n_sge = 0;
            wqe->length = 0;
        }
        r->head++;
    }
    r->source_left = !wqe;
    return r->head != head;
}

/* Takes the WQEs that the QP's source has.  Before RTS they stay with the
 * source; in the error states they are flushed. */
void
pull_rung(struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    if (state >= QPS_SQE) {
        sq_flush(qp, NULL);
    } else if (state >= QPS_RTS) {
        pull_sends(qp);
    }
}

/* The same without the lane held, and sends them. */
void
qp_doorbell(struct qp *qp)
{
    qp_lock(qp);
    pull_rung(qp);
    qp_unlock(qp);
}

/* Makes of a receive that cannot be one that ends its QP as soon as a byte
 * has to be placed: a piece with a key that no region has. */
void
pull_check_recv(uint32_t max_sge, struct rwqe *wqe)
{
    uint64_t length = wqe->n_sge <= max_sge
                      ? sum_sges(wqe->sge, wqe->n_sge) : UINT64_MAX;

    if (length == UINT64_MAX) {
        wqe->n_sge = 1;
        wqe->sge[0] = (struct sge) { .length = UINT32_MAX };
    }
    wqe->length = length < UINT32_MAX ? length : UINT32_MAX;
}

/* Takes one receive from the source of 'qp', whose lane is held.  Returns
 * false if there is none, or if the QP has no source. */
PV_FLATTEN bool
pull_recv(struct qp *qp)
{
    struct rwqe *wqe;
    bool ok = false;

    if (qp->source && qp->source->pull_recv) {
        spin_lock(&qp->rq->lock);
        wqe = rq_next(qp->rq);
        ok = wqe && qp->source->pull_recv(qp, wqe);
        if (ok) {
            pull_check_recv(qp->rq->wq.max_sge, wqe);
            rq_commit(qp->rq);
        }
        spin_unlock(&qp->rq->lock);
    }
    return ok;
}

/* The same for 'srq', whose consumer's lock is held. */
bool
pull_shared_recv(struct srq *srq)
{
    struct rwqe *wqe;
    bool ok;

    spin_lock(&srq->rq.lock);
    wqe = rq_next(&srq->rq);
    ok = wqe && srq->source->pull(srq, wqe);
    if (ok) {
        pull_check_recv(srq->rq.wq.max_sge, wqe);
        rq_commit(&srq->rq);
    }
    spin_unlock(&srq->rq.lock);
    return ok;
}
