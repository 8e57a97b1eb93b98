/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/poller/pace.h"

#define SILENCE_PER_PAUSE 8

/* Losses may take this share of the time in which spinning is allowed, and
 * this much more.  No single one exhausts that. */
#define TIME_PER_DEBT 4
#define MAX_DEBT_NS (10 * CLOCK_NS_PER_MS)

/* Trying to spin on a crowded host costs this share of the time. */
#define TIME_PER_LOSS 64
#define MAX_CROWDED_NS (250 * CLOCK_NS_PER_MS)

#define SLEEP_AFTER_NS (SILENCE_PER_PAUSE * PACE_SLEEP_NS)
#define MAX_VAIN_SLEEPS 8

static uint64_t
least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void
pace_note_work(struct pace *pace, uint64_t now_ns)
{
    uint64_t gap_ns = now_ns - pace->work_ns;

    if (gap_ns > PACE_MAX_SPIN_NS) {
        pace->spin_ns /= 2;
    } else if (2 * gap_ns > pace->spin_ns) {
        pace->spin_ns = least(2 * gap_ns + PACE_MIN_PAUSE_NS,
                              PACE_MAX_SPIN_NS);
    }
    pace->heard_ns = pace->work_ns = now_ns;
    pace->n_vain_sleeps = 0;
}

/* The thread was without a processor for 'lost_ns' while it spun. */
void
pace_note_loss(struct pace *pace, uint64_t now_ns, uint64_t lost_ns)
{
    const uint64_t credit_ns = TIME_PER_DEBT * MAX_DEBT_NS;

    if (lost_ns < PACE_STALL_NS) {
        return;
    }
    if (pace->repaid_ns + lost_ns < now_ns) {
        pace->repaid_ns = now_ns - lost_ns;
    }
    pace->repaid_ns += lost_ns
                       + (TIME_PER_DEBT - 1) * least(lost_ns, MAX_DEBT_NS / 2);
    if (pace->repaid_ns >= now_ns + credit_ns) {
        pace->crowded_ns = now_ns + least(TIME_PER_LOSS * lost_ns,
                                          MAX_CROWDED_NS);
        pace->repaid_ns = pace->crowded_ns + credit_ns;
    }
}

/* Returns how long to pause, at most 'max_ns', or 0 to spin. */
uint64_t
pace_pause(const struct pace *pace, uint64_t now_ns, uint64_t max_ns)
{
    uint64_t pause_ns = (now_ns - pace->heard_ns) / SILENCE_PER_PAUSE;

    if (now_ns - pace->work_ns < pace->spin_ns && now_ns >= pace->crowded_ns) {
        return 0;
    }
    return least(pause_ns > PACE_MIN_PAUSE_NS ? pause_ns : PACE_MIN_PAUSE_NS,
                 max_ns);
}

/* Should the thread sleep instead of a pause of at most 'max_ns'? */
bool
pace_should_sleep(const struct pace *pace, uint64_t now_ns, uint64_t max_ns)
{
    return max_ns >= PACE_SLEEP_NS
           && now_ns - pace->heard_ns >= SLEEP_AFTER_NS << pace->n_vain_sleeps;
}

/* The thread has slept from 'start_ns' until now. */
void
pace_note_sleep(struct pace *pace, uint64_t start_ns, uint64_t now_ns)
{
    pace->n_vain_sleeps = now_ns - start_ns >= SLEEP_AFTER_NS ? 0
                          : least(pace->n_vain_sleeps + 1, MAX_VAIN_SLEEPS);
    pace->heard_ns = now_ns;
}
