/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "path/qp-goal.h"

#include <limits.h>
#include <stddef.h>

#include "base/clock.h"
#include "hca/shadow.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "verbs/qp.h"

/* Between two attempts. */
#define AGAIN_NS (20 * CLOCK_NS_PER_MS)

/* 'qp', which is bound, is to be on 'channel'; 'asks': it begins the move. */
void
qp_goal_set(struct qp *qp, struct channel *channel, bool asks)
{
    qp->goal = channel;
    channel->was_goal = true;
    qp_goal(qp)->asks = asks;
    /* Where it is already, the agent waits to hear that: unless it is about
     * to leave. */
    qp_goal(qp)->arrived = false;
    qp_goal(qp)->stays = atomic_load(&qp->lane)->owner == channel
                     && !shadow_is_leaving(qp);
    shadow_join(qp, qp_goal_lane(qp), clock_now_ns());
    qp_goal_wake(qp);
}

/* Has the progress thread call qp_goal_run() at once. */
void
qp_goal_wake(struct qp *qp)
{
    qp->device->paths->goal_ns = 1;
    device_kick(qp->device);
}

/* 'qp' is on another channel now. */
void
qp_goal_arrived(struct qp *qp)
{
    qp_goal(qp)->arrived = true;
    qp->device->paths->goal_ns = 1;
}

/* Returns the lane that 'qp' is to go to, or NULL if it need not, or if there
 * is none. */
struct lane *
qp_goal_lane(const struct qp *qp)
{
    const struct channel *goal = qp->goal;

    return goal && qp->bound && atomic_load(&qp->lane)->owner != goal
           ? goal->lanes[0] : NULL;
}

/* Tells the agent that 'qp' has arrived, and begins to move it if it is to be
 * elsewhere.  Returns true if it is. */
static bool
run_qp(struct qp *qp, uint64_t now_ns)
{
    struct lane *target = qp_goal_lane(qp);
    bool ready = shadow_join(qp, target, now_ns);

    if (qp_goal(qp)->stays && qp_move(qp)->state == QP_MOVE_NONE) {
        qp_goal(qp)->stays = false;
        qp_goal(qp)->arrived = !target;
    }
    if (qp_goal(qp)->arrived) {
        qp_goal(qp)->arrived = false;
        if (qp->wished && qp->bound) {
            channel_wish(qp->device, qp);
        }
    }
    if (!target) {
        return qp_goal(qp)->stays;
    } else if (qp->bound == QP_OFFLOADED) {
        return shadow_go(qp, now_ns);   /* Both ends do. */
    } else if (!qp_goal(qp)->asks) {
        return !ready;
    } else if (ready) {
        qp_move_to(qp, target, now_ns); /* Or not yet. */
    }
    return true;
}

/* Goes on with all QPs that are to be elsewhere. */
void
qp_goal_run(struct device *device, uint64_t now_ns)
{
    bool any = false;

    if (!device->paths->goal_ns || now_ns < device->paths->goal_ns) {
        return;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        any = run_qp(qp, now_ns) || any;
    }
    device->paths->goal_ns = any ? now_ns + AGAIN_NS : 0;
}

/* Returns in how many milliseconds qp_goal_run() is to be called, INT_MAX for
 * as many as the caller likes. */
int
qp_goal_timeout_ms(const struct device *device, uint64_t now_ns)
{
    return !device->paths->goal_ns ? INT_MAX
           : device->paths->goal_ns <= now_ns ? 0
           : (device->paths->goal_ns - now_ns) / CLOCK_NS_PER_MS + 1;
}

/* 'channel' is about to be freed. */
void
qp_goal_end_channel(struct device *device, const struct channel *channel)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->goal == channel) {
            qp->goal = NULL;
        }
    }
}
