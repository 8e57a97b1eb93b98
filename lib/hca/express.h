/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_EXPRESS_H
#define VERBS_EXPRESS_H 1

/* Path hca, when everything is known.
 * ===================================
 *
 * Most requests are like the one before: of one piece, in the same region, to
 * the same key, on a QP with nothing special about it.  What was found out
 * for that one is kept with the QP, and as long as it holds the next is
 * posted, and completes, with a few comparisons.
 *
 *     shadow_run()    slow: checks and translates.  express_warm() keeps it
 *     express_post()  compares with what is kept, posts
 *     cq_poll_sole()  completes those that complete in turn
 *
 * What is kept is no longer trusted
 *
 *     when a region, or a peer's key, is gone: 'warmth' of all lanes, or of
 *         the peer's lane, changes;
 *     when the QP may not send any more, or has something waiting: it is
 *         chilled (express_chill()).
 *
 * So "warm" says: the QP is in RTS, its shadow too; nothing waits in its send
 * queue; nothing has failed; it is not draining, nor pulled.  And 'expected'
 * says: nothing but the request's own completion is to be done when it
 * completes.
 *
 * Requests are in the send queue as all are, so that they can be repeated
 * elsewhere.
 *
 * Place: a part of path hca (shadow.h) that front ends may call themselves.
 *
 * Thread-safety: all of it is the lane's; warmths are unique, so that one
 * comparison says that a QP is still on the lane that was just locked.
 *
 * Trust: what is compared is what was checked; sizes are checked each time. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "hca/ibv/hca.h"
#include "verbs/qp.h"

struct cq;
struct shadow_qp;
struct shadow_lane;
struct wc;

/* Of a completion that never comes. */
#define EXPRESS_NONE UINT64_MAX

/* Result of a poll of a lane without a device, or with several CQs there. */
#define EXPRESS_NO_CQ INT32_MIN

/* A QP's part. */
struct express {
    _Atomic uint64_t warmth;    /* Of the lane when this was kept; 0: it is
                                 * not to be used. */
    uint64_t expected;          /* wr_id on the device of the completion that
                                 * needs nothing else to be done. */
    uint64_t wr_id;             /* Those of the device, with index 0. */
    uint32_t next_psn;          /* Of the next request to be posted. */
    uint32_t max_send;          /* Requests that the device has room for. */

    /* Of the last request. */
    uint32_t kind;              /* Its queue entry's, without flags. */
    uint32_t lkey, rkey;        /* As the program names them... */
    bool no_rkey;               /* ...or does not. */
    uint64_t iova, size;        /* Of the region. */
    uint64_t max_length;        /* Bytes in one packet and in the region. */
    struct hca_sge sge;         /* With the device's keys... */
    struct hca_send_wr wr, *bad;
    struct hca_direct_qp direct;
};

/* A lane's part. */
struct express_lane {
    _Atomic uint64_t warmth;    /* Not 0, and no other lane's, ever. */
    struct hca_direct_cq direct;        /* Its only physical CQ, or one that
                                         * has never anything. */
    struct express **by_slot;   /* QPs' by what wr_ids name, 'mask' + 1;
                                 * none is one that expects nothing. */
    uint64_t mask;
};

ROOM_ACCESSOR(qp_express, struct express, struct qp, express_room)
ROOM_ACCESSOR(lane_express, struct express_lane, struct lane, express_room)

/* 'x' is not to be used until it is warmed again. */
static inline void
express_chill(struct express *x)
{
    atomic_store_explicit(&x->warmth, 0, memory_order_relaxed);
    x->expected = EXPRESS_NONE;
}

void express_forget(struct express_lane *);
void express_lane_reset(struct express_lane *);
int express_refused(struct qp *);
int express_poll_none(struct lane *);
int express_poll_rest(struct cq *, struct wc *, struct lane *, int done,
                      int n);

#endif /* lib/hca/express.h */
