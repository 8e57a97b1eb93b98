/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The allocator's calls that return pages to the kernel, for heap.h.
 *
 * Each passes its arguments on unchanged.  free() and realloc() do no more
 * than that while userfaultfd reports the changes, or if the allocator is not
 * glibc's. */

#include <malloc.h>
#include <stdlib.h>
#include <unistd.h>

#include "frontend/libc/interpose.h"
#include "frontend/libibverbs/next.h"
#include "memory/heap.h"
#include "memory/watch.h"

INTERPOSE(brk, LIBC_BASE_VERSION);
INTERPOSE(free, LIBC_BASE_VERSION);
INTERPOSE(malloc_trim, LIBC_BASE_VERSION);
INTERPOSE(realloc, LIBC_BASE_VERSION);
INTERPOSE(sbrk, LIBC_BASE_VERSION);

typedef void free_function(void *);
typedef void *realloc_function(void *, size_t);

/* NULL: not looked for yet.  Other constructors run before this file's. */
static free_function *_Atomic next_free;
static realloc_function *_Atomic next_realloc;

static bool is_glibc;           /* Both are the C library's. */

/* This thread is in find_allocator(). */
static thread_local volatile bool is_finding
    __attribute__((tls_model("initial-exec")));

/* Returns the definition of 'name' that a program would get without this file.
 * dlsym() misses those of libc_malloc_debug.so, which are hidden too, and
 * dlvsym() misses those of an allocator without versions. */
static EARLY void *
find_next(const char *name)
{
    void *plain = dlsym(RTLD_NEXT, name);
    Dl_info info;
    Dl_info libc;

    return dladdr(plain, &info)
           && dladdr(dlsym(RTLD_NEXT, "gnu_get_libc_version"), &libc)
           && info.dli_fbase == libc.dli_fbase
           ? dlvsym(RTLD_NEXT, name, LIBC_BASE_VERSION) : plain;
}

static EARLY __attribute__((noinline)) void
find_allocator(void)
{
    int saved_errno = errno;

    is_finding = true;
    next_realloc = (realloc_function *) find_next("realloc");
    next_free = (free_function *) find_next("free");
    is_finding = false;
    errno = saved_errno;
}

__attribute__((constructor))
static void
init_allocator(void)
{
    find_allocator();

    /* Before glibc 2.34 a hook could give blocks another header. */
    void **hook = dlsym(RTLD_DEFAULT, "__free_hook");
    dlerror();                  /* Ours, not the program's. */

    heap_init();
    is_glibc = next_is_in_libc(next_free) && next_is_in_libc(next_realloc)
               && !(hook && *hook);
}

static __attribute__((noinline)) void
watched_free(void *block)
{
    struct heap_call call;

    heap_begin(&call, block);
    if (call.block) {
        /* Before another thread can have the addresses. */
        heap_end(&call, NULL);
        next_free(block);
    } else {
        next_free(block);
        heap_end(&call, NULL);
    }
}

EARLY void
interposed_free(void *block)
{
    if (PV_UNLIKELY(!next_free)) {
        /* dlsym() frees the text of an earlier error.  The caller may be
         * freeing the same, so that is left alone. */
        if (is_finding || !block) {
            return;
        }
        find_allocator();
    }
    if (PV_UNLIKELY(is_glibc && watch_needs_reports())) {
        watched_free(block);
    } else {
        next_free(block);
    }
}

static __attribute__((noinline)) void *
watched_realloc(void *block, size_t size)
{
    struct heap_call call;

    heap_begin(&call, block);
    void *result = next_realloc(block, size);
    heap_end(&call, result || !size ? result : block);
    return result;
}

EARLY void *
interposed_realloc(void *block, size_t size)
{
    if (PV_UNLIKELY(!next_realloc)) {
        find_allocator();
    }
    return PV_UNLIKELY(is_glibc && watch_needs_reports())
           ? watched_realloc(block, size) : next_realloc(block, size);
}

int
interposed_malloc_trim(size_t pad)
{
    int (*next)(size_t) = NEXT(malloc_trim);
    struct heap_call call;

    heap_begin(&call, NULL);
    int result = next(pad);
    heap_end(&call, NULL);
    return result;
}

/* An allocator calls sbrk() before the constructors have run, with a lock that
 * dlsym() might need.  This is glibc's other name for it. */
void *libc_sbrk(intptr_t increment) __asm__("__sbrk");

void *
interposed_sbrk(intptr_t increment)
{
    void *(*next)(intptr_t) = next_functions.sbrk;
    struct heap_call call;

    heap_begin(&call, NULL);
    void *result = next ? next(increment) : libc_sbrk(increment);
    heap_end(&call, NULL);
    return result;
}

int
interposed_brk(void *end)
{
    int (*next)(void *) = NEXT(brk);
    struct heap_call call;

    heap_begin(&call, NULL);
    int result = next(end);
    heap_end(&call, NULL);
    return result;
}
