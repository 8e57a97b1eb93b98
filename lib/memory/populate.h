/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_POPULATE_H
#define MEMORY_POPULATE_H 1

/* Faulting in memory that is being registered.
 * ============================================
 *
 * The kernel pins the pages of a region, and so refuses memory that cannot be
 * accessed.  The library accesses regions with the processor, where the same
 * memory would kill the process later.  populate() finds it at registration,
 * and faults the pages in so that the data path does not have to.
 *
 * The cost of the checks follows the cost of the page faults that they
 * precede.  A small range takes one system call and a resident range two.
 * Only a range with absent pages has its mappings looked up.  The memory that
 * is left is read for a large range, and once for a series of smaller ones.
 *
 * Place: called by the libibverbs front end and watch.c.
 *
 * Thread-safety: any thread.  There are no cancellation points. */

#include <stddef.h>

int populate(const void *address, size_t size, bool write);
bool populate_can_access(const void *address, size_t size, bool write);
bool populate_is_resident(const void *address, size_t size);

#endif /* lib/memory/populate.h */
