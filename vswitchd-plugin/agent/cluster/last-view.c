/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/last-view.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/grace-period.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/replica.h"
#include "agent/config/state-writer.h"
#include "common/ovs-compat.h"
#include "common/state-file.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb-data.h"
#include "ovsdb-error.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_last_view);

#define FORMAT_VERSION 1

/* The rest after a save is this many times as long as the save, so that a
 * large cluster's changes do not keep the agent busy. */
#define REST_FACTOR 50
#define MIN_REST_MS 1000

static const struct ovsdb_idl_table_class *const tables[] = {
    &pvrec_table_host, &pvrec_table_uplink, &pvrec_table_port_binding,
    &pvrec_table_port_gid, &pvrec_table_native_endpoint,
};

static char *own_name;
static char *own_instance;
static char *owner;             /* As in the file. */
static bool tried;              /* Has last_view_load() run? */
static bool unsaved;            /* May the file differ from the view? */
static bool written;            /* Is 'written_hash' valid? */
static uint32_t written_hash;   /* Of the rows in the file. */
static long long int rest_until;        /* In time_msec(). */

void
last_view_destroy(void)
{
    free(own_name);
    free(own_instance);
    free(owner);
    own_name = own_instance = owner = NULL;
    tried = unsaved = written = false;
}

static bool
is_ours(const struct json *json)
{
    const struct json *by = state_file_member(json, "owner", JSON_STRING);
    const struct json *version = state_file_member(json, "version",
                                                   JSON_INTEGER);

    return version && json_integer(version) == FORMAT_VERSION
           && by && !strcmp(json_string(by), owner);
}

/* Says whose view is saved and loaded from now on, and tells the grace
 * period which hosts the saved view had. */
void
last_view_configure(const char *host, const char *instance, const char *remote)
{
    last_view_destroy();
    own_name = xstrdup(host);
    own_instance = xstrdup(instance);
    owner = xasprintf("%s %s %s", host, instance, remote);

    struct json *json;
    free(state_file_read(STATE_FILE_VIEW, &json));
    grace_period_restore(
        is_ours(json) ? state_file_member(json, "refill", JSON_OBJECT) : NULL);
    json_destroy(json);
}

/* Saving. */

static bool
is_held_by(const char *bridge, const char *name, const char *host)
{
    const struct remote_port *port = remote_port_lookup(bridge, name);

    return port && !strcmp(port->path.host->name, host);
}

/* Claims that lost are left out: the rows that decided them are not saved. */
static bool
is_saved(const struct ovsdb_idl_row *row)
{
    if (row->table->class_ == &pvrec_table_port_binding) {
        const struct pvrec_port_binding *b
            = CONTAINER_OF(row, struct pvrec_port_binding, header_);

        return is_held_by(b->switch_, b->port, b->host);
    }
    if (row->table->class_ == &pvrec_table_port_gid) {
        const struct pvrec_port_gid *g
            = CONTAINER_OF(row, struct pvrec_port_gid, header_);

        return is_held_by(g->switch_, g->port, g->host);
    }
    return true;
}

static const struct ovsdb_idl_row *
skip_unsaved(const struct ovsdb_idl_row *row)
{
    while (row && !is_saved(row)) {
        row = ovsdb_idl_next_row(row);
    }
    return row;
}

#define SAVED_ROW_FOR_EACH(ROW, IDL, TABLE)                             \
    for ((ROW) = skip_unsaved(ovsdb_idl_first_row(IDL, TABLE)); (ROW);  \
         (ROW) = skip_unsaved(ovsdb_idl_next_row(ROW)))

static uint32_t
hash_table(const struct ovsdb_idl *idl,
           const struct ovsdb_idl_table_class *table)
{
    const struct ovsdb_idl_row *row;
    uint32_t sum = 0;

    SAVED_ROW_FOR_EACH (row, idl, table) {
        uint32_t hash = 0;

        for (size_t i = 0; i < table->n_columns; i++) {
            hash = ovsdb_datum_hash(ovsdb_idl_read(row, &table->columns[i]),
                                    &table->columns[i].type, hash);
        }
        sum += hash;
    }
    return sum;
}

static struct json *
encode_table(const struct ovsdb_idl *idl,
             const struct ovsdb_idl_table_class *table)
{
    struct json *rows = json_array_create_empty();
    const struct ovsdb_idl_row *row;

    SAVED_ROW_FOR_EACH (row, idl, table) {
        struct json *json = json_object_create();

        for (size_t i = 0; i < table->n_columns; i++) {
            const struct ovsdb_idl_column *column = &table->columns[i];
            const struct ovsdb_datum *datum = ovsdb_idl_read(row, column);

            if (!ovsdb_datum_is_default(datum, &column->type)) {
                json_object_put(json, column->name,
                                ovsdb_datum_to_json(datum, &column->type));
            }
        }
        json_array_add(rows, json);
    }
    return rows;
}

static void
save(const struct ovsdb_idl *idl)
{
    struct json *grace = grace_period_save();
    uint32_t hash = json_hash(grace, 0);

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        hash += hash_table(idl, tables[i]);
    }
    if (written && hash == written_hash) {
        json_destroy(grace);
        return;
    }

    struct json *json = json_object_create();
    json_object_put(json, "version", json_integer_create(FORMAT_VERSION));
    json_object_put_string(json, "owner", owner);
    json_object_put(json, "refill", grace);
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        json_object_put(json, tables[i]->name, encode_table(idl, tables[i]));
    }

    state_writer_put(STATE_FILE_VIEW, json);
    written = true;
    written_hash = hash;
    json_destroy(json);
}

/* remote-ports.c has read the database anew. */
void
last_view_changed(void)
{
    unsaved = true;
}

/* Saves the complete view in 'idl' if it has changed, and if the rest is over
 * or 'at_once'. */
void
last_view_run(const struct ovsdb_idl *idl, bool at_once)
{
    long long int start = time_msec();

    if (unsaved && (at_once || start >= rest_until)) {
        unsaved = false;
        save(idl);
        rest_until = start + MIN_REST_MS + (time_msec() - start) * REST_FACTOR;
    }
}

void
last_view_wait(void)
{
    if (unsaved && time_msec() < rest_until) {
        poll_timer_wait_until(rest_until);
    }
}

/* Loading. */

static bool
insert_row(struct ovsdb_idl_txn *txn,
           const struct ovsdb_idl_table_class *table, const struct json *json)
{
    if (json->type != JSON_OBJECT) {
        return false;
    }

    const struct ovsdb_idl_row *row = ovsdb_idl_txn_insert(txn, table, NULL);
    for (size_t i = 0; i < table->n_columns; i++) {
        const struct ovsdb_idl_column *column = &table->columns[i];
        const struct json *value = shash_find_data(json_object(json),
                                                   column->name);
        struct ovsdb_error *error = NULL;
        struct ovsdb_datum datum;

        if (value) {
            error = ovsdb_datum_from_json(&datum, &column->type, value, NULL);
        } else {
            ovsdb_datum_init_default(&datum, &column->type);
        }
        if (error) {
            ovsdb_error_destroy(error);
            return false;
        }
        ovsdb_idl_txn_write(row, column, &datum);
    }
    return true;
}

/* Makes the rows in 'json', the object of a file, the view of remote-ports.c.
 * Returns false, and changes nothing, if they are not valid. */
bool
last_view_restore(const struct json *json)
{
    /* An IDL shows the rows of a transaction that is never committed. */
    struct ovsdb_idl *idl = ovsdb_idl_create_unconnected(&pvrec_idl_class,
                                                         true);
    struct scope all = SCOPE_INITIALIZER(&all, true);
    struct replica db;
    bool valid = true;

    replica_init(&db, idl, &all.switches);

    struct ovsdb_idl_txn *txn = ovsdb_idl_txn_create(idl);
    for (size_t i = 0; valid && i < ARRAY_SIZE(tables); i++) {
        const struct json *rows = state_file_member(json, tables[i]->name,
                                                    JSON_ARRAY);

        valid = rows != NULL;
        for (size_t j = 0; valid && j < json_array_size(rows); j++) {
            valid = insert_row(txn, tables[i], json_array_at(rows, j));
        }
    }
    if (valid) {
        remote_ports_update(&db, own_name, own_instance, &all);
    }
    scope_uninit(&all);
    ovsdb_idl_txn_destroy(txn);
    ovsdb_idl_destroy(idl);
    return valid;
}

/* Restores the file's view, in the first call after last_view_configure().
 * Returns true if it did. */
bool
last_view_load(void)
{
    struct json *json;

    if (tried) {
        return false;
    }
    tried = true;

    char *problem = state_file_read(STATE_FILE_VIEW, &json);
    bool loaded = is_ours(json) && last_view_restore(json);

    if (loaded) {
        VLOG_INFO("going on with the hosts and ports that were last known");
    } else if (problem) {
        VLOG_WARN("%s; other hosts are unknown until the cluster database "
                  "answers", problem);
    }
    free(problem);
    json_destroy(json);
    return loaded;
}
