/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_WRAP_H
#define BASE_WRAP_H 1

/* Where free-running counts start.
 *
 * They start at 0.  A test sets 'wrap_is_near' before it opens a device, so
 * that they pass 2^32 within its first messages.  Both ends of shared memory
 * must then be in that process. */

#include <stdint.h>

/* The distance for a count that grows by one. */
#define WRAP_STEPS 5

extern bool wrap_is_near;

static inline uint32_t
wrap_first_count(uint32_t distance)
{
    return wrap_is_near ? -distance : 0;
}

#endif /* lib/base/wrap.h */
