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

#include <stddef.h>
#include <stdint.h>

#include "memory/mappings.h"

/* A range of memory that is one run of bytes in a memfd. */
struct memfd_range {
    struct mapping mapping;     /* The one that has the first byte. */
    uint64_t start;             /* The first byte's offset in the file. */
    uint64_t end;               /* One past the last byte's. */
};

/* A memfd that the library has open. */
struct memfd {
    int fd;                     /* Its owner closes it. */
    uint64_t device;            /* As in struct mapping. */
    uint64_t inode;             /* As in struct mapping. */
    uint64_t size;              /* Bytes at that time; it may grow. */
};

static inline bool
memfd_has(const struct memfd *memfd, const struct memfd_range *range)
{
    return memfd->device == range->mapping.device
           && memfd->inode == range->mapping.inode
           && memfd->size >= range->end;
}

bool memfd_is_sealed(const struct mapping *mapping);
int memfd_locate(const void *base, size_t size, struct memfd_range *range);
int memfd_open(const struct memfd_range *range, struct memfd *memfd);

#endif /* lib/memory/memfd.h */
