/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/populate.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/proc-text.h"
#include "memory/mappings.h"
#include "memory/memory-room.h"

#ifndef MADV_POPULATE_READ
#define MADV_POPULATE_READ 22   /* Linux 5.14. */
#define MADV_POPULATE_WRITE 23
#endif

/* A range up to this size is faulted in without a look beforehand. */
#define SMALL_SIZE (UINT64_C(64) << 10)

/* This many absent bytes are worth reading the list of mappings and the
 * limits on memory. */
#define MANY_ABSENT (UINT64_C(4) << 20)

/* A range of this size is compared with the limits even if it is resident: its
 * pages may be the zero page, or shared with a parent, and need copies. */
#define LARGE_SIZE (UINT64_C(64) << 20)

/* Memory that registration leaves to the rest of the process. */
#define RESERVE (UINT64_C(1) << 20)

/* The most that smaller ranges take together between two readings of the
 * limits. */
#define MAX_CREDIT (UINT64_C(32) << 20)

/* Faulting in so many resident pages costs about a system call. */
#define FEW_PAGES 4

/* Pages that one system call examines. */
#define MINCORE_BATCH 2048
#define PAGEMAP_BATCH 512

/* Bits of an entry in /proc/self/pagemap. */
#define PAGEMAP_EXCLUSIVE (UINT64_C(1) << 56)
#define PAGEMAP_FILE (UINT64_C(1) << 61)
#define PAGEMAP_PRESENT (UINT64_C(1) << 63)

/* Page-aligned addresses. */
struct range {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */
};

/* The memory that faulting in a range allocates. */
struct demand {
    bool write;                 /* The range is faulted in for writing. */
    uint64_t room;              /* Counting stops beyond this many bytes. */
    uint64_t size;              /* Bytes counted so far. */
};

/* Bytes that may still be faulted in before the limits are read again. */
static _Atomic int64_t credit;

static void *
pointer_to(uintptr_t address)
{
    return (void *) address;    /* NOLINT(performance-no-int-to-ptr) */
}

/* Returns 0 or the errno of madvise(). */
static int
advise(struct range range, int advice)
{
    return syscall(SYS_madvise, range.start, range.end - range.start, advice)
           ? errno : 0;
}

static bool
kernel_can_populate(void)
{
    static _Atomic int error = -1;

    if (atomic_load_explicit(&error, memory_order_relaxed) < 0) {
        atomic_store_explicit(&error,
                              advise((struct range) { 0 }, MADV_POPULATE_READ),
                              memory_order_relaxed);
    }
    return !atomic_load_explicit(&error, memory_order_relaxed);
}

static bool
has_hole(struct range range)
{
    return syscall(SYS_msync, range.start, range.end - range.start, MS_ASYNC)
           && errno == ENOMEM;
}

/* Faults 'range' in.  Returns as populate(). */
static int
fault_in(struct range range, bool write)
{
    int error = advise(range, write ? MADV_POPULATE_WRITE
                                    : MADV_POPULATE_READ);

    if (error == EINVAL && !write) {
        /* The processor can read memory that has only PROT_WRITE. */
        error = advise(range, MADV_POPULATE_WRITE);
    }
    if (error == ENOMEM) {
        return has_hole(range) ? EFAULT : ENOMEM;
    }
    return error == EINVAL || error == EFAULT || error == EHWPOISON ? EFAULT
                                                                    : 0;
}

/* Returns the pages of the next batch, at most 'max', from 'at' to 'end'. */
static size_t
batch_pages(uintptr_t at, uintptr_t end, size_t max)
{
    size_t n = (end - at) / getpagesize();

    return n < max ? n : max;
}

/* Returns the bytes of 'range' that are not in memory, or some number above
 * 'enough' if there are more.  What the kernel does not tell is absent. */
static uint64_t
count_absent(struct range range, uint64_t enough)
{
    const size_t page_size = getpagesize();
    unsigned char resident[MINCORE_BATCH];
    uint64_t size = 0;

    for (uintptr_t at = range.start; at < range.end && size <= enough;) {
        size_t n = batch_pages(at, range.end, MINCORE_BATCH);
        size_t n_resident = 0;

        if (!mincore(pointer_to(at), n * page_size, resident)) {
            for (size_t i = 0; i < n; i++) {
                n_resident += resident[i] & 1;
            }
        }
        size += (n - n_resident) * page_size;
        at += n * page_size;
    }
    return size;
}

/* As count_absent(), for writing to a private mapping: a page in memory counts
 * too unless it already belongs to this process alone. */
static uint64_t
count_copies(struct range range, uint64_t enough)
{
    const uint64_t own = PAGEMAP_PRESENT | PAGEMAP_EXCLUSIVE;
    const size_t page_size = getpagesize();
    FILE *file = proc_text_open("/proc/thread-self/pagemap");
    uint64_t entries[PAGEMAP_BATCH];
    uintptr_t at = range.start;
    uint64_t size = 0;

    if (!file) {
        return count_absent(range, enough);
    }
    if (!fseeko(file, (off_t) (at / page_size * sizeof *entries), SEEK_SET)) {
        while (at < range.end && size <= enough) {
            size_t n = batch_pages(at, range.end, PAGEMAP_BATCH);

            if (fread(entries, sizeof *entries, n, file) != n) {
                break;
            }
            for (size_t i = 0; i < n; i++) {
                if ((entries[i] & (own | PAGEMAP_FILE)) != own) {
                    size += page_size;
                }
            }
            at += n * page_size;
        }
    }
    fclose(file);
    return size > enough ? size
           : size + count_absent((struct range) { at, range.end },
                                 enough - size);
}

/* As count_absent(), for reading private anonymous memory: absent pages become
 * the zero page, and take only page tables. */
static uint64_t
count_page_tables(struct range range, uint64_t enough)
{
    const uint64_t ratio = getpagesize() / sizeof(uint64_t);

    if ((range.end - range.start) / ratio <= enough) {
        return (range.end - range.start) / ratio;
    }
    return count_absent(range, (enough + 1) * ratio) / ratio;
}

/* A mapping_visitor that adds to the struct demand 'aux'. */
static int
add_demand(const struct mapping *mapping, void *aux)
{
    const struct range range = { mapping->start, mapping->end };
    struct demand *demand = aux;
    uint64_t enough = demand->room - demand->size;

    if (mapping->hugetlb) {
        return 0;               /* The pool is not part of the room. */
    }
    if (demand->write && !mapping->shared) {
        demand->size += count_copies(range, enough);
    } else if (mapping->shared || mapping->has_file) {
        demand->size += count_absent(range, enough);
    } else {
        demand->size += count_page_tables(range, enough);
    }
    return demand->size > demand->room ? ENOMEM : 0;
}

/* Returns ENOMEM if faulting in 'range' takes more memory than the process has
 * left, or 0. */
static int
check_room(struct range range, bool write)
{
    uint64_t size = range.end - range.start;
    uint64_t room = memory_room("");

    room = room > RESERVE ? room - RESERVE : 0;

    uint64_t spare = room > size ? (room - size) / 2 : 0;
    atomic_store(&credit, spare < MAX_CREDIT ? spare : MAX_CREDIT);
    if (size <= room) {
        return 0;
    }
    struct demand demand = { .write = write, .room = room };
    int error = mappings_visit(range.start, range.end, MAPPINGS_SMAPS,
                               add_demand, &demand);
    return error == ENOMEM ? ENOMEM : 0;
}

/* A mapping_visitor that refuses a mapping without the permission to write, if
 * the bool 'aux' is true, or else to read. */
static int
check_mapping(const struct mapping *mapping, void *aux)
{
    const bool *write = aux;

    if (!mapping->writable && (*write || !mapping->readable)) {
        return EFAULT;
    }
    if (mapping->has_file && !mapping->hugetlb && mapping->readable) {
        /* Only a fault shows whether the file reaches this far. */
        struct range last = { mapping->end - getpagesize(), mapping->end };

        return advise(last, MADV_POPULATE_READ) == EFAULT ? EFAULT : 0;
    }
    return 0;
}

/* Looks for a reason to refuse 'range' without faulting it in.  Returns as
 * populate(). */
static int
inspect(struct range range, bool write)
{
    uint64_t absent = count_absent(range, MANY_ABSENT);
    bool many = absent >= MANY_ABSENT;

    if (absent || !kernel_can_populate()) {
        enum mappings_fallback fallback = many || !kernel_can_populate()
                                          ? MAPPINGS_MAPS : MAPPINGS_NO_TEXT;
        int error = mappings_visit(range.start, range.end, fallback,
                                   check_mapping, &write);

        if (error == EFAULT || (error && has_hole(range))) {
            return EFAULT;
        }
    }
    if (many || range.end - range.start >= LARGE_SIZE
        || (absent && atomic_fetch_sub(&credit, absent) < (int64_t) absent)) {
        return check_room(range, write);
    }
    return 0;
}

static struct range
pages_of(const void *address, size_t size)
{
    const uintptr_t mask = (uintptr_t) getpagesize() - 1;

    return (struct range) { (uintptr_t) address & ~mask,
                            ((uintptr_t) address + size + mask) & ~mask };
}

/* Faults in the 'size' > 0 bytes at 'address', for writing if 'write'.
 * Returns 0; EFAULT if they are not all mapped with that permission, or lie
 * beyond the end of a file; or ENOMEM if they do not fit in memory. */
int
populate(const void *address, size_t size, bool write)
{
    const struct range range = pages_of(address, size);
    int error = 0;

    if (range.end <= range.start) {
        return EFAULT;
    }
    if (size > SMALL_SIZE || !kernel_can_populate()) {
        error = inspect(range, write);
    }
    return error || !kernel_can_populate() ? error : fault_in(range, write);
}

/* Returns whether the processor could read, or with 'write' write, the 'size'
 * bytes at 'address' without a signal.  That takes one system call.  Returns
 * true if the kernel does not tell.  errno is kept. */
bool
populate_can_access(const void *address, size_t size, bool write)
{
    int saved_errno = errno;
    bool can = !kernel_can_populate()
               || !fault_in(pages_of(address, size), write);

    errno = saved_errno;
    return can;
}

/* Returns true if the 'size' bytes at 'address', in one mapping of a file, are
 * in memory and within the file.  Returns false also if that is no cheaper to
 * find out than populate_can_access(), which takes each page.  errno is kept.
 *
 * mincore() calls every page resident for a process that may no longer write
 * the file, so the last page is tried too. */
bool
populate_is_resident(const void *address, size_t size)
{
    int saved_errno = errno;
    bool is = size > FEW_PAGES * (size_t) getpagesize()
              && !count_absent(pages_of(address, size), 0)
              && populate_can_access((const char *) address + size - 1, 1,
                                     false);

    errno = saved_errno;
    return is;
}
