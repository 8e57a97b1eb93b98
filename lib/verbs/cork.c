/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/cork.h"

#include "verbs/device-private.h"
#include "verbs/pull.h"
#include "verbs/qp.h"

/* Corks 'lane', which is held, and adds it to 'corked'. */
PV_NOINLINE void
cork_lane(struct lane *lane, struct lane_set *corked)
{
    if (!lane->corked && corked->n < LANE_SET_MAX) {
        lane->corked = true;
        corked->lanes[corked->n++] = lane;
        if (lane->ring) {
            ring_hold_bell(lane->ring);
        }
    }
}

/* As qp_doorbell(), but corks the QP's lane if sending on it takes a system
 * call. */
void
cork_doorbell(struct qp *qp, struct lane_set *corked)
{
    qp_lock(qp);

    struct lane *lane = qp_lane(qp);
    if (lane->ring ? ring_peer_sleeps(lane->ring) : lane->stream.fd >= 0) {
        cork_lane(lane, corked);
    }
    pull_rung(qp);
    qp_unlock(qp);
}

/* Sends what the 'corked' lanes have gathered, and empties the set. */
void
cork_release(struct lane_set *corked)
{
    for (unsigned int i = 0; i < corked->n; i++) {
        struct lane *lane = corked->lanes[i];

        spin_lock(&lane->lock);
        lane->corked = false;
        if (lane->ring) {
            ring_release_bell(lane->ring);
        }
        lane_push(lane);
        lane_end_post(lane, lane_is_left(lane));
    }
    corked->n = 0;
}
