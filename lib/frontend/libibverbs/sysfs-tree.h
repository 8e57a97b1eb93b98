/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_SYSFS_TREE_H
#define FRONTEND_LIBIBVERBS_SYSFS_TREE_H 1

/* The directory tree that stands in for our devices' part of /sys and /dev.
 * =========================================================================
 *
 * A device's name depends on its place in PVRDMA_PORTS, so the library writes
 * the tree, not the agent.  The processes of one user that have the same ports
 * share one tree:
 *
 *     $TMPDIR/pvrdma-sysfs-UID.N/HASH/
 *         port                 link to the first port's directory
 *         written              its time is that of the last complete writing
 *         dev/infiniband/
 *         sys/class/infiniband{,_verbs}/
 *         sys/devices/virtual/infiniband{,_verbs}/
 *
 * Place: called by sysfs-path.c, with redirection suspended; calls
 * sysfs-attr.c and attach/snapshot.c.
 *
 * Life cycle: the first process that needs a tree writes it, and removes the
 * user's trees whose ports are gone.  A file is brought up to date when a
 * program opens it.
 *
 * Thread-safety: no state in memory.  Each step can be repeated, and files are
 * replaced by rename(), so threads and processes need no lock.
 *
 * Trust: a tree is used only below a directory that belongs to the effective
 * user and is closed to all others. */

#include <stddef.h>

struct fe_device;

/* Limit for paths in and into the tree.  Less than PATH_MAX because programs
 * call open() on small stacks. */
#define SYSFS_PATH_SIZE 512

#define SYSFS_DEV "/dev/infiniband"
#define SYSFS_CLASS "/sys/class/infiniband"
#define SYSFS_DEVICES "/sys/devices/virtual/infiniband"
#define SYSFS_VERBS "_verbs"    /* Suffix for the latter two. */

bool sysfs_join(char out[SYSFS_PATH_SIZE], const char *format, ...)
    __attribute__((format(printf, 2, 3)));

bool sysfs_tree_get(char root[SYSFS_PATH_SIZE]);
const char *sysfs_tree_strip(const char *path);
void sysfs_tree_list_host(const char *root, const char *dir);
bool sysfs_tree_refresh(const char *root, const struct fe_device *,
                        const char *name);

#endif /* lib/frontend/libibverbs/sysfs-tree.h */
