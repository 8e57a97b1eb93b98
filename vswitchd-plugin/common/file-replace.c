/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/file-replace.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "socket-util.h"

/* Returns the descriptor of a new file with mode 0600, or -1 and sets errno.
 * If 'is_shared', 'name' is a template of mkostemp(). */
static int
create(char *name, bool is_shared)
{
    if (is_shared) {
        return mkostemp(name, O_CLOEXEC);
    }
    unlink(name);
    return open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

/* Makes the 'size' bytes of 'data' the content of 'path'.  Returns 0 or a
 * positive errno.  After a failure the old file is as it was. */
int
file_replace(const char *path, const void *data, size_t size,
             const struct file_replace_options *options)
{
    char temporary[PATH_MAX];
    size_t n = 0;

    if (snprintf(temporary, sizeof temporary, "%s.%s", path,
                 options->is_shared ? "XXXXXX" : "new") >= PATH_MAX) {
        return ENAMETOOLONG;
    }

    int fd = create(temporary, options->is_shared);
    if (fd < 0) {
        return errno;
    }

    int error = options->locked_fdp && flock(fd, LOCK_EX | LOCK_NB)
                ? errno : write_fully(fd, data, size, &n);
    if (!error && (fchmod(fd, options->mode) || (options->syncs && fsync(fd))
                   || rename(temporary, path))) {
        error = errno;
    }
    if (error) {
        unlink(temporary);
    }
    if (!error && options->locked_fdp) {
        *options->locked_fdp = fd;
    } else {
        close(fd);
    }
    return error;
}
