/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_PAGES_H
#define BASE_PAGES_H 1

/* Buffers that share no page with other data.
 * ===========================================
 *
 * After ibv_fork_init(), libibverbs marks every page of a registered region
 * MADV_DONTFORK.  A child then lacks those pages, and with them whatever else
 * malloc() put there.  Buffers that the library itself registers with an HCA
 * therefore come from here.
 *
 * Thread-safety: no state. */

#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Returns 'size' rounded up to whole pages of the host. */
static inline size_t
pages_round_up(size_t size)
{
    size_t page_size = (size_t) sysconf(_SC_PAGESIZE);

    return (size + page_size - 1) / page_size * page_size;
}

/* Returns zeroed pages for 'size' bytes, or NULL without memory. */
static inline void *
pages_map(size_t size)
{
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return p == MAP_FAILED ? NULL : p;
}

/* Frees the whole pages between 'start' and 'end', which then read as zeros.
 * 'advice' is MADV_DONTNEED for private memory, and MADV_REMOVE for shared.
 * Pages that the program has locked stay as they are. */
static inline void
pages_release(void *start, void *end, int advice)
{
    uintptr_t first = pages_round_up((uintptr_t) start);
    uintptr_t last = pages_round_up((uintptr_t) end + 1) - pages_round_up(1);

    if (first < last) {
        syscall(SYS_madvise, first, last - first, advice);
    }
}

/* Frees what pages_map() returned for 'size'.  Takes NULL. */
static inline void
pages_unmap(void *p, size_t size)
{
    if (p) {
        munmap(p, size);
    }
}

#endif /* lib/base/pages.h */
