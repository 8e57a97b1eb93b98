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
 * Life cycle: a page fault without a server would end QEMU.  So the server
 * takes no signal, and outlives the worker and the keeper.  It ends when
 * nobody has the file open or mapped any more.
 *
 * Trust: the server keeps and reads nothing that is written to the file. */

struct doorbell_mount;

/* All are -1 if there is no server. */
struct doorbell_server {
    int file_fd;                /* As 'waking_fds' of struct vm_config... */
    int alarm_fd;               /* ...has them. */
    int life_fd;                /* Hangs up if the server dies. */
};

#define DOORBELL_SERVER_NONE ((struct doorbell_server) { -1, -1, -1 })

struct doorbell_server doorbell_server_start(const struct doorbell_mount *);

#endif /* utilities/vm/doorbell-server.h */
