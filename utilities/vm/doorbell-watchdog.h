/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOORBELL_WATCHDOG_H
#define UTILITIES_VM_DOORBELL_WATCHDOG_H 1

/* The process pvrdma-watchdog, which keeps a doorbell server running.
 * ===================================================================
 *
 * A vCPU waits for the server (doorbell-server.h), and QEMU gets SIGBUS once
 * no process holds /dev/fuse.  The watchdog holds it too, and replaces a
 * server that dies, or that leaves a request unanswered for a second.  Neither
 * process wakes while the guest is idle.
 *
 * The keeper cannot do this job.  It has the file open, and closing a file of
 * FUSE waits for the server, also in a child that is to become the server.
 *
 * Life cycle: the watchdog and the server block all signals, and outlive each
 * other and the keeper.  They end with the last mapping of the file.
 *
 * Trust: the watchdog reads only a counter of the server's. */

struct doorbell_mount;

/* All are -1 if there is no watchdog. */
struct doorbell_watchdog {
    int file_fd;                /* The doorbell file, for
                                 * vm_config.waking_fds. */
    int alarm_fd;               /* The server's alarm, for the same array. */
    int report_fd;              /* Readable for doorbell_watchdog_report(). */
};

#define DOORBELL_WATCHDOG_NONE ((struct doorbell_watchdog) { -1, -1, -1 })

struct doorbell_watchdog doorbell_watchdog_start(
    const struct doorbell_mount *);
void doorbell_watchdog_report(int *report_fdp, const char *port);

#endif /* utilities/vm/doorbell-watchdog.h */
