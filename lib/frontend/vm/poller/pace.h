/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_POLLER_PACE_H
#define FRONTEND_VM_POLLER_PACE_H 1

/* When the poller spins, how long it pauses, and when it sleeps.
 * ==============================================================
 *
 * A pause is an eighth of the silence before it, so a guest waits for a small
 * share of its own think time.
 *
 * Spinning pays if work comes before it ends and the processor is free.  The
 * time to spin therefore follows the gaps between work.  A thread that loses
 * its processor to a spinning vCPU waits for a whole time slice, whereas one
 * that wakes from a pause preempts it.  So frequent long losses end all
 * spinning for a while.  Rare ones occur on any host, and do not.  That
 * applies to polled doorbells only: a guest's kernel does not spin for a
 * completion, and gains from a poller that goes on.
 *
 * A sleep begins when a pause would be several times the wake-up.  A program
 * that polls an empty CQ writes its page all the time, and ends each sleep at
 * once.  Each such sleep doubles the silence before the next.
 *
 * Place: poller.c gives the times.  This module reads no clock. */

#include <stdbool.h>
#include <stdint.h>

#include "base/clock.h"

#define PACE_MIN_PAUSE_NS (50 * CLOCK_NS_PER_US)
#define PACE_MAX_SPIN_NS (500 * CLOCK_NS_PER_US)
#define PACE_STALL_NS (500 * CLOCK_NS_PER_US)   /* The least long loss. */
#define PACE_SLEEP_NS (500 * CLOCK_NS_PER_US)   /* Replaces such a pause. */

/* All zeros is a device that has been silent for long. */
struct pace {
    uint64_t heard_ns;          /* When the silence began. */
    uint64_t work_ns;           /* When there was work last. */
    uint64_t spin_ns;           /* How long to spin after that. */
    uint64_t crowded_ns;        /* No spinning before this time. */
    uint64_t repaid_ns;         /* When the losses so far are forgiven. */
    unsigned int n_vain_sleeps; /* In a row, without work between them. */
};

void pace_note_work(struct pace *, uint64_t now_ns);
void pace_note_loss(struct pace *, uint64_t now_ns, uint64_t lost_ns);
uint64_t pace_pause(const struct pace *, uint64_t now_ns, uint64_t max_ns);
bool pace_should_sleep(const struct pace *, uint64_t now_ns, uint64_t max_ns);
void pace_note_sleep(struct pace *, uint64_t start_ns, uint64_t now_ns);

#endif /* lib/frontend/vm/poller/pace.h */
