/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_LIFE_SUCCESSION_H
#define FRONTEND_VM_LIFE_SUCCESSION_H 1

/* A device takes over the client of its predecessor.
 * ==================================================
 *
 * The predecessor has saved itself to the journal between two messages of the
 * client, or has crashed.  Until the successor is started the journal stays as
 * it is, so another successor can try if this one fails.
 *
 * Place: vm-device.c loads, vm-loop.c starts, and vm-life.c lets it go on.
 *
 * Thread-safety: the device's thread. */

#include <stddef.h>

#include "frontend/vm/vm-device.h"

struct records;

enum succession_origin {
    ORIGIN_NEW,                 /* There is no predecessor. */
    ORIGIN_SAVED,
    ORIGIN_CRASHED,
    ORIGIN_LOST,                /* Only the client was taken over. */
};

struct succession {
    enum succession_origin origin;
    size_t n_bytes;             /* Of the state that was loaded. */
    int client_fd, nic_fd;      /* From loading to starting; else -1. */
};

int succession_read(struct vm_device *, const int fds[VM_N_SLOTS], void **logp,
                    struct records *);
int succession_load(struct vm_device *, const int fds[VM_N_SLOTS],
                    const struct records *, bool with_objects);
void succession_start(struct vm_device *);

/* takeover.c */
int succession_go_on(struct vm_device *);

#endif /* lib/frontend/vm/life/succession.h */
