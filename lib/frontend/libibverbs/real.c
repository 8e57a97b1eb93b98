/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "real.h"

#include <dlfcn.h>
#include <string.h>

struct real_function {
    const char *name;
    const char *version;        /* NULL: whichever there is. */
    size_t offset;              /* In struct real. */
};

static const struct real_function functions[] = {
#define REAL(NAME, VERSION) { #NAME, VERSION, offsetof(struct real, NAME) },
    REAL_FUNCTIONS
#undef REAL
};

static struct real real;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void *
find(void *handle, const struct real_function *f)
{
    return (f->version
            ? dlvsym(handle, f->name, f->version)
            : dlsym(handle, f->name));
}

/* Fills in 'real'.  The library that stands behind us in the program's own
 * search order is preferred, since others in the program use that one. */
static void
resolve(void)
{
    FE_KEEP_ERRNO;
    void *handle = RTLD_NEXT;
    size_t i;

    if (!dlvsym(RTLD_NEXT, "ibv_get_device_list", "IBVERBS_1.1")) {
        handle = real_dlopen(REAL_SONAME, RTLD_NOW | RTLD_LOCAL);
        if (!handle) {
            return;
        }
    }
    for (i = 0; i < sizeof functions / sizeof functions[0]; i++) {
        void *symbol = find(handle, &functions[i]);
        memcpy((char *) &real + functions[i].offset, &symbol, sizeof symbol);
    }
}

/* Returns the real functions; those that there are not are NULL. */
const struct real *
real_get(void)
{
    pthread_once(&once, resolve);
    return &real;
}
