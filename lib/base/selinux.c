/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-ctl has this only from Open vSwitch's config.h. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1
#endif

#include "base/selinux.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A context is USER:ROLE:TYPE and a level.  Other security modules have labels
 * of other forms in that file. */
static bool
has_context(void)
{
    int fd = open("/proc/self/attr/current", O_RDONLY | O_CLOEXEC);
    char label[256] = "";

    if (fd < 0) {
        return false;
    }
    bool found = read(fd, label, sizeof label - 1) > 0 && strstr(label, "_r:");
    close(fd);
    return found;
}

/* Does the mode let this user search the directory, or write to the socket? */
static bool
mode_admits(const struct stat *st)
{
    mode_t needed = S_ISDIR(st->st_mode) ? S_IXOTH : S_IWOTH;
    bool is_member = st->st_gid == getegid() || group_member(st->st_gid);
    int shift = st->st_uid == geteuid() ? 6 : is_member ? 3 : 0;

    return st->st_mode >> shift & needed;
}

/* To be called after EACCES for the socket or directory 'path'.  Returns true
 * if the process is under SELinux, and no file's mode explains the error. */
bool
selinux_has_denied(const char *path)
{
    char *copy = has_context() ? strdup(path) : NULL;
    bool denied = false;
    struct stat st;

    /* The last file that can be seen is the one that refuses. */
    for (char *name = copy; name; name = dirname(name)) {
        if (!stat(name, &st)) {
            denied = mode_admits(&st);
            break;
        }
        if (errno != EACCES || !name[1]) {
            break;
        }
    }
    free(copy);
    return denied;
}
