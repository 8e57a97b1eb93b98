/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/installed.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the path of a file, malloc()ed, or NULL without memory.  That is
 * 'built', as seen from this program's directory, if it exists.  Otherwise it
 * is the absolute path 'installed', below the root that has this program in
 * 'own_dir'. */
char *
installed_find(const char *built, const char *own_dir, const char *installed)
{
    char self[PATH_MAX] = "", *path = NULL;
    const char *dir = readlink("/proc/self/exe", self, sizeof self - 1) > 0
                      ? dirname(self) : "";

    if (asprintf(&path, "%s/%s", dir, built) < 0) {
        return NULL;
    }

    char *found = realpath(path, NULL);
    free(path);
    if (found) {
        return found;
    }

    int n_root = (int) strlen(dir) - (int) strlen(own_dir);
    if (n_root < 0 || strcmp(dir + n_root, own_dir) != 0) {
        n_root = 0;
    }
    return asprintf(&path, "%.*s%s", n_root, dir, installed) < 0 ? NULL : path;
}
