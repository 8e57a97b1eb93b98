/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_WATCH_H
#define MEMORY_WATCH_H 1

/* Registered memory that the program frees or protects.
 * =====================================================
 *
 * A kernel's device pins a region's pages, so a late access is harmless.  The
 * library accesses the program's addresses, where it could crash the program
 * or overwrite a new mapping.  A watch knows which pages of a region are still
 * those that were registered:
 *
 *     change                      known by              later accesses
 *     munmap, free, mremap,       map-events.h, and     fail on those pages
 *     mmap over it, DONTNEED      the front end
 *     MADV_FREE                   watch_begin_lazy()    work on
 *     mprotect                    watch_protecting()    ask the kernel first
 *     truncation of a file        nothing               ask the kernel first
 *
 * Asking is one or two system calls per copy.  An access that is in progress
 * during the change is not protected.
 *
 * Place: each region has a watch (verbs/mr.h).  The front end reports the
 * calls that it interposes.  Once a watch gets no events, that includes the
 * allocator's calls (heap.h).
 *
 * Life cycle: watch_start() .. watch_stop().  The first watch starts a thread,
 * and watch_shut_down() ends it.  A child of fork() starts without watches.
 *
 * Thread-safety: any thread.  The last group of functions may also be called
 * by an allocator or a signal handler.
 *
 * Example:
 *
 *     if (watch_is_plain(watch) || watch_allows(watch, p, size, true)) {
 *         memcpy(p, payload, size);
 *     }
 */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/range-tree.h"
#include "memory/backing.h"
#include "memory/map-events.h"

enum watch_flags {
    WATCH_PLAIN = 1 << 0,       /* Set by an owner that has a fast path. */
    WATCH_ASK = 1 << 1,         /* The kernel is asked before each access. */
    WATCH_LOST = 1 << 2,        /* Some bit of 'lost' is set. */
    WATCH_ASK_ABSENT = 1 << 3,  /* As WATCH_ASK, unless the pages are there. */
};

/* All zeros is a watch that allows every access and is not plain. */
struct watch {
    _Atomic uint32_t flags;     /* enum watch_flags. */

    /* Immutable from watch_start() on. */
    unsigned int backing;       /* enum backing_flags of its mappings. */
    struct range_node node;     /* Its whole pages. */
    uint64_t serial;            /* watch_serial() before its start. */
    _Atomic uint64_t *lost;     /* A bit per page; NULL: not started. */

    _Atomic uint64_t few_lost;  /* 'lost', if 64 pages are enough. */
    uint64_t changed_at;        /* watch_n_changes() after its last change;
                                 * guarded by the lock of the watches. */
};

extern atomic_bool watch_has_no_events __attribute__((visibility("hidden")));

/* Returns whether some watch since watch_shut_down() has lacked events, and so
 * depends on the front end's reports. */
static inline bool
watch_needs_reports(void)
{
    return atomic_load_explicit(&watch_has_no_events, memory_order_relaxed);
}

/* Returns whether WATCH_PLAIN is set and accesses need no further check. */
static inline bool
watch_is_plain(const struct watch *watch)
{
    /* Acquire: 'flags' is read after a handler's end has been seen. */
    uint32_t busy = atomic_load_explicit(&map_events_busy,
                                         memory_order_acquire);

    return (busy | atomic_load_explicit(&watch->flags, memory_order_relaxed))
           == WATCH_PLAIN;
}

int watch_start(struct watch *watch, void *base, size_t size, int *whyp);
void watch_stop(struct watch *watch);
bool watch_yield(uintptr_t start, uintptr_t end);
void watch_shut_down(void);

bool watch_allows(const struct watch *watch, const void *base, size_t size,
                  bool write);
bool watch_is_intact(const struct watch *watch);

bool watch_is_in_use(void);
uint64_t watch_n_changes(void);
bool watch_has_changed(const void *base, size_t size, uint64_t since);
bool watch_overlaps(const void *base, size_t size);
uint64_t watch_serial(void);
void watch_unmapping(const void *base, size_t size);
void watch_unmapped(uintptr_t start, uintptr_t end, uint64_t serial);
void watch_discarded(const void *base, size_t size);
void watch_protecting(const void *base, size_t size);
bool watch_begin_lazy(struct range_node *call, const void *base, size_t size);
void watch_end_lazy(struct range_node *call);

#endif /* lib/memory/watch.h */
