/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/programs.h"

#include <stdlib.h>

#include "base/installed.h"
#include "util.h"

/* Returns the path of the program 'name', malloc()ed.  In a build tree it is
 * in 'built', as seen from the agent.  Otherwise it is in 'installed', under
 * the same DESTDIR as the agent. */
static char *
find(const char *name, const char *built, const char *installed)
{
    char *beside = xasprintf("%s%s", built, name);
    char *usual = xasprintf("%s/%s", installed, name);
    char *path = installed_find(beside, PVRDMA_SBINDIR, usual);

    if (!path) {
        out_of_memory();
    }
    free(usual);
    free(beside);
    return path;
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
