/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/translations.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/qp-ids.h"
#include "agent/uplink/uplinks.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "simap.h"
#include "timeval.h"
#include "util.h"

/* Between two writes. */
#define INTERVAL_MS 1000

/* In Interface:status. */
#define MAX_SHOWN 16

/* What the database is to show. */
struct rows {
    struct qp_ids all[TRANSLATIONS_MAX];
    size_t n;
    int64_t n_omitted;
};

static long long int next_run;
static uint32_t last_hash;
static bool is_put_off;         /* A write waits for 'next_run'. */

/* The QPs without a row at the last gather(), by the name of their port. */
static struct simap omissions = SIMAP_INITIALIZER(&omissions);

static bool
may_have_rows(const struct port *port)
{
    return !ovs_list_is_empty(&port->sessions)
           && (port_ids_are_translated(&port->options)
               || (port->n_channels && uplinks_count()));
}

static void
gather(struct rows *rows)
{
    struct selection some = { .n = 0 };
    const struct port *port;
    size_t n_ports;

    ACTIVE_PORT_FOR_EACH (port) {
        selection_add(&some, may_have_rows(port) ? port : NULL);
    }

    const struct port **ports = registry_sort(some, &n_ports);
    rows->n = rows->n_omitted = 0;
    simap_clear(&omissions);
    for (size_t i = 0; i < n_ports; i++) {
        port = ports[i];

        size_t n = 0, j = 0;
        struct qp_ids *list = qp_ids_list(
            port, !port_ids_are_translated(&port->options), &n);

        while (j < n && rows->n < TRANSLATIONS_MAX) {
            rows->all[rows->n++] = list[j++];
        }
        if (j < n) {
            simap_put(&omissions, port->name, n - j);
            rows->n_omitted += n - j;
        }
        free(list);
    }
    free(ports);
}

static uint32_t
hash_rows(const struct rows *rows)
{
    uint32_t hash = rows->n_omitted;

    for (const struct qp_ids *q = rows->all; q < &rows->all[rows->n]; q++) {
        hash = hash_3words(hash, q->qpn, q->peer_qpn);
        hash = hash_bytes(q->hca_qpns, sizeof q->hca_qpns, hash);
        hash = hash_string(q->port->name, hash);
        hash = hash_string(q->device, hash);
        hash = hash_string(qp_ids_get_peer(q), hash);
    }
    return hash;
}

/* Returns true if the rows are to be written anew. */
bool
translations_run(void)
{
    uint32_t old_hash = last_hash;
    struct rows rows;

    if (time_msec() < next_run) {
        return false;
    }
    next_run = time_msec() + INTERVAL_MS;
    gather(&rows);
    last_hash = hash_rows(&rows);

    bool is_due = is_put_off || last_hash != old_hash;
    is_put_off = false;
    return is_due;
}

void
translations_wait(void)
{
    bool may_change = last_hash || is_put_off;
    const struct port *port;

    ACTIVE_PORT_FOR_EACH (port) {
        may_change = may_change || may_have_rows(port);
    }
    if (may_change) {
        poll_timer_wait_until(next_run);
    }
}

/* The database. */

static char *
make_key(const char *bridge, const char *port, int64_t virtual_id)
{
    return xasprintf("%s\t%s\t%"PRId64, bridge, port, virtual_id);
}

/* The columns of schema 1.4.0.  A host's role may not update them, so a row in
 * which they change is replaced. */
struct details {
    char namespace[sizeof "0x0123456789abcdef"];
    size_t n_shared;
    int64_t peer_id, n_omitted;
};

static struct details
get_details(const struct rows *rows, const struct qp_ids *q)
{
    struct details d = {
        .n_shared = q->is_carried ? q->n_hca_qpns : 0, .peer_id = q->peer_qpn,
        .n_omitted = q == &rows->all[rows->n - 1] ? rows->n_omitted : 0,
    };

    snprintf(d.namespace, sizeof d.namespace, "0x%016"PRIx64,
             q->port->namespace_id);
    return d;
}

static bool
has_details(const struct pvrec_translation *row, const struct qp_ids *q,
            struct details d)
{
    size_t n_found = 0;

    for (size_t i = 0; i < row->n_shared_ids; i++) {
        for (size_t j = 0; j < d.n_shared; j++) {
            n_found += row->shared_ids[i] == q->hca_qpns[j];
        }
    }
    return n_found == d.n_shared && row->n_shared_ids <= d.n_shared
           && !strcmp(row->namespace_, d.namespace)
           && !strcmp(row->device, q->device)
           && !strcmp(row->peer, qp_ids_get_peer(q))
           && row->n_peer_id && *row->peer_id == d.peer_id
           && (row->n_omitted ? *row->omitted : 0) == d.n_omitted;
}

static void
set_details(const struct pvrec_translation *row, const struct qp_ids *q,
            struct details d)
{
    pvrec_translation_set_shared_ids(row, q->hca_qpns, d.n_shared);
    pvrec_translation_set_namespace_(row, d.namespace);
    pvrec_translation_set_device(row, q->device);
    pvrec_translation_set_peer(row, qp_ids_get_peer(q));
    pvrec_translation_set_peer_id(row, &d.peer_id, 1);
    pvrec_translation_set_omitted(row, &d.n_omitted, d.n_omitted != 0);
}

static void
set_physical(const struct pvrec_translation *row, const struct qp_ids *q)
{
    pvrec_translation_set_physical_id(row, q->hca_qpns, q->n_hca_qpns != 0);
}

/* Makes the rows of 'host' in 'idl' what they should be, by 'txn'. */
void
translations_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                  const char *host)
{
    struct shash wanted = SHASH_INITIALIZER(&wanted);
    const struct pvrec_translation *row;
    struct shash_node *node;
    struct rows rows;

    gather(&rows);
    if (hash_rows(&rows) != last_hash) {
        is_put_off = true;      /* Each write would lead to the next. */
        return;
    }
    for (const struct qp_ids *q = rows.all; q < &rows.all[rows.n]; q++) {
        char *key = make_key(q->port->bridge, q->port->name, q->qpn);

        shash_add_once(&wanted, key, q);
        free(key);
    }
    PVREC_TRANSLATION_FOR_EACH_SAFE (row, idl) {
        if (strcmp(row->host, host)) {
            continue;
        }
        char *key = make_key(row->switch_, row->port, row->virtual_id);
        const struct qp_ids *q = shash_find_data(&wanted, key);

        if (q && !strcmp(row->kind, "qp")
            && has_details(row, q, get_details(&rows, q))) {
            set_physical(row, q);
            shash_find_and_delete(&wanted, key);
        } else {
            pvrec_translation_delete(row);
        }
        free(key);
    }
    SHASH_FOR_EACH (node, &wanted) {
        const struct qp_ids *q = node->data;

        row = pvrec_translation_insert(txn);
        pvrec_translation_set_switch_(row, q->port->bridge);
        pvrec_translation_set_port(row, q->port->name);
        pvrec_translation_set_host(row, host);
        pvrec_translation_set_kind(row, "qp");
        pvrec_translation_set_virtual_id(row, q->qpn);
        set_physical(row, q);
        set_details(row, q, get_details(&rows, q));
    }
    shash_destroy(&wanted);
}

/* Reports. */

/* Adds the QPs of 'port' that use an adapter to 'object'. */
void
translations_report(const struct port *port, struct json *object)
{
    unsigned int n_omitted = simap_get(&omissions, port->name);
    struct json *array = json_array_create_empty();
    size_t n;
    struct qp_ids *list = qp_ids_list(port, true, &n);

    for (size_t i = 0; i < n; i++) {
        json_array_add(array, qp_ids_to_json(&list[i]));
    }
    free(list);
    json_object_put(object, "hca", array);
    if (n_omitted) {
        json_object_put(object, "omitted_rows",
                        json_integer_create(n_omitted));
    }
}

/* Adds the first few of 'port' to 'status': "0x11=0x123 0x12=0x124". */
void
translations_put_status(const struct port *port, struct json *status)
{
    struct ds ds = DS_EMPTY_INITIALIZER;
    size_t n;
    struct qp_ids *list = qp_ids_list(port, true, &n);

    for (size_t i = 0; i < MIN(n, MAX_SHOWN); i++) {
        ds_put_format(&ds, "%s0x%"PRIx32"=0x%"PRIx64, i ? " " : "",
                      list[i].qpn, list[i].hca_qpns[0]);
    }
    if (n > MAX_SHOWN) {
        ds_put_format(&ds, " and %"PRIuSIZE" more", n - MAX_SHOWN);
    }
    if (n) {
        json_object_put_string(status, "hca_qps", ds_cstr(&ds));
    }
    ds_destroy(&ds);
    free(list);
}
