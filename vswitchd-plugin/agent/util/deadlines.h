/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UTIL_DEADLINES_H
#define AGENT_UTIL_DEADLINES_H 1

/* A heap of Open vSwitch whose first node is the one that is due first.  Times
 * are those of time_msec(), and LLONG_MAX is never. */

#include <limits.h>

#include "heap.h"

static inline void
deadlines_add(struct heap *heap, struct heap_node *node, long long int due)
{
    heap_insert(heap, node, LLONG_MAX - due);
}

static inline void
deadlines_set(struct heap *heap, struct heap_node *node, long long int due)
{
    heap_change(heap, node, LLONG_MAX - due);
}

static inline long long int
deadlines_get_first(const struct heap *heap)
{
    return heap_is_empty(heap)
           ? LLONG_MAX : LLONG_MAX - (long long int) heap_max(heap)->priority;
}

#endif /* agent/util/deadlines.h */
