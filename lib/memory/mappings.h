/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_MAPPINGS_H
#define MEMORY_MAPPINGS_H 1

/* The process's own memory mappings.
 * ==================================
 *
 * Linux 6.11 looks up one mapping by its address.  Older kernels only list all
 * of them as text, which takes milliseconds in a process that has many, so the
 * caller says whether the answer is worth that.
 *
 * Place: called by the other modules of memory/, and the front end.
 *
 * Thread-safety: any thread.  Other threads may change the mappings meanwhile.
 */

#include <stdint.h>
#include <string.h>

/* The part of one mapping that lies in the range being visited. */
struct mapping {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */
    uintptr_t whole_start;      /* 'start' of the whole mapping. */
    uintptr_t whole_end;        /* 'end' of the whole mapping. */
    uint64_t device;            /* Of the file, as 'st_dev'. */
    uint64_t inode;             /* Of the file, or 0. */
    uint64_t offset;            /* In the file, of 'whole_start'. */
    char name[32];              /* The beginning of the file's path, or a name
                                 * such as "[stack]"; may be empty. */
    bool readable;              /* PROT_READ. */
    bool writable;              /* PROT_WRITE. */
    bool shared;                /* MAP_SHARED. */
    bool has_file;              /* A file or shared memory is behind it. */
    bool hugetlb;               /* Its pages come from a pool of huge pages. */
};

static inline bool
mapping_is_named(const struct mapping *mapping, const char *prefix)
{
    return !strncmp(mapping->name, prefix, strlen(prefix));
}

/* What mappings_visit() may read if the kernel has no look-up. */
enum mappings_fallback {
    MAPPINGS_NO_TEXT,           /* Nothing. */
    MAPPINGS_MAPS,              /* "maps", which does not tell 'hugetlb'. */
    MAPPINGS_SMAPS,             /* "smaps", which walks all page tables. */
};

/* Returns 0 to go on, or an errno other than EOPNOTSUPP to end the visit. */
typedef int mapping_visitor(const struct mapping *mapping, void *aux);

int mappings_visit(uintptr_t start, uintptr_t end,
                   enum mappings_fallback fallback, mapping_visitor *visitor,
                   void *aux);

/* The same with one system call per mapping, where the kernel has the
 * look-up. */
int mappings_open(void);
void mappings_close(int fd);
int mappings_query(int fd, uintptr_t start, uintptr_t end,
                   mapping_visitor *visitor, void *aux);

#endif /* lib/memory/mappings.h */
