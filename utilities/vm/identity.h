/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_IDENTITY_H
#define UTILITIES_VM_IDENTITY_H 1

/* The user that the device runs as.
 * =================================
 *
 * The agent judges a session by the user that connects, and the sockets for
 * QEMU may need root.  So a child assumes the identity and tries the port; the
 * program then makes the sockets and assumes the identity itself.
 *
 * Place: pvrdma-vm.c.
 *
 * Thread-safety: capabilities belong to a thread, so the process must have
 * only one during identity_assume(). */

#include <sys/types.h>

struct identity {
    uid_t uid;
    gid_t gid;
    gid_t *groups;              /* Supplementary groups; owned. */
    int n_groups;
};

const struct passwd *identity_find_user(const char *name);
const struct group *identity_find_group(const char *name);

void identity_init_current(struct identity *);
bool identity_init_user(struct identity *, const char *name);
void identity_uninit(struct identity *);

int identity_assume(const struct identity *);
void identity_keep_ptrace(void);

#endif /* utilities/vm/identity.h */
