/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_WALL_STAMP_H
#define FRONTEND_WALL_STAMP_H 1

/* The wall-clock stamps of one completion queue.
 * ==============================================
 *
 * A completion has a stamp of CLOCK_MONOTONIC.  Linux slews that clock along
 * with CLOCK_REALTIME, so their offset changes only when the wall clock is set
 * or the machine resumes.  No call reads both clocks at once, so a sample only
 * bounds the offset.  The queue keeps its offset while samples agree with it,
 * and otherwise takes the nearer bound.  A thread that is preempted within a
 * sample therefore moves no stamp.
 *
 * After the wall clock was set back, the stamps keep their last value until
 * that clock has reached it.
 *
 * Thread-safety: the caller is between start_poll and end_poll. */

#include <stdint.h>

/* Three readings in a row, in nanoseconds. */
struct wall_sample {
    uint64_t before_ns;         /* CLOCK_MONOTONIC. */
    uint64_t wall_ns;           /* CLOCK_REALTIME. */
    uint64_t after_ns;          /* CLOCK_MONOTONIC. */
};

/* All zero for a new queue. */
struct wall_stamp {
    int64_t offset_ns;          /* CLOCK_REALTIME less CLOCK_MONOTONIC. */
    uint64_t device_ns;         /* The last stamp that was converted. */
    uint64_t wall_ns;           /* The result of that conversion. */
};

/* Returns the wall-clock time of the completion with the stamp 'device_ns',
 * which is not less than that of the previous call.  'now' is a new sample. */
static inline uint64_t
wall_stamp_convert(struct wall_stamp *stamp, uint64_t device_ns,
                   struct wall_sample now)
{
    int64_t least_ns = (int64_t) (now.wall_ns - now.after_ns);
    int64_t most_ns = (int64_t) (now.wall_ns - now.before_ns);

    if (device_ns == stamp->device_ns) {
        return stamp->wall_ns;
    }
    if (stamp->offset_ns < least_ns) {
        stamp->offset_ns = least_ns;
    } else if (stamp->offset_ns > most_ns) {
        stamp->offset_ns = most_ns;
    }

    int64_t wall_ns = (int64_t) device_ns + stamp->offset_ns;
    if (wall_ns > (int64_t) stamp->wall_ns) {
        stamp->wall_ns = (uint64_t) wall_ns;
    }
    stamp->device_ns = device_ns;
    return stamp->wall_ns;
}

#endif /* lib/frontend/libibverbs/wall-stamp.h */
