/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOORBELL_MOUNT_H
#define UTILITIES_VM_DOORBELL_MOUNT_H 1

/* The FUSE mount for doorbell-server.h.
 * =====================================
 *
 * The mount is attached to no directory, so it ends with its last descriptor.
 * Making it takes CAP_SYS_ADMIN.  The unit's device lacks that, and gets the
 * mount from a privileged step, through systemd's store of descriptors. */

struct doorbell_mount {
    int fuse_fd;                /* /dev/fuse, for the server. */
    int root_fd;                /* The mount's directory. */
};

bool doorbell_mount_get(struct doorbell_mount *);
void doorbell_mount_close(const struct doorbell_mount *);
int doorbell_mount_store(void);

#endif /* utilities/vm/doorbell-mount.h */
