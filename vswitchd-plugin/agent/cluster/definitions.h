/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_DEFINITIONS_H
#define AGENT_CLUSTER_DEFINITIONS_H 1

/* What operators have defined for this host.
 * ==========================================
 *
 * A copy of the switches that list this host, and of their ports and uplinks
 * on it.  The copy outlives the connection to the cluster database.
 *
 * Place: cluster.c has it read from a complete view of the database;
 * agent/cluster/realise.c acts on it.
 *
 * Thread-safety: one thread.
 *
 * Trust: any host can insert Switch and Port rows, but only with its name in
 * 'created_by'.  Such rows are skipped. */

#include <stddef.h>
#include <stdint.h>

#include "agent/util/port-map.h"
#include "smap.h"
#include "sset.h"

struct ovsdb_idl;
struct replica;

/* A port or an uplink. */
struct definition {
    char *name;                 /* Of its Port and Interface. */
    char *bridge;               /* Its switch. */
    const char *type;           /* "pvrdma", "hca" or "roce". */
    uint64_t id;                /* Of a port; see common/definition.h. */
    int64_t vlan;               /* 0: untagged. */
    struct smap options;        /* Its own over its group's. */
    char *path;                 /* NULL: the rules choose. */
    char *peers;                /* With commas between; NULL: everybody. */
    char *domain;               /* Its DEFINITION_DOMAIN, or NULL. */
    char *mistake;              /* A sentence about wrong options, or NULL. */
    char *failure;              /* Why it cannot be realised, or NULL. */
    char *stray_host;           /* Its host, if the switch has no such host:
                                 * the port stays wherever it is.  Or NULL. */
};

struct definitions {
    bool is_known;              /* False from the agent's start until it has
                                 * read a database, or left its cluster. */
    char *host;                 /* This host's name. */
    char *source;               /* "HOST/UUID of the Global row"; NULL if no
                                 * database with definitions was read. */
    struct sset bridges;        /* The switches that list this host. */
    struct port_map all;        /* Their ports and uplinks on this host. */
};

void definitions_add_switches(const struct ovsdb_idl *, const char *host,
                              struct sset *names);
bool definitions_read(const struct replica *, const char *host,
                      struct scope *);
const struct definitions *definitions_get(void);
void definitions_clear(void);

#endif /* agent/cluster/definitions.h */
