/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_OVS_ROWS_H
#define AGENT_CLUSTER_OVS_ROWS_H 1

/* The rows of the Open_vSwitch database that realise definitions.
 * ===============================================================
 *
 * ovs_rows_sync() compares the database with the definitions, for the names
 * in a scope, and puts the difference into a transaction.
 *
 * Each Bridge, Port and Interface that it creates has the definitions' source
 * in external_ids:pvrdma-defined.  It never changes a row without that mark,
 * except that it adds ports to a bridge that was made by hand.  It deletes a
 * row only if the mark names the present source: a database that was lost and
 * made anew has another one, so its silence removes nothing.  A row with an
 * older mark is adopted when it is defined again.
 *
 * Place: agent/cluster/realise.c.
 *
 * Thread-safety: one thread. */

#include "openvswitch/shash.h"
#include "smap.h"
#include "svec.h"

struct definitions;
struct ovsdb_idl;
struct ovsdb_idl_txn;
struct scope;

/* What became of the bridge, port or uplink with some name. */
struct outcome {
    struct smap reports;        /* As in Host:features; see pvrdma(5). */
    char *note;                 /* What is not in force, or NULL. */
    char *kept_on;              /* The bridge of a port that another source
                                 * has defined, or NULL. */
    bool is_in_place;           /* The definition has been realised... */
    uint32_t hash;              /* ...that has this hash. */
};

void outcome_destroy(struct outcome *);

/* What one comparison found. */
struct ovs_rows_result {
    struct svec changes;        /* Sentences about what follows definitions. */
    struct svec repairs;        /* Sentences about drift that is put back. */
    struct shash outcomes;      /* "struct outcome"s by name. */
};

void ovs_rows_add_columns(struct ovsdb_idl *);
bool ovs_rows_would_keep(const struct definitions *, const char *bridge,
                         const char *name, const struct smap *ids);
void ovs_rows_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                   const struct definitions *, const struct shash *outcomes,
                   struct scope *, struct ovs_rows_result *);

#endif /* agent/cluster/ovs-rows.h */
