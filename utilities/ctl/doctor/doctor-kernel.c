/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of kernel settings that matter to VMs with a device. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <stdio.h>
#include <string.h>

#define THP "/sys/kernel/mm/transparent_hugepage/"

/* Returns true if the file 'path' exists and its first line has 'text'. */
static bool
file_has(const char *path, const char *text)
{
    FILE *file = fopen(path, "re");
    char line[128];
    bool found = file && fgets(line, sizeof line, file) && strstr(line, text);

    if (file) {
        fclose(file);
    }
    return found;
}

/* To be called on a host that runs such a VM. */
void
doctor_check_shared_ram(struct doctor *doctor)
{
    if (!file_has(THP "enabled", "[never]")
        && (file_has(THP "shmem_enabled", "[never]")
            || file_has(THP "shmem_enabled", "[deny]"))) {
        doctor_report(doctor, DOCTOR_WARN, "memory",
                      "echo advise >" THP "shmem_enabled at each boot, unless "
                      "the VMs have static huge pages",
                      "the RAM of a VM with a device is shared, and this host "
                      "gives shared RAM no transparent huge pages");
    }
    if (file_has("/sys/kernel/mm/ksm/run", "1")) {
        doctor_report(doctor, DOCTOR_OK, "memory", NULL,
                      "KSM runs, but does not merge the shared RAM of VMs "
                      "with a device");
    }
}
