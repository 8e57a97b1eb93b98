/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check for devices that run code which an update has replaced.
 */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

/* Returns the malloc()ed name of a deleted file that process 'pid' executes.
 * Returns NULL if there is none, or if this user may not look. */
static char *
find_replaced(long long int pid)
{
    char *path = xasprintf("/proc/%lld/maps", pid);
    struct ds line = DS_EMPTY_INITIALIZER;
    FILE *maps = fopen(path, "re");
    char *found = NULL;

    while (maps && !found && !ds_get_line(&line, maps)) {
        const char *name = strchr(ds_cstr(&line), '/');
        const char *end = name ? strstr(name, " (deleted)") : NULL;

        if (end && strstr(ds_cstr(&line), " r-xp ")) {
            found = xmemdup0(name, end - name);
        }
    }
    if (maps) {
        fclose(maps);
    }
    ds_destroy(&line);
    free(path);
    return found;
}

/* Checks process 'pid', which runs the device of the VM on 'port'. */
void
doctor_check_code(struct doctor *doctor, const char *port, long long int pid)
{
    char *file = find_replaced(pid);

    if (file) {
        char *remedy = xasprintf("\"systemctl reload pvrdma-vm@%s\", or "
                                 "SIGUSR2 to its pvrdma-vm; a restart would "
                                 "cost the VM its device", SHELL_WORD(port));

        doctor_report(doctor, DOCTOR_WARN, "vm", remedy,
                      "%s: the device runs an old %s, which has been replaced",
                      port, file);
        free(remedy);
        free(file);
    }
}
