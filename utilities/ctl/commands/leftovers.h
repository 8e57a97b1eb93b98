/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_LEFTOVERS_H
#define CTL_COMMANDS_LEFTOVERS_H 1

/* Switch and Port rows whose creator has left the cluster.
 * ========================================================
 *
 * An agent deletes the unused rows that it created.  When its host is gone, no
 * other host may, so "host-del" does it.
 *
 * Thread-safety: one thread. */

struct ctl_context;

void leftovers_collect(struct ctl_context *);

#endif /* ctl/commands/leftovers.h */
