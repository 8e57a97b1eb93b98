/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_RESPONDER_ANSWER_H
#define VERBS_RESPONDER_ANSWER_H 1

/* When the requester is told that its requests were executed: for every one of
 * them, hence inline. */

#include "rc/marks.h"
#include "rc/rc.h"
#include "rc/responder.h"
#include "verbs/lane.h"
#include "verbs/qp-private.h"

static inline struct lane *
answer_lane(const struct qp *qp)
{
    return atomic_load_explicit(&qp->lane, memory_order_relaxed);
}

/* Requests executed before an acknowledgement is sent at once, if the last one
 * asks for it, and if none does; large ones count for more where they take
 * room of ours until then. */
#define ACK_EVERY 16
#define ACK_EVERY_UNASKED 128
#define ACK_EVERY_LARGE 4
#define ACK_LARGE 4096

/* The same of large ones over a stream, if none asks: 4 MiB.  Each wakes a
 * sender who sleeps. */
#define ACK_EVERY_STREAM 64

/* An answer is due: it rides on the next message, or goes by itself when there
 * is nothing else to do. */
static inline void
responder_owe(struct qp *qp)
{
    if (list_is_empty(&qp->resp.ack_node)) {
        list_push_back(&answer_lane(qp)->ack_list, &qp->resp.ack_node);
    }
}

/* Is the answer to the request just executed to be sent at once?  Who asks
 * for it with every message gets it for every 16th; who asks for it rarely,
 * whenever he asks: he is waiting for that very message.  Who plays ping-pong
 * gets it with ours: it would have him leave his CQ just before that comes. */
static inline bool
responder_must_answer(struct qp *qp, uint32_t length, unsigned int flags)
{
    struct responder *resp = &qp->resp;
    uint32_t psn = resp->psn - 1;
    uint32_t n = (psn - resp->acked) & CHAN_PSN_MASK;

    if (PV_UNLIKELY(length >= ACK_LARGE)) {
        return n >= (answer_lane(qp)->stream.fd < 0 ? ACK_EVERY_LARGE
                     : flags & CHAN_ACK_REQ ? ACK_EVERY : ACK_EVERY_STREAM);
    }
    if (flags & CHAN_ACK_REQ && n > 1
        && ((psn - resp->asked) & CHAN_PSN_MASK) >= ACK_EVERY) {
        resp->asked = psn;
        return true;
    }
    return n >= ACK_EVERY_UNASKED;
}

/* Marks the expected request, a segment of 'length' bytes that is placed, as
 * executed.  This must precede its receive completion. */
static inline void
responder_mark(const struct qp *qp, uint32_t length)
{
    if (PV_LIKELY(qp->type == QP_RC)) {
        marks_store(answer_lane(qp), qp,
                    qp->resp.psn + chan_n_segments(length) - 1);
    }
}

/* The request, a segment with 'flags', is executed.  With 'in_turn' it is the
 * end of a WRITE that our program is about to answer: see volley.h. */
static inline void
responder_executed(struct qp *qp, uint32_t length, unsigned int flags,
                   bool in_turn)
{
    struct responder *resp = &qp->resp;

    resp->psn = (resp->psn + chan_n_segments(length)) & CHAN_PSN_MASK;
    if (flags & CHAN_LAST) {
        resp->op = 0;
        qp_count(&qp->row->rx_messages, 1);
    }
    qp_count(&qp->row->rx_bytes, length);
    if (PV_UNLIKELY(qp->type == QP_UC)) {
        return;
    }

    responder_owe(qp);
    if (PV_UNLIKELY(in_turn) && resp->length >= ACK_LARGE) {
        answer_lane(qp)->volley.answered = false;
    } else if (PV_UNLIKELY(responder_must_answer(qp, length, flags))) {
        responder_send_ack(qp);
    }
}

#endif /* lib/rc/responder-answer.h */
