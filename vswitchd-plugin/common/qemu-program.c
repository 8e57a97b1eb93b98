/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/qemu-program.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util.h"

/* Returns the program 'name' in the first 'length' bytes of 'dir', or NULL. */
static char *
find_in(const char *dir, size_t length, const char *name)
{
    char *path = xasprintf("%.*s/%s", (int) length, dir, name);
    struct stat st;

    if (dir[0] == '/' && !stat(path, &st) && S_ISREG(st.st_mode)
        && !access(path, X_OK)) {
        return path;
    }
    free(path);
    return NULL;
}

/* Returns the host's QEMU, which the caller frees, or NULL.  Relative entries
 * of $PATH are skipped, since root may be in any directory. */
char *
qemu_program_find(void)
{
    const char *path = getenv("PATH");

    for (const char *dir = path ? path : "/usr/bin"; *dir;) {
        size_t length = strcspn(dir, ":");
        char *program = find_in(dir, length, "qemu-system-x86_64");

        if (program) {
            return program;
        }
        dir += length + (dir[length] == ':');
    }
    return find_in("/usr/libexec", strlen("/usr/libexec"), "qemu-kvm");
}
