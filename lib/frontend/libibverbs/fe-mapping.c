/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The C library's calls that change mappings, for watch.h.
 *
 * userfaultfd reports neither mprotect() nor shmdt().  It reports munmap(),
 * but only afterward, not for files on a disk, and not at all where a seccomp
 * profile forbids it.
 *
 * Allocators make these calls before the constructors have run, and dlsym()
 * allocates.  Until then the system calls are made directly. */

#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "frontend.h"
#include "memory/mappings.h"
#include "memory/watch.h"
#include "next.h"

#define FOUND(NAME) \
    ((__typeof__(&(NAME))) atomic_load_explicit(&next_functions.NAME, \
                                                memory_order_relaxed))

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */

FE_EXPORT int
munmap(void *base, size_t size)
{
    watch_unmapping(base, size);
    return FOUND(munmap) ? FOUND(munmap)(base, size)
                         : (int) syscall(SYS_munmap, base, size);
}

FE_EXPORT int
mprotect(void *base, size_t size, int protection)
{
    if (!(protection & PROT_WRITE)) {
        watch_protecting(base, size);
    }
    return FOUND(mprotect) ? FOUND(mprotect)(base, size, protection)
           : (int) syscall(SYS_mprotect, base, size, protection);
}

FE_EXPORT int
pkey_mprotect(void *base, size_t size, int protection, int key)
{
    if (!(protection & PROT_WRITE) || key > 0) {
        watch_protecting(base, size);
    }
    return FOUND(pkey_mprotect)
           ? FOUND(pkey_mprotect)(base, size, protection, key)
           : (int) syscall(SYS_pkey_mprotect, base, size, protection, key);
}

/* A mapping_visitor for the first byte of a System V segment, 'aux'. */
static int
report_segment(const struct mapping *mapping, void *aux)
{
    if (mapping->whole_start == mapping->start && !mapping->offset
        && mapping_is_named(mapping, "/SYSV")) {
        watch_unmapping(aux, mapping->whole_end - mapping->whole_start);
    }
    return 0;
}

FE_EXPORT int
shmdt(const void *base)
{
    int (*next)(const void *) = NEXT(shmdt);

    if (watch_is_in_use()) {
        mappings_visit((uintptr_t) base, (uintptr_t) base + 1, MAPPINGS_MAPS,
                       report_segment, (void *) base);
    }
    return next(base);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
