/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/heap.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/tools.h"
#include "memory/watch.h"

/* What precedes a block: 'struct malloc_chunk' in glibc's malloc/malloc.c. */
struct chunk {
    size_t previous_size;       /* Unless CHUNK_PREVIOUS_IN_USE. */
    size_t size;                /* With this header, and with the flags. */
};

enum {
    CHUNK_PREVIOUS_IN_USE = 1,
    CHUNK_IS_MAPPED = 2,
    CHUNK_IN_THREAD_HEAP = 4,
    CHUNK_FLAGS = 7,
};

/* The beginning of 'heap_info' in glibc's malloc/arena.c. */
struct heap {
    const void *arena;          /* The arena that has this heap. */
    const struct heap *previous;        /* In that arena, or NULL. */
    size_t size;                /* Bytes in use, from this header on. */
};

/* The size and alignment of a thread's heap: HEAP_MAX_SIZE. */
#define HEAP_SPAN ((uintptr_t) (sizeof(long) == 8 ? 64 : 1) << 20)

/* glibc trims a heap only when it has made a free chunk of this size:
 * FASTBIN_CONSOLIDATION_THRESHOLD. */
#define MIN_TRIM_SIZE 65536

/* The program break, without a call that a memory hook would see. */
extern void *volatile program_break __asm__("__curbrk");

static bool has_chunks;         /* Blocks have a readable struct chunk. */
static bool has_heaps;          /* Threads' heaps have HEAP_SPAN. */

/* Declares that the blocks given to heap_begin() are glibc's. */
void
heap_init(void)
{
    const char *tunables = secure_getenv("GLIBC_TUNABLES");

    tunables = tunables ? tunables : "";
    has_chunks = !tools_in_valgrind() && !strstr(tunables, "mem.tagging");

    /* Values from 2 on give heaps the span of four huge pages. */
    const char *huge = strstr(tunables, "malloc.hugetlb=");
    has_heaps = !huge
                || strtoul(huge + strlen("malloc.hugetlb="), NULL, 0) < 2;
}

static const struct chunk *
chunk_of(const void *block)
{
    return (const struct chunk *) block - 1;
}

/* Another thread may change the flags, or the size of a free chunk. */
static size_t
load(const size_t *word)
{
    return *(const volatile size_t *) word;
}

static const struct chunk *
next_chunk(const struct chunk *chunk)
{
    size_t size = load(&chunk->size) & ~(size_t) CHUNK_FLAGS;

    return (const void *) ((const char *) chunk + size);
}

/* Returns whether 'chunk' and its neighbours can make a free chunk that is
 * large enough for trimming. */
static bool
may_trim(const struct chunk *chunk)
{
    size_t size = load(&chunk->size);

    return size + load(&next_chunk(chunk)->size)
           + (size & CHUNK_PREVIOUS_IN_USE ? 0 : load(&chunk->previous_size))
           >= MIN_TRIM_SIZE;
}

/* Notes the heap of 'chunk', and those before it, which glibc trims when it
 * has unmapped the later ones.  They exist as long as 'chunk' is in use. */
static void
note_heaps(struct heap_call *call, const struct chunk *chunk)
{
    const struct heap *heap = (const void *) ((const char *) chunk
                                              - (uintptr_t) chunk % HEAP_SPAN);

    if (heap->previous && !may_trim(chunk)) {
        return;
    }
    for (; heap && call->n_notes < HEAP_MAX_NOTES; heap = heap->previous) {
        /* Only a later heap costs a system call in size_after(). */
        if (!heap->previous || watch_overlaps(heap, HEAP_SPAN)) {
            call->notes[call->n_notes++] = (struct heap_note) {
                heap, heap->arena, load(&heap->size), !heap->previous };
        }
    }
}

/* Prepares 'call' for free() or realloc() of 'block', or with NULL for a call
 * that may lower the program break. */
void
heap_begin(struct heap_call *call, const void *block)
{
    size_t flags = block && has_chunks ? load(&chunk_of(block)->size) : 0;

    call->block = call->end = 0;
    call->n_notes = 0;
    if (flags & CHUNK_IS_MAPPED) {
        call->block = (uintptr_t) block;
        call->serial = watch_serial();
        call->end = (uintptr_t) next_chunk(chunk_of(block));
    } else if (!(flags & CHUNK_IN_THREAD_HEAP)) {
        call->end = (uintptr_t) program_break;
    } else if (has_heaps) {
        note_heaps(call, chunk_of(block));
    }
}

/* Returns the present size of the heap of 'note', or 0 if it is unmapped. */
static size_t
size_after(const struct heap_note *note)
{
    if (note->is_first) {
        return load(&note->heap->size);
    }

    struct heap copy = { 0 };
    struct iovec to = { &copy, sizeof copy };
    struct iovec from = { (void *) note->heap, sizeof copy };
    int saved_errno = errno;
    bool is_known = syscall(SYS_process_vm_readv, gettid(), &to, 1L, &from,
                            1L, 0L) >= 0 || errno == EFAULT;

    errno = saved_errno;
    return !is_known ? note->size : copy.arena == note->arena ? copy.size : 0;
}

/* Reports what the allocator has returned to the kernel since heap_begin().
 * 'result' is where the block is now, or NULL if it is freed.  A block with
 * its own mapping may be reported as freed before the call. */
void
heap_end(const struct heap_call *call, const void *result)
{
    if (call->block) {
        uintptr_t start = call->block == (uintptr_t) result
                          ? (uintptr_t) next_chunk(chunk_of(result))
                          : call->block - call->block % getpagesize();

        watch_unmapped(start, call->end, call->serial);
        return;
    }

    /* Before the ends are read: another thread may extend a heap again at
     * once, and register the new pages. */
    uint64_t serial = watch_serial();
    uintptr_t end = call->end ? (uintptr_t) program_break : 0;

    if (end < call->end) {
        watch_unmapped(end, call->end, serial);
    }
    for (size_t i = 0; i < call->n_notes; i++) {
        const struct heap_note *note = &call->notes[i];
        uintptr_t base = (uintptr_t) note->heap;
        size_t size = size_after(note);

        if (size < note->size) {
            watch_unmapped(base + size, base + note->size, serial);
        }
    }
}
