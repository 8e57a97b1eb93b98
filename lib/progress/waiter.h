/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_WAITER_H
#define PROGRESS_WAITER_H 1

/* Whether a thread that has found no work spins, yields or sleeps.
 * ================================================================
 *
 * Spinning saves a wake-up if the answer comes within a round trip.  Yielding
 * helps if the answer needs this processor, but beside a computing thread it
 * costs a time slice, whereas a thread that wakes preempts that neighbour.
 * So a thread measures its yields, and while they are slow its processor
 * counts as crowded:
 *
 *     silence     below WAITER_YIELD_NS    below WAITER_SPIN_NS    longer
 *     free        spin                     yield                   sleep (*)
 *     crowded     spin                     spin                    sleep
 *
 * (*) A poller goes on yielding, because its program may wait for something
 * that would not wake it.  It yields rarely while its yields return at once.
 *
 * A thread that may block spins only while that pays (spin-account.h).  Time
 * without a processor is not charged, since both ends would then sleep for
 * good on a busy host.  So that rare waits do not lose a slice each, a slow
 * yield ends the yields of the next spins.
 *
 * After a sleep that times out, a poller spins twice as long.
 *
 * Place: ibv_poll_cq(), ibv_get_cq_event(), event loops and the progress
 * thread.  Each sleeps in its own way.
 *
 * Thread-safety: a waiter belongs to one thread. */

#include <stdint.h>

#include "base/clock.h"
#include "progress/spin-account.h"

#define WAITER_YIELD_NS (2 * CLOCK_NS_PER_US)
#define WAITER_SPIN_NS (50 * CLOCK_NS_PER_US)

enum waiter_step { WAITER_SPIN, WAITER_YIELD, WAITER_SLEEP };

/* All zeros is a new waiter of a thread that may block. */
struct waiter {
    bool is_poller;             /* Immutable. */
    uint8_t n_timeouts;         /* A poller's: the exponent of its spin. */
    uint8_t n_wary_spins;       /* So many do not yield. */
    struct spin_account account;        /* Of a thread that may block. */
    uint64_t silent_since_ns;   /* When the silence began; 0: there is none. */
    uint64_t asked_at_ns;       /* The last decision, or the end of a yield. */
    uint64_t lost_at_ns;        /* The end of the last slow yield. */
    uint64_t crowded_until_ns;  /* The processor is crowded until then. */
    uint64_t alone_until_ns;    /* A poller does not yield until then. */
};

/* The decision, which reads no clock. */
enum waiter_step waiter_decide(struct waiter *, uint64_t now_ns);
void waiter_note_work(struct waiter *);
void waiter_note_yield(struct waiter *, uint64_t start_ns, uint64_t end_ns);
void waiter_note_doze(struct waiter *, bool timed_out);

static inline bool
waiter_is_crowded(const struct waiter *waiter, uint64_t now_ns)
{
    return now_ns < waiter->crowded_until_ns;
}

/* Has a yield been slow in the last second? */
static inline bool
waiter_lost_lately(const struct waiter *waiter, uint64_t now_ns)
{
    return now_ns < waiter->lost_at_ns + CLOCK_NS_PER_S;
}

/* Ends the silence without a verdict on the spin. */
static inline void
waiter_stop(struct waiter *waiter)
{
    waiter->silent_since_ns = 0;
}

/* The actions. */
void waiter_yield(struct waiter *);
bool waiter_spin(struct waiter *);

#endif /* lib/progress/waiter.h */
