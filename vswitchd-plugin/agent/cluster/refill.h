/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_REFILL_H
#define AGENT_CLUSTER_REFILL_H 1

/* The time in which hosts fill a database that was made anew.
 * ===========================================================
 *
 * Agents find such a database one after another.  Until it has each host of
 * the old database, a port that it lacks is not taken for deleted.  That also
 * holds for an agent that restarts meanwhile, by last-view.h.
 *
 * Place: cluster.c drives it; the path rules and far channels ask it.
 *
 * Thread-safety: one thread. */

#include <stdbool.h>

struct json;
struct ovsdb_idl;

void refill_read(const struct ovsdb_idl *, const char *own_name);
struct json *refill_save(void);
void refill_restore(const struct json *);
bool refill_run(bool is_connected);
void refill_wait(void);
bool refill_is_under_way(void);

#endif /* agent/cluster/refill.h */
