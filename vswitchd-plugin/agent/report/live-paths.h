/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_LIVE_PATHS_H
#define AGENT_LIVE_PATHS_H 1

/* Which pairs of ports talk, and by which path, for the cluster's operator.
 * =========================================================================
 *
 * pvrdma/show knows each QP; "pvrdma-ctl graph" has nothing but the database.
 * So each host keeps rows of the table Live_Path: one for each pair of ports
 * with a channel between them and for each path that there is, whatever the
 * number of QPs and endpoints.  Of two hosts the one with the port whose name
 * sorts first writes it.  No agent reads others' rows.
 *
 * What it may cost is bounded: LIVE_PATHS_MAX rows for a host, the first by
 * name, and a write only when a pair begins or ends to talk, of which there
 * may be LIVE_PATHS_BURST in a row and then one in LIVE_PATHS_INTERVAL_MS.
 *
 * Place: cluster.c runs it, agent/cluster/cluster-rows.c writes by it. */

#include <stdbool.h>

#define LIVE_PATHS_MAX 256
#define LIVE_PATHS_BURST 4
#define LIVE_PATHS_INTERVAL_MS 10000

struct ovsdb_idl;
struct ovsdb_idl_txn;

bool live_paths_run(void);
void live_paths_wait(void);
void live_paths_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                     const char *host);

#endif /* agent/report/live-paths.h */
