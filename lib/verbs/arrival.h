/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_ARRIVAL_H
#define VERBS_ARRIVAL_H 1

/* Requests that reach a lane before their QP does.
 * ================================================
 *
 * The two ends of a connection join a lane at different times.  A request of
 * the earlier end must not be refused, because that runs its retry budget.
 *
 * - The request waits at the head of the lane if the message that brings the
 *   QP is known to be under way.  The lane's other QPs wait with it.
 * - The request is deferred if that message may be lost: the lane drops it
 *   without an answer.  One NO_QP then makes the peer repeat it, when the QP
 *   has arrived or given up, and at the latest after PORT_PATIENCE_MS.
 *
 * Place: path/ and hca/ announce arrivals; progress/lane-unknown.c asks.
 *
 * Thread-safety: the members are written under the device's mutex, except by
 * arrival_defer(), and read under the lock of any lane. */

#include <stdatomic.h>
#include <stdint.h>

struct lane;
struct qp;

struct arrival {
    struct lane *_Atomic waits_on;      /* Where requests wait, or NULL. */
    _Atomic bool waits_anywhere;        /* The QP has left an HCA. */
    _Atomic bool defers;                /* Other requests are deferred. */

    _Atomic bool has_several_lanes;     /* 'deferred_on' was overwritten. */
    struct lane *_Atomic deferred_on;   /* The lane that owes the NO_QP. */
    uint64_t deadline_ns;               /* For the NO_QP; 0: not set yet. */
};

/* Returns true if a request for the QP of 'a' is to wait on 'lane'. */
static inline bool
arrival_blocks(const struct arrival *a, const struct lane *lane)
{
    return atomic_load(&a->waits_on) == lane
           || atomic_load(&a->waits_anywhere);
}

bool arrival_defer(struct qp *, struct lane *);
bool arrival_is_overdue(struct arrival *, uint64_t now_ns);
void arrival_end(struct qp *, struct lane *held);

#endif /* lib/verbs/arrival.h */
