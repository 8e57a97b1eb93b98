/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_CLUSTER_REPLICA_H
#define AGENT_CLUSTER_REPLICA_H 1

/* The agent's copy of the cluster database: rows by name, and what changed.
 * =========================================================================
 *
 * Place: cluster.c has one, and last-view.c makes one of its file.
 *
 * Life cycle: replica_init() before the IDL has rows.  It ends with the IDL.
 *
 * Thread-safety: one thread. */

#include "agent/util/scope.h"
#include "uuid.h"

struct ovsdb_idl;
struct ovsdb_idl_index;
struct pvrec_port;

enum replica_index {
    REPLICA_PORTS,
    REPLICA_BINDINGS,           /* By port. */
    REPLICA_PORT_GIDS,          /* By port. */
    REPLICA_UPLINK_DEFINITIONS,
    REPLICA_SWITCHES,
    REPLICA_GIDS,               /* Port_Gid by GID, for replica_find() only. */
    REPLICA_GROUPS,             /* Likewise. */
    N_REPLICA_INDEXES
};

struct replica {
    struct ovsdb_idl *idl;
    struct ovsdb_idl_index *indexes[N_REPLICA_INDEXES];
    const struct sset *switches;        /* Whose rows a complete view has. */
    struct uuid global;         /* At the last replica_take_changes(). */
};

void replica_init(struct replica *, struct ovsdb_idl *,
                  const struct sset *switches);
void replica_take_changes(struct replica *, const char *own_name,
                          struct scope *);

struct selection replica_find(const struct replica *, enum replica_index,
                              const char *key);
struct selection replica_select(const struct replica *, enum replica_index,
                                const struct scope *);
const struct pvrec_switch *replica_find_switch(const struct replica *,
                                               const char *name);
const struct pvrec_port_group *replica_find_group(const struct replica *,
                                                  const struct pvrec_port *);
void replica_add_gid_sharers(const struct replica *, struct scope *);

#endif /* agent/cluster/replica.h */
