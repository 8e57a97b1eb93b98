/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_ADOPT_H
#define MEMORY_ADOPT_H 1

/* Adoption: a program's private memory, moved onto a memfd.
 * =========================================================
 *
 * Another process can map only shared memory.  Adoption copies the whole pages
 * of a region to a memfd and maps that at the same address.  Threads that
 * store meanwhile wait, so no store is lost.  The last reference gives private
 * pages back in the same way.
 *
 * The library has a second mapping, the alias, which outlives the program's.
 * The program keeps the behavior of private memory: a child of fork() gets a
 * copy, and the front end passes madvise() and mremap() through here.
 *
 * Place: called by direct/ and the libibverbs front end.
 *
 * Thread-safety: any thread.  The last group of functions may also be called
 * by an allocator. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "memory/watch.h"

/* Fewer bytes of whole pages do not repay two copies and three mappings. */
#define ADOPT_MIN_SIZE ((size_t) 64 << 10)

/* Each costs a descriptor here, and a mapping in each peer. */
#define ADOPT_MAX 250

struct adopt_piece;

struct adoption {
    /* Immutable. */
    uint8_t *address;           /* The program's address of the first page. */
    uint8_t *alias;             /* The library's. */
    size_t size;                /* Bytes. */
    int fd;                     /* The memfd, sealed at 'size'. */
    uint64_t inode;             /* Of 'fd'. */

    /* Guarded by the mutex in adopt.c. */
    struct list node;           /* In the list of all. */
    const void *_Atomic owner;  /* Whose regions may share it; NULL: none. */
    unsigned int n_refs;        /* 0: its pages could not be given back yet. */
    struct watch watch;         /* The pages that the program still maps. */
    struct adopt_piece *pieces; /* During fork(): those pages, and... */
    size_t n_pieces;            /* ...how many runs they form. */
    uint8_t *snapshot;          /* During fork(): a private copy, or NULL. */
};

int adopt_get(const struct watch *region, void *base, size_t size,
              const void *owner, struct adoption **adoptionp);
int adopt_revoke(struct adoption *adoption);
bool adopt_is_revoked(const struct adoption *adoption);
void adopt_put(struct adoption *adoption);

void adopt_discarding(void *base, size_t size);
void adopt_remapping(void *base, size_t size);
bool adopt_mend(void *base, size_t size);

#endif /* lib/memory/adopt.h */
