/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* For LD_PRELOAD: the allocation with the number $SCARCE_HEAP fails.  Only
 * those of the switch's library count, from 1.  The failure writes the
 * caller's offset in that library to the file "failed". */

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void *real_malloc(size_t) __asm__("__libc_malloc");
void *real_calloc(size_t, size_t) __asm__("__libc_calloc");
void *real_realloc(void *, size_t) __asm__("__libc_realloc");
void *real_memalign(size_t, size_t) __asm__("__libc_memalign");

static bool
must_fail(void *caller)
{
    static _Atomic long n_calls;
    const char *text = getenv("SCARCE_HEAP");
    struct dl_find_object found;

    if (!text || _dl_find_object(caller, &found)
        || !strstr(found.dlfo_link_map->l_name, "libpvrdma")
        || ++n_calls != strtol(text, NULL, 10)) {
        return false;
    }

    char line[32];
    int fd = creat("failed", 0600);
    int n = snprintf(line, sizeof line, "%#tx\n",
                     (char *) caller - (char *) found.dlfo_map_start);
    if (write(fd, line, n) != n) {
        _exit(EXIT_FAILURE);
    }
    close(fd);
    errno = ENOMEM;
    return true;
}

#define MUST_FAIL() must_fail(__builtin_return_address(0))

void *
malloc(size_t size)
{
    return MUST_FAIL() ? NULL : real_malloc(size);
}

void *
calloc(size_t nmemb, size_t size)
{
    return MUST_FAIL() ? NULL : real_calloc(nmemb, size);
}

void *
realloc(void *ptr, size_t size)
{
    return MUST_FAIL() ? NULL : real_realloc(ptr, size);
}

void *
aligned_alloc(size_t alignment, size_t size)
{
    return MUST_FAIL() ? NULL : real_memalign(alignment, size);
}
