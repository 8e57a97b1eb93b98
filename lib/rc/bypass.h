/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_BYPASS_H
#define RC_BYPASS_H 1

/* RC requests on a lane with a bypass (engine.h).
 * ===============================================
 *
 * A WRITE, READ or atomic operation takes the bypass only when all earlier
 * requests of its QP have completed, and completes at once, without a PSN.  So
 * the order of a QP's requests holds across both ways.  The first request of a
 * connection takes the transport, where the responder checks its PSN and
 * learns that the connection is established.
 *
 * A WRITE or READ to a fast region may also pass earlier SENDs: a kernel
 * learns of data by completions, and never by watching its memory.  The
 * request then stays in the queue as a local one that is done.
 *
 * A large segment of a SEND keeps its PSN and its place in the transport, but
 * carries a reference instead of its payload.
 *
 * Place: called by the requester and the responder.
 *
 * Thread-safety: the caller holds the QP's lane. */

#include <errno.h>

#include "rc/requester.h"

int bypass_behind(struct qp *qp, struct swqe *wqe);
void bypass_completed(struct qp *qp);

bool bypass_can_refer(const struct qp *qp, const struct swqe *wqe,
                      uint32_t size);
int bypass_send_reference(struct qp *qp, const struct swqe *wqe, uint64_t w0);
const struct transport_rx *bypass_decode(struct lane *lane,
                                         const struct transport_rx *rx,
                                         struct transport_rx *segment);
int bypass_fetch(const struct qp *qp, const struct transport_rx *segment,
                 const struct rwqe *rwqe);

/* Offers 'wqe', the request at 'sent' of 'qp', to the bypass of 'lane'.
 * Returns 0 if it or a part of it is executed; ENOENT if it is to take the
 * transport; EBUSY if it waits for earlier requests, or has failed the QP. */
static PV_INLINE int
bypass_try(struct qp *qp, struct lane *lane, struct swqe *wqe,
           struct cq_poller *poller)
{
    const unsigned int opcodes = 1 << WR_RDMA_WRITE | 1 << WR_RDMA_READ
                                 | 1 << WR_ATOMIC_CMP_AND_SWP
                                 | 1 << WR_ATOMIC_FETCH_AND_ADD;
    struct send_queue *r = &qp->sq;

    if (!lane->bypass || !(opcodes >> wqe->opcode & 1) || !wqe->length
        || qp->type != QP_RC || r->sent_ofs || r->psn != r->psn_high) {
        return ENOENT;
    }
    if (PV_UNLIKELY(r->tail != r->sent)) {
        return bypass_behind(qp, wqe);
    }
    if (PV_UNLIKELY(r->psn == qp->attr.sq_psn)) {
        return ENOENT;
    }

    enum bypass_result result = lane->bypass->execute(lane->bypass, qp, wqe,
                                                      true);
    if (PV_LIKELY(result == BYPASS_DONE)) {
        r->tail = ++r->sent;
        qp_count_copy(qp, wqe->opcode == WR_RDMA_READ, wqe->length);
        sq_report(qp, wqe, WC_SUCCESS, 0, poller);
        if (PV_UNLIKELY(r->draining || r->source_left)) {
            bypass_completed(qp);
        }
    } else if (result == BYPASS_LOST) {
        sq_fail(qp, WC_REM_OP_ERR, ETIMEDOUT, poller);
        return EBUSY;
    }
    return result == BYPASS_NO ? ENOENT : 0;
}

#endif /* lib/rc/bypass.h */
