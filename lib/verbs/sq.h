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

#include "verbs/qp.h"

void sq_pull(struct qp *);
void sq_complete(struct qp *, unsigned int status, uint32_t vendor_err,
                 struct cq_poller *);
void sq_fail(struct qp *, unsigned int status, unsigned int vendor_err,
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
