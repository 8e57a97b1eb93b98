/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_CLOCK_H
#define BASE_CLOCK_H 1

/* Monotonic time. */

#include <stdint.h>
#include <time.h>

#define CLOCK_NS_PER_S UINT64_C(1000000000)
#define CLOCK_NS_PER_MS UINT64_C(1000000)
#define CLOCK_NS_PER_US UINT64_C(1000)

/* Returns the time since some fixed moment, in nanoseconds. */
static inline uint64_t
clock_now_ns(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t) ts.tv_sec * 1000000000 + ts.tv_nsec;
}

/* The same in milliseconds. */
static inline int64_t
clock_now_ms(void)
{
    return (int64_t) (clock_now_ns() / CLOCK_NS_PER_MS);
}

#endif /* lib/base/clock.h */
