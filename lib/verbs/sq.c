/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/sq.h"

#include <errno.h>

#include "base/clock.h"
#include "base/wrap.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/mr-fast.h"
#include "verbs/mw.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"

/* Between two requests for the path of a QP without a time-out. */
#define NO_TIMEOUT_ASK_NS (100 * CLOCK_NS_PER_MS)

/* There is room for what the source of 'qp' has left, which goes when it is
 * its turn. */
void
sq_pull(struct qp *qp)
{
    if (pull_sends(qp)) {
        turn_wait(qp_lane(qp), &qp->sq.turn);
    }
}

/* Completes the WQE at 'tail' with 'status' (enum wc_status). */
void
sq_complete(struct qp *qp, unsigned int status, uint32_t vendor_err,
                   struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    const struct swqe *wqe = sq_entry(qp, r->tail++);

    if (PV_UNLIKELY(r->n_rd)) {
        r->n_rd -= wqe_is_rd(wqe);
    }
    sq_report(qp, wqe, status, vendor_err, poller);
}

/* Makes 'wqe', which has not begun, fail with 'status' in its turn. */
void
sq_doom(struct swqe *wqe, unsigned int status)
{
    wqe->opcode = WR_MALFORMED;
    wqe->flags = WR_SIGNALED | WR_DOOMED;
    wqe->n_sge = 0;
    wqe->length = 0;
    wqe->imm = status;
}

/* Fails the oldest WQE of 'qp' with 'status', flushes the others, and moves
 * the QP to the error state: of the send queue alone, where nobody but us can
 * be to blame. */
void
sq_fail(struct qp *qp, unsigned int status, unsigned int vendor_err,
               struct cq_poller *poller)
{
    const struct swqe *wqe = sq_entry(qp, qp->sq.tail);
    const char *detail = NULL;

    if (qp->sq.tail != qp->sq.head && wqe->opcode == WR_MALFORMED
        && wqe->flags & WR_DOOMED) {
        status = wqe->imm;
        detail = "--strict or --fail has failed it";
    }
    sq_fail_because(qp, status, vendor_err, FAILURE_BY_STATUS, detail, poller);
}

/* The same, with a 'cause'.  The program is told 'detail' instead, unless that
 * is NULL. */
void
sq_fail_because(struct qp *qp, unsigned int status, unsigned int vendor_err,
                enum failure_cause cause, const char *detail,
                struct cq_poller *poller)
{
    failure_record(qp, status, cause);  /* Before the program can end. */
    if (qp->type == QP_RC) {
        stop_begin(qp, status == WC_RETRY_EXC_ERR);
    }
    lane_reclaim(qp_lane(qp), qp);      /* Its buffers may be used again. */
    if (qp->sq.tail != qp->sq.head) {
        explain_send(qp, sq_entry(qp, qp->sq.tail), status,
                     detail ? detail : failures_describe(cause));
        sq_complete(qp, status, vendor_err, poller);
    }
    if (PV_LIKELY(qp->type == QP_RC)) {
        qp_set_error(qp, poller);
    } else {
        qp_set_sq_error(qp, poller);
    }
}

/* Nothing in the send queue of 'qp' is in flight or held any more. */
static void
forget_sends(struct qp *qp)
{
    struct send_queue *r = &qp->sq;

    lane_reclaim(qp_lane(qp), qp);
    qp->engine->forget_sends(qp);
    turn_leave(&r->turn);
    r->sent_ofs = 0;
    r->fail_status = 0;
    r->n_rd = 0;
    r->bypassed = 0;
    r->awaits_idle = false;
    r->held = r->draining = false;
}

/* Completes everything in the send queue with a flush error. */
void
sq_flush(struct qp *qp, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;

    forget_sends(qp);
    /* The source of a pulled queue has as much again, or a little more; a
     * guest that never ends may ring again. */
    for (int i = 0; !i || (i < 3 && qp->source && pull_sends(qp)); i++) {
        while (r->tail != r->head) {
            sq_complete(qp, WC_WR_FLUSH_ERR, 0, poller);
        }
    }
    r->sent = r->head;
}

/* Empties the send queue of 'qp', which goes to RESET. */
void
sq_reset(struct qp *qp)
{
    forget_sends(qp);
    qp->sq.head = qp->sq.sent = qp->sq.tail = wrap_first_count(WRAP_STEPS);
    qp->sq.source_left = false;
    sq_start(qp, 0);
}

/* Begins sending with PSN 'psn'. */
void
sq_start(struct qp *qp, uint32_t psn)
{
    qp->sq.psn = qp->sq.psn_high = qp->sq.hold_psn = psn & CHAN_PSN_MASK;
    qp->sq.acked = (psn - 1) & CHAN_PSN_MASK;
}

/* Returns the local ack time-out of 'qp', in nanoseconds; UINT64_MAX for
 * never (IBTA 9.7.6.1.3). */
uint64_t
sq_ack_timeout_ns(const struct qp *qp)
{
    return qp->attr.timeout ? UINT64_C(4096) << qp->attr.timeout : UINT64_MAX;
}

/* How often the agent is asked again for the path of 'qp', which has
 * something to send, in nanoseconds. */
uint64_t
sq_ask_interval_ns(const struct qp *qp)
{
    uint64_t timeout_ns = sq_ack_timeout_ns(qp);
    return timeout_ns == UINT64_MAX ? NO_TIMEOUT_ASK_NS : timeout_ns;
}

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

/* Returns the index of the first WQE of which nothing was sent, not even
 * before a rewind, and stores its PSN in '*psnp'. */
static uint32_t
first_not_begun(const struct qp *qp, uint32_t *psnp)
{
    const struct send_queue *r = &qp->sq;
    uint32_t psn = sq_is_outstanding(r)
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
        psn = (psn + qp_wqe_psns(qp, wqe)) & CHAN_PSN_MASK;
    }
    *psnp = psn;
    return i;
}

/* 'qp', whose lane is held, is about to move: of what it has begun only the
 * segments that were sent are repeated here, if need be; or, 'whole', all of
 * it is sent, for where it goes nobody could go on in the middle. */
void
sq_hold(struct qp *qp, bool whole)
{
    struct send_queue *r = &qp->sq;

    r->hold_psn = r->psn_high;
    if (whole) {
        first_not_begun(qp, &r->hold_psn);
    }
    if (r->tail != r->sent) {
        lane_await_acks(qp_lane(qp));
    }
}

/* 'qp', whose lane is held, has just gone to SQD. */
void
sq_drain(struct qp *qp)
{
    struct send_queue *r = &qp->sq;
    uint32_t psn;

    r->fail_status = 0;         /* What failed was not begun. */
    r->held_from = first_not_begun(qp, &psn);
    r->held = r->draining = true;
    if (r->tail == r->held_from) {
        sq_drained(qp);
    } else {
        lane_await_acks(qp_lane(qp));
    }
}

/* Everything of 'qp' that had been begun is complete. */
void
sq_drained(struct qp *qp)
{
    qp->sq.draining = false;
    if (qp->attr.en_sqd_async_notify) {
        device_event(qp->device, EVENT_SQ_DRAINED, qp);
    }
}

/* 'qp', whose lane is held, has just gone to RTS: what was held is sent. */
void
sq_resume(struct qp *qp)
{
    qp->sq.held = qp->sq.draining = false;
    sq_run(qp, NULL);
}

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

static int
execute(struct qp *qp, const struct swqe *wqe)
{
    if (wqe->opcode == WR_BIND_MW) {
        return mw_bind(qp, wqe);
    } else if (wqe->opcode == WR_REG_MR) {
        return mr_fast_register(qp, wqe);
    }
    int error = mr_fast_invalidate(qp, wqe->imm, false);
    return error == ENOENT ? mw_invalidate(qp, wqe->imm, false) : error;
}

/* Executes 'wqe', a local one, the one at 'sent'.  Returns 0, or EKEYREJECTED
 * if it is to fail. */
int
sq_local_run(struct qp *qp, struct swqe *wqe, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;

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
        sq_complete(qp, WC_SUCCESS, 0, poller);
        if (r->draining && r->tail == r->held_from) {
            sq_drained(qp);
        }
        if (r->source_left) {
            sq_pull(qp);
        }
    } else {
        lane_await_acks(qp_lane(qp));
    }
    return 0;
}

/* Executes the local ones at the head of the send queue of 'qp', which has
 * nothing outstanding and no way to send. */
void
sq_local_run_all(struct qp *qp, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;

    while (atomic_load_explicit(&qp->state, memory_order_relaxed) == QPS_RTS
           && r->sent != r->head && !sq_is_outstanding(r)) {
        struct swqe *wqe = sq_entry(qp, r->sent);
        if (!wqe_is_local(wqe)) {
            break;
        }
        int error = sq_local_run(qp, wqe, poller);
        if (error) {
            sq_fail(qp, WC_MW_BIND_ERR, error, poller);
        }
    }
}
