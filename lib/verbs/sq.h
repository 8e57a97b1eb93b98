/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SQ_H
#define VERBS_SQ_H 1

/* The send queue, as all engines use it.
 * ======================================
 *
 * A request stays in the queue until it completes, so that another path can
 * repeat it.  An engine advances 'sent' and calls sq_complete() or sq_fail().
 *
 *         tail          sent           head
 *     ----+-------------+--------------+----> WQEs
 *         | in flight   | to be sent   |
 *
 * Thread-safety: the caller holds the QP's lane. */

#include "verbs/cq.h"
#include "verbs/failure.h"
#include "verbs/qp.h"

void sq_pull(struct qp *);
void sq_complete(struct qp *, unsigned int status, uint32_t vendor_err,
                 struct cq_poller *);
void sq_doom(struct swqe *, unsigned int status);
void sq_fail(struct qp *, unsigned int status, unsigned int vendor_err,
             struct cq_poller *);
void sq_fail_because(struct qp *, unsigned int status, unsigned int vendor_err,
                     enum failure_cause, const char *detail,
                     struct cq_poller *);
void sq_flush(struct qp *, struct cq_poller *);
void sq_reset(struct qp *);
void sq_start(struct qp *, uint32_t psn);
uint64_t sq_ack_timeout_ns(const struct qp *);
uint64_t sq_ask_interval_ns(const struct qp *);

void sq_hold(struct qp *, bool whole);
void sq_drain(struct qp *);
void sq_drained(struct qp *);
void sq_resume(struct qp *);

int sq_local_run(struct qp *, struct swqe *, struct cq_poller *);
void sq_local_run_all(struct qp *, struct cq_poller *);

/* Gives 'wqe', which has left the queue, a completion if it is to have one. */
static PV_INLINE void
sq_report(const struct qp *qp, const struct swqe *wqe, unsigned int status,
          uint32_t vendor_err, struct cq_poller *poller)
{
    static const uint8_t opcodes[] = {
        [WR_RDMA_WRITE] = WC_RDMA_WRITE,
        [WR_RDMA_WRITE_WITH_IMM] = WC_RDMA_WRITE,
        [WR_SEND] = WC_SEND,
        [WR_SEND_WITH_IMM] = WC_SEND,
        [WR_SEND_WITH_INV] = WC_SEND,
        [WR_RDMA_READ] = WC_RDMA_READ,
        [WR_ATOMIC_CMP_AND_SWP] = WC_COMP_SWAP,
        [WR_ATOMIC_FETCH_AND_ADD] = WC_FETCH_ADD,
        [WR_LOCAL_INV] = WC_LOCAL_INV,
        [WR_BIND_MW] = WC_BIND_MW,
        [WR_REG_MR] = WC_REG_MR,
        [WR_WRITTEN] = WC_RDMA_WRITE,
        [WR_WAS_READ] = WC_RDMA_READ,
        [WR_MALFORMED] = WC_SEND,
    };

    if (status || wqe->flags & WR_SIGNALED || qp->sig_all) {
        cq_complete(qp->send_cq, poller, (struct wc) {
            .wr_id = wqe->wr_id,
            .status = status,
            .opcode = opcodes[wqe->opcode],
            .vendor_err = vendor_err,
            .byte_len = wqe->length,
            .qp_num = qp->qpn,
            .src_qp = qp->peer_qpn,
        }, status != WC_SUCCESS);
    }
}

/* Has the executor of 'qp' send what it can. */
static inline void
sq_run(struct qp *qp, struct cq_poller *poller)
{
    qp_executor(qp)->run(qp, poller);
}

/* Returns where what may be sent ends. */
static inline uint32_t
sq_end(const struct send_queue *r)
{
    return PV_UNLIKELY(r->held) ? r->held_from : r->head;
}

/* Is anything sent and not yet acknowledged? */
static inline bool
sq_is_outstanding(const struct send_queue *r)
{
    return r->tail != r->sent || r->sent_ofs;
}

#endif /* lib/verbs/sq.h */
