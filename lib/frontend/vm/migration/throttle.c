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

/* Passes after which a throttle that has shortened none is lifted. */
#define MAX_VAIN_PASSES 4

static bool
shrinks(uint64_t value, uint64_t last)
{
    return !last || value <= last / 4 * 3;
}

static uint64_t
rate_of(uint64_t size, uint64_t ns)
{
    return (uint64_t) ((double) size * CLOCK_NS_PER_S / (double) MAX(ns, 1));
}

static void
consider_start(struct throttle *t, uint64_t size, uint64_t ns)
{
    if (t->n_resting) {
        t->n_resting--;
    } else if (!shrinks(size, t->last_size) && !shrinks(ns, t->last_ns)
               && size >= SMALL_PASS && rate_of(size, ns) > MIN_RATE) {
        t->min_rate = MAX(rate_of(size, ns) / MAX_SLOWDOWN, MIN_RATE);
        t->rate = MAX(rate_of(size, ns) / 2, t->min_rate);
        t->best_ns = ns;
        t->n_vain = 0;
    }
}

static void
adjust(struct throttle *t, uint64_t size, uint64_t ns)
{
    if (shrinks(ns, t->best_ns)) {
        t->best_ns = ns;
        t->n_vain = 0;
    } else if (++t->n_vain == MAX_VAIN_PASSES) {
        t->rate = 0;
        t->n_rested = t->n_resting = 2 * MAX(t->n_rested, MAX_VAIN_PASSES);
        return;
    }
    if (!shrinks(size, t->last_size) && size >= SMALL_PASS) {
        t->rate = MAX(t->rate / 2, t->min_rate);
    }
}

/* The device has written 'size' bytes of different pages in a pass of 'ns'.
 * Returns true if the rate of 't' has changed. */
bool
throttle_end_pass(struct throttle *t, uint64_t size, uint64_t ns)
{
    uint64_t old_rate = t->rate;

    (t->rate ? adjust : consider_start)(t, size, ns);
    t->last_size = size;
    t->last_ns = ns;
    return t->rate != old_rate;
}
