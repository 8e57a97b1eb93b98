/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "progress/waiter.h"

#include <sched.h>
#include <sys/param.h>

#include "base/spinlock.h"

/* A yield is slow if it takes about the scheduler's shortest time slice.
 * Single slow yields happen on any host.  Two within REPEAT_NS make the
 * processor crowded, and each further one keeps it so. */
#define SLOW_NS (1000 * CLOCK_NS_PER_US)
#define CROWDED_NS (100 * CLOCK_NS_PER_MS)
#define REPEAT_NS (CROWDED_NS / 10)

/* A poller that takes longer between two decisions computes meanwhile. */
#define GAP_NS (20 * CLOCK_NS_PER_US)

/* A yield within WAITER_YIELD_NS has found no other thread with work.  Such
 * yields only delay a message, and may take a tenth of a poller's time. */
#define ALONE_NS (10 * WAITER_YIELD_NS)

#define MAX_TIMEOUTS 8

/* Spins without a yield after a slow one, in a thread that may block. */
#define WARY_SPINS 64

static const struct spin_terms terms = {
    .worth_ns = 80 * CLOCK_NS_PER_US, .limit_ns = WAITER_SPIN_NS,
};

/* Ends the spin of a thread that may block.  Beyond the limit, another thread
 * has had the processor. */
static void
settle(struct waiter *waiter, bool has_found_work)
{
    uint64_t ns = waiter->asked_at_ns - waiter->silent_since_ns;

    spin_account_end(&waiter->account, terms, MIN(ns, terms.limit_ns),
                     has_found_work);
    waiter->n_wary_spins -= waiter->n_wary_spins != 0;
}

static bool
should_poller_sleep(struct waiter *waiter, uint64_t now_ns)
{
    bool is_crowded = waiter_is_crowded(waiter, now_ns);

    if (!waiter->silent_since_ns
        || (is_crowded && now_ns - waiter->asked_at_ns > GAP_NS)) {
        waiter->silent_since_ns = now_ns;
    }
    waiter->asked_at_ns = now_ns;
    return is_crowded && now_ns - waiter->silent_since_ns
                         >= WAITER_SPIN_NS << waiter->n_timeouts;
}

static bool
should_block(struct waiter *waiter, uint64_t now_ns)
{
    waiter->asked_at_ns = now_ns;
    if (!waiter->silent_since_ns) {
        waiter->silent_since_ns = now_ns;
        return !spin_account_begin(&waiter->account, terms);
    }
    if (now_ns - waiter->silent_since_ns < terms.limit_ns) {
        return false;
    }
    settle(waiter, false);
    return true;
}

/* The thread has found no work at 'now_ns'.  WAITER_SLEEP ends the silence. */
enum waiter_step
waiter_decide(struct waiter *waiter, uint64_t now_ns)
{
    if (waiter->is_poller ? should_poller_sleep(waiter, now_ns)
                          : should_block(waiter, now_ns)) {
        waiter_stop(waiter);
        return WAITER_SLEEP;
    }
    return waiter_is_crowded(waiter, now_ns) || now_ns < waiter->alone_until_ns
           || waiter->n_wary_spins
           || now_ns - waiter->silent_since_ns < WAITER_YIELD_NS
           ? WAITER_SPIN : WAITER_YIELD;
}

void
waiter_note_work(struct waiter *waiter)
{
    if (waiter->silent_since_ns && !waiter->is_poller) {
        settle(waiter, true);
    }
    waiter_stop(waiter);
}

void
waiter_note_yield(struct waiter *waiter, uint64_t start_ns, uint64_t end_ns)
{
    if (end_ns - start_ns >= SLOW_NS) {
        if (start_ns < waiter->lost_at_ns + REPEAT_NS
            || start_ns < waiter->crowded_until_ns + REPEAT_NS) {
            waiter->crowded_until_ns = end_ns + CROWDED_NS;
        }
        waiter->lost_at_ns = end_ns;
        waiter->n_wary_spins = waiter->is_poller ? 0 : WARY_SPINS;
    } else if (end_ns - start_ns < WAITER_YIELD_NS && waiter->is_poller) {
        waiter->alone_until_ns = end_ns + ALONE_NS;
    }
    if (!waiter->is_poller) {
        waiter->asked_at_ns = end_ns;
    }
}

/* A poller has slept. */
void
waiter_note_doze(struct waiter *waiter, bool timed_out)
{
    waiter->n_timeouts = !timed_out ? waiter->n_timeouts / 2
                         : waiter->n_timeouts
                           + (waiter->n_timeouts < MAX_TIMEOUTS);
}

void
waiter_yield(struct waiter *waiter)
{
    uint64_t start_ns = clock_now_ns();

    sched_yield();
    waiter_note_yield(waiter, start_ns, clock_now_ns());
}

/* The thread has found no work.  Yields if that is due.  Returns true if the
 * thread is to look again, and false if it is to sleep. */
bool
waiter_spin(struct waiter *waiter)
{
    enum waiter_step step = waiter_decide(waiter, clock_now_ns());

    if (step == WAITER_YIELD) {
        waiter_yield(waiter);
    }
    return step != WAITER_SLEEP;
}
