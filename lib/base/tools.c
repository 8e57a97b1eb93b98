/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/tools.h"

#include <stdlib.h>
#include <string.h>

/* ThreadSanitizer defines these.  Despite their names, they also make it
 * ignore writes. */
void AnnotateIgnoreReadsBegin(const char *, int) __attribute__((weak));
void AnnotateIgnoreReadsEnd(const char *, int) __attribute__((weak));

/* valgrind prints a warning for each system call that it does not know. */
bool
tools_in_valgrind(void)
{
    const char *preload = secure_getenv("LD_PRELOAD");

    return preload && strstr(preload, "/vgpreload_core");
}

/* A thread of the library calls this at its start, with true, and at its end.
 * A program's ThreadSanitizer does not see how that thread synchronizes. */
void
tools_hide_thread(bool hide)
{
    if (!TOOLS_HAS_TSAN && AnnotateIgnoreReadsBegin
        && AnnotateIgnoreReadsEnd) {
        (hide ? AnnotateIgnoreReadsBegin
              : AnnotateIgnoreReadsEnd)(__FILE__, __LINE__);
    }
}
