/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_FILE_REPLACE_H
#define COMMON_FILE_REPLACE_H 1

/* Atomic replacement of a file.
 * =============================
 *
 * The content goes into a new file beside the old one, which is then renamed.
 * A reader thus finds the old content or the new, and never a part.
 *
 * Place: the agent's files, and "pvrdma-ctl cdi".
 *
 * Thread-safety: any thread.  It takes no lock of the log. */

#include <stddef.h>
#include <sys/types.h>

struct file_replace_options {
    mode_t mode;                /* Of the new file, whatever the umask. */
    bool syncs;                 /* The content is on the disk before the
                                 * rename. */

    /* Other processes may replace the file at the same time, so the temporary
     * file gets a random name.  Otherwise it is PATH.new, and the next call
     * removes what a crash has left. */
    bool is_shared;

    /* If not NULL, the file has an exclusive flock() before another user can
     * open it.  On success this gets the descriptor, which the caller closes.
     */
    int *locked_fdp;
};

[[nodiscard]] int file_replace(const char *path, const void *data, size_t size,
                               const struct file_replace_options *);

#endif /* common/file-replace.h */
