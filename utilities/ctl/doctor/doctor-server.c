/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of this machine's database server, if it is one. */

#include <config.h>

#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/db/pvctl.h"
#include "ctl/doctor/doctor.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

#define EXIT_DAMAGED 3          /* See pvrdma-cluster(8). */

void
doctor_check_server(struct doctor *doctor)
{
    char *control = xasprintf("%s/pvrdma-db.ctl", ovs_rundir());
    bool is_server = !access(control, F_OK);

    free(control);
    if (!is_server) {
        return;
    }

    char *self = follow_symlinks("/proc/self/exe");
    char *dir = dir_name(self);
    char *program = xasprintf("%s/pvrdma-cluster", dir);
    const char *const argv[] = { "timeout", "10", program, "check", NULL };
    struct ds output = DS_EMPTY_INITIALIZER;
    int status = pvctl_local_spawn(argv, true, &output);

    if (!status) {
        doctor_report(doctor, DOCTOR_OK, "server", NULL,
                      "this machine's server has written all entries");
    } else if (status > 0 && WEXITSTATUS(status) == EXIT_DAMAGED) {
        doctor_report(doctor, DOCTOR_FAIL, "server", NULL, "%s",
                      ds_cstr(&output));
    } else {
        doctor_report(doctor, DOCTOR_SKIP, "server",
                      "run \"pvrdma-cluster check\" as root",
                      "this machine's server could not be asked");
    }
    ds_destroy(&output);
    free(program);
    free(dir);
    free(self);
}
