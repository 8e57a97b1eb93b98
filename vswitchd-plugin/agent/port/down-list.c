/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/down-list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/port/port.h"
#include "common/file-replace.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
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

    int fd = -1;
    const struct file_replace_options options = { .mode = 0644,
                                                  .locked_fdp = &fd };
    int error = file_replace(path, written.string, written.length, &options);

    unlock();
    locked_fd = fd;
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
