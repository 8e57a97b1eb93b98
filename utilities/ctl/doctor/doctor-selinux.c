/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of the labels that rhel/selinux gives. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "daemon.h"
#include "dirs.h"
#include "util.h"

#define LOAD                                                            \
    "run /usr/share/ovs-pvrdma/selinux/load, and restart ovs-pvrdmad; " \
    "see Documentation/howto/packages.rst"

static bool
is_enforcing(void)
{
    FILE *file = fopen("/sys/fs/selinux/enforce", "re");
    bool enforcing = file && getc(file) == '1';

    if (file) {
        fclose(file);
    }
    return enforcing;
}

/* Warns, and returns false, if 'path' exists without the type 'type'. */
static bool
check_label(struct doctor *doctor, const char *what, const char *path,
            const char *type)
{
    char label[256] = "";

    if (getxattr(path, "security.selinux", label, sizeof label - 1) < 0
        ? errno == ENOENT || errno == EACCES : strstr(label, type) != NULL) {
        return true;
    }
    doctor_report(doctor, DOCTOR_WARN, "selinux", LOAD,
                  "SELinux denies confined VMs or containers their ports: %s "
                  "has the label \"%s\", and not the type %s", what, label,
                  type);
    return false;
}

void
doctor_check_selinux(struct doctor *doctor)
{
    if (!is_enforcing()) {
        return;
    }

    /* A process's directory has the label of its domain. */
    char *pidfile = xasprintf("%s/ovs-pvrdmad.pid", ovs_rundir());
    char *agent = xasprintf("/proc/%ld", (long) read_pidfile(pidfile));
    char *ports = xasprintf("%s/pvrdma", ovs_rundir());

    if (check_label(doctor, ports, ports, "ovs_pvrdma_run_t")
        && check_label(doctor, "the agent", agent, "ovs_pvrdma_agent_t")
        && check_label(doctor, "/run/pvrdma-vm", "/run/pvrdma-vm",
                       "ovs_pvrdma_vm_run_t")) {
        doctor_report(doctor, DOCTOR_OK, "selinux", NULL,
                      "SELinux is enforcing, with the module ovs_pvrdma");
    }
    free(ports);
    free(agent);
    free(pidfile);
}
