/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_KEEPER_H
#define UTILITIES_VM_KEEPER_H 1

/* The process that keeps a VM's device alive.
 * ===========================================
 *
 * QEMU never reconnects.  So the main process holds the sockets and the
 * descriptors that QEMU has sent, and leaves the device to a child, the worker
 * (worker.h).  After a crash it starts the same program again.  At SIGUSR2 it
 * starts the installed one, and passes the VM from one worker to the other
 * (keeper-msg.h).  It continues a child that a signal has stopped, since a
 * vCPU may be waiting for that child.
 *
 * It has no privileges, but no seccomp filter either: workers would inherit
 * that, and a later program may need other system calls.
 *
 * Place: pvrdma-vm.c, after it has made the sockets.
 *
 * Trust: it parses nothing of the guest's or QEMU's.  Of a worker it takes
 * descriptors, which it only passes on, and two numbers. */

#include "vm/doorbell-watchdog.h"

struct vm_config;

struct keeper_config {
    const struct vm_config *worker;     /* For worker_run(). */
    char **argv;                /* Of this program. */
    const char *socket_path;
    int listen_fd, nic_listen_fd, inspector_fd;
    int carrier_listen_fd, qtest_listen_fd;
    struct doorbell_watchdog doorbells;
    int notify_fd;              /* To the service manager, or -1. */
};

void keeper_catch_signals(void);
int keeper_run(const struct keeper_config *);

#endif /* utilities/vm/keeper.h */
