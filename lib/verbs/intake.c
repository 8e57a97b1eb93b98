/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/intake.h"

#include <sys/param.h>

#include "base/clock.h"
#include "transport/transport-provider.h"
#include "verbs/bus.h"

/* Unused time that can be made up for: the progress thread looks at a waiting
 * lane each millisecond, or later. */
#define BURST_NS (4 * CLOCK_NS_PER_MS)

void
intake_set_rate(struct intake *intake, uint64_t rate)
{
    atomic_store(&intake->free_ns, 0);
    atomic_store(&intake->rate, rate);
}

/* Returns whether 'rx' may be taken now, and if so counts it.  A short WRITE
 * dirties a whole page. */
bool
intake_admits(struct intake *intake, const struct transport_rx *rx)
{
    uint64_t rate = atomic_load(&intake->rate);

    if (!rate || !rx->length || rx->taken) {
        return true;
    }

    uint64_t size = chan_op(rx->hdr.w0) == CHAN_OP_WRITE
                    ? MAX(rx->length, BUS_PAGE_SIZE) : rx->length;
    uint64_t free_ns = atomic_load(&intake->free_ns);
    uint64_t now_ns = clock_now_ns();

    return free_ns <= now_ns && atomic_compare_exchange_strong(
        &intake->free_ns, &free_ns,
        MAX(free_ns, now_ns - BURST_NS) + size * CLOCK_NS_PER_S / rate);
}
