/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_MAP_EVENTS_H
#define MEMORY_MAP_EVENTS_H 1

/* Notice of changes to the process's mappings, by userfaultfd.
 * ============================================================
 *
 * The C library unmaps memory by calls that cannot be interposed, as in
 * free().  The kernel reports them for the mappings that are subscribed here,
 * and suspends the caller until a thread of this module has read the report.
 *
 * That caller may hold any lock, the allocator's too, so the thread and its
 * handler must not allocate or wait for another module.  The caller resumes
 * before the handler has run.  'map_events_busy' is nonzero for that time, and
 * code that depends on the handler's work waits with map_events_wait().
 *
 * Subscriptions are for write protection, which is never turned on and so
 * causes no fault.
 *
 * Place: called by watch.c.
 *
 * Thread-safety: the caller serializes all calls but map_events_wait(). */

#include <stdatomic.h>
#include <stdint.h>

/* Pages were unmapped, replaced or moved away; or, without 'is_unmapped',
 * discarded by MADV_DONTNEED, MADV_FREE or MADV_REMOVE. */
typedef void map_event_handler(bool is_unmapped, uintptr_t start,
                               uintptr_t end);

/* 0 or MAP_EVENTS_BUSY. */
#define MAP_EVENTS_BUSY 0x80000000u
extern _Atomic uint32_t map_events_busy __attribute__((visibility("hidden")));

int map_events_start(map_event_handler *handler);
void map_events_stop(void);
void map_events_forget(void);

int map_events_subscribe(uintptr_t start, uintptr_t end);
int map_events_unsubscribe(uintptr_t start, uintptr_t end);
void map_events_wait(void);
int map_events_drain(void);

#endif /* lib/memory/map-events.h */
