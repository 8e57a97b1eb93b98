/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_HEAP_H
#define MEMORY_HEAP_H 1

/* The pages that glibc's allocator returns to the kernel.
 * =======================================================
 *
 * Other allocators call munmap() and madvise(), which the front end
 * interposes.  glibc makes the system calls itself.  Where userfaultfd does
 * not report them, this module derives them from the allocator's headers:
 *
 *     the block is in        free() or realloc() returns     known from
 *     its own mapping        that mapping, or its end        the block's size
 *     the main heap          the heap's end                  the program break
 *     a thread's heap        the heap's end, or whole heaps  each heap's size
 *
 * A freed block whose pages stay is not reported.  A kernel's device goes on
 * reaching those pages, and registration caches go on using their regions.
 *
 * Place: called by the front end around the C library's functions.  Reports to
 * watch.h.
 *
 * Thread-safety: any thread.  Nothing here allocates or changes errno.
 *
 * Example:
 *
 *     heap_begin(&call, block);
 *     void *result = realloc(block, size);
 *     heap_end(&call, result || !size ? result : block);
 */

#include <stddef.h>
#include <stdint.h>

#define HEAP_MAX_NOTES 32

/* A heap of a thread's arena, before a call. */
struct heap_note {
    const struct heap *heap;    /* Its header, which the call may unmap. */
    const void *arena;          /* The arena that has it. */
    size_t size;                /* Bytes in use, from the header on. */
    bool is_first;              /* glibc never unmaps an arena's first heap. */
};

/* The state before a call of the allocator. */
struct heap_call {
    uintptr_t block;            /* A block with its own mapping, or 0. */
    uintptr_t end;              /* Its end; without one, the program break. */
    uint64_t serial;            /* With 'block': watch_serial(). */
    size_t n_notes;             /* Elements of 'notes' in use. */
    struct heap_note notes[HEAP_MAX_NOTES];     /* Heaps that may shrink. */
};

void heap_init(void);
void heap_begin(struct heap_call *call, const void *block);
void heap_end(const struct heap_call *call, const void *result);

#endif /* lib/memory/heap.h */
