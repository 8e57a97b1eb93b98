/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/translations.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/connect.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "timeval.h"
#include "util.h"

/* Between two writes. */
#define INTERVAL_MS 1000

/* In Interface:status. */
#define MAX_SHOWN 16

/* A QP's number as its guest, and as the device, has it. */
struct translation {
    const struct port *port;
    const struct wish *wish;
};

static long long int next_run;
static uint32_t last_hash;

static int
compare_wishes(const void *a_, const void *b_)
{
    const struct wish *a = *(const struct wish *const *) a_;
    const struct wish *b = *(const struct wish *const *) b_;

    return a->qpn < b->qpn ? -1 : a->qpn > b->qpn;
}

/* Returns the '*n' wishes of 'port', by QP number, in an array that the caller
 * frees; 'only_hca': those that a device carries. */
static const struct wish **
get_wishes(const struct port *port, bool only_hca, size_t *n)
{
    const struct wish **wishes = NULL;
    const struct session *s;
    size_t allocated = 0;

    *n = 0;
    LIST_FOR_EACH (s, node, &port->sessions) {
        const struct wish *w;

        HMAP_FOR_EACH (w, node, &s->wishes) {
            if (only_hca && !w->hca_qpn) {
                continue;
            }
            if (*n == allocated) {
                wishes = x2nrealloc(wishes, &allocated, sizeof *wishes);
            }
            wishes[(*n)++] = w;
        }
    }
    if (*n) {
        qsort(wishes, *n, sizeof *wishes, compare_wishes);
    }
    return wishes;
}

/* Fills 'ts' with what the database is to show; returns the number. */
static size_t
gather(struct translation ts[TRANSLATIONS_MAX])
{
    size_t n_ports, n = 0;
    const struct port **ports = registry_get_sorted(&n_ports);

    for (size_t i = 0; i < n_ports; i++) {
        size_t n_wishes = 0;
        const struct wish **wishes = NULL;

        if (port_ids_are_translated(&ports[i]->options)) {
            wishes = get_wishes(ports[i], false, &n_wishes);
        }
        for (size_t j = 0; j < n_wishes && n < TRANSLATIONS_MAX; j++) {
            ts[n++] = (struct translation) { ports[i], wishes[j] };
        }
        free(wishes);
    }
    free(ports);
    return n;
}

/* Returns true if the rows are to be written anew. */
bool
translations_run(void)
{
    struct translation ts[TRANSLATIONS_MAX];
    uint32_t hash = 0;

    if (time_msec() < next_run) {
        return false;
    }
    next_run = time_msec() + INTERVAL_MS;
    size_t n = gather(ts);
    for (size_t i = 0; i < n; i++) {
        hash = hash_string(ts[i].port->name, hash);
        hash = hash_2words(hash, ts[i].wish->qpn);
        hash = hash_2words(hash, ts[i].wish->hca_qpn);
    }
    bool changed = hash != last_hash;
    last_hash = hash;
    return changed;
}

void
translations_wait(void)
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        if (port_ids_are_translated(&port->options)) {
            poll_timer_wait_until(next_run);
            return;
        }
    }
}

/* The database. */

static char *
make_key(const char *bridge, const char *port, int64_t virtual_id)
{
    return xasprintf("%s\t%s\t%"PRId64, bridge, port, virtual_id);
}

static void
set_physical(const struct pvrec_translation *row, const struct wish *w)
{
    int64_t id = w->hca_qpn;

    pvrec_translation_set_physical_id(row, &id, id != 0);
}

/* Makes the rows of 'host' in 'idl' what they should be, by 'txn'. */
void
translations_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                  const char *host)
{
    struct translation ts[TRANSLATIONS_MAX];
    struct shash wanted = SHASH_INITIALIZER(&wanted);
    const struct pvrec_translation *row;
    struct shash_node *node;
    size_t n = gather(ts);

    for (size_t i = 0; i < n; i++) {
        char *key = make_key(ts[i].port->bridge, ts[i].port->name,
                             ts[i].wish->qpn);
        shash_add_once(&wanted, key, &ts[i]);
        free(key);
    }
    PVREC_TRANSLATION_FOR_EACH_SAFE (row, idl) {
        if (strcmp(row->host, host)) {
            continue;
        }
        char *key = make_key(row->switch_, row->port, row->virtual_id);
        const struct translation *t = shash_find_and_delete(&wanted, key);

        free(key);
        if (t && !strcmp(row->kind, "qp")) {
            set_physical(row, t->wish);
        } else {
            pvrec_translation_delete(row);
        }
    }
    SHASH_FOR_EACH (node, &wanted) {
        const struct translation *t = node->data;

        row = pvrec_translation_insert(txn);
        pvrec_translation_set_switch_(row, t->port->bridge);
        pvrec_translation_set_port(row, t->port->name);
        pvrec_translation_set_host(row, host);
        pvrec_translation_set_kind(row, "qp");
        pvrec_translation_set_virtual_id(row, t->wish->qpn);
        set_physical(row, t->wish);
    }
    shash_destroy(&wanted);
}

/* Reports. */

/* Returns an array of the QPs of 'port' that a device carries. */
struct json *
translations_report(const struct port *port)
{
    struct json *array = json_array_create_empty();
    size_t n;
    const struct wish **wishes = get_wishes(port, true, &n);

    for (size_t i = 0; i < n; i++) {
        const struct wish *w = wishes[i];
        struct json *json = json_object_create();

        json_object_put(json, "qpn", json_integer_create(w->qpn));
        json_object_put(json, "hca_qpn", json_integer_create(w->hca_qpn));
        json_object_put(json, "peer_qpn", json_integer_create(w->peer_qpn));
        json_object_put(json, "peer_hca_qpn",
                        json_integer_create(w->peer_hca_qpn));
        if (w->channel && w->channel->hca && w->channel->hca->device[0]) {
            json_object_put_string(json, "device", w->channel->hca->device);
        }
        json_array_add(array, json);
    }
    free(wishes);
    return array;
}

/* Adds the first few of 'port' to 'status': "0x11=0x123 0x12=0x124". */
void
translations_put_status(const struct port *port, struct json *status)
{
    struct ds ds = DS_EMPTY_INITIALIZER;
    size_t n;
    const struct wish **wishes = get_wishes(port, true, &n);

    for (size_t i = 0; i < MIN(n, MAX_SHOWN); i++) {
        ds_put_format(&ds, "%s0x%"PRIx32"=0x%"PRIx32, i ? " " : "",
                      wishes[i]->qpn, wishes[i]->hca_qpn);
    }
    if (n > MAX_SHOWN) {
        ds_put_format(&ds, " and %"PRIuSIZE" more", n - MAX_SHOWN);
    }
    if (n) {
        json_object_put_string(status, "hca_qps", ds_cstr(&ds));
    }
    ds_destroy(&ds);
    free(wishes);
}
