/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1           /* NOLINT: for asprintf(). */
#endif

#include "front-end.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the front end's path, which the caller frees, or NULL for lack of
 * memory.  It is $PVRDMA_FRONTEND, or in this program's build tree, or where
 * it is installed, also if the installed tree was moved to another root. */
char *
front_end_find(void)
{
    static const char *const built[] = {
        ".libs", "lib/frontend/libibverbs/.libs", "lib/.libs",
    };
    const char *given = getenv("PVRDMA_FRONTEND");
    char self[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);
    char *path;

    if (given && given[0]) {
        return strdup(given);
    }
    self[n > 0 ? n : 0] = '\0';
    char *dir = dirname(self);
    for (size_t i = 0; i < sizeof built / sizeof built[0]; i++) {
        if (asprintf(&path, "%s/../%s/" FRONT_END, dir, built[i]) < 0) {
            return NULL;
        }
        char *absolute = realpath(path, NULL);
        free(path);
        if (absolute) {
            return absolute;
        }
    }
    size_t root = strlen(dir);
    root = root >= strlen(PVRDMA_BINDIR)
        && !strcmp(dir + root - strlen(PVRDMA_BINDIR), PVRDMA_BINDIR)
        ? root - strlen(PVRDMA_BINDIR) : 0;
    return asprintf(&path, "%.*s" PVRDMA_PKGLIBDIR "/" FRONT_END, (int) root,
                    dir) < 0 ? NULL : path;
}
