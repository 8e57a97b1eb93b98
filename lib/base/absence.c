/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/absence.h"

#include <sys/resource.h>

#include "base/clock.h"

#define LONG_NS (500 * CLOCK_NS_PER_US)
#define WATCH_NS CLOCK_NS_PER_S
#define SAMPLE_EVERY_NS (200 * CLOCK_NS_PER_US)

static thread_local struct {
    uint64_t watch_until_ns;    /* The thread takes samples until then. */

    /* The last sample. */
    uint64_t sampled_ns;        /* Its time; 0: the next one is due. */
    uint64_t used_ns;           /* The thread's processor time. */
    long n_sleeps;              /* The thread's voluntary switches. */

    /* The last long preemption. */
    uint64_t preempted_ns;      /* Its length. */
    uint64_t noticed_ns;        /* The time of the sample after it. */
} self;

static void
take_sample(uint64_t now_ns)
{
    struct timespec used;
    struct rusage usage;

    if (clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used)
        || getrusage(RUSAGE_THREAD, &usage)) {
        return;
    }

    uint64_t used_ns = used.tv_sec * CLOCK_NS_PER_S + used.tv_nsec;
    int64_t off_ns = (int64_t) (now_ns - self.sampled_ns
                                - (used_ns - self.used_ns));

    if (self.sampled_ns && usage.ru_nvcsw == self.n_sleeps
        && off_ns > (int64_t) SAMPLE_EVERY_NS / 2) {
        self.preempted_ns = off_ns;
        self.noticed_ns = now_ns;
    }
    self.sampled_ns = now_ns;
    self.used_ns = used_ns;
    self.n_sleeps = usage.ru_nvcsw;
}

/* Returns the time, as clock_now_ns() does. */
uint64_t
absence_begin(void)
{
    uint64_t now_ns = clock_now_ns();

    if (now_ns < self.watch_until_ns
        && now_ns - self.sampled_ns >= SAMPLE_EVERY_NS) {
        take_sample(now_ns);
    }
    return now_ns;
}

/* Returns the nanoseconds since 'since_ns', without preemption; at least 1. */
uint64_t
absence_end(uint64_t since_ns)
{
    uint64_t now_ns = absence_begin();
    uint64_t away_ns = now_ns > since_ns ? now_ns - since_ns : 1;
    uint64_t off_ns = self.noticed_ns > since_ns ? self.preempted_ns : 0;

    if (away_ns >= LONG_NS) {
        self.watch_until_ns = now_ns + WATCH_NS;
    }
    return away_ns > off_ns ? away_ns - off_ns : 1;
}

/* The thread may have slept within the library, which must not pass for a
 * sleep of its next absence. */
void
absence_note_sleep(void)
{
    self.sampled_ns = 0;
}
