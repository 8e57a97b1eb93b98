/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/brake.h"

#include <sys/param.h>

#include "base/clock.h"

/* A pass with less is not the reason why a migration goes on. */
#define SMALL_PASS (UINT64_C(1) << 20)

/* The vCPUs may be the reason too.  So a guest keeps a part of its rate, and
 * enough to get a keep-alive through a full socket within two seconds. */
#define MAX_SLOWDOWN 16
#define MIN_RATE (UINT64_C(4) << 20)

/* The device has written 'size' bytes of different pages in a pass of 'ns'.
 * Returns true if the rate of 'b' has changed. */
bool
brake_end_pass(struct brake *b, uint64_t size, uint64_t ns)
{
    bool shrinks = !b->last_size || size <= b->last_size / 4 * 3;
    uint64_t old_rate = b->rate;

    b->last_size = size;
    if (shrinks || size < SMALL_PASS) {
        return false;
    }
    if (!b->rate) {
        b->rate = (uint64_t) ((double) size * CLOCK_NS_PER_S
                              / (double) MAX(ns, 1));
        b->min_rate = MAX(b->rate / MAX_SLOWDOWN, MIN_RATE);
    }
    b->rate = MAX(b->rate / 2, b->min_rate);
    return b->rate != old_rate;
}
