/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1           /* NOLINT: for asprintf(). */
#endif

#include "front-end.h"

#include <stdlib.h>
#include <string.h>

#include "base/installed.h"

/* Returns the front end's path, which the caller frees, or NULL for lack of
 * memory.  It is $PVRDMA_FRONTEND, or in this program's build tree, or where
 * it is installed, also if the installed tree was moved to another root. */
char *
front_end_find(void)
{
    const char *given = getenv("PVRDMA_FRONTEND");

    return given && given[0] ? strdup(given)
           : installed_find("../.libs/" FRONT_END, PVRDMA_BINDIR,
                            PVRDMA_PKGLIBDIR "/" FRONT_END);
}
