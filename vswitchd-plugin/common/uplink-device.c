/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/uplink-device.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/uplink-options.h"
#include "svec.h"
#include "util.h"

#define MAX_GIDS 256

static const char *
get_sysfs(void)
{
    const char *sysfs = getenv("PVRDMA_SYSFS");

    return sysfs && sysfs[0] ? sysfs : "/sys";
}

/* Adds the names of the host's RDMA devices to 'names', and sorts them. */
static void
list_devices(struct svec *names)
{
    char *path = xasprintf("%s/class/infiniband", get_sysfs());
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

/* Has the port of 'device' a GID that options:address names? */
static bool
has_address(const char *device, const struct uplink_options *options)
{
    bool has = false;

    for (int i = 0; i < MAX_GIDS && !has; i++) {
        char *path = xasprintf("%s/class/infiniband/%s/ports/%u/gids/%d",
                               get_sysfs(), device, options->port, i);
        FILE *file = fopen(path, "re");
        char text[INET6_ADDRSTRLEN];
        struct in6_addr gid;

        free(path);
        if (file) {
            has = fscanf(file, "%45s", text) == 1
                  && inet_pton(AF_INET6, text, &gid) == 1
                  && !IN6_IS_ADDR_UNSPECIFIED(&gid)
                  && uplink_options_match(options, gid.s6_addr);
            fclose(file);
        }
    }
    return has;
}

/* Returns one of 'names', or NULL. */
static const char *
choose(const struct svec *names, const char *uplink,
       const struct uplink_options *options)
{
    if (svec_contains(names, uplink)) {
        return uplink;
    }
    for (size_t i = 0; i < names->n; i++) {
        if (names->n == 1 || (options->has_address
                              && has_address(names->names[i], options))) {
            return names->names[i];
        }
    }
    return NULL;
}

/* Stores the device of 'uplink' in 'options'.  Returns NULL, or a malloc()ed
 * sentence that lists the devices if none of them is the evident one. */
char *
uplink_device_find(const char *uplink, struct uplink_options *options)
{
    struct svec names = SVEC_EMPTY_INITIALIZER;
    char *error = NULL;

    list_devices(&names);

    const char *device = choose(&names, uplink, options);
    if (device) {
        ovs_strlcpy(options->device, device, sizeof options->device);
    } else if (!names.n) {
        error = xasprintf("%s: this host has no RDMA device; load its driver, "
                          "or name one that is to come in options:device",
                          uplink);
    } else {
        char *list = svec_join(&names, ", ", "");

        error = xasprintf("%s: this host has several RDMA devices (%s)%s; "
                          "name one (ovs-vsctl set Interface %s "
                          "options:device=%s)", uplink, list,
                          options->has_address
                          ? ", and none has options:address yet" : "",
                          SHELL_WORD(uplink), SHELL_WORD(names.names[0]));
        free(list);
    }
    svec_destroy(&names);
    return error;
}
