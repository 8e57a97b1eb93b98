/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_REFILL_H
#define AGENT_CLUSTER_REFILL_H 1

/* The time in which hosts fill a database that was made anew.
 * ===========================================================
 *
 * Agents find such a database one after another.  Until all have had their
 * time, a port that it lacks is not taken for deleted.
 *
 * Place: cluster.c drives it; the path rules and far channels ask it.
 *
 * Thread-safety: one thread. */

#include <stdbool.h>

struct ovsdb_idl;

void refill_read(const struct ovsdb_idl *, const char *own_name);
bool refill_run(bool is_connected);
void refill_wait(void);
bool refill_is_under_way(void);

#endif /* agent/cluster/refill.h */
