/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/programs.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util.h"

/* Returns the path of the program 'name', malloc()ed.  In a build tree it is
 * in 'built', as seen from the agent.  Otherwise it is in 'installed', under
 * the same DESTDIR as the agent. */
static char *
find(const char *name, const char *built, const char *installed)
{
    const size_t sbin_len = strlen(PVRDMA_SBINDIR);
    char self[PATH_MAX] = "";
    char *slash = (readlink("/proc/self/exe", self, sizeof self - 1) > 0
                   ? strrchr(self, '/') : NULL);
    size_t root_len = 0;

    if (slash) {
        size_t dir_len = slash - self;

        *slash = '\0';
        char *beside = xasprintf("%s/%s%s", self, built, name);
        if (!access(beside, X_OK)) {
            return beside;
        }
        free(beside);
        if (dir_len > sbin_len && !strcmp(slash - sbin_len, PVRDMA_SBINDIR)) {
            root_len = dir_len - sbin_len;
        }
    }
    return xasprintf("%.*s%s/%s", (int) root_len, self, installed, name);
}

/* For a program of pkglibexecdir. */
char *
programs_find(const char *name)
{
    return find(name, "", PVRDMA_PKGLIBEXECDIR);
}

char *
programs_find_utility(const char *name)
{
    return find(name, "../utilities/", PVRDMA_BINDIR);
}
