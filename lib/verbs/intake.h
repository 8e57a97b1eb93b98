/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_INTAKE_H
#define VERBS_INTAKE_H 1

/* A limit of the payload that a device receives.
 * ==============================================
 *
 * A message that comes too early stays at the head of its lane.  The lane
 * fills, and its senders wait, which spends none of their retries.  A wire
 * would drop instead, so path roce is not limited.
 *
 * Place: a VM's device sets the limit while it migrates.  lane_progress() asks
 * for each message that it takes from a transport.
 *
 * Thread-safety: any thread. */

#include <stdatomic.h>
#include <stdint.h>

struct transport_rx;

struct intake {
    _Atomic uint64_t rate;      /* Bytes a second; 0: no limit. */
    _Atomic uint64_t free_ns;   /* When the next message may be taken. */
};

void intake_set_rate(struct intake *, uint64_t rate);
bool intake_admits(struct intake *, const struct transport_rx *);

static inline bool
intake_is_limited(const struct intake *intake)
{
    return atomic_load_explicit(&intake->rate, memory_order_relaxed) != 0;
}

#endif /* lib/verbs/intake.h */
