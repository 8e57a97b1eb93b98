/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/array-work.h"

#include <stdlib.h>

#include "agent/gateway/gateways.h"
#include "agent/port/registry.h"
#include "agent/report/gateway-report.h"
#include "openvswitch/shash.h"
#include "util.h"

static struct shash rows = SHASH_INITIALIZER(&rows);
static uint64_t seqno;          /* The gateways', at the last run. */

/* A retiring gateway shares its rows with its successor. */
static struct array_work *
get_row(const struct gateway *g, const uint8_t array[16])
{
    struct array_work new = { .oldest_s = 0 };
    char *key = xasprintf("%s\t%s\t%s\t%s", g->bridge, g->vm, g->uplink,
                          gateway_report_address(array, new.array));
    struct array_work *row = shash_find_data(&rows, key);

    if (!row) {
        new.bridge = xstrdup(g->bridge);
        new.vm = xstrdup(g->vm);
        new.uplink = xstrdup(g->uplink);
        row = xmemdup(&new, sizeof new);
        shash_add(&rows, key, row);
    }
    row->has_gateway = true;
    free(key);
    return row;
}

static void
add_gateway(struct gateway *g)
{
    struct gateway_process *p = &g->process;

    for (uint32_t i = 0; i < p->status->n_accounts; i++) {
        const struct gateway_account *account = &p->status->accounts[i];

        if (gateway_process_has_route(p, account->array)) {
            gateway_work_add(&get_row(g, account->array)->total,
                             &account->total, &p->counted[i]);
            p->counted[i] = account->total;
        }
    }
    for (uint32_t i = 0; i < p->status->n_links; i++) {
        const struct gateway_link *link = &p->status->links[i];

        if (link->queue && gateway_process_has_route(p, link->route.array)) {
            struct array_work *row = get_row(g, link->route.array);

            row->oldest_s = MAX(row->oldest_s, link->oldest_s);
        }
    }
}

void
array_work_run(void)
{
    struct shash_node *node = NULL;
    struct gateway *g = NULL;

    if (seqno == gateways_get_seqno()) {
        return;
    }
    seqno = gateways_get_seqno();
    SHASH_FOR_EACH (node, &rows) {
        struct array_work *row = node->data;

        row->oldest_s = 0;
        row->has_gateway = false;
    }
    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        add_gateway(g);
    }
    SHASH_FOR_EACH_SAFE (node, &rows) {
        struct array_work *row = node->data;

        if (!row->has_gateway && !registry_lookup(row->vm)) {
            free(row->bridge);
            free(row->vm);
            free(row->uplink);
            free(row);
            shash_delete(&rows, node);
        }
    }
}

/* Contains "struct array_work"s. */
const struct shash *
array_work_get_all(void)
{
    return &rows;
}
