/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_SYSFS_PATH_H
#define FRONTEND_LIBIBVERBS_SYSFS_PATH_H 1

/* Redirection of paths in /sys and /dev to the tree of our devices.
 * =================================================================
 *
 * The directories in sysfs-tree.h and our devices' entries in them are
 * redirected.  The host's entries, and all other paths, are not.  For an
 * unrelated absolute path that costs a string search.
 *
 * Place: called by the C library functions that fe-sysfs.c defines; calls
 * sysfs-tree.c.
 *
 * Thread-safety: any thread.  Unrelated paths are handled without locks or
 * allocation, so also in signal handlers. */

#include "sysfs-tree.h"

enum sysfs_use {
    SYSFS_LOOK,                 /* Metadata, or a directory's entries. */
    SYSFS_READ,                 /* A file's content. */
    SYSFS_WRITE,                /* Writing, or creating. */
};

const char *sysfs_path_redirect(int dir_fd, const char *path, enum sysfs_use,
                                char buffer[SYSFS_PATH_SIZE]);
bool sysfs_path_is_candidate(const char *path);
bool sysfs_path_suspend(bool suspend);

#endif /* lib/frontend/libibverbs/sysfs-path.h */
