/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_LIVE_CONNECTIONS_H
#define AGENT_REPORT_LIVE_CONNECTIONS_H 1

/* This host's connections, for the guard of pvrdma-ctl.
 * =====================================================
 *
 * The rows of Live_Connection have the inputs of each connection's path
 * decision, so that pvrdma-ctl can repeat that decision for a change.  The
 * agent writes them only when Host_Private:connections_state asks for them.
 * They are thus as new as the question, and traffic causes no write.  A later
 * transaction of the agent drops them again.
 *
 * Place: cluster.c runs it, through observers.c.  ctl/db/liveness.c asks, and
 * ctl/guard/connections.c reads.
 *
 * Thread-safety: one thread. */

#include <stdint.h>

/* An answer stays at least so long.  It is then dropped, because each change
 * of a definition fetches all rows. */
#define LIVE_CONNECTIONS_KEEP_MS 30000

/* Values of Host_Private:connections_state. */
#define LIVE_CONNECTIONS_ASKED "asked"
#define LIVE_CONNECTIONS_COMPLETE "complete"
#define LIVE_CONNECTIONS_PARTIAL "partial"

/* Values of Live_Connection:kind. */
#define LIVE_KIND_QP "qp"
#define LIVE_KIND_DATAGRAMS "datagrams"
#define LIVE_KIND_MULTICAST "multicast"
#define LIVE_KIND_CHANNEL "channel"
#define LIVE_KIND_NVME "nvme"
#define LIVE_KIND_VM "vm"

struct ovsdb_idl;
struct ovsdb_idl_txn;

/* 'peer' is the name of a port, or NULL for the native endpoint 'peer_gid'. */
typedef void live_connections_visitor(const char *port, const char *peer,
                                      const uint8_t *peer_gid);

void live_connections_visit(live_connections_visitor *);
void live_connections_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                           const char *host);

#endif /* agent/report/live-connections.h */
