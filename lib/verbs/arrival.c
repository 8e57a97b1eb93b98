/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/arrival.h"

#include "verbs/device-private.h"
#include "verbs/qp.h"

/* Returns true if 'lane', which is held, is to drop its request for 'qp'
 * without an answer. */
bool
arrival_defer(struct qp *qp, struct lane *lane)
{
    struct arrival *a = &qp->arrival;

    if (!atomic_load(&a->defers)) {
        return false;
    }

    const struct lane *last = atomic_exchange(&a->deferred_on, lane);
    if (!last) {
        device_kick(qp->device);        /* There is a deadline now. */
    } else if (last != lane) {
        atomic_store(&a->has_several_lanes, true);
    }

    /* Pairs with arrival_end(), which sees 'lane' or has cleared this. */
    return atomic_load(&a->defers);
}

/* Returns true if a request has been deferred for too long.  The caller holds
 * the mutex, and calls regularly while 'a->deferred_on' is set. */
bool
arrival_is_overdue(struct arrival *a, uint64_t now_ns)
{
    if (!a->deadline_ns && atomic_load(&a->deferred_on)) {
        a->deadline_ns = now_ns + PORT_PATIENCE_MS * CLOCK_NS_PER_MS;
    }
    return a->deadline_ns && now_ns >= a->deadline_ns;
}

static void
send_no_qp(const struct qp *qp, struct lane *lane, bool is_held) PV_NO_ANALYSIS
{
    if (!is_held) {
        spin_lock(&lane->lock);
    }
    if (lane->transport && !lane_packets(lane)) {
        lane_owe_no_qp(lane, qp->qpn, binding_own(&qp->binding));
    }
    if (!is_held) {
        lane_unlock(lane);
    }
}

/* Ends the deferring for 'qp', and makes its peer repeat what was deferred.
 * The caller holds the mutex, and no lane but 'held', which may be NULL. */
void
arrival_end(struct qp *qp, struct lane *held)
{
    struct arrival *a = &qp->arrival;

    atomic_store(&a->defers, false);
    a->deadline_ns = 0;

    struct lane *lane = atomic_exchange(&a->deferred_on, NULL);
    if (!lane) {
        return;
    }
    send_no_qp(qp, lane, lane == held);
    if (atomic_exchange(&a->has_several_lanes, false) && qp_lane(qp) != lane) {
        send_no_qp(qp, qp_lane(qp), qp_lane(qp) == held);
    }
    device_kick(qp->device);
}
