/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "progress/blockage.h"

#include <limits.h>

#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "wire/counters.h"

/* Between two looks at the lanes, while one may be blocked. */
#define LOOK_NS (250 * CLOCK_NS_PER_MS)

/* The head of 'lane', which is held, waits for the QP 'qpn'. */
void
blockage_note(struct lane *lane, uint32_t qpn)
{
    if (!lane->blocked_ns || lane->blocked_heard != lane->n_heard) {
        lane->blocked_ns = clock_now_ns();
        lane->blocked_heard = lane->n_heard;
        lane->blocked_qpn = qpn;
        atomic_store(&lane->device->blockage_due, true);
    }
}

/* Writes the longest blockage of 'device' to '*report'. */
static void
look(struct device *device, struct counters_blockage *report, uint64_t now_ns)
{
    uint64_t since_ns = now_ns;

    for (size_t i = 1; i < device->n_lanes; i++) {
        struct lane *lane = device->lanes[i];

        spin_lock(&lane->lock);
        if (!lane->transport || !lane->held_up
            || lane->blocked_heard != lane->n_heard) {
            lane->blocked_ns = 0;
        }
        if (lane->blocked_ns) {
            atomic_store(&device->blockage_due, true);
        }
        if (lane->blocked_ns && lane->blocked_ns < since_ns) {
            since_ns = lane->blocked_ns;
            atomic_store(&report->channel, lane->channel);
            atomic_store(&report->lane, lane->number);
            atomic_store(&report->qpn, lane->blocked_qpn);
        }
        spin_unlock(&lane->lock);
    }
    atomic_store(&report->seconds, (now_ns - since_ns) / CLOCK_NS_PER_S);
}

/* Updates the report of 'device', whose mutex is held.  Returns the
 * milliseconds until the next call, or INT_MAX. */
int
blockage_run(struct device *device, uint64_t now_ns)
{
    struct counters_head *page = atomic_load(&device->counters);

    if (page && now_ns >= device->blockage_look_ns
        && atomic_load(&device->blockage_due)) {
        atomic_store(&device->blockage_due, false);
        device->blockage_look_ns = now_ns + LOOK_NS;
        look(device, counters_blockage(page), now_ns);
    }
    return page && atomic_load(&device->blockage_due)
           ? (int) (LOOK_NS / CLOCK_NS_PER_MS) : INT_MAX;
}
