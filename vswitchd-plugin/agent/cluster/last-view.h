/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_LAST_VIEW_H
#define AGENT_CLUSTER_LAST_VIEW_H 1

/* The other hosts when the database is away.
 * ==========================================
 *
 * An agent that starts during an outage goes on with what its predecessor knew
 * of other hosts, their ports and native endpoints.  STATE_FILE_VIEW has those
 * rows, with the columns in the notation of RFC 7047:
 *
 *     {"version": 1,
 *      "owner": the host's name, instance and pvrdma-remote,
 *      "refill": what grace_period_save() returns; optional,
 *      TABLE: [{COLUMN: VALUE, ...}, ...], ...}
 *
 * The instance changes with each boot, so neither a host that was down nor a
 * clone uses the file.  Other hosts may have taken their ports.
 *
 * Place: cluster.c.  The rows are read by remote-ports.c, as the database's.
 *
 * Thread-safety: one thread.
 *
 * Trust: each value is checked against the schema.  A file with a wrong one
 * counts as none. */

struct json;
struct ovsdb_idl;

void last_view_configure(const char *host, const char *instance,
                         const char *remote);
void last_view_destroy(void);

void last_view_changed(void);
void last_view_run(const struct ovsdb_idl *, bool at_once);
void last_view_wait(void);

bool last_view_load(void);
bool last_view_restore(const struct json *);

#endif /* agent/cluster/last-view.h */
