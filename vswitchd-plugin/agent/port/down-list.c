/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/down-list.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/port/port.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_down_list);

static char *path;              /* Of the file; NULL before it is known. */
static int locked_fd = -1;      /* The file, or -1 if it is not up to date. */
static struct ds written = DS_EMPTY_INITIALIZER;        /* Its content. */

/* The file is to be in 'dir'. */
void
down_list_init(const char *dir)
{
    free(path);
    path = xasprintf("%s/.down", dir);
}

static void
unlock(void)
{
    if (locked_fd >= 0) {
        close(locked_fd);
        locked_fd = -1;
    }
}

/* Replaces the file by a locked one with the content of 'written'.  Returns 0
 * or a positive errno. */
static int
replace_file(void)
{
    char *new = xasprintf("%s.new", path);
    size_t n;

    /* Others can open the file only after it is locked. */
    unlink(new);
    int fd = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) ? errno
                 : write_fully(fd, written.string, written.length, &n));
    if (!error && (fchmod(fd, 0644) || rename(new, path))) {
        error = errno;
    }
    unlock();
    locked_fd = fd;
    if (error) {
        unlock();
        unlink(new);
    }
    free(new);
    return error;
}

/* Lists those of the 'n' 'ports' that are down, if that is a change. */
void
down_list_update(const struct port *const ports[], size_t n)
{
    struct ds ds = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < n; i++) {
        const struct port *port = ports[i];

        if (!port->path.up && !strchr(port->name, '/')) {
            ds_put_format(&ds, "%s/%s", port->name, port->path.reason);
            ds_put_char(&ds, '\0');
        }
    }
    if (!path
        || (locked_fd >= 0 && ds.length == written.length
            && !memcmp(ds_cstr(&ds), ds_cstr(&written), ds.length))) {
        ds_destroy(&ds);
        return;
    }
    ds_destroy(&written);
    written = ds;

    int error = replace_file();
    if (error) {
        static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 1);

        VLOG_INFO_RL(&rl, "%s: %s, so pvrdma-run cannot say why a port is "
                     "down; check the directory's space and permissions",
                     path, ovs_strerror(error));
    }
}

/* Releases the file, and removes it if 'remove_file' is true. */
void
down_list_uninit(bool remove_file)
{
    if (path && remove_file) {
        unlink(path);
    }
    unlock();
    ds_destroy(&written);
    ds_init(&written);
    free(path);
    path = NULL;
}
