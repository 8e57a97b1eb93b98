/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-rows.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/gateway/gateways.h"
#include "common/gateway-keys.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"

/* The rows of one gateway. */
struct rows {
    struct gateway_path *paths;
    size_t n, allocated;
};

/* Contains "struct rows" by make_key(). */
static struct shash known = SHASH_INITIALIZER(&known);

static char *
make_key(const char *host, const char *gateway)
{
    return xasprintf("%s\t%s", host, gateway);
}

/* The schema bounds the numbers. */
static bool
parse_row(const struct pvrec_gateway_path *row, struct gateway_path *path)
{
    *path = (struct gateway_path) {
        .subsystem = row->subsystem, .ana = row->ana, .n_queues = row->queues,
        .state = gateway_path_state_from_string(row->state),
        .n_bytes = row->pinned_bytes,
    };

    char *problem = value_parse_ip(row->array, &path->array);
    bool is_valid = !problem;
    free(problem);
    return is_valid;
}

/* Writing. */

static void
insert_row(struct ovsdb_idl_txn *txn, const char *host, const char *gateway,
           const struct gateway_path *path)
{
    const struct pvrec_gateway_path *row = pvrec_gateway_path_insert(txn);
    char array[INET6_ADDRSTRLEN];

    value_format_ip(&path->array, array);
    pvrec_gateway_path_set_host(row, host);
    pvrec_gateway_path_set_gateway(row, gateway);
    pvrec_gateway_path_set_array(row, array);
    pvrec_gateway_path_set_subsystem(row, (int64_t) path->subsystem);
    pvrec_gateway_path_set_state(row, gateway_path_state_name(path->state));
    pvrec_gateway_path_set_ana(row, path->ana);
    pvrec_gateway_path_set_queues(row, path->n_queues);
    pvrec_gateway_path_set_pinned_bytes(row, (int64_t) path->n_bytes);
}

/* Takes the path of 'row' out of 'missing'.  Returns false if it is not there.
 */
static bool
strike_out(struct rows *missing, const struct pvrec_gateway_path *row)
{
    struct gateway_path path;

    for (size_t i = 0; missing && i < missing->n; i++) {
        if (parse_row(row, &path)
            && gateway_path_equals(&path, &missing->paths[i])) {
            missing->paths[i] = missing->paths[--missing->n];
            return true;
        }
    }
    return false;
}

static void
clear(struct shash *all)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, all) {
        free(((struct rows *) node->data)->paths);
    }
    shash_clear_free_data(all);
}

/* Makes the rows of 'host' what its gateways publish. */
void
gateway_rows_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                  const char *host)
{
    struct shash missing = SHASH_INITIALIZER(&missing);         /* By name. */
    const struct pvrec_gateway_path *row = NULL;
    const struct shash_node *node = NULL;
    const struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        if (g->n_paths) {
            const struct rows rows = {
                .paths = xmemdup(g->paths, g->n_paths * sizeof *g->paths),
                .n = g->n_paths,
            };

            shash_add(&missing, g->name, xmemdup(&rows, sizeof rows));
        }
    }
    PVREC_GATEWAY_PATH_FOR_EACH_SAFE (row, idl) {
        if (!strcmp(row->host, host)
            && !strike_out(shash_find_data(&missing, row->gateway), row)) {
            pvrec_gateway_path_delete(row);
        }
    }
    SHASH_FOR_EACH (node, &missing) {
        const struct rows *rows = node->data;

        for (size_t i = 0; i < rows->n; i++) {
            insert_row(txn, host, node->name, &rows->paths[i]);
        }
    }
    clear(&missing);
    shash_destroy(&missing);
}

/* Reading. */

void
gateway_rows_read(const struct ovsdb_idl *idl)
{
    const struct pvrec_gateway_path *row = NULL;

    clear(&known);
    PVREC_GATEWAY_PATH_FOR_EACH (row, idl) {
        char *key = make_key(row->host, row->gateway);
        struct rows *rows = shash_find_data(&known, key);

        if (!rows) {
            rows = xzalloc(sizeof *rows);
            shash_add(&known, key, rows);
        }
        free(key);
        if (rows->n == rows->allocated) {
            rows->paths = x2nrealloc(rows->paths, &rows->allocated,
                                     sizeof *rows->paths);
        }
        rows->n += rows->n < GATEWAY_MAX_LINKS
                   && parse_row(row, &rows->paths[rows->n]);
    }
}

static int
compare_paths(const void *a_, const void *b_)
{
    const struct gateway_path *a = a_, *b = b_;

    return memcmp(&a->array, &b->array, sizeof a->array);
}

/* As gateway_paths_find(), for a gateway of another host.  The stored view
 * of a cluster (last-view.h) has no rows, but it has the words. */
size_t
gateway_rows_find(const struct remote_port *gateway,
                  struct gateway_path **pathsp)
{
    const char *words = smap_get_def(&gateway->gateway_keys, GATEWAY_KEY_PATHS,
                                     "");
    char *key = make_key(gateway->path.host->name, gateway->name);
    const struct rows *rows = shash_find_data(&known, key);

    free(key);
    if (!rows || !rows->n) {
        return gateway_paths_parse(words, pathsp);
    }
    *pathsp = xmemdup(rows->paths, rows->n * sizeof *rows->paths);
    qsort(*pathsp, rows->n, sizeof **pathsp, compare_paths);
    return rows->n;
}
