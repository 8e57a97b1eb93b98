/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_UNUSED_ROWS_H
#define AGENT_CLUSTER_UNUSED_ROWS_H 1

/* Collection of the Switch and Port rows that this host created.
 * ==============================================================
 *
 * A Port is unused when no host binds it, and a Switch when it has no port,
 * uplink or native endpoint.  Such a row is deleted after a grace period, so a
 * port that is deleted and added again by hand keeps its namespace.  Deleting
 * too early does no harm: a host that needs a row inserts it.  A row that an
 * operator created or changed has no 'created_by' and is never collected.
 *
 * Place: cluster-rows.c, within the transaction of agent/cluster/cluster.c.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl;
struct replica;
struct scope;
struct sset;

void unused_rows_read(const struct replica *, const char *host,
                      const struct scope *);
void unused_rows_add_switches(const struct ovsdb_idl *, const char *host,
                              struct sset *names);
void unused_rows_collect(const struct replica *, const char *host,
                         const struct scope *changed, bool at_once);
long long int unused_rows_get_due(void);
void unused_rows_clear(void);

#endif /* agent/cluster/unused-rows.h */
