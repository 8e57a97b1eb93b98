/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The C library's calls that change mappings, for watch.h.
 *
 * userfaultfd reports neither mprotect() nor shmdt().  It reports munmap(),
 * but only afterward, not for files on a disk, and not at all where a seccomp
 * profile forbids it.
 *
 * UCX, libfabric and Open MPI patch the code that dlsym() finds under these
 * names, in order to see the C library's own calls, as in free().  So each
 * definition here has the C library's symbol version, but hidden: a program's
 * calls bind to it, and dlsym() passes it over.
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

/* Declares interposed_NAME(), and exports it as NAME@VERSION.  Only the
 * attribute survives link-time optimization. */
#if __has_attribute(symver)
#define INTERPOSE(NAME, VERSION) \
    FE_EXPORT __attribute__((symver(#NAME "@" VERSION))) \
    __typeof__(NAME) interposed_##NAME
#else
#define INTERPOSE(NAME, VERSION) \
    __asm__(".symver interposed_" #NAME ", " #NAME "@" VERSION); \
    FE_EXPORT __typeof__(NAME) interposed_##NAME
#endif

INTERPOSE(mprotect, LIBC_BASE_VERSION);
INTERPOSE(munmap, LIBC_BASE_VERSION);
INTERPOSE(pkey_mprotect, "GLIBC_2.27");
INTERPOSE(shmdt, LIBC_BASE_VERSION);

#define FOUND(NAME) \
    ((__typeof__(&(NAME))) atomic_load_explicit(&next_functions.NAME, \
                                                memory_order_relaxed))

int
interposed_munmap(void *base, size_t size)
{
    watch_unmapping(base, size);
    return FOUND(munmap) ? FOUND(munmap)(base, size)
                         : (int) syscall(SYS_munmap, base, size);
}

int
interposed_mprotect(void *base, size_t size, int protection)
{
    if (!(protection & PROT_WRITE)) {
        watch_protecting(base, size);
    }
    return FOUND(mprotect) ? FOUND(mprotect)(base, size, protection)
           : (int) syscall(SYS_mprotect, base, size, protection);
}

int
interposed_pkey_mprotect(void *base, size_t size, int protection, int key)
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

int
interposed_shmdt(const void *base)
{
    int (*next)(const void *) = NEXT(shmdt);

    if (watch_is_in_use()) {
        mappings_visit((uintptr_t) base, (uintptr_t) base + 1, MAPPINGS_MAPS,
                       report_segment, (void *) base);
    }
    return next(base);
}
