/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_GID_TABLE_H
#define FRONTEND_LIBIBVERBS_GID_TABLE_H 1

/* What makes a port's GIDs look like those of a RoCE adapter.
 * ===========================================================
 *
 * Programs pick a GID by its network interface.  Scripts and manifests pick
 * index 3, where an adapter has its first IPv4 address for RoCE v2.
 *
 * Place: the queries, sysfs, and the verbs that take an index.
 *
 * Thread-safety: has no state. */

#include <net/if.h>
#include <stdint.h>

struct device_attr;

uint32_t gid_table_resolve(const struct device_attr *, uint32_t index);
unsigned int gid_table_find_interface(const struct device_attr *,
                                      uint32_t index, char name[IF_NAMESIZE]);

#endif /* lib/frontend/libibverbs/gid-table.h */
