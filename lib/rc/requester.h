/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_REQUESTER_H
#define VERBS_REQUESTER_H 1

/* The requester: sends WQEs, keeps them until they are known executed.
 * ====================================================================
 *
 * A WQE goes out as segments, with a PSN for each CHAN_MAX_SEGMENT bytes; so
 * the PSN of a NAK says where in which WQE to go on.  WQE and
 * payload are kept until the acknowledgement, and a completion with SUCCESS
 * says that the responder executed the request.
 *
 *         tail          sent           head
 *     ----+-------------+--------------+----> WQEs
 *         | sent, not   | to be sent   |
 *         | acknowledged|              |
 *
 * Place: called with the QP's lane held, by posters, lane_progress() and the
 * background thread's timers.
 *
 * Trust: acknowledgements come from the peer: one for a PSN that was not
 * sent is ignored. */

#include <stdbool.h>
#include <stdint.h>

#include "verbs/qp.h"
#include "wire/chan-msg.h"

struct cq_poller;
struct mr_holds;
struct transport_iov;
struct transport_rx;

/* Segments under way at most, half of half of what PSNs can tell apart. */
#define REQUESTER_MAX_IN_FLIGHT (1 << 21)

void requester_run(struct qp *, struct cq_poller *);
void requester_handle_ack(struct qp *, uint64_t w1, struct cq_poller *);
void requester_acked(struct qp *, uint32_t psn, struct cq_poller *);
void requester_go_back(struct qp *, struct cq_poller *);
void requester_rewind(struct qp *);
void requester_complete(struct qp *, unsigned int status,
                        uint32_t vendor_err, struct cq_poller *);
void requester_ack_to(struct qp *, uint32_t psn, struct cq_poller *);
void requester_fail(struct qp *, unsigned int status, unsigned int vendor_err,
                    struct cq_poller *);
void requester_flush(struct qp *, struct cq_poller *);
void requester_pull(struct qp *);
void requester_peer_died(struct qp *, struct cq_poller *);
void requester_mourn(struct qp *, struct cq_poller *);
void requester_reset(struct qp *, uint32_t psn);
void requester_start(struct qp *, uint32_t psn);

/* requester-send.c */
int requester_gather(const struct qp *, const struct swqe *,
                     struct transport_iov *, size_t *np, struct mr_holds *);
bool requester_may_read(const struct qp *, const struct swqe *);
int requester_send_segment(struct qp *, struct lane *, struct swqe *,
                           uint32_t max_psns);

/* requester-wait.c */
void requester_set_wait(struct qp *, enum requester_wait, uint64_t resume_ns);
void requester_resume(struct qp *, struct cq_poller *);
void requester_handle_rnr(struct qp *, unsigned int code, struct cq_poller *);
void requester_no_qp(struct qp *, struct cq_poller *);
void requester_no_target(struct qp *);
uint64_t requester_ask_interval_ns(const struct qp *);
void requester_timer(struct qp *, uint64_t now_ns);
void requester_replay(struct qp *);
void requester_drop(struct qp *, struct cq_poller *);
void requester_restart(struct qp *);
bool requester_stalled(struct qp *, uint64_t since_ns, uint64_t now_ns);

/* May 'qp' send now?  In SQD what it had begun: see requester_end(). */
static inline bool
requester_may_send(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return (PV_LIKELY(state == QPS_RTS) || state == QPS_SQD)
           && qp->bound == QP_BOUND && !qp->rqst.wait;
}

/* Returns where what may be sent ends. */
static inline uint32_t
requester_end(const struct requester *r)
{
    return PV_UNLIKELY(r->held) ? r->held_from : r->head;
}

/* Or, if it is on the move, only what it is to be rid of first: see
 * requester_hold()? */
static inline bool
requester_may_repeat(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return (state == QPS_RTS || state == QPS_SQD) && qp->bound == QP_MOVING
           && !qp->rqst.wait && qp->rqst.psn != qp->rqst.hold_psn;
}

/* Is nothing on its way of which it is not known that it was executed? */
static inline bool
requester_is_settled(const struct requester *r)
{
    return r->psn == r->psn_high && !r->wait && !r->fail_status
           && chan_psn_diff(r->psn, r->acked) == 1;
}

/* Is anything sent and not yet acknowledged? */
static inline bool
requester_is_outstanding(const struct requester *r)
{
    return r->tail != r->sent || r->sent_ofs;
}

/* requester-drain.c */
void requester_hold(struct qp *, bool whole);
void requester_drain(struct qp *);
void requester_drained(struct qp *);
void requester_resume_queue(struct qp *);

/* requester-local.c */
int requester_local_run(struct qp *, struct swqe *, struct cq_poller *);
void requester_local_run_all(struct qp *, struct cq_poller *);

/* requester-rd.c */
bool requester_rd_may_start(const struct qp *, const struct swqe *);
int requester_rd_send(struct qp *, struct swqe *);
void requester_rd_acked(struct qp *, uint32_t psn, struct cq_poller *);
bool requester_rd_handle(struct qp *, const struct transport_rx *,
                         struct cq_poller *);

#endif /* lib/rc/requester.h */
