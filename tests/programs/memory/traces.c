/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Watching a region's memory is invisible to the program and its libraries. */

#include "programs/memory/memory.h"

#include <dlfcn.h>
#include <gnu/lib-names.h>

/* Memory hooks patch the code that they find by these names. */
static void
test_symbols(void)
{
    static const char *const names[] = {
        "brk", "madvise", "mmap", "mprotect", "mremap", "munmap",
        "pkey_mprotect", "sbrk", "shmat", "shmdt",
    };
    void *libc = dlopen(LIBC_SO, RTLD_NOW | RTLD_NOLOAD);

    CHECK(libc != NULL);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        context_note = names[i];
        CHECK(dlsym(RTLD_DEFAULT, names[i]) == dlsym(libc, names[i]));
        CHECK(dlsym(RTLD_NEXT, names[i]) == dlsym(libc, names[i]));
    }
}

const struct memory_case trace_cases[] = {
    { "symbols", test_symbols },
    { NULL, NULL },
};
