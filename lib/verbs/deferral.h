/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_DEFERRAL_H
#define VERBS_DEFERRAL_H 1

/* Whether a lane's work may wait for the program's next call.
 * ===========================================================
 *
 * Four things can wait: an ACK for the reply that would carry it, sends for
 * further sends, an event loop's replies for each other, and incoming messages
 * for the thread that waits on the lane.  Each saves a packet or a wake-up if
 * the program calls again at once.  If the program computes or blocks instead,
 * the peer stands still until the progress thread's next check.
 *
 * A lane therefore keeps an account of both, also while nothing is deferred:
 *
 *     delay = delay + (time away - DEFERRAL_PROMPT_NS for each call)
 *                   - DEFERRAL_SAVING_NS for each packet or wake-up
 *
 *     0                DEFERRAL_MAX_NS           2 * DEFERRAL_MAX_NS
 *     |---- work may wait ----|---- nothing waits ----|
 *
 * One absence is always forgiven.
 *
 * Place: posts, visits and waits report to it what base/absence.h measures.
 * This module has no I/O and no clock.
 *
 * Thread-safety: no lock.  Threads may lose each other's reports. */

#include <stdatomic.h>
#include <stdint.h>

#include "base/clock.h"

#define DEFERRAL_SAVING_NS (5 * CLOCK_NS_PER_US)
#define DEFERRAL_PROMPT_NS (50 * CLOCK_NS_PER_US)

/* The longest delay: by then the progress thread has taken over. */
#define DEFERRAL_MAX_NS (8 * CLOCK_NS_PER_MS)

/* How long a waiting thread serves its lanes.  This exceeds the scheduler's
 * tick, so that a sleep need not reprogram the timer. */
#define DEFERRAL_SERVE_NS (5 * CLOCK_NS_PER_MS)

/* All zeros is a new lane's. */
struct deferral {
    _Atomic uint32_t delay_ns;  /* The account above. */
    _Atomic uint32_t gap_ns;    /* Between two events: a moving average. */
    _Atomic uint64_t event_ns;  /* When the last event was taken. */
};

#define DEFERRAL_GET(WORD) atomic_load_explicit(WORD, memory_order_relaxed)
#define DEFERRAL_SET(WORD, VALUE) \
    atomic_store_explicit(WORD, VALUE, memory_order_relaxed)

static inline void
deferral_reset(struct deferral *d)
{
    DEFERRAL_SET(&d->delay_ns, 0);
    DEFERRAL_SET(&d->gap_ns, 0);
    DEFERRAL_SET(&d->event_ns, 0);
}

/* Returns true if output may wait for the program's next call. */
static inline bool
deferral_pays(const struct deferral *d)
{
    return DEFERRAL_GET(&d->delay_ns) <= DEFERRAL_MAX_NS;
}

/* Returns true if events are so rare that a thread would mostly serve the lane
 * for DEFERRAL_SERVE_NS in vain. */
static inline bool
deferral_is_quiet(const struct deferral *d)
{
    return DEFERRAL_GET(&d->gap_ns) > DEFERRAL_SERVE_NS / 2;
}

/* Returns true if a waiting thread may take the lane from the progress thread,
 * so that messages wait for its next call. */
static inline bool
deferral_may_keep_lane(const struct deferral *d)
{
    return deferral_pays(d) && !deferral_is_quiet(d);
}

/* The program is back after 'away_ns', in which it has made 'n_calls' other
 * calls on the lane.  Deferring has saved 'n_saved' packets or wake-ups, or
 * would have. */
static inline void
deferral_note_return(struct deferral *d, uint64_t away_ns, uint32_t n_calls,
                     uint32_t n_saved)
{
    uint64_t prompt_ns = (n_calls + UINT64_C(1)) * DEFERRAL_PROMPT_NS;
    uint64_t late_ns = away_ns > prompt_ns ? away_ns - prompt_ns : 0;
    uint64_t saved_ns = n_saved * DEFERRAL_SAVING_NS;
    uint64_t ns = DEFERRAL_GET(&d->delay_ns)
                  + (late_ns < DEFERRAL_MAX_NS ? late_ns : DEFERRAL_MAX_NS);

    ns = ns > saved_ns ? ns - saved_ns : 0;
    DEFERRAL_SET(&d->delay_ns,
                 ns < 2 * DEFERRAL_MAX_NS ? ns : 2 * DEFERRAL_MAX_NS);
}

/* The program has taken an event that may be from the lane. */
static inline void
deferral_note_event(struct deferral *d, uint64_t now_ns)
{
    uint64_t last_ns = DEFERRAL_GET(&d->event_ns);
    uint64_t gap_ns = now_ns > last_ns ? now_ns - last_ns : 0;

    gap_ns = gap_ns < DEFERRAL_SERVE_NS ? gap_ns : DEFERRAL_SERVE_NS;
    DEFERRAL_SET(&d->gap_ns,
                 (UINT64_C(3) * DEFERRAL_GET(&d->gap_ns) + gap_ns) / 4);
    DEFERRAL_SET(&d->event_ns, now_ns);
}

#endif /* lib/verbs/deferral.h */
