/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PATH_CAUSE_H
#define WIRE_PATH_CAUSE_H 1

/* Why a VM has no path to an address of an array.
 * ===============================================
 *
 * A gateway sends these numbers.  common/path-causes.h has their words. */

enum path_cause {
    PATH_CAUSE_UNKNOWN,

    /* A queue has ended.  That alone is no fault. */
    PATH_CAUSE_DISCONNECTED,    /* By the guest. */
    PATH_CAUSE_WITHDRAWN,       /* The agent has taken its route away. */
    PATH_CAUSE_NOT_OFFERED,     /* An admin queue that had no I/O queue. */

    /* The faults that a gateway sees. */
    PATH_CAUSE_SILENT,
    PATH_CAUSE_REJECTED,        /* By the connection manager, or as busy. */
    PATH_CAUSE_ENDED,           /* By the array. */
    PATH_CAUSE_GATEWAY,         /* Its own failure or limit. */
    PATH_CAUSE_DENIED,          /* The array has refused Connect. */
    PATH_CAUSE_KEY,             /* Authentication has not succeeded. */
    PATH_CAUSE_NQN_TAKEN,       /* The agent has refused Connect. */

    /* The agent's own findings. */
    PATH_CAUSE_NO_WAY,          /* The path decision refuses. */
    PATH_CAUSE_NO_DRIVER,
    PATH_CAUSE_NOT_TRIED,

    PATH_N_CAUSES
};

static inline bool
path_cause_is_fault(enum path_cause cause)
{
    return cause >= PATH_CAUSE_SILENT && cause <= PATH_CAUSE_NQN_TAKEN;
}

/* Is it the answer to a Connect command? */
static inline bool
path_cause_is_refusal(enum path_cause cause)
{
    return cause >= PATH_CAUSE_DENIED && cause <= PATH_CAUSE_NQN_TAKEN;
}

#endif /* lib/wire/path-cause.h */
