/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The C library's calls that change mappings, for watch.h.
 *
 * userfaultfd reports neither mprotect() nor shmdt().  It reports the other
 * calls only afterward, not for files on a disk, and not at all where a
 * seccomp profile forbids it.  madvise() and mremap() each have a flag whose
 * effect the reports do not tell.
 *
 * Allocators make these calls before the constructors have run, and dlsym()
 * allocates.  Until then the system calls are made directly. */

#include <linux/userfaultfd.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "frontend/libc/interpose.h"
#include "frontend/libibverbs/next.h"
#include "memory/mappings.h"
#include "memory/watch.h"

#ifndef MADV_DONTNEED_LOCKED
#define MADV_DONTNEED_LOCKED 24
#endif

#define MAPPING_FUNCTION(NAME, VERSION) INTERPOSE(NAME, VERSION);
MAPPING_FUNCTIONS
#undef MAPPING_FUNCTION

/* Calls the next definition of NAME, and returns its result as a long. */
#define CALL_NEXT(NAME, ...) \
    (next_functions.NAME \
     ? (long) ((typeof(&(NAME))) next_functions.NAME)(__VA_ARGS__)     \
     : syscall(SYS_##NAME, __VA_ARGS__))

/* A region at the new addresses has lost its pages, to this call or to one
 * that went unnoticed. */
void *
interposed_mmap(void *base, size_t size, int protection, int flags, int fd,
                off_t offset)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): it is an address. */
    void *result = (void *) CALL_NEXT(mmap, base, size, protection, flags, fd,
                                      offset);

    if (result != MAP_FAILED) {
        watch_unmapping(result, size);
    }
    return result;
}

void *
interposed_mmap64(void *base, size_t size, int protection, int flags, int fd,
                  off64_t offset)
{
    return interposed_mmap(base, size, protection, flags, fd, offset);
}

int
interposed_munmap(void *base, size_t size)
{
    watch_unmapping(base, size);
    return (int) CALL_NEXT(munmap, base, size);
}

int
interposed_mprotect(void *base, size_t size, int protection)
{
    if (!(protection & PROT_WRITE)) {
        watch_protecting(base, size);
    }
    return (int) CALL_NEXT(mprotect, base, size, protection);
}

int
interposed_pkey_mprotect(void *base, size_t size, int protection, int key)
{
    if (!(protection & PROT_WRITE) || key > 0) {
        watch_protecting(base, size);
    }
    return (int) CALL_NEXT(pkey_mprotect, base, size, protection, key);
}

int
interposed_madvise(void *base, size_t size, int advice)
{
    struct range_node call;
    bool is_lazy = advice == MADV_FREE && watch_begin_lazy(&call, base, size);
    int result = (int) CALL_NEXT(madvise, base, size, advice);

    if (is_lazy) {
        watch_end_lazy(&call);
    } else if ((advice == MADV_DONTNEED || advice == MADV_DONTNEED_LOCKED
                || advice == MADV_REMOVE)
               && (!result || errno == ENOMEM)) {
        /* With ENOMEM the kernel has skipped a hole, and done the rest. */
        watch_discarded(base, size);
    }
    return result;
}

void *
interposed_mremap(void *base, size_t size, size_t new_size, int flags, ...)
{
    va_list args;

    va_start(args, flags);
    void *to = flags & ~MREMAP_MAYMOVE ? va_arg(args, void *) : NULL;
    va_end(args);

    uintptr_t start = (uintptr_t) base;
    uint64_t serial = watch_serial();

    /* NOLINTNEXTLINE(performance-no-int-to-ptr): it is an address. */
    void *result = (void *) CALL_NEXT(mremap, base, size, new_size, flags, to);
    if (result == base) {
        watch_unmapped(start + new_size, start + size, serial);
    } else if (result != MAP_FAILED) {
        watch_unmapped(start, start + size, serial);
        watch_unmapping(result, new_size);
    }
    return result;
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
        FE_KEEP_ERRNO;

        mappings_visit((uintptr_t) base, (uintptr_t) base + 1, MAPPINGS_MAPS,
                       report_segment, (void *) base);
    }
    return next(base);
}

/* The library's userfaultfd gives way to the program's. */
int
interposed_ioctl(int fd, unsigned long request, ...)
{
    va_list args;

    va_start(args, request);
    void *argument = va_arg(args, void *);
    va_end(args);

    int saved_errno = errno;
    int result = (int) CALL_NEXT(ioctl, fd, request, argument);
    if (result && (uint32_t) request == UFFDIO_REGISTER && errno == EBUSY) {
        const struct uffdio_range *range = argument;

        if (watch_yield(range->start, range->start + range->len)) {
            errno = saved_errno;
            return (int) CALL_NEXT(ioctl, fd, request, argument);
        }
        errno = EBUSY;
    }
    return result;
}
