/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_CORK_H
#define VERBS_CORK_H 1

/* One system call for the requests of many QPs.
 * =============================================
 *
 * A post normally ends by sending what its lane has gathered.  A corked lane
 * keeps that, whichever thread posts, until the cork is released or the lane
 * is served.  A lane of shared memory keeps the doorbell of a sleeping peer.
 *
 * Place: a VM's poller corks the lanes on which a round finds doorbells, and
 * ibv_post_send() the lane of a list.
 *
 * Thread-safety: a set is one thread's, and a lane's 'corked' is guarded by
 * its lock.  Lanes live as long as their device. */

#define LANE_SET_MAX 64

struct lane;
struct qp;

/* Some lanes of one device.  'n' = 0 makes it empty. */
struct lane_set {
    unsigned int n;
    struct lane *lanes[LANE_SET_MAX];
};

/* Returns false if 'set' has 'lane' already.  A full set does not change. */
static inline bool
lane_set_add(struct lane_set *set, struct lane *lane)
{
    for (unsigned int i = 0; i < set->n; i++) {
        if (set->lanes[i] == lane) {
            return false;
        }
    }
    if (set->n < LANE_SET_MAX) {
        set->lanes[set->n++] = lane;
    }
    return true;
}

void cork_lane(struct lane *, struct lane_set *corked);
void cork_doorbell(struct qp *, struct lane_set *corked);
void cork_release(struct lane_set *corked);

#endif /* lib/verbs/cork.h */
