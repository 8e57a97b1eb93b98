/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A libibverbs that only remembers what was called, for
 * test-frontend-real.c. */

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "real.h"

extern const char *fake_last;
FE_EXPORT const char *fake_last;

#define REAL(NAME, VERSION)                             \
    intptr_t fake_##NAME(void) __asm__(#NAME);          \
    FE_EXPORT intptr_t                                  \
    fake_##NAME(void)                                   \
    {                                                   \
        fake_last = #NAME;                              \
        return 0;                                       \
    }
REAL_FUNCTIONS

static void *
use_files(void *unused)
{
    struct stat st;
    int fd = open("/", O_RDONLY);

    (void) unused;
    return (void *) (intptr_t) (fstat(fd, &st) || stat("/", &st)
                                || access("/", F_OK) || close(fd));
}

extern bool fake_used_files;
FE_EXPORT bool fake_used_files;

/* As the library is loaded, one of its threads uses files.  The loader's lock
 * is held: the front end has to do without. */
__attribute__((constructor))
static void
load(void)
{
    pthread_t thread;
    void *error;

    fake_used_files = !pthread_create(&thread, NULL, use_files, NULL)
                      && !pthread_join(thread, &error) && !error;
}
