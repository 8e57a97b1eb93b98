/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_MEMFD_H
#define MEMORY_MEMFD_H 1

/* The program's memfds.
 * =====================
 *
 * A mapping tells neither the seals of its file nor a way to pass that file to
 * another process.  Both take a descriptor, so this module looks for one among
 * those of the process.  It changes no seal and no mapping.
 *
 * Place: called by backing.c and direct/offer.c.
 *
 * Thread-safety: any thread. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "memory/mappings.h"

/* A range of memory that is one run of bytes in a memfd. */
struct memfd_range {
    struct mapping mapping;     /* The one that has the first byte. */
    uint64_t start;             /* The first byte's offset in the file. */
    uint64_t end;               /* One past the last byte's. */
};

bool memfd_is_sealed(const struct mapping *mapping);
int memfd_locate(const void *base, size_t size, struct memfd_range *range);
int memfd_open(const struct memfd_range *range, int *fdp, uint64_t *sizep);

#endif /* lib/memory/memfd.h */
