/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_BACKING_H
#define MEMORY_BACKING_H 1

/* The kinds of memory behind a mapping.
 * =====================================
 *
 * The kind decides what can happen to registered memory without an event, and
 * whether the library may move its pages.
 *
 * Place: called by watch.c.
 *
 * Thread-safety: any thread. */

#include <stdbool.h>

struct mapping;

enum backing {
    BACKING_ANONYMOUS,          /* Private, ordinary pages without a file. */
    BACKING_PRIVATE,            /* The main stack, private huge pages, or the
                                 * data of the program and its libraries. */
    BACKING_PRIVATE_FILE,       /* A private mapping of another file. */
    BACKING_SHARED,             /* Shared memory whose size is fixed. */
    BACKING_SHARED_FILE,        /* A shared mapping of another file. */
};

enum backing backing_of(const struct mapping *mapping);

static inline bool
backing_is_shared(enum backing backing)
{
    return backing == BACKING_SHARED || backing == BACKING_SHARED_FILE;
}

/* Returns whether truncation can take pages away. */
static inline bool
backing_can_shrink(enum backing backing)
{
    return backing == BACKING_PRIVATE_FILE || backing == BACKING_SHARED_FILE;
}

#endif /* lib/memory/backing.h */
