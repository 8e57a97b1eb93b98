/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/testing/opened.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Sets the time of the file in 'port_dir', if it exists.  Changes errno. */
void
opened_note(const char *port_dir)
{
    char path[PATH_MAX];

    /* Outside a sandbox a seccomp filter need not allow utimensat(). */
    if (snprintf(path, sizeof path, "%s/opened", port_dir) < PATH_MAX
        && !syscall(SYS_faccessat, AT_FDCWD, path, F_OK)) {
        utimensat(AT_FDCWD, path, nullptr, AT_SYMLINK_NOFOLLOW);
    }
}
