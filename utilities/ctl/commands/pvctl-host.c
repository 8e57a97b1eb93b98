/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Hosts and their uplinks. */

#include <config.h>

#include "ctl/db/pvctl.h"

#include <stdlib.h>
#include <string.h>

#include "common/roce-options.h"
#include "ctl/commands/leftovers.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/liveness.h"
#include "ctl/definitions/port-hosts.h"
#include "table.h"
#include "util.h"

static void
pre_host_list(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_host, &pvrec_table_host_private,
              &pvrec_table_port, &pvrec_table_port_binding,
              &pvrec_table_port_gid);
}

static void
pre_host_del(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_host, &pvrec_table_host_private,
              &pvrec_table_port_binding, &pvrec_table_port_gid,
              &pvrec_table_uplink, &pvrec_table_translation,
              &pvrec_table_live_path, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_native_endpoint, &pvrec_table_gateway_path);
}

static void
pre_uplink(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_host, &pvrec_table_uplink);
}

/* Counts the ports that 'host' holds, and those that it only claims. */
static void
count_ports(const char *host, int64_t *n_heldp, int64_t *n_claimedp)
{
    struct pvrec_port_binding *target = pvctl_bindings_on(host);
    const struct pvrec_port_binding *b;

    *n_heldp = *n_claimedp = 0;
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target,
                                       pvctl_indexes.binding_host) {
        const struct pvrec_port *port = pvctl_port_find(b->switch_, b->port);

        if (port && pvctl_port_holder(port) == b) {
            ++*n_heldp;
        } else if (!port || !pvctl_port_follows_vm(port)
                   || !pvctl_port_allows(port, host)) {
            ++*n_claimedp;
        }
    }
    pvrec_port_binding_index_destroy_row(target);
}

static void
cmd_host_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "host", "hostname", "address", "state", "seen_s", "ports", "lost",
        "version", NULL
    };
    const struct pvrec_host *host;

    ctx->table = pvctl_table_create(headings);
    PVREC_HOST_FOR_EACH_BYINDEX (host, pvctl_indexes.host) {
        int64_t age = liveness_get_age_ms(host->name);
        int64_t n_held, n_claimed;

        count_ports(host->name, &n_held, &n_claimed);
        table_add_row(ctx->table);
        pvctl_cell_string(ctx->table, host->name);
        pvctl_cell_string(ctx->table, host->hostname);
        pvctl_cell_nocopy(ctx->table, pvctl_host_address(host));
        pvctl_cell_string(ctx->table,
                          pvctl_host_alive(host->name)
                          ? (host->drain ? "draining" : "alive")
                          : (host->drain ? "drained" : "dead"));
        if (age >= 0) {
            pvctl_cell_integer(ctx->table, age / 1000);
        } else {
            pvctl_cell_string(ctx->table, "");
        }
        pvctl_cell_integer(ctx->table, n_held);
        pvctl_cell_integer(ctx->table, n_claimed);
        pvctl_cell_string(ctx->table, host->version);
    }
}

/* Deletes all rows that 'name' wrote, whatever they are. */
static void
delete_host_rows(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_port_binding *b, *next_b;
    const struct pvrec_port_gid *g, *next_g;
    const struct pvrec_uplink *u, *next_u;
    const struct pvrec_translation *t, *next_t;
    const struct pvrec_live_path *l, *next_l;
    const struct pvrec_gateway_path *p, *next_p;
    const struct pvrec_host_private *priv = pvctl_host_private_find(name);

    PVREC_PORT_BINDING_FOR_EACH_SAFE (b, next_b, ctx->idl) {
        if (!strcmp(b->host, name)) {
            pvrec_port_binding_delete(b);
        }
    }
    PVREC_PORT_GID_FOR_EACH_SAFE (g, next_g, ctx->idl) {
        if (!strcmp(g->host, name)) {
            pvrec_port_gid_delete(g);
        }
    }
    PVREC_UPLINK_FOR_EACH_SAFE (u, next_u, ctx->idl) {
        if (!strcmp(u->host, name)) {
            pvrec_uplink_delete(u);
        }
    }
    PVREC_TRANSLATION_FOR_EACH_SAFE (t, next_t, ctx->idl) {
        if (!strcmp(t->host, name)) {
            pvrec_translation_delete(t);
        }
    }
    PVREC_LIVE_PATH_FOR_EACH_SAFE (l, next_l, ctx->idl) {
        if (!strcmp(l->host, name)) {
            pvrec_live_path_delete(l);
        }
    }
    PVREC_GATEWAY_PATH_FOR_EACH_SAFE (p, next_p, ctx->idl) {
        if (!strcmp(p->host, name)) {
            pvrec_gateway_path_delete(p);
        }
    }
    if (priv) {
        pvrec_host_private_delete(priv);
    }
}

static void
cmd_host_del(struct ctl_context *ctx)
{
    const char *name = hostnames_resolve(ctx, ctx->argv[1]);
    const struct pvrec_host *host = pvctl_host_find(name);

    if (!host && shash_find(&ctx->options, "--if-exists")) {
        return;
    }
    if (!hostnames_get_host(ctx, name)) {
        return;
    }
    if (pvctl_host_alive(name) && !shash_find(&ctx->options, "--force")) {
        ctl_error(ctx, "host %s was alive %"PRId64" s ago and would come "
                  "back: end its agent first (ovs-appctl -t ovs-pvrdmad exit "
                  "--cleanup), or give --force",
                  name, liveness_get_age_ms(name) / 1000);
        return;
    }
    delete_host_rows(ctx, name);
    pvrec_host_delete(host);
    leftovers_collect(ctx);
}

/* Adds a row for each roce uplink that 'host' has among its features. */
static void
list_roce_uplinks(struct table *table, const struct pvrec_host *host)
{
    const struct smap_node **nodes = smap_sort(&host->features);

    for (size_t i = 0; i < smap_count(&host->features); i++) {
        char switch_[256], name[256];
        int mtu = 0;

        if (ovs_scan(nodes[i]->key, ROCE_TYPE "/%255[^/]/%255[^/]", switch_,
                     name)) {
            bool up = ovs_scan(nodes[i]->value, "up %5d", &mtu);

            table_add_row(table);
            pvctl_cell_host(table, host->name);
            pvctl_cell_string(table, switch_);
            pvctl_cell_string(table, name);
            pvctl_cell_string(table, ROCE_TYPE);
            pvctl_cell_integer(table, 0);
            pvctl_cell_string(table, "");
            pvctl_cell_integer(table, mtu);
            pvctl_cell_string(table, up ? "up" : "down");
            pvctl_cell_integer(table, 0);
        }
    }
    free(nodes);
}

static void
cmd_uplink_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "host", "switch", "uplink", "device", "port", "gid", "mtu", "state",
        "priority", NULL
    };
    const struct pvrec_uplink *u;
    const struct pvrec_host *only
        = ctx->argc > 1 ? hostnames_get_host(ctx, ctx->argv[1]) : NULL;

    if (ctx->error) {
        return;
    }
    ctx->table = pvctl_table_create(headings);
    PVREC_UPLINK_FOR_EACH_BYINDEX (u, pvctl_indexes.uplink) {
        if (only && strcmp(u->host, only->name)) {
            continue;
        }
        table_add_row(ctx->table);
        pvctl_cell_host(ctx->table, u->host);
        pvctl_cell_string(ctx->table, u->switch_);
        pvctl_cell_string(ctx->table, u->name);
        pvctl_cell_string(ctx->table, u->device);
        pvctl_cell_integer(ctx->table, u->port);
        pvctl_cell_string(ctx->table, u->gid);
        pvctl_cell_integer(ctx->table, u->mtu);
        pvctl_cell_string(ctx->table, u->state);
        pvctl_cell_integer(ctx->table, u->priority);
    }

    const struct pvrec_host *host;
    PVREC_HOST_FOR_EACH_BYINDEX (host, pvctl_indexes.host) {
        if (!only || host == only) {
            list_roce_uplinks(ctx->table, host);
        }
    }
}

const struct ctl_command_syntax pvctl_host_commands[] = {
    { "host-list", 0, 0, "", pre_host_list, cmd_host_list, NULL, "", RO },
    { "host-del", 1, 1, "HOST", pre_host_del, cmd_host_del, NULL,
      "--if-exists,--force", RW },
    { "uplink-list", 0, 1, "[HOST]", pre_uplink, cmd_uplink_list, NULL, "",
      RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
