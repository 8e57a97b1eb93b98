/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_DIRTY_H
#define FRONTEND_VM_MIGRATION_DIRTY_H 1

/* The pages of RAM that the device has written.
 * =============================================
 *
 * While its memory is tracked, the device marks a page before it writes there
 * (verbs/bus.h).  As long as the hypervisor reads a log, the marks go there
 * once the writes are over.  Pages that are still marked when the device is
 * saved travel in its image.  So the device need not stop when the VM does.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: the hypervisor and other devices change the log at any time. */

#include <stdatomic.h>
#include <stdint.h>

struct guest_memory;
struct record_writer;
struct records;
struct vm_device;

/* A bit for each page of guest-physical memory. */
struct dirty_log {
    _Atomic uint8_t *bits;      /* NULL: there is no log. */
    uint64_t size;              /* Bytes. */

    /* Since the hypervisor last took the bits. */
    uint64_t n_pages;           /* Whose bits the device has set. */
    uint64_t last_page;         /* The latest of those. */
};

bool dirty_can_log(const struct guest_memory *);
void dirty_flush(struct vm_device *, struct dirty_log *);
bool dirty_mark_all(const struct vm_device *, const struct dirty_log *);
uint64_t dirty_count_taken(struct dirty_log *);
void dirty_put_pages(struct record_writer *, const struct guest_memory *);
bool dirty_load_pages(const struct guest_memory *, const struct records *);

#endif /* lib/frontend/vm/migration/dirty.h */
