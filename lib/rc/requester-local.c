/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Work requests that the requester executes itself: binding a memory window,
 * registering a fast region, and invalidating the key of either.
 *
 * They are executed in their turn: after what was posted before has been sent
 * (with FENCE: after READs and atomic operations before have completed), and
 * before anything posted later is sent, so that a SEND can carry the new key.
 * They take no PSN, and complete when all before them have.  A requester that
 * goes back passes over those that were executed (WR_DONE).  They need no
 * path: a program may bind and wait before the peer is there.
 *
 * Source: IBTA 10.8.3.3, ordering of work requests. */

#include <errno.h>

#include "rc/requester.h"
#include "verbs/mr-fast.h"
#include "verbs/mw.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"

static int
execute(struct qp *qp, const struct swqe *wqe)
{
    if (wqe->opcode == WR_BIND_MW) {
        return mw_bind(qp, wqe);
    } else if (wqe->opcode == WR_REG_MR) {
        return mr_fast_register(qp, wqe);
    }
    int error = mr_fast_invalidate(qp, wqe->imm, false);
    return error == ENOENT ? mw_invalidate(qp, wqe->imm) : error;
}

/* Executes 'wqe', a local one, the one at 'sent'.  Returns 0, or EKEYREJECTED
 * if it is to fail. */
int
requester_local_run(struct qp *qp, struct swqe *wqe, struct cq_poller *poller)
{
    struct requester *r = &qp->rqst;

    if (!(wqe->flags & WR_DONE)) {
        int error = execute(qp, wqe);
        if (error) {
            return error;
        }
        wqe->flags |= WR_DONE;
    }
    wqe->psn_first = r->psn;
    wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
    if (r->tail == r->sent++) {
        requester_complete(qp, WC_SUCCESS, 0, poller);
        if (r->draining && r->tail == r->held_from) {
            requester_drained(qp);
        }
        if (r->source_left) {
            requester_pull(qp);
        }
    }
    return 0;
}

/* Executes the local ones at the head of the send queue of 'qp', which has
 * nothing outstanding and no way to send. */
void
requester_local_run_all(struct qp *qp, struct cq_poller *poller)
{
    struct requester *r = &qp->rqst;

    while (atomic_load_explicit(&qp->state, memory_order_relaxed) == QPS_RTS
           && r->sent != r->head && !requester_is_outstanding(r)) {
        struct swqe *wqe = sq_entry(qp, r->sent);
        if (!wqe_is_local(wqe)) {
            break;
        }
        int error = requester_local_run(qp, wqe, poller);
        if (error) {
            requester_fail(qp, WC_MW_BIND_ERR, error, poller);
        }
    }
}
