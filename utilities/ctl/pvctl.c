/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/pvctl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "bitmap.h"
#include "common/heartbeat.h"
#include "common/value.h"
#include "ctl/clean.h"
#include "ctl/liveness.h"
#include "ctl/port-hosts.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "ovsdb-data.h"
#include "ovsdb-idl-provider.h"
#include "table.h"
#include "util.h"

struct pvctl_indexes pvctl_indexes;

/* Makes the indexes of 'table', all columns of which 'idl' monitors. */
static void
create_indexes(struct ovsdb_idl *idl,
               const struct ovsdb_idl_table_class *table)
{
    struct pvctl_indexes *indexes = &pvctl_indexes;

    if (table == &pvrec_table_host && !indexes->host) {
        indexes->host = ovsdb_idl_index_create1(idl, &pvrec_host_col_name);
    } else if (table == &pvrec_table_host_private && !indexes->host_private) {
        indexes->host_private = ovsdb_idl_index_create1(
            idl, &pvrec_host_private_col_host);
    } else if (table == &pvrec_table_port && !indexes->port) {
        indexes->port = ovsdb_idl_index_create2(
            idl, &pvrec_port_col_switch_, &pvrec_port_col_name);
    } else if (table == &pvrec_table_port_binding && !indexes->binding) {
        indexes->binding = ovsdb_idl_index_create2(
            idl, &pvrec_port_binding_col_switch_,
            &pvrec_port_binding_col_port);
        indexes->binding_host = ovsdb_idl_index_create1(
            idl, &pvrec_port_binding_col_host);
    } else if (table == &pvrec_table_port_gid && !indexes->gid) {
        indexes->gid = ovsdb_idl_index_create2(
            idl, &pvrec_port_gid_col_switch_, &pvrec_port_gid_col_port);
    } else if (table == &pvrec_table_uplink && !indexes->uplink) {
        indexes->uplink = ovsdb_idl_index_create1(
            idl, &pvrec_uplink_col_host);
    } else if (table == &pvrec_table_port_group && !indexes->group) {
        indexes->group = ovsdb_idl_index_create2(
            idl, &pvrec_port_group_col_switch_, &pvrec_port_group_col_name);
    } else if (table == &pvrec_table_uplink_definition
               && !indexes->uplink_definition) {
        indexes->uplink_definition = ovsdb_idl_index_create2(
            idl, &pvrec_uplink_definition_col_host,
            &pvrec_uplink_definition_col_name);
    }
}

static void
add_table(struct ovsdb_idl *idl, const struct ovsdb_idl_table_class *table)
{
    ovsdb_idl_add_table(idl, table);
    for (size_t i = 0; i < table->n_columns; i++) {
        ovsdb_idl_add_column(idl, &table->columns[i]);
    }
    create_indexes(idl, table);
}

/* Asks for all columns of 'tables', an array that ends with NULL, and makes
 * their indexes.  To be called before the IDL runs first. */
void
pvctl_pre__(struct ctl_context *ctx,
            const struct ovsdb_idl_table_class *const tables[])
{
    for (; *tables; tables++) {
        add_table(ctx->idl, *tables);
        if (*tables == &pvrec_table_port_binding) {
            /* pvctl_binding_is_unfit() reads these. */
            add_table(ctx->idl, &pvrec_table_switch);
            add_table(ctx->idl, &pvrec_table_port_gid);
        } else if (*tables == &pvrec_table_host_private) {
            add_table(ctx->idl, &pvrec_table_host);     /* ctl/liveness.c. */
        }
    }
}

/* Returns true if the transaction inserts or changes 'row'. */
bool
pvctl_row_is_written(const struct ovsdb_idl_row *row)
{
    return row->written || row->map_op_written || row->set_op_written;
}

bool
pvctl_column_is_written(const struct ovsdb_idl_row *row,
                        const struct ovsdb_idl_column *column)
{
    return row->written
           && bitmap_is_set(row->written,
                            column - row->table->class_->columns);
}

/* Clears those of 'columns', which end with NULL, that have a value in 'row'
 * which the transaction did not write. */
static void
clear_unwritten(const struct ovsdb_idl_row *row,
                const struct ovsdb_idl_column *const columns[])
{
    for (; *columns; columns++) {
        struct ovsdb_datum empty;

        if (ovsdb_idl_read(row, *columns)->n
            && !pvctl_column_is_written(row, *columns)) {
            ovsdb_datum_init_empty(&empty);
            ovsdb_idl_txn_write(row, *columns, &empty);
        }
    }
}

/* Makes 'sw' an operator's row.  What a host wrote into the columns for
 * operators is discarded: it would count from now on. */
void
pvctl_take_over_switch(const struct pvrec_switch *sw)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &pvrec_switch_col_options, &pvrec_switch_col_hosts, NULL
    };

    if (sw->created_by[0]) {
        clear_unwritten(&sw->header_, columns);
        pvrec_switch_verify_created_by(sw);     /* It may be collected. */
        pvrec_switch_set_created_by(sw, "");
    }
}

/* Removes the settings of 'port' that the transaction did not write. */
void
pvctl_clear_port(const struct pvrec_port *port)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &pvrec_port_col_vlan, &pvrec_port_col_requested_host,
        &pvrec_port_col_allowed_gids, &pvrec_port_col_allowed_peers,
        &pvrec_port_col_port_group, &pvrec_port_col_options,
        &pvrec_port_col_inherited, &pvrec_port_col_hosts, NULL
    };

    clear_unwritten(&port->header_, columns);
}

/* As pvctl_take_over_switch(), for 'port'. */
void
pvctl_take_over_port(const struct pvrec_port *port)
{
    if (port->created_by[0]) {
        pvctl_clear_port(port);
        pvrec_port_verify_created_by(port);
        pvrec_port_set_created_by(port, "");
    }
}

/* Takes over the rows that hosts made and that this transaction changes. */
void
pvctl_take_over(struct ovsdb_idl *idl)
{
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (sw->header_.old_datum && pvctl_row_is_written(&sw->header_)) {
            pvctl_take_over_switch(sw);
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (port->header_.old_datum && pvctl_row_is_written(&port->header_)) {
            pvctl_take_over_port(port);
        }
    }
}

/* Returns a table for ctx->table, with 'headings', which end with NULL. */
struct table *
pvctl_table_create(const char *const headings[])
{
    struct table *table = xmalloc(sizeof *table);

    table_init(table);
    for (; *headings; headings++) {
        table_add_column(table, "%s", *headings);
    }
    return table;
}

void
pvctl_cell_string(struct table *table, const char *s)
{
    pvctl_cell_nocopy(table, xstrdup(s));
}

/* Takes over 's'. */
void
pvctl_cell_nocopy(struct table *table, char *s)
{
    table_add_cell(table)->text = s;
}

void
pvctl_cell_integer(struct table *table, int64_t n)
{
    struct cell *cell = table_add_cell(table);

    cell->json = json_integer_create(n);
    cell->type = &ovsdb_type_integer;
}

/* Parses a VLAN.  Returns false, with ctx->error set, if 's' is none. */
bool
pvctl_parse_vlan(struct ctl_context *ctx, const char *s, int64_t *vlanp)
{
    uint16_t vlan;
    char *must = value_parse_vlan(s, &vlan);

    if (must) {
        free(must);
        ctl_error(ctx, "%s: a VLAN is a number from 0, untagged, to 4095", s);
        return false;
    }
    *vlanp = vlan;
    return true;
}

/* Returns the canonical text, malloc()ed, of the GID 's', an IPv6 or IPv4
 * address; or NULL, with ctx->error set. */
char *
pvctl_parse_gid(struct ctl_context *ctx, const char *s)
{
    char *gid = clean_gid(s);

    if (!gid) {
        ctl_error(ctx, "%s: a GID is an IPv6 or IPv4 address%s", s,
                  strchr(s, '/') ? " of one device, not a network" : "");
    }
    return gid;
}

/* Returns the Global row, made if there is none. */
const struct pvrec_global *
pvctl_global(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvrec_global_first(ctx->idl);

    return global ? global : pvrec_global_insert(ctx->txn);
}

/* The pvctl_..._of() and ..._on() return rows to look for with
 * PVREC_..._FOR_EACH_EQUAL(); pvrec_..._index_destroy_row() frees them. */
struct pvrec_port_binding *
pvctl_bindings_of(const char *switch_, const char *port)
{
    struct pvrec_port_binding *row
        = pvrec_port_binding_index_init_row(pvctl_indexes.binding);

    pvrec_port_binding_index_set_switch_(row, switch_);
    pvrec_port_binding_index_set_port(row, port);
    return row;
}

struct pvrec_port_binding *
pvctl_bindings_on(const char *host)
{
    struct pvrec_port_binding *row
        = pvrec_port_binding_index_init_row(pvctl_indexes.binding_host);

    pvrec_port_binding_index_set_host(row, host);
    return row;
}

struct pvrec_port_gid *
pvctl_gids_of(const char *switch_, const char *port)
{
    struct pvrec_port_gid *row
        = pvrec_port_gid_index_init_row(pvctl_indexes.gid);

    pvrec_port_gid_index_set_switch_(row, switch_);
    pvrec_port_gid_index_set_port(row, port);
    return row;
}

struct pvrec_uplink *
pvctl_uplinks_of(const char *host)
{
    struct pvrec_uplink *row
        = pvrec_uplink_index_init_row(pvctl_indexes.uplink);

    pvrec_uplink_index_set_host(row, host);
    return row;
}

const struct pvrec_switch *
pvctl_switch_find(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_switch *sw;

    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        if (!strcmp(sw->name, name)) {
            return sw;
        }
    }
    return NULL;
}

const struct pvrec_host *
pvctl_host_find(const char *name)
{
    struct pvrec_host *target = pvrec_host_index_init_row(pvctl_indexes.host);

    pvrec_host_index_set_name(target, name);
    const struct pvrec_host *host
        = pvrec_host_index_find(pvctl_indexes.host, target);
    pvrec_host_index_destroy_row(target);
    return host;
}

const struct pvrec_host_private *
pvctl_host_private_find(const char *name)
{
    struct pvrec_host_private *target
        = pvrec_host_private_index_init_row(pvctl_indexes.host_private);

    pvrec_host_private_index_set_host(target, name);
    const struct pvrec_host_private *priv
        = pvrec_host_private_index_find(pvctl_indexes.host_private, target);
    pvrec_host_private_index_destroy_row(target);
    return priv;
}

const struct pvrec_port *
pvctl_port_find(const char *switch_, const char *name)
{
    struct pvrec_port *target = pvrec_port_index_init_row(pvctl_indexes.port);

    pvrec_port_index_set_switch_(target, switch_);
    pvrec_port_index_set_name(target, name);
    const struct pvrec_port *port
        = pvrec_port_index_find(pvctl_indexes.port, target);
    pvrec_port_index_destroy_row(target);
    return port;
}

const struct pvrec_port_group *
pvctl_group_find(const char *switch_, const char *name)
{
    struct pvrec_port_group *target
        = pvrec_port_group_index_init_row(pvctl_indexes.group);

    pvrec_port_group_index_set_switch_(target, switch_);
    pvrec_port_group_index_set_name(target, name);
    const struct pvrec_port_group *group
        = pvrec_port_group_index_find(pvctl_indexes.group, target);
    pvrec_port_group_index_destroy_row(target);
    return group;
}

const struct pvrec_uplink_definition *
pvctl_uplink_definition_find(const char *host, const char *name)
{
    struct ovsdb_idl_index *index = pvctl_indexes.uplink_definition;
    struct pvrec_uplink_definition *target
        = pvrec_uplink_definition_index_init_row(index);

    pvrec_uplink_definition_index_set_host(target, host);
    pvrec_uplink_definition_index_set_name(target, name);
    const struct pvrec_uplink_definition *uplink
        = pvrec_uplink_definition_index_find(index, target);
    pvrec_uplink_definition_index_destroy_row(target);
    return uplink;
}

/* Returns where peers reach 'host', malloc()ed, or "" if it does not say. */
char *
pvctl_host_address(const struct pvrec_host *host)
{
    if (!host->encap_ip[0]) {
        return xstrdup("");
    }
    return xasprintf(strchr(host->encap_ip, ':') ? "[%s]:%"PRId64
                     : "%s:%"PRId64, host->encap_ip, host->encap_port);
}

bool
pvctl_host_alive(const char *name)
{
    int64_t age = liveness_get_age_ms(name);

    return age >= 0 && age < HEARTBEAT_DEAD_MS;
}

/* Returns what about 'b' keeps it from holding 'port', or NULL. */
const char *
pvctl_binding_is_unfit(const struct pvrec_port *port,
                       const struct pvrec_port_binding *b)
{
    struct pvrec_port_gid *target;
    const struct pvrec_port_gid *g;
    size_t n = 0, n_allowed = 0;

    if (port->created_by[0]) {
        return NULL;            /* A host decides nothing. */
    } else if (port->n_hosts && !port_hosts_include(port, b->host)) {
        return "which is not among its hosts";
    } else if (port->n_vlan && *port->vlan != b->vlan
               && !smap_get(&b->options, "defined")) {
        return "on another VLAN";       /* A defined port follows. */
    } else if (!port->n_allowed_gids) {
        return NULL;
    }
    target = pvctl_gids_of(port->switch_, port->name);
    PVREC_PORT_GID_FOR_EACH_EQUAL (g, target, pvctl_indexes.gid) {
        if (strcmp(g->host, b->host)) {
            continue;
        }
        n++;
        for (size_t i = 0; i < port->n_allowed_gids; i++) {
            char gid[CLAIMS_GID_SIZE];

            if (!strcmp(g->gid, claims_format_gid(port->allowed_gids[i],
                                                  gid))) {
                n_allowed++;
                break;
            }
        }
    }
    pvrec_port_gid_index_destroy_row(target);
    return n_allowed < n ? "with a gid that is not allowed" : NULL;
}

/* Returns, malloc()ed, the reasons of the live hosts that claim 'port' and
 * have it down; "" if there are none. */
char *
pvctl_port_claim_reasons(const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    struct ds reasons = DS_EMPTY_INITIALIZER;
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (b->reason[0] && pvctl_host_alive(b->host)) {
            ds_put_format(&reasons, "%sdown on %s: %s",
                          reasons.length ? ".  " : "", b->host, b->reason);
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    return ds_steal_cstr(&reasons);
}

/* Returns the binding that holds 'port', or NULL.  The agents compute the
 * same from the same rows; here, the last host of a port loses it with its
 * life. */
const struct pvrec_port_binding *
pvctl_port_holder(const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    const struct pvrec_port_binding *b, *holder = NULL;
    struct claim *claims = NULL;
    size_t n = 0, allocated = 0;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        const struct pvrec_host *host = pvctl_host_find(b->host);

        if (n >= allocated) {
            claims = x2nrealloc(claims, &allocated, sizeof *claims);
        }
        claims[n++] = (struct claim) {
            .host = b->host,
            .first = !b->claim[0],
            .claimed_at = b->claimed_at,
            .dead = !pvctl_host_alive(b->host),
            .drained = host && host->drain,
            .unfit = pvctl_binding_is_unfit(port, b) != NULL,
            .turn = claims_get_turn(&b->options),
        };
    }

    const struct claim *winner
        = port_hosts_are_several(port)
          ? claims_get_latest(claims, n, port->requested_host)
          : claims_get_holder(claims, n, port->created_by[0]
                                         ? NULL : port->requested_host);
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (winner && !winner->dead && b->host == winner->host) {
            holder = b;         /* The string is the row's own. */
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    free(claims);
    return holder;
}
