/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/cork.h"

#include "verbs/device-private.h"
#include "verbs/pull.h"
#include "verbs/qp.h"

/* Corks 'lane', which is held, and adds it to 'corked', if sending on it takes
 * a system call. */
void
cork_lane(struct lane *lane, struct lane_set *corked)
{
    if ((lane->stream.fd >= 0 || ring_peer_sleeps(lane->ring))
        && !lane->corked && corked->n < LANE_SET_MAX) {
        if (lane->ring) {
            ring_hold_bell(lane->ring);
        }
        lane->corked = true;
        corked->lanes[corked->n++] = lane;
    }
}

/* As qp_doorbell(), after cork_lane() of the QP's lane. */
void
cork_doorbell(struct qp *qp, struct lane_set *corked)
{
    qp_lock(qp);
    cork_lane(qp_lane(qp), corked);
    pull_rung(qp);
    qp_unlock(qp);
}

/* As qp_unlock(), with one doorbell for all that was posted. */
int
cork_unlock(struct qp *qp)
{
    struct lane_set corked;

    if (!ring_peer_sleeps(qp_lane(qp)->ring)) {
        return qp_unlock(qp);
    }
    corked.n = 0;
    cork_lane(qp_lane(qp), &corked);
    qp_unlock(qp);
    cork_release(&corked);
    return 0;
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
