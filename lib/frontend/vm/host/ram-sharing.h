/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_HOST_RAM_SHARING_H
#define FRONTEND_VM_HOST_RAM_SHARING_H 1

/* Whether a file of DMA_MAP is the memory that the guest sees.
 * ============================================================
 *
 * QEMU also passes the file of a backend with share=off.  It maps that file
 * privately, so the guest's stores never reach it, and no message tells.  The
 * kernel's list of QEMU's mappings does.
 *
 * Place: guest-memory.c, or a process that may read that list in its stead
 * (utilities/vm/inspector.h).
 *
 * Thread-safety: any thread.
 *
 * Trust: both descriptors may be of any kind. */

enum ram_sharing {
    RAM_UNKNOWN,                /* The client's mappings are out of sight. */
    RAM_PRIVATE,
    RAM_SHARED,
};

/* Returns how the peer of the Unix socket 'client_fd' maps the file 'fd'. */
typedef enum ram_sharing ram_sharing_func(int client_fd, int fd);

ram_sharing_func ram_sharing_look_up;

#endif /* lib/frontend/vm/host/ram-sharing.h */
