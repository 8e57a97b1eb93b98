/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/db/pvctl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "bitmap.h"
#include "common/host-names.h"
#include "common/value.h"
#include "ctl/base/pvctl-options.h"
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
    } else if (table == &pvrec_table_switch && !indexes->switch_) {
        indexes->switch_ = ovsdb_idl_index_create1(idl,
                                                   &pvrec_switch_col_name);
    } else if (table == &pvrec_table_native_endpoint
               && !indexes->native_endpoint) {
        indexes->native_endpoint = ovsdb_idl_index_create2(
            idl, &pvrec_native_endpoint_col_switch_,
            &pvrec_native_endpoint_col_gid);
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
        indexes->uplink_switch = ovsdb_idl_index_create2(
            idl, &pvrec_uplink_definition_col_switch_,
            &pvrec_uplink_definition_col_host);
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
            add_table(ctx->idl, &pvrec_table_host);     /* liveness.c. */
        }
    }
}

/* Returns true if the transaction inserts or writes 'row'. */
bool
pvctl_row_is_written(const struct ovsdb_idl_row *row)
{
    return row->written || row->map_op_written || row->set_op_written;
}

/* As pvctl_row_is_written(), but false if 'row' gets the values it has. */
bool
pvctl_row_is_changed(const struct ovsdb_idl_row *row)
{
    const struct ovsdb_idl_table_class *table = row->table->class_;
    bool is_changed = !row->old_datum || row->map_op_written
                      || row->set_op_written;

    for (size_t i = 0; row->written && !is_changed && i < table->n_columns;
         i++) {
        is_changed = bitmap_is_set(row->written, i)
                     && !ovsdb_datum_equals(&row->old_datum[i],
                                            &row->new_datum[i],
                                            &table->columns[i].type);
    }
    return is_changed;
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
        &pvrec_port_col_inherited, &pvrec_port_col_hosts,
        &pvrec_port_col_arrays, NULL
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

/* A person at a terminal gets the hostname, and a script the id. */
void
pvctl_cell_host(struct table *table, const char *id)
{
    char *text = xstrdup(id);
    bool is_for_person = isatty(STDOUT_FILENO) && !pvctl_wants_json();

    pvctl_cell_nocopy(table, is_for_person ? host_names_apply(text) : text);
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

/* Returns the Global row, made if there is none. */
const struct pvrec_global *
pvctl_global(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvrec_global_first(ctx->idl);

    return global ? global : pvrec_global_insert(ctx->txn);
}

/* Returns true if a target in the table Connection begins with 'prefix'. */
bool
pvctl_listens_by(const struct ctl_context *ctx, const char *prefix)
{
    const struct pvrec_connection *connection = NULL;

    PVREC_CONNECTION_FOR_EACH (connection, ctx->idl) {
        if (!strncmp(connection->target, prefix, strlen(prefix))) {
            return true;
        }
    }
    return false;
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

/* Returns a cursor at the first row of 'index' whose 'column', by which it is
 * sorted first, is 'value' or after it. */
struct ovsdb_idl_cursor
pvctl_seek(struct ovsdb_idl_index *index,
           const struct ovsdb_idl_column *column, const char *value)
{
    struct ovsdb_idl_row *target = ovsdb_idl_index_init_row(index);
    struct ovsdb_datum datum;

    ovsdb_datum_init_default(&datum, &column->type);
    ovsdb_atom_destroy(&datum.keys[0], OVSDB_TYPE_STRING);
    datum.keys[0].s = ovsdb_atom_string_create(value);
    ovsdb_idl_index_write(target, column, &datum, target->table->class_);

    struct ovsdb_idl_cursor cursor = ovsdb_idl_cursor_first_ge(index, target);
    ovsdb_idl_index_destroy_row(target);
    return cursor;
}

const struct pvrec_switch *
pvctl_switch_find(const char *name)
{
    struct ovsdb_idl_cursor cursor = pvctl_seek(pvctl_indexes.switch_,
                                                &pvrec_switch_col_name, name);
    const struct pvrec_switch *sw = cursor.position
                                    ? pvrec_switch_cursor_data(&cursor) : NULL;

    return sw && !strcmp(sw->name, name) ? sw : NULL;
}

/* Sets ctx->error if there is no switch 'name', and tells what there is. */
bool
pvctl_check_switch(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_switch *sw;
    struct ds names = DS_EMPTY_INITIALIZER;

    if (pvctl_switch_find(name)) {
        return true;
    }
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        ds_put_format(&names, " %s", sw->name);
    }
    ctl_error(ctx, "no switch %s; there %s%s.  \"switch-add %s\" makes it",
              name, names.length ? "are:" : "is none", ds_cstr(&names),
              SHELL_WORD(name));
    ds_destroy(&names);
    return false;
}

static int
compare_host(const void *name, const void *element)
{
    return strcmp(name, *(char *const *) element);
}

/* Returns true if an operator added 'host' to 'sw'.  The IDL sorts sets. */
bool
pvctl_is_member(const struct pvrec_switch *sw, const char *host)
{
    return sw->n_hosts && !sw->created_by[0]
           && bsearch(host, (const void *) sw->hosts, sw->n_hosts,
                      sizeof *sw->hosts, compare_host);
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
