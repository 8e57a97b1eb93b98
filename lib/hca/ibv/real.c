/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/ibv/real.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stddef.h>
#include <string.h>

static const struct {
    const char *name;
    size_t offset;              /* In struct hca_real. */
} functions[] = {
#define HCA(TYPE, NAME, ARGS) { #NAME, offsetof(struct hca_real, NAME) },
    HCA_FUNCTIONS
#undef HCA
};

static struct hca_real real;
static bool found;
static void *(*instead)(const char *name);
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void
resolve(void)
{
    /* Not dlopen(): our own front end has one, which puts itself first. */
    void *handle = instead ? NULL : dlmopen(LM_ID_BASE, "libibverbs.so.1",
                                            RTLD_NOW | RTLD_LOCAL);

    if (!handle && !instead) {
        return;
    }
    for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
        /* Without a version: the newest, which is what verbs.h declares. */
        void *symbol = instead ? instead(functions[i].name)
                               : dlsym(handle, functions[i].name);
        if (!symbol) {
            return;
        }
        memcpy((char *) &real + functions[i].offset, &symbol, sizeof symbol);
    }
    found = true;
}

/* Returns the functions of the real libibverbs, or NULL if there is none or
 * it lacks one. */
const struct hca_real *
hca_real_get(void)
{
    pthread_once(&once, resolve);
    return found ? &real : NULL;
}

/* Can this process open devices, as far as it is up to libibverbs? */
bool
hca_is_possible(void)
{
    return hca_real_get() != NULL;
}

/* Lets 'lookup' find libibverbs' functions.  For tests, before the first
 * device is opened. */
void
hca_set_lookup(void *(*lookup)(const char *name))
{
    instead = lookup;
}

int
hca_errno(void)
{
    return errno > 0 ? errno : EIO;
}
