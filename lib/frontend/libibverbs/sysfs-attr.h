/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_SYSFS_ATTR_H
#define FRONTEND_LIBIBVERBS_SYSFS_ATTR_H 1

/* The files in a device's sysfs directory, and their text.
 * ========================================================
 *
 * Names and formats are those of the kernel's drivers/infiniband/core/sysfs.c.
 * The values agree with those that fe-query.c reports.
 *
 * Place: called by sysfs-tree.c.
 *
 * Thread-safety: has no state. */

#include <stddef.h>

struct snapshot;

#define SYSFS_ATTR_SIZE 80      /* Room for any name and any text. */

bool sysfs_attr_name(size_t attr, char name[SYSFS_ATTR_SIZE]);
bool sysfs_attr_find(const char *name, size_t *attrp);
bool sysfs_attr_is_constant(size_t attr);
bool sysfs_attr_format(size_t attr, const struct snapshot *,
                       char text[SYSFS_ATTR_SIZE]);

#endif /* lib/frontend/libibverbs/sysfs-attr.h */
