/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/rc.h"

#include <errno.h>

#include "base/clock.h"
#include "rc/marks.h"
#include "rc/requester.h"
#include "rc/responder.h"
#include "verbs/qp-private.h"
#include "verbs/strict.h"

static void
send_requests(struct lane *lane, struct turn *turn, struct cq_poller *poller)
{
    (void) lane;
    requester_run(LIST_ELEMENT(turn, struct qp, sq.turn), poller);
}

static void
send_replies(struct lane *lane, struct turn *turn, struct cq_poller *poller)
{
    (void) lane;
    reply_run(&LIST_ELEMENT(turn, struct rc_qp, replies.turn)->qp, poller);
}

static int
create(struct qp *qp)
{
    qp->sq.psn_shift = CHAN_SEGMENT_SHIFT;
    turn_init(&qp->sq.turn, send_requests);
    turn_init(&qp_rc(qp)->replies.turn, send_replies);
    return 0;
}

/* A QP without a path is in the device's limbo lane. */
static int
enter(struct qp *qp)
{
    struct lane *limbo = qp_lane(qp);

    spin_lock(&limbo->lock);
    int error = lane_add_qp(limbo, qp);
    if (!error) {
        qp_set_state(qp, QPS_RESET);
    }
    spin_unlock(&limbo->lock);
    return error;
}

static void
leave(struct qp *qp)
{
    struct lane *limbo = qp_lane(qp);

    spin_lock(&limbo->lock);
    lane_remove_qp(limbo, qp);
    spin_unlock(&limbo->lock);
}

/* Checks a WQE that is neither a plain SEND nor a WRITE.
 * Returns 0, EINVAL, or EOPNOTSUPP for an opcode that is not offered. */
static int
check_send(const struct qp *qp, struct swqe *wqe)
{
    if (wqe->opcode == WR_SEND_WITH_INV) {
        return 0;
    } else if (wqe_is_local(wqe) && wqe->opcode <= WR_REG_MR) {
        wqe->flags &= ~(unsigned int) (WR_INLINE | WR_DONE);
        wqe->n_sge = 0;
        wqe->length = 0;
        return 0;
    } else if (!wqe_is_rd(wqe)) {
        return EOPNOTSUPP;
    } else if (wqe->flags & WR_INLINE || qp->type != QP_RC) {
        return EINVAL;
    }
    if (wqe->opcode != WR_RDMA_READ) {
        if (wqe->length < sizeof(uint64_t)) {
            return EINVAL;
        }
        wqe->length = sizeof(uint64_t); /* What the result takes. */
    }
    return 0;
}

static void
forget_sends(struct qp *qp)
{
    struct rc_qp *rc = qp_rc(qp);

    if (qp->sq.wait) {
        requester_set_wait(qp, REQUESTER_GO, 0);
    }
    rc->rd_asked_again = false;
    rc->stalled_ns = 0;
    rc->n_in_vain = 0;
    rc->retry_left = qp->attr.retry_cnt;
    rc->rnr_left = qp->attr.rnr_retry;
}

static void
enter_lane(struct qp *qp)
{
    qp_rc(qp)->stalled_ns = 0;  /* Earlier silence does not count. */
    qp_rc(qp)->missed_ns = 0;
    qp_rc(qp)->n_in_vain = 0;
}

static void
leave_lane(struct qp *qp, struct lane *lane)
{
    struct rc_qp *rc = qp_rc(qp);

    list_remove(&qp->resp.ack_node);
    turn_leave(&rc->replies.turn);
    lane->n_waiting -= qp->sq.wait != REQUESTER_GO;
    qp->sq.wait = REQUESTER_GO;
}

/* Tells the peer's requester to come again.  An IBTA device waits for its RNR
 * timer anyway. */
static bool
take_receives(struct qp *qp)
{
    if (!qp_has_packets(qp) && !strict_has(STRICT_RNR)) {
        responder_owe(qp);
        lane_flush(qp_lane(qp));
    }
    return true;
}

static void
modify(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    struct rc_qp *rc = qp_rc(qp);

    if (mask & QP_RETRY_CNT) {
        rc->retry_left = qp->attr.retry_cnt;
    }
    if (mask & QP_RNR_RETRY) {
        rc->rnr_left = qp->attr.rnr_retry;
    }
    if (to == QPS_RESET || mask & QP_SQ_PSN) {
        rc->mourned = false;
        rc->missed_ns = 0;
    }
    if (to == QPS_RESET) {
        rc->stalled_ns = 0;
        responder_reset(qp);
    } else if (from == QPS_INIT && to == QPS_RTR) {
        marks_set_word(qp, qp->mark);
        qp->sq.psn_shift = CHAN_SEGMENT_SHIFT;
        rc->flow.msn = 0;
    } else if (mask & QP_AV) {
        flow_set_addresses(qp);
    }
}

static void
leave_path(struct qp *qp, bool keep)
{
    if (keep) {
        reply_forget(qp, NULL);
        requester_rewind(qp);
    } else {
        reply_abandon(qp);
        responder_leave(qp);
    }
}

static const struct engine_qp_ops qp_ops = {
    .size = sizeof(struct rc_qp),
    .create = create,
    .enter = enter,
    .leave = leave,
    .check_send = check_send,
    .forget_sends = forget_sends,
    .flush_receives = responder_flush,
    .post = requester_post,
    .enter_lane = enter_lane,
    .leave_lane = leave_lane,
    .peer_died = requester_peer_died,
    .run = requester_run,
    .take_receives = take_receives,
    .modify = modify,
    .leave_path = leave_path,
};

const struct engine rc_engine = {
    .objects = { .qp_stopping = marks_before_stop },
    .qp_types = 1 << QP_RC | 1 << QP_UC,
    .qp = &qp_ops,
};
