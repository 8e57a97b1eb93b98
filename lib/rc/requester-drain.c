/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Draining the send queue: the SQD state.
 *
 * What was begun when the QP went to SQD, in whole or in part, is completed:
 * sent to its end, and again where that is needed.  What was not begun is
 * held until the QP goes back to RTS; so is everything of a QP that has no
 * path yet.
 *
 *         tail               held_from       head
 *     ----+------------------+---------------+----> WQEs
 *         | begun: drains    | held          |
 *
 * Source: IBTA 10.3.1.6. */

#include "rc/requester.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"

/* Returns the index of the first WQE of which nothing was sent, not even
 * before a rewind, and stores its PSN in '*psnp'. */
static uint32_t
first_not_begun(const struct qp *qp, uint32_t *psnp)
{
    const struct requester *r = &qp->rqst;
    uint32_t psn = requester_is_outstanding(r)
                   ? sq_entry(qp, r->tail)->psn_first : r->psn;
    uint32_t i;

    *psnp = r->psn;
    if (qp->bound == QP_OFFLOADED) {
        return r->sent;         /* What was handed on. */
    }
    for (i = r->tail; i != r->head; i++) {
        const struct swqe *wqe = sq_entry(qp, i);
        if (chan_psn_diff(psn, r->psn_high) >= 0
            && !(wqe->flags & WR_DONE)) {
            break;
        }
        psn = (psn + wqe_n_psns(wqe)) & CHAN_PSN_MASK;
    }
    *psnp = psn;
    return i;
}

/* 'qp', whose lane is held, is about to move: of what it has begun only the
 * segments that were sent are repeated here, if need be; or, 'whole', all of
 * it is sent, for where it goes nobody could go on in the middle. */
void
requester_hold(struct qp *qp, bool whole)
{
    struct requester *r = &qp->rqst;

    r->hold_psn = r->psn_high;
    if (whole) {
        first_not_begun(qp, &r->hold_psn);
    }
}

/* 'qp', whose lane is held, has just gone to SQD. */
void
requester_drain(struct qp *qp)
{
    struct requester *r = &qp->rqst;
    uint32_t psn;

    r->fail_status = 0;         /* What failed was not begun. */
    r->held_from = first_not_begun(qp, &psn);
    r->held = r->draining = true;
    if (r->tail == r->held_from) {
        requester_drained(qp);
    }
}

/* Everything of 'qp' that had been begun is complete. */
void
requester_drained(struct qp *qp)
{
    qp->rqst.draining = false;
    if (qp->attr.en_sqd_async_notify) {
        device_event(qp->device, EVENT_SQ_DRAINED, qp);
    }
}

/* 'qp', whose lane is held, has just gone to RTS: what was held is sent. */
void
requester_resume_queue(struct qp *qp)
{
    qp->rqst.held = qp->rqst.draining = false;
    requester_run(qp, NULL);
}
