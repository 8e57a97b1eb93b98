/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_BINDINGS_H
#define AGENT_CLUSTER_BINDINGS_H 1

/* This host's claims to ports and GIDs, as rows of the cluster database.
 * ======================================================================
 *
 * A part of agent/cluster/cluster-rows.c, which see.
 *
 * Several hosts may bind one port.  Who was the first has an empty 'claim',
 * and an index has the server refuse a second one; the others' is random, so
 * that nobody can take it away beforehand.  Who sees that the first is gone
 * tries to be it.  What that is for: agent/cluster/claims.h. */

struct ovsdb_idl;
struct ovsdb_idl_txn;

void cluster_bindings_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                           const char *host);

#endif /* agent/cluster/cluster-bindings.h */
