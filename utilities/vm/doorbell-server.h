/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOORBELL_SERVER_H
#define UTILITIES_VM_DOORBELL_SERVER_H 1

/* The process pvrdma-wake, which turns a guest's store into a wake-up.
 * ====================================================================
 *
 * It serves the doorbell pages as a FUSE file.  An idle poller drops the pages
 * from the cache, so the guest's next doorbell is a page fault, and arrives
 * here as a request to read.
 *
 * Place: doorbell-watchdog.c starts it, and replaces it.
 *
 * Life cycle: the server ends when nobody has the file open or mapped any
 * more.  It may be killed at any point.  The kernel never repeats a request,
 * so the server reads each into shared memory, where a successor finds it.
 *
 * Trust: the server keeps and reads nothing that is written to the file. */

#include <stdint.h>

#define DOORBELL_FILE_NAME "pvrdma-doorbells"   /* Also in AppArmor's rule. */
#define DOORBELL_MAX_WRITE 65536        /* The largest size of a page. */

/* The descriptors that a server inherits. */
enum {
    DOORBELL_FUSE_FD = 3,
    DOORBELL_ALARM_FD,          /* An eventfd: a guest has rung. */
    DOORBELL_BUSY_FD,           /* An eventfd: 'n_steps' has become odd. */
};

/* What the servers of a mount and their watchdog share.  Zeros at first. */
struct doorbell_requests {
    _Atomic uint32_t n_steps;   /* Odd while the server has a request. */
    alignas(8) char first[256]; /* The kernel's FUSE_INIT. */
    alignas(8) char last[DOORBELL_MAX_WRITE + 4096];    /* With headers. */
};

[[noreturn]] void doorbell_server_run(struct doorbell_requests *);

#endif /* utilities/vm/doorbell-server.h */
