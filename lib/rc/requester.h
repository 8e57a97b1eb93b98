/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_REQUESTER_H
#define VERBS_REQUESTER_H 1

/* The requester: sends WQEs, keeps them until they are known executed.
 * ====================================================================
 *
 * A WQE goes out as segments, with a PSN for each CHAN_MAX_SEGMENT bytes or
 * packet; so the PSN of a NAK says where in which WQE to go on.  WQE and
 * payload are kept until the acknowledgement, and a completion with SUCCESS
 * says that the responder executed the request.
 *
 * Place: called with the QP's lane held, by posters, lane_progress() and the
 * background thread's timers.
 *
 * Trust: acknowledgements come from the peer: one for a PSN that was not
 * sent is ignored. */

#include <stdbool.h>
#include <stdint.h>

#include "rc/rc.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "wire/chan-msg.h"

struct cq_poller;
struct transport_rx;

/* Segments under way at most, half of half of what PSNs can tell apart. */
#define REQUESTER_MAX_IN_FLIGHT (1 << 21)

int requester_post(struct qp *, uint32_t n_under_way);
void requester_run(struct qp *, struct cq_poller *);
void requester_handle_ack(struct qp *, uint64_t w1, struct cq_poller *);
void requester_go_back(struct qp *, struct cq_poller *);
void requester_rewind(struct qp *);
void requester_ack_to(struct qp *, uint32_t psn, struct cq_poller *);
void requester_peer_died(struct qp *, struct cq_poller *);
void requester_mourn(struct qp *, struct cq_poller *);

/* requester-wait.c */
void requester_set_wait(struct qp *, enum requester_wait, uint64_t resume_ns);
void requester_resume(struct qp *, struct cq_poller *);
void requester_handle_rnr(struct qp *, unsigned int code, struct cq_poller *);
void requester_no_qp(struct qp *, struct cq_poller *);
void requester_no_target(struct qp *, bool is_unready, const char *reason);
void requester_check_step(struct qp *, uint64_t w1, struct cq_poller *);
void requester_timer(struct qp *, uint64_t now_ns);
void requester_replay(struct qp *);
void requester_drop(struct qp *, struct cq_poller *);
void requester_restart(struct qp *);

/* A time in which nothing gets through to the peer. */
struct stall {
    uint64_t since_ns;          /* Its start; now if there is no stall. */
    uint64_t grace_ns;          /* What passes before a retry budget runs. */
    enum failure_cause cause;
};
bool requester_stalled(struct qp *, const struct stall *, uint64_t now_ns);

/* May 'qp' send now?  In SQD what it had begun: see sq_end(). */
static inline bool
requester_may_send(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return (PV_LIKELY(state == QPS_RTS) || state == QPS_SQD)
           && qp->bound == QP_BOUND && !qp->sq.wait;
}

/* Or, if it is on the move, only what it is to be rid of first: see
 * sq_hold()? */
static inline bool
requester_may_repeat(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return (state == QPS_RTS || state == QPS_SQD) && qp->bound == QP_MOVING
           && !qp->sq.wait && qp->sq.psn != qp->sq.hold_psn;
}

/* Is nothing on its way of which it is not known that it was executed? */
static inline bool
requester_is_settled(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;

    return r->psn == r->psn_high && !qp->sq.wait && !r->fail_status
           && chan_psn_diff(r->psn, r->acked) == 1;
}

/* requester-rd.c */
int requester_rd_send(struct qp *, struct swqe *);
void requester_rd_acked(struct qp *, uint32_t psn, struct cq_poller *);
bool requester_rd_handle(struct qp *, const struct transport_rx *,
                         struct cq_poller *);

/* The peer has executed everything up to and including 'psn', which is new and
 * before 'sq.psn'.  Completes those requests of 'qp'.  'ring' is its lane's,
 * or NULL. */
static PV_INLINE void
requester_retire(struct qp *qp, struct ring_end *ring, uint32_t psn,
                 bool any_rd, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;

    if (PV_UNLIKELY((psn - r->acked) & CHAN_PSN_MASK & -LANE_ONE_WAY)
        && ring) {
        ring_own(ring, RING_OWN_AHEAD); /* A stream goes on. */
    }
    r->acked = psn;
    qp_rc(qp)->retry_left = qp->attr.retry_cnt;
    qp_rc(qp)->rnr_left = qp->attr.rnr_retry;
    while (r->tail != r->sent) {
        const struct swqe *wqe = sq_entry(qp, r->tail);

        if (PV_UNLIKELY(chan_psn_is_before(psn, wqe->psn_last))) {
            break;
        }
        r->tail++;
        r->n_rd -= any_rd && wqe_is_rd(wqe);
        sq_report(qp, wqe, WC_SUCCESS, 0, poller);
    }
}

/* The peer has executed everything up to and including 'psn'.  'psn' is the
 * peer's word: ignored unless it is one that was sent.  'ring' is that of the
 * QP's lane, or NULL.  Returns false if the QP may have failed. */
static PV_INLINE bool
requester_acked(struct qp *qp, struct ring_end *ring, uint32_t psn,
                struct cq_poller *poller)
{
    const struct send_queue *r = &qp->sq;

    if (psn == r->acked || PV_UNLIKELY(chan_psn_is_before(psn, r->acked))) {
        return true;
    } else if (PV_LIKELY(ring && !r->unusual) && PV_LIKELY(!r->unusual_acks)
               && PV_LIKELY(chan_psn_is_before(psn, r->psn))) {
        requester_retire(qp, ring, psn, false, poller);
        return true;
    }
    (r->n_rd ? requester_rd_acked : requester_ack_to)(qp, psn, poller);
    return atomic_load_explicit(&qp->state, memory_order_relaxed) != QPS_ERR;
}

#endif /* lib/rc/requester.h */
