/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/cluster/replica.h"

#include <string.h>

#include "ovsdb-data.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "svec.h"
#include "util.h"

static const struct {
    const struct ovsdb_idl_table_class *table;
    const struct ovsdb_idl_column *key;
} indexes[N_REPLICA_INDEXES] = {
    [REPLICA_PORTS] = { &pvrec_table_port, &pvrec_port_col_name },
    [REPLICA_BINDINGS] = { &pvrec_table_port_binding,
                           &pvrec_port_binding_col_port },
    [REPLICA_PORT_GIDS] = { &pvrec_table_port_gid, &pvrec_port_gid_col_port },
    [REPLICA_UPLINK_DEFINITIONS] = { &pvrec_table_uplink_definition,
                                     &pvrec_uplink_definition_col_name },
    [REPLICA_SWITCHES] = { &pvrec_table_switch, &pvrec_switch_col_name },
    [REPLICA_GIDS] = { &pvrec_table_port_gid, &pvrec_port_gid_col_gid },
    [REPLICA_GROUPS] = { &pvrec_table_port_group, &pvrec_port_group_col_name },
};

/* The tables whose changes make a scope, and the columns that name a row in
 * it.  The IDL does not keep the old value of a column. */
static const struct {
    const struct ovsdb_idl_table_class *table;
    const struct ovsdb_idl_column *keys[3];
} tracked[] = {
    { &pvrec_table_port, { &pvrec_port_col_name } },
    { &pvrec_table_port_binding, { &pvrec_port_binding_col_port } },
    { &pvrec_table_port_gid, { &pvrec_port_gid_col_port,
                               &pvrec_port_gid_col_gid,
                               &pvrec_port_gid_col_switch_ } },
    { &pvrec_table_uplink_definition, { &pvrec_uplink_definition_col_name } },
    { &pvrec_table_switch, { &pvrec_switch_col_name } },
    { &pvrec_table_port_group, { &pvrec_port_group_col_name } },
    { &pvrec_table_host, { &pvrec_host_col_name } },
    { &pvrec_table_uplink, { NULL } },
    { &pvrec_table_native_endpoint, { NULL } },
};

/* The caller keeps 'switches' up to date. */
void
replica_init(struct replica *db, struct ovsdb_idl *idl,
             const struct sset *switches)
{
    *db = (struct replica) { .idl = idl, .switches = switches };
    for (size_t i = 0; i < ARRAY_SIZE(tracked); i++) {
        for (size_t j = 0; j < tracked[i].table->n_columns; j++) {
            ovsdb_idl_track_add_column(idl, &tracked[i].table->columns[j]);
        }
    }
    for (size_t i = 0; i < N_REPLICA_INDEXES; i++) {
        db->indexes[i] = ovsdb_idl_index_create1(idl, indexes[i].key);
    }
}

/* Finding. */

static void
add_matches(const struct replica *db, enum replica_index i, const char *key,
            struct selection *rows)
{
    struct ovsdb_idl_row *target = ovsdb_idl_index_init_row(db->indexes[i]);
    struct ovsdb_datum datum;

    ovsdb_datum_init_default(&datum, &indexes[i].key->type);
    ovsdb_atom_destroy(&datum.keys[0], OVSDB_TYPE_STRING);
    datum.keys[0].s = ovsdb_atom_string_create(key);
    ovsdb_idl_index_write(target, indexes[i].key, &datum, indexes[i].table);

    struct ovsdb_idl_cursor cursor = ovsdb_idl_cursor_first_eq(db->indexes[i],
                                                               target);
    for (; cursor.position; ovsdb_idl_cursor_next_eq(&cursor)) {
        selection_add(rows, ovsdb_idl_cursor_data(&cursor));
    }
    ovsdb_idl_index_destroy_row(target);
}

/* Selects the rows with 'key', as the open transaction has them. */
struct selection
replica_find(const struct replica *db, enum replica_index i, const char *key)
{
    struct selection rows = { .n = 0 };

    add_matches(db, i, key, &rows);
    return rows;
}

/* Likewise, the rows in 'scope'. */
struct selection
replica_select(const struct replica *db, enum replica_index i,
               const struct scope *scope)
{
    struct selection rows = { .n = 0 };
    const char *name = NULL;

    if (scope->all) {
        for (const struct ovsdb_idl_row *row
                 = ovsdb_idl_first_row(db->idl, indexes[i].table);
             row; row = ovsdb_idl_next_row(row)) {
            selection_add(&rows, row);
        }
        return rows;
    }

    const struct sset *names = i == REPLICA_SWITCHES ? &scope->switches
                                                     : &scope->ports;
    SSET_FOR_EACH (name, names) {
        add_matches(db, i, name, &rows);
    }
    return rows;
}

/* Returns NULL if there is none. */
const struct pvrec_switch *
replica_find_switch(const struct replica *db, const char *name)
{
    const struct pvrec_switch *row = NULL;

    SELECTION_FOR_EACH (row, replica_find(db, REPLICA_SWITCHES, name)) {
        break;
    }
    return row;
}

/* Returns NULL if the port 'row' has no group, or that does not exist. */
const struct pvrec_port_group *
replica_find_group(const struct replica *db, const struct pvrec_port *row)
{
    const struct pvrec_port_group *group = NULL;

    if (row->port_group) {
        SELECTION_FOR_EACH (group, replica_find(db, REPLICA_GROUPS,
                                                row->port_group)) {
            if (!strcmp(group->switch_, row->switch_)) {
                break;
            }
        }
    }
    return group;
}

/* What depends on what. */

/* Adds the ports with the GID of 'row' to 'scope', and to 'added' if they are
 * new there and that is not NULL. */
static void
add_sharers(const struct replica *db, const struct pvrec_port_gid *row,
            struct scope *scope, struct svec *added)
{
    const struct pvrec_port_gid *other = NULL;

    SELECTION_FOR_EACH (other, replica_find(db, REPLICA_GIDS, row->gid)) {
        if (!strcmp(other->switch_, row->switch_)
            && sset_add(&scope->ports, other->port) && added) {
            svec_add(added, other->port);
        }
    }
}

/* Widens 'scope' until no port outside claims a GID of one inside. */
void
replica_add_gid_sharers(const struct replica *db, struct scope *scope)
{
    struct svec names = SVEC_EMPTY_INITIALIZER;
    const struct pvrec_port_gid *row = NULL;
    const char *name = NULL;

    SSET_FOR_EACH (name, &scope->ports) {
        svec_add(&names, name);
    }
    for (size_t i = 0; !scope->all && i < names.n; i++) {
        SELECTION_FOR_EACH (row, replica_find(db, REPLICA_PORT_GIDS,
                                              names.names[i])) {
            add_sharers(db, row, scope, &names);
        }
    }
    svec_destroy(&names);
}

/* Adds the ports of the switches in 'scope', and those of 'groups'. */
static void
add_members(const struct ovsdb_idl *idl, const struct sset *groups,
            struct scope *scope)
{
    const struct pvrec_uplink_definition *uplink = NULL;
    const struct pvrec_port_binding *binding = NULL;
    const struct pvrec_port *port = NULL;

    PVREC_PORT_FOR_EACH (port, idl) {
        if (sset_contains(&scope->switches, port->switch_)
            || (port->port_group && sset_contains(groups, port->port_group))) {
            sset_add(&scope->ports, port->name);
        }
    }
    PVREC_PORT_BINDING_FOR_EACH (binding, idl) {
        if (sset_contains(&scope->switches, binding->switch_)) {
            sset_add(&scope->ports, binding->port);
        }
    }
    PVREC_UPLINK_DEFINITION_FOR_EACH (uplink, idl) {
        if (sset_contains(&scope->switches, uplink->switch_)) {
            sset_add(&scope->ports, uplink->name);
        }
    }
}

/* Changes. */

static bool
is_renamed(const struct ovsdb_idl_row *row,
           const struct ovsdb_idl_column *const keys[3])
{
    bool renamed = false;

    for (size_t i = 0; i < 3 && keys[i]; i++) {
        renamed |= ovsdb_idl_track_is_updated(row, keys[i]);
    }
    return renamed && !ovsdb_idl_row_get_seqno(row, OVSDB_IDL_CHANGE_INSERT);
}

static bool
has_renamed_rows(const struct ovsdb_idl *idl)
{
    for (size_t i = 0; i < ARRAY_SIZE(tracked); i++) {
        for (const struct ovsdb_idl_row *row
                 = ovsdb_idl_track_get_first(idl, tracked[i].table);
             row; row = ovsdb_idl_track_get_next(row)) {
            if (is_renamed(row, tracked[i].keys)) {
                return true;
            }
        }
    }
    return false;
}

/* An IDL that loads all rows again does not tell which ones are gone. */
static bool
may_be_reloaded(const struct ovsdb_idl *idl, const char *own_name)
{
    const struct pvrec_host *row = NULL;

    PVREC_HOST_FOR_EACH (row, idl) {
        if (!strcmp(row->name, own_name)) {
            return pvrec_host_is_new(row);
        }
    }
    return true;
}

static void
add_changed_ports(const struct replica *db, struct scope *scope)
{
    const struct pvrec_uplink_definition *uplink = NULL;
    const struct pvrec_port_binding *binding = NULL;
    const struct pvrec_port_gid *gid = NULL;
    const struct pvrec_port *port = NULL;

    PVREC_PORT_FOR_EACH_TRACKED (port, db->idl) {
        sset_add(&scope->ports, port->name);
    }
    PVREC_PORT_BINDING_FOR_EACH_TRACKED (binding, db->idl) {
        sset_add(&scope->ports, binding->port);
    }
    PVREC_PORT_GID_FOR_EACH_TRACKED (gid, db->idl) {
        sset_add(&scope->ports, gid->port);
        if (pvrec_port_gid_is_deleted(gid)) {
            add_sharers(db, gid, scope, NULL);
        }
    }
    PVREC_UPLINK_DEFINITION_FOR_EACH_TRACKED (uplink, db->idl) {
        sset_add(&scope->ports, uplink->name);
    }
}

static void
add_changed_others(const struct ovsdb_idl *idl, struct scope *scope)
{
    struct sset groups = SSET_INITIALIZER(&groups);
    const struct pvrec_port_group *group = NULL;
    const struct pvrec_uplink *uplink = NULL;
    const struct pvrec_switch *sw = NULL;
    const struct pvrec_host *host = NULL;

    PVREC_HOST_FOR_EACH_TRACKED (host, idl) {
        sset_add(&scope->hosts, host->name);
    }
    PVREC_UPLINK_FOR_EACH_TRACKED (uplink, idl) {
        sset_add(&scope->hosts, uplink->host);
    }
    PVREC_SWITCH_FOR_EACH_TRACKED (sw, idl) {
        sset_add(&scope->switches, sw->name);
    }
    PVREC_PORT_GROUP_FOR_EACH_TRACKED (group, idl) {
        sset_add(&groups, group->name);
    }
    if (!sset_is_empty(&scope->switches) || !sset_is_empty(&groups)) {
        add_members(idl, &groups, scope);
    }
    sset_destroy(&groups);
}

/* Adds what has changed since the last call to 'scope'.  A native endpoint
 * concerns everything: any VM may get a route to it. */
void
replica_take_changes(struct replica *db, const char *own_name,
                     struct scope *scope)
{
    const struct pvrec_global *row = pvrec_global_first(db->idl);
    struct uuid global = row ? row->header_.uuid : UUID_ZERO;

    scope->all |= !uuid_equals(&global, &db->global)
                  || may_be_reloaded(db->idl, own_name)
                  || has_renamed_rows(db->idl)
                  || pvrec_native_endpoint_track_get_first(db->idl);
    if (!scope->all) {
        add_changed_ports(db, scope);
        add_changed_others(db->idl, scope);
    }
    db->global = global;
    ovsdb_idl_track_clear(db->idl);
}
