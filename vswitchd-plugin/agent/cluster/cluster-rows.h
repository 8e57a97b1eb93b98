/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_ROWS_H
#define AGENT_CLUSTER_ROWS_H 1

/* This host's rows of the cluster database.
 *
 * cluster_rows_sync() makes them what host and ports are, within a
 * transaction of the caller's; it writes only what differs.  Columns that
 * name the row's host are written at insertion alone: RBAC forbids it later.
 *
 * Place: agent/cluster/cluster.c. */

#include <stdbool.h>
#include <stdint.h>

struct host_config;
struct ovsdb_idl;
struct ovsdb_idl_txn;
struct replica;
struct scope;
struct sset;

const struct pvrec_host *cluster_rows_find_host(struct ovsdb_idl *,
                                                const char *name);
void cluster_rows_add_columns(struct ovsdb_idl *);
void cluster_rows_add_own_switches(struct sset *names);
void cluster_rows_sync(const struct replica *, struct ovsdb_idl_txn *,
                       const struct host_config *, const char *instance,
                       struct scope *);
void cluster_rows_sync_alive(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                             const char *host, int64_t now_ms, bool is_fast);
int64_t cluster_rows_get_cfg(const struct ovsdb_idl *);
void cluster_rows_sync_cfg(struct ovsdb_idl *, const char *host,
                           int64_t cfg);
void cluster_rows_sync_kept(struct ovsdb_idl *, const char *host);
void cluster_rows_delete(struct ovsdb_idl *, const char *host);

#endif /* agent/cluster/cluster-rows.h */
