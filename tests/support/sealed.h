/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_SEALED_H
#define SUPPORT_SEALED_H 1

/* Buffers that take direct copies. */

#include <fcntl.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

/* Returns 'size' zeroed bytes in a new memfd that is sealed against shrinking,
 * or NULL.  Stores the descriptor, which the caller closes, in '*fdp'. */
static inline void *
sealed_map(size_t size, int *fdp)
{
    *fdp = memfd_create("buffer", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (*fdp < 0 || ftruncate(*fdp, (off_t) size)
        || fcntl(*fdp, F_ADD_SEALS, F_SEAL_SHRINK)) {
        return NULL;
    }
    void *base = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, *fdp, 0);
    return base == MAP_FAILED ? NULL : base;
}

#endif /* tests/support/sealed.h */
