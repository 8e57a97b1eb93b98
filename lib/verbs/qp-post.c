/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Posting, and who may: a QP belongs to whoever holds its lane. */

#include "verbs/qp.h"

#include <errno.h>
#include <sched.h>

#include "base/wrap.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* Requests of a QP without an answer above which those posted next may wait
 * for more. */
#define GATHER_AFTER 4

/* qp_lock() while another thread has the lane. */
void
qp_lock_slow(struct qp *qp) PV_NO_ANALYSIS
{
    atomic_fetch_add(&qp->n_callers, 1);
    spread_note_miss(atomic_load(&qp->lane), &qp->spread.user);
    for (;;) {
        struct lane *lane = atomic_load(&qp->lane);

        spin_lock(&lane->lock);
        if (lane == qp_lane(qp)) {
            break;
        }
        spin_unlock(&lane->lock);       /* The QP moved meanwhile. */
    }
    atomic_fetch_sub(&qp->n_callers, 1);
}

/* Returns true if the caller is about to answer further events of 'lane'. */
static inline bool
has_more_replies(const struct lane *lane)
{
    return atomic_load_explicit(&lane->sleep.n_events, memory_order_relaxed)
           && lane_is_of_loop(lane);
}

/* May what is sent on 'lane' wait for more of it, until its poller looks?  If
 * the peer has something to do meanwhile: 'n_under_way' requests.  Should
 * nobody poll any more, the background thread sends it.  Little less waits
 * than who is alone sends in one go. */
static inline bool
may_gather(const struct lane *lane, uint32_t n_under_way)
{
    return lane->transport && lane->transport->unsent
           && lane->transport->unsent < (turns_alone(lane) - 1) * TURN_BYTES
           && ((n_under_way >= GATHER_AFTER
                && server_has_visitors(lane_server(lane)))
               || has_more_replies(lane))
           && lane_server(lane) != SERVER_SLEEPER;
}

/* Leaves what was sent on 'lane' to the program's next call, if that pays. */
static PV_NOINLINE void
gather(struct lane *lane)
{
    if (!deferral_pays(&lane->deferral)) {
        lane_push(lane);
        if (lane_is_in_set(lane)) {
            lane_want_visits(lane, true);       /* That ends the absence. */
        }
    }
    lane_note_deferred(lane);
}

static inline int
send_posted(struct qp *qp)
{
    uint32_t n_under_way = qp->sq.sent - qp->sq.tail;

    return PV_LIKELY(qp->sq.sent != qp->sq.head)
           ? qp->engine->post(qp, n_under_way) : qp_release(qp, n_under_way);
}

/* A function of its own, so that other posts save no registers. */
static PV_NOINLINE int
send_after_deferral(struct qp *qp)
{
    lane_note_call(qp_lane(qp));
    return send_posted(qp);
}

/* Sends what was posted and gives 'qp' up.  Returns 0, so that a verb can end
 * with a jump here. */
int
qp_unlock(struct qp *qp)
{
    return PV_UNLIKELY(lane_deferred_ns(qp_lane(qp)))
           ? send_after_deferral(qp) : send_posted(qp);
}

/* Releases 'lane' after a post.  What is 'left' to do is for pollers, or,
 * where nobody polls, for the progress thread. */
void
lane_end_post(struct lane *lane, bool left)
{
    if (PV_UNLIKELY(left)) {
        lane->stream.watched = true;
        lane->stream.busy_ns = 0;
        left = lane_leave(lane);
    }
    spin_unlock(&lane->lock);   /* From here on its QPs may go. */
    if (PV_UNLIKELY(left)) {
        device_kick(lane->device);
    }
}

/* Gives 'qp' up, which had 'n_under_way' requests without an answer before the
 * last were posted.  Returns 0. */
PV_FLATTEN int
qp_release(struct qp *qp, uint32_t n_under_way) PV_NO_ANALYSIS
{
    struct lane *lane = qp_lane(qp);
    bool left = qp->sq.sent != qp->sq.head;

    if (!lane->corked) {
        if (may_gather(lane, n_under_way)) {
            gather(lane);
        } else {
            lane_push(lane);
        }
        left = left || lane_is_left(lane);
    }
    lane_end_post(lane, left);
    return 0;
}

/* 'qp', which nobody can find any more, is about to go: nothing can be posted
 * to it from now on.  Waits for the calls in progress on it.  Neither its lane
 * nor the mutex is held. */
void
qp_close(struct qp *qp)
{
    qp_lock(qp);
    atomic_store(&qp->state, QPS_RESET);
    qp_unlock_idle(qp);
    spin_lock(&qp->own_rq.lock);
    qp->own_rq.wq.max_wr = 0;
    spin_unlock(&qp->own_rq.lock);
    for (unsigned int i = 1; atomic_load(&qp->n_callers); i++) {
        spin_back_off(i);
    }
    qp_lock(qp);                /* The last of them may have it still. */
    qp_unlock_idle(qp);
}

/* May 'wqe', of a free entry of 'qp''s send queue, be posted?  The QP's owner
 * calls.  Returns as sq_commit(). */
static inline int
check_post(const struct qp *qp, struct swqe *wqe, uint8_t state)
{
    /* A wrong datagram is posted, and fails in its turn: see ud_run(). */
    if (PV_UNLIKELY(wqe->opcode > WR_SEND_WITH_IMM)
        && (qp->type != QP_UD || wqe->opcode > WR_ATOMIC_FETCH_AND_ADD)) {
        int error = qp->engine->check_send(qp, wqe);
        if (error) {
            return error;
        }
    }
    return PV_UNLIKELY(state < QPS_RTS
                       || wqe->length > qp->device->attr.max_msg_size)
           ? EINVAL : 0;
}

/* Posts the WQE that the last sq_next() returned.  The QP's owner calls.
 * Returns 0; EINVAL for what is wrong with the WQE itself or with the QP's
 * state (IBTA 10.8.2: posting needs RTS, SQD, SQE or ERR); EOPNOTSUPP for an
 * opcode that is not offered. */
int
sq_commit(struct qp *qp)
{
    struct send_queue *r = &qp->sq;
    struct swqe *wqe = sq_entry(qp, r->head);
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    int error = check_post(qp, wqe, state);
    if (PV_UNLIKELY(error)) {
        return error;
    }
    r->head++;
    if (PV_UNLIKELY(state >= QPS_SQE)) {
        sq_flush(qp, NULL);
    }
    return 0;
}

/* Would sq_commit() post the 'n' WQEs from sq_next()'s on, which are filled?
 * Returns 0, or its error for the first that it would not, '*badp'. */
int
sq_check(struct qp *qp, uint32_t n, const struct swqe **badp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    int error = 0;

    for (uint32_t i = 0; i < n && !error; i++) {
        struct swqe *wqe = sq_entry(qp, qp->sq.head + i);

        error = check_post(qp, wqe, state);
        *badp = wqe;
    }
    return error;
}

/* Tells that receives were posted to 'qp': the requester may be waiting for
 * one; and in the error state they are flushed. */
void
rq_posted(struct qp *qp)
{
    struct rq *rq = qp->rq;

    if (PV_UNLIKELY(atomic_load_explicit(&rq->starved, memory_order_relaxed)
                    && atomic_exchange(&rq->starved, false))) {
        qp_lock(qp);
        const struct offload_ops *offload = qp_lane(qp)->offload;
        bool done = qp_executor(qp)->take_receives(qp);
        qp_unlock(qp);
        if (PV_UNLIKELY(!done)) {
            offload->control(qp);
        }
    }
    if (PV_UNLIKELY(atomic_load_explicit(&qp->state, memory_order_relaxed)
                    == QPS_ERR)) {
        qp_lock(qp);
        qp->engine->flush_receives(qp, NULL);
        qp_unlock(qp);
    }
}

static void
flush_recv(struct qp *qp, uint64_t wr_id, struct cq_poller *poller)
{
    const struct wc wc = {
        .wr_id = wr_id,
        .status = WC_WR_FLUSH_ERR,
        .opcode = WC_RECV,
        .qp_num = qp->qpn,
    };

    cq_complete(qp->recv_cq, poller, wc, true);
}

/* Completes all posted receives with a flush error; of an SRQ's only the one
 * that was taken. */
void
rq_flush(struct qp *qp, struct cq_poller *poller)
{
    struct rq *rq = qp->rq;

    if (qp->srq && qp->resp.has_rwqe) {
        flush_recv(qp, qp->srq_wqe->wr_id, poller);
    }
    qp->resp.has_rwqe = false;
    for (uint32_t budget = 2 * (rq->wq.mask + 1); budget; budget--) {
        struct rwqe *wqe = NULL;
        if (!rq_peek(rq, &wqe) && !pull_recv(qp)) {
            break;
        }
        uint64_t wr_id = wqe->wr_id;
        rq_pop(rq);
        flush_recv(qp, wr_id, poller);
    }
}

/* Empties the receive queue of 'qp', which goes to RESET. */
void
rq_reset(struct qp *qp)
{
    atomic_store(&qp->rq->head, wrap_first_count(WRAP_STEPS));
    atomic_store(&qp->rq->tail, wrap_first_count(WRAP_STEPS));
    atomic_store(&qp->rq->starved, false);
}
