/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_RC_H
#define RC_RC_H 1

/* The software engine of RC and UC QPs: a requester (requester.h) and a
 * responder (responder.h) that exchange messages on a lane. */

#include "rc/flow.h"
#include "rc/reply.h"
#include "verbs/qp.h"

enum requester_wait {
    REQUESTER_GO,
    REQUESTER_RNR,              /* For the receiver's buffers. */
    REQUESTER_NO_QP,            /* For the target to exist. */
};

/* An RC or UC QP.  Guarded by its lane. */
struct rc_qp {
    struct qp qp;

    /* The requester's retries and timers. */
    uint8_t retry_left, rnr_left;
    uint8_t n_in_vain;          /* Answers of the agent to waiting requests. */
    bool rd_asked_again;        /* For the response that is due. */
    bool mourned;               /* The peer is gone: see requester_mourn(). */
    bool logged_rnr;            /* That a request waits for a receive. */
    uint32_t seen_acked;        /* 'acked' when last asked for a replay. */
    uint32_t missed_acked;      /* 'acked' at 'missed_ns', which is void once
                                 * that has changed. */
    uint64_t missed_ns;         /* Since when the peer lacks the target QP, or
                                 * 0. */
    uint64_t resume_ns;         /* With 'wait': when to go on. */
    uint64_t stalled_ns;        /* Since when requests were seen, or 0. */

    struct reply_queue replies; /* The responder's. */
    struct rc_flow flow;        /* On a packet transport. */
};

extern const struct engine rc_engine;

/* 'qp' must not be a UD QP. */
static inline struct rc_qp *
qp_rc(const struct qp *qp)
{
    return (struct rc_qp *) qp;
}

/* Returns the flow that a packet transport needs to send for 'qp'. */
static inline struct packet_flow *
qp_flow(const struct qp *qp)
{
    return &qp_rc(qp)->flow.header;
}

/* Returns what may be acknowledged: all that was executed, but nothing may
 * overtake a reply. */
static inline uint32_t
responder_ack_psn(const struct qp *qp)
{
    const struct reply_queue *q = &qp_rc(qp)->replies;

    return ((PV_UNLIKELY(qp->resp.n_replies) ? q->ring[q->first].psn
                                             : qp->resp.psn) - 1)
           & CHAN_PSN_MASK;
}

/* Returns the second header word of the next request of 'qp', which carries
 * the responder's acknowledgement. */
static inline uint64_t
requester_w1(const struct qp *qp)
{
    return chan_w1(qp->sq.psn, qp->binding.peer, responder_ack_psn(qp));
}

/* Puts 'qp' on the list of responders that lane_flush() looks at.  A request
 * that carries the acknowledgement leaves it there. */
static inline void
responder_enlist(struct qp *qp, struct lane *lane)
{
    if (PV_UNLIKELY(list_is_empty(&qp->resp.ack_node))) {
        list_push_back(&lane->ack_list, &qp->resp.ack_node);
    }
}

/* Makes an ACK due, even if it says nothing new. */
static inline void
responder_owe(struct qp *qp)
{
    qp->resp.again = true;
    qp_lane(qp)->ack_is_awaited = true;
    responder_enlist(qp, qp_lane(qp));
}

/* Is an ACK or a NAK due? */
static inline bool
responder_owes(const struct qp *qp)
{
    return !list_is_empty(&qp->resp.ack_node)
           && (qp->resp.again || qp->resp.acked != responder_ack_psn(qp));
}

#endif /* lib/rc/rc.h */
