/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_GRACE_PERIOD_H
#define AGENT_CLUSTER_GRACE_PERIOD_H 1

/* The grace period in which hosts fill a database that was made anew.
 * ===================================================================
 *
 * Agents find such a database one after another.  Until it has each host of
 * the old database, a port that it lacks is not taken for deleted.  That also
 * holds for an agent that restarts meanwhile, by last-view.h.
 *
 * A restored database counts too: utilities/cluster/rows.py gives each Host
 * row a new UUID, and no instance.
 *
 * Place: cluster.c drives it; the path rules and far channels ask it.
 *
 * Thread-safety: one thread. */

struct json;
struct ovsdb_idl;

void grace_period_read(const struct ovsdb_idl *, const char *own_name);
struct json *grace_period_save(void);
void grace_period_restore(const struct json *);
bool grace_period_run(bool is_connected);
void grace_period_wait(void);
bool grace_period_is_open(void);
bool grace_period_awaits(const char *host);

#endif /* agent/cluster/grace-period.h */
