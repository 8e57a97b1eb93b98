/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check for libvirt domains that an unplug would end. */

#include <config.h>

#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/attach/attach.h"
#include "ctl/doctor/doctor.h"
#include "openvswitch/dynamic-string.h"
#include "socket-util.h"
#include "util.h"

#define HOOK "/etc/libvirt/hooks/qemu.d/ovs-pvrdma"

/* Starts attach/exposed.py with 'fd' as its output.  Returns its pid, or 0. */
static pid_t
start_search(int fd, int timeout_ms)
{
    char command[] = "exposed";
    char *argv[] = { attach_find_program(), command,
                     xasprintf("%.3f", timeout_ms / 1000.0), NULL };
    posix_spawn_file_actions_t actions;
    pid_t pid = 0;

    if (posix_spawn_file_actions_init(&actions)
        || posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO)) {
        out_of_memory();
    }

    int error = posix_spawn(&pid, argv[0], &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    free(argv[0]);
    free(argv[2]);
    return error ? 0 : pid;
}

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
    struct ds line = DS_EMPTY_INITIALIZER;
    int status = 0;
    int fds[2];

    if (doctor->in_pod || access(HOOK, F_OK)) {
        return;
    }
    xpipe(fds);

    pid_t pid = start_search(fds[1], doctor->timeout_ms);
    FILE *output = fdopen(fds[0], "r");
    if (!output) {
        out_of_memory();
    }
    close(fds[1]);
    while (!ds_get_line(&line, output)) {
        report_line(doctor, ds_cstr(&line));
    }
    if (!pid || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 || status) {
        doctor_report(doctor, DOCTOR_SKIP, "domain",
                      "check \"virsh list\", or give a larger --timeout",
                      "libvirt's domains cannot be read");
    }
    fclose(output);
    ds_destroy(&line);
}
