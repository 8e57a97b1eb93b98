/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check for libvirt domains that an unplug would end. */

#include <config.h>

#include <string.h>
#include <unistd.h>

#include "ctl/attach/attach.h"
#include "ctl/doctor/doctor.h"
#include "svec.h"

#define HOOK "/etc/libvirt/hooks/qemu.d/ovs-pvrdma"

static void
report_line(struct doctor *doctor, const char *line)
{
    const char *space = strchr(line, ' ');

    if (space && !strncmp(line, "lost ", strlen("lost "))) {
        doctor_report(doctor, DOCTOR_WARN, "domain", NULL,
                      "%s has lost the device's vmxnet3, so its guest starts "
                      "without RDMA; repeat \"pvrdma-ctl vm-attach\" or "
                      "\"pvrdma-vm --print libvirt --domain\"", space + 1);
        return;
    }
    doctor_report(doctor, DOCTOR_WARN, "domain",
                  strncmp(line, "defined ", strlen("defined ")) != 0
                  ? "leave that NIC alone until the VM has been shut down"
                  : "repeat \"pvrdma-ctl vm-attach\" or \"pvrdma-vm --print "
                    "libvirt --domain\", which protects the next start",
                  "%s: \"virsh detach-interface\" of the device's vmxnet3 "
                  "would end the VM", space ? space + 1 : line);
}

void
doctor_check_domains(struct doctor *doctor)
{
    struct svec lines = SVEC_EMPTY_INITIALIZER;

    if (doctor->in_pod || access(HOOK, F_OK)) {
        return;
    }

    int status = attach_ask("exposed", doctor->timeout_ms, &lines);
    for (size_t i = 0; i < lines.n; i++) {
        report_line(doctor, lines.names[i]);
    }
    if (status) {
        doctor_report(doctor, DOCTOR_SKIP, "domain",
                      "check \"virsh list\", or give a larger --timeout",
                      "libvirt's domains cannot be read");
    }
    svec_destroy(&lines);
}
