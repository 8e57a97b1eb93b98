/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/uplink-device.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "common/uplink-options.h"
#include "svec.h"
#include "util.h"

/* Adds the names of the host's RDMA devices to 'names', and sorts them. */
static void
list_devices(struct svec *names)
{
    const char *sysfs = getenv("PVRDMA_SYSFS");
    char *path = xasprintf("%s/class/infiniband",
                           sysfs && sysfs[0] ? sysfs : "/sys");
    DIR *dir = opendir(path);

    free(path);
    if (!dir) {
        return;
    }
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        if (e->d_name[0] != '.' && strlen(e->d_name) < UPLINK_DEVICE_SIZE) {
            svec_add(names, e->d_name);
        }
    }
    closedir(dir);
    svec_sort(names);
}

/* Stores the device of 'uplink' in 'options'.  Returns NULL, or a malloc()ed
 * sentence that lists the devices if none of them is the evident one. */
char *
uplink_device_find(const char *uplink, struct uplink_options *options)
{
    struct svec names = SVEC_EMPTY_INITIALIZER;
    char *error = NULL;

    list_devices(&names);
    if (svec_contains(&names, uplink)) {
        ovs_strlcpy(options->device, uplink, sizeof options->device);
    } else if (names.n == 1) {
        ovs_strlcpy(options->device, names.names[0], sizeof options->device);
    } else if (!names.n) {
        error = xasprintf("%s: this host has no RDMA device; load its driver, "
                          "or name one that is to come in options:device",
                          uplink);
    } else {
        char *list = svec_join(&names, ", ", "");

        error = xasprintf("%s: this host has several RDMA devices (%s); name "
                          "one (ovs-vsctl set Interface %s options:device=%s)",
                          uplink, list, uplink, names.names[0]);
        free(list);
    }
    svec_destroy(&names);
    return error;
}
