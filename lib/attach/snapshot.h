/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ATTACH_SNAPSHOT_H
#define ATTACH_SNAPSHOT_H 1

/* A port's attributes and counters, without opening its device.
 * =============================================================
 *
 * One short session with the agent.  It needs no thread and no heap, so it can
 * run inside a program's open() of a sysfs file.
 *
 * Place: called by frontend/libibverbs/sysfs-tree.c; speaks wire/port-msg.h.
 *
 * Thread-safety: has no state.
 *
 * Trust: as in attach.h. */

#include "wire/port-msg.h"

struct snapshot {
    struct port_msg_attrs_reply attrs;      /* Names are terminated. */
    struct port_msg_traffic_reply traffic;
};

int snapshot_take(const char *port_dir, struct snapshot *);

#endif /* lib/attach/snapshot.h */
