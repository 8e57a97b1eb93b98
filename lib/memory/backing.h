/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_BACKING_H
#define MEMORY_BACKING_H 1

/* The kinds of memory behind a mapping.
 * =====================================
 *
 * The kind decides what can happen to registered memory without an event.
 *
 * Place: called by watch.c.
 *
 * Thread-safety: any thread. */

struct mapping;

/* Several mappings have the union of their flags; 0 stands for unknown. */
enum backing_flags {
    BACKING_PRIVATE = 1 << 0,   /* Discarding its pages loses their data. */
    BACKING_SHARED = 1 << 1,    /* Discarding its pages loses nothing. */
    BACKING_CAN_SHRINK = 1 << 2,        /* Truncation can take pages away. */
    BACKING_CAN_FAULT = 1 << 3, /* With that: a resident page can fault too,
                                 * as for a block of a full disk. */
};

unsigned int backing_of(const struct mapping *mapping);

#endif /* lib/memory/backing.h */
