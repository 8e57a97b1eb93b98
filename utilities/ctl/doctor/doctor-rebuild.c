/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check whether the package of "qemu-build" needs a rebuild. */

#include <config.h>

#include <unistd.h>

#include "ctl/attach/attach.h"
#include "ctl/doctor/doctor.h"
#include "svec.h"

/* Where the package has moved Debian's program. */
#define DIVERTED "/usr/bin/qemu-system-x86_64.distrib"

/* Exit statuses of ctl/qemu/host.py. */
enum { CURRENT = 0, DUE = 3, ABSENT = 4 };

void
doctor_check_rebuild(struct doctor *doctor)
{
    struct svec lines = SVEC_EMPTY_INITIALIZER;

    if (access(DIVERTED, F_OK)) {
        return;
    }

    int status = attach_ask("qemu-due", doctor->timeout_ms, &lines);
    const char *text = lines.n ? lines.names[0] : "apt has not answered";

    if (status == CURRENT) {
        doctor_report(doctor, DOCTOR_OK, "qemu-build", NULL, "%s", text);
    } else if (status == DUE) {
        doctor_report(doctor, DOCTOR_WARN, "qemu-build",
                      "run \"pvrdma-ctl qemu-build\"", "%s", text);
    } else if (status != ABSENT) {
        doctor_report(doctor, DOCTOR_SKIP, "qemu-build",
                      "check \"apt-cache policy\", or give a larger --timeout",
                      "whether QEMU needs a rebuild is unknown: %s", text);
    }
    svec_destroy(&lines);
}
