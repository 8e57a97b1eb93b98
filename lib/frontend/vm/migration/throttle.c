/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/throttle.h"

#include <sys/param.h>

#include "base/clock.h"

/* A pass with less is not the reason why a migration goes on. */
#define SMALL_PASS (UINT64_C(1) << 20)

/* The vCPUs may be the reason too.  So a guest keeps a part of its rate, and
 * enough to get a keep-alive through a full socket within two seconds. */
#define MAX_SLOWDOWN 16
#define MIN_RATE (UINT64_C(4) << 20)

/* The device has written 'size' bytes of different pages in a pass of 'ns'.
 * Returns true if the rate of 't' has changed. */
bool
throttle_end_pass(struct throttle *t, uint64_t size, uint64_t ns)
{
    bool shrinks = !t->last_size || size <= t->last_size / 4 * 3;
    uint64_t old_rate = t->rate;

    t->last_size = size;
    if (shrinks || size < SMALL_PASS) {
        return false;
    }
    if (!t->rate) {
        t->rate = (uint64_t) ((double) size * CLOCK_NS_PER_S
                              / (double) MAX(ns, 1));
        t->min_rate = MAX(t->rate / MAX_SLOWDOWN, MIN_RATE);
    }
    t->rate = MAX(t->rate / 2, t->min_rate);
    return t->rate != old_rate;
}
