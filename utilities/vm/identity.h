/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_IDENTITY_H
#define UTILITIES_VM_IDENTITY_H 1

/* The user that the device runs as.
 * =================================
 *
 * The agent judges a session by the user that connects, and the sockets for
 * QEMU may need root.  So the program first borrows an identity to try the
 * port, returns to make the sockets, and then assumes the identity for good.
 *
 * Place: pvrdma-vm.c.
 *
 * Thread-safety: capabilities belong to a thread, so the process must have
 * only one during each call. */

#include <stdbool.h>
#include <sys/types.h>

struct identity {
    uid_t uid;
    gid_t gid;
    gid_t *groups;              /* Supplementary groups; owned. */
    int n_groups;
};

void identity_init_current(struct identity *);
bool identity_init_user(struct identity *, const char *name);
void identity_uninit(struct identity *);

int identity_borrow(const struct identity *);
void identity_return(const struct identity *original);
void identity_assume(const struct identity *);

#endif /* utilities/vm/identity.h */
