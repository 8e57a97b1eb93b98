/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The whole at a glance, for people ("show") and for Graphviz ("graph"). */

#include <config.h>

#include "common/host-names.h"
#include "ctl/db/pvctl.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "common/escape.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/commands/json-output.h"
#include "ctl/db/liveness.h"
#include "ctl/definitions/outcome.h"
#include "ctl/definitions/port-hosts.h"
#include "openvswitch/dynamic-string.h"
#include "svec.h"
#include "util.h"

static void
pre_show(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_port_binding, &pvrec_table_port_gid,
              &pvrec_table_native_endpoint, &pvrec_table_host,
              &pvrec_table_host_private, &pvrec_table_uplink,
              &pvrec_table_live_path);
    outcome_pre(ctx);
    json_output_pre_show(ctx);
}

/* --- show --- */

/* What the hosts that claim the port in vain, or are dead, say. */
static void
show_other_claims(struct ctl_context *ctx, const struct pvrec_port *port,
                  const struct pvrec_port_binding *holder)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        const char *unfit = pvctl_binding_is_unfit(port, b);

        if (b == holder) {
            continue;
        }
        if (holder && !unfit && pvctl_port_follows_vm(port)) {
            uint64_t turn = claims_get_turn(&b->options);
            bool was_last = turn > CLAIMS_FIRST_TURN
                && turn / 2 + 1 == claims_get_turn(&holder->options) / 2;

            escape_format(&ctx->output, "        %s %s: %s\n",
                          was_last ? "moved from" : "prepared on", b->host,
                          pvctl_host_alive(b->host) ? b->reason
                                                    : "the host is dead");
            continue;
        }
        escape_format(&ctx->output, "        claimed by %s, %s", b->host,
                      !pvctl_host_alive(b->host) ? "which is dead"
                      : unfit ? unfit : "in vain");
        if (b->reason[0]) {
            escape_format(&ctx->output, ": %s", b->reason);
        }
        ds_put_char(&ctx->output, '\n');
    }
    pvrec_port_binding_index_destroy_row(target);
}

static void
show_gids(struct ctl_context *ctx, const struct pvrec_port *port,
          const char *host)
{
    struct pvrec_port_gid *target = pvctl_gids_of(port->switch_, port->name);
    const struct pvrec_port_gid *g;

    PVREC_PORT_GID_FOR_EACH_EQUAL (g, target, pvctl_indexes.gid) {
        if (!strcmp(g->host, host)) {
            escape_format(&ctx->output, "        gid %s (%s)\n", g->gid,
                          g->type);
        }
    }
    pvrec_port_gid_index_destroy_row(target);
}

static void
show_port(struct ctl_context *ctx, const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);

    escape_format(&ctx->output, "    port %s: ", port->name);
    if (holder) {
        escape_format(&ctx->output, "%s on %s, vlan %"PRId64,
                      holder->up ? "up" : "down", holder->host, holder->vlan);
        if (!holder->up && holder->reason[0]) {
            escape_format(&ctx->output, ": %s", holder->reason);
        }
    } else {
        ds_put_cstr(&ctx->output, "on no host");
    }
    if (pvctl_port_follows_vm(port)) {
        char *hosts = port_hosts_format(port);

        escape_format(&ctx->output, " (follows its VM among %s)", hosts);
        free(hosts);
    } else if (port->requested_host
               && (!holder || strcmp(holder->host, port->requested_host))) {
        escape_format(&ctx->output, " (requested: %s)", port->requested_host);
    }
    ds_put_char(&ctx->output, '\n');
    if (holder) {
        show_gids(ctx, port, holder->host);
    }
    show_other_claims(ctx, port, holder);
}

static void
show_host(struct ctl_context *ctx, const struct pvrec_host *host)
{
    int64_t age = liveness_get_age_ms(host->name);
    char *address = pvctl_host_address(host);
    struct pvrec_uplink *target = pvctl_uplinks_of(host->name);
    char *title = host_names_apply(xstrdup(host->name));
    const struct pvrec_uplink *u;

    escape_format(&ctx->output, "host %s\n", title);
    if (strcmp(title, host->name) != 0) {
        escape_format(&ctx->output, "    system-id %s\n", host->name);
    } else if (host->hostname[0]) {
        escape_format(&ctx->output, "    hostname %s\n", host->hostname);
    }
    free(title);
    escape_format(&ctx->output, "    address %s\n", address[0] ? address
                  : "unknown: its external_ids:pvrdma-encap-ip is not set");
    free(address);
    if (age < 0) {
        ds_put_cstr(&ctx->output, "    dead: it never said that it lives\n");
    } else {
        bool is_alive = pvctl_host_alive(host->name);

        escape_format(&ctx->output, "    %s, heard of %"PRId64" s ago%s\n",
                      is_alive ? "alive" : host->drain ? "drained" : "dead",
                      age / 1000, is_alive && host->drain ? ", draining" : "");
    }
    PVREC_UPLINK_FOR_EACH_EQUAL (u, target, pvctl_indexes.uplink) {
        escape_format(&ctx->output, "    uplink %s of %s: %s port %"PRId64
                      ", %s, mtu %"PRId64", %s\n", u->name, u->switch_,
                      u->device, u->port, u->link_layer, u->mtu, u->state);
    }
    pvrec_uplink_index_destroy_row(target);
}

static void
cmd_show(struct ctl_context *ctx)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port *port;
    const struct pvrec_switch *sw;
    const struct pvrec_host *host;

    if (pvctl_wants_json()) {
        json_output_show(ctx);
        return;
    }
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        escape_format(&ctx->output, "switch %s\n", sw->name);
        outcome_show_switch(ctx, sw);
        PVCTL_FOR_EACH_PORT_OF (port, sw->name) {
            show_port(ctx, port);
            outcome_show_port(ctx, sw, port);
        }
        PVCTL_FOR_EACH_NATIVE_OF (native, sw->name) {
            escape_format(&ctx->output,
                          "    native %s, vlan %"PRId64"%s%s%s%s%s\n",
                          native->gid, native->vlan,
                          native->protocol ? ", protocol nvme" : "",
                          native->array ? ", name " : "",
                          native->array ? native->array : "",
                          native->description[0] ? ": " : "",
                          native->description);
        }
    }
    PVREC_HOST_FOR_EACH_BYINDEX (host, pvctl_indexes.host) {
        show_host(ctx, host);
    }

    char *text = host_names_apply(ds_steal_cstr(&ctx->output));
    ds_put_and_free_cstr(&ctx->output, text);
}

/* --- graph --- */

/* Appends 's' as a quoted string of Graphviz's language. */
static void
put_quoted(struct ds *ds, const char *s)
{
    char *text = escape_string(s, TEXT_LINE);

    ds_put_char(ds, '"');
    for (s = text; *s; s++) {
        if (*s == '"' || *s == '\\') {
            ds_put_char(ds, '\\');
        }
        ds_put_char(ds, *s);
    }
    free(text);
    ds_put_char(ds, '"');
}

/* Appends a node's name: what it is and up to two names, in quotes. */
static void
put_node(struct ds *ds, const char *kind, const char *a, const char *b)
{
    char *name = xasprintf("%s %s/%s", kind, a, b);

    put_quoted(ds, name);
    free(name);
}

/* A node for a host, with its uplinks and the ports that it holds. */
static void
graph_host(struct ctl_context *ctx, const struct pvrec_host *host)
{
    struct pvrec_port_binding *b_target = pvctl_bindings_on(host->name);
    struct pvrec_uplink *u_target = pvctl_uplinks_of(host->name);
    char *label = host_names_apply(xstrdup(host->name));
    const struct pvrec_port_binding *b;
    const struct pvrec_uplink *u;
    struct ds *out = &ctx->output;

    ds_put_cstr(out, "    subgraph ");
    put_node(out, "cluster", host->name, "");
    ds_put_cstr(out, " {\n        label=");
    put_quoted(out, label);
    free(label);
    ds_put_format(out, ";\n        style=%s;\n        ",
                  pvctl_host_alive(host->name) ? "solid" : "dashed");
    put_node(out, "host", host->name, "");
    ds_put_cstr(out, " [shape=point];\n");
    PVREC_UPLINK_FOR_EACH_EQUAL (u, u_target, pvctl_indexes.uplink) {
        ds_put_cstr(out, "        ");
        put_node(out, "uplink", host->name, u->name);
        ds_put_cstr(out, " [shape=box, label=");
        put_quoted(out, u->name);
        ds_put_format(out, ", style=%s];\n",
                      strcmp(u->state, "up") ? "dashed" : "solid");
    }
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, b_target,
                                       pvctl_indexes.binding_host) {
        const struct pvrec_port *port = pvctl_port_find(b->switch_, b->port);

        if (!port || pvctl_port_holder(port) != b) {
            continue;
        }
        ds_put_cstr(out, "        ");
        put_node(out, "port", b->switch_, b->port);
        ds_put_cstr(out, " [label=");
        put_quoted(out, b->port);
        if (!b->up && b->reason[0]) {
            char *why = xasprintf("down: %s", b->reason);

            ds_put_cstr(out, ", xlabel=");
            put_quoted(out, why);
            free(why);
        }
        ds_put_format(out, ", style=%s];\n", b->up ? "solid" : "dashed");
    }
    ds_put_cstr(out, "    }\n");
    pvrec_port_binding_index_destroy_row(b_target);
    pvrec_uplink_index_destroy_row(u_target);
}

/* Has 'host' an uplink of 'switch_' that is up? */
static bool
has_uplink(const char *host, const char *switch_)
{
    struct pvrec_uplink *target = pvctl_uplinks_of(host);
    const struct pvrec_uplink *u;
    bool found = false;

    PVREC_UPLINK_FOR_EACH_EQUAL (u, target, pvctl_indexes.uplink) {
        found = found || (!strcmp(u->switch_, switch_)
                          && !strcmp(u->state, "up"));
    }
    pvrec_uplink_index_destroy_row(target);
    return found;
}

/* Does 'host' hold a port of 'switch_' that is up? */
static bool
has_port(const char *host, const char *switch_)
{
    struct pvrec_port_binding *target = pvctl_bindings_on(host);
    const struct pvrec_port_binding *b;
    bool found = false;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target,
                                       pvctl_indexes.binding_host) {
        if (!found && b->up && !strcmp(b->switch_, switch_)) {
            const struct pvrec_port *port = pvctl_port_find(switch_, b->port);

            found = port && pvctl_port_holder(port) == b;
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    return found;
}

/* Edges between hosts that have ports of 'sw' which are up: what the rules
 * give between them as far as rows tell. */
static void
graph_paths(struct ctl_context *ctx, const struct pvrec_switch *sw)
{
    const struct pvrec_host **hosts = NULL;
    const struct pvrec_host *host;
    size_t n = 0, allocated = 0;

    PVREC_HOST_FOR_EACH_BYINDEX (host, pvctl_indexes.host) {
        if (has_port(host->name, sw->name)) {
            if (n >= allocated) {
                hosts = x2nrealloc(hosts, &allocated, sizeof *hosts);
            }
            hosts[n++] = host;
        }
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t j = i + 1; j < n; j++) {
            const char *pin = smap_get(&sw->options, "pvrdma-path");
            bool hca = has_uplink(hosts[i]->name, sw->name)
                       && has_uplink(hosts[j]->name, sw->name);
            char *label = xasprintf("%s: %s", sw->name,
                                    pin ? pin : hca ? "hca" : "tcp");

            ds_put_cstr(&ctx->output, "    ");
            put_node(&ctx->output, "host", hosts[i]->name, "");
            ds_put_cstr(&ctx->output, " -- ");
            put_node(&ctx->output, "host", hosts[j]->name, "");
            ds_put_cstr(&ctx->output, " [style=dotted, label=");
            put_quoted(&ctx->output, label);
            ds_put_cstr(&ctx->output, "];\n");
            free(label);
        }
    }
    free(hosts);
}

/* Is the port one that graph_host() draws? */
static bool
is_drawn(const char *switch_, const char *name)
{
    const struct pvrec_port *port = pvctl_port_find(switch_, name);

    return port && pvctl_port_holder(port);
}

/* Edges between ports that talk: what their hosts say, as long as these
 * live. */
static void
graph_live_paths(struct ctl_context *ctx)
{
    const struct pvrec_live_path *live;
    struct ds edges = DS_EMPTY_INITIALIZER;
    struct svec lines = SVEC_EMPTY_INITIALIZER;

    PVREC_LIVE_PATH_FOR_EACH (live, ctx->idl) {
        if (pvctl_host_alive(live->host) && is_drawn(live->switch_, live->port)
            && is_drawn(live->switch_, live->peer)) {
            put_node(&edges, "port", live->switch_, live->port);
            ds_put_cstr(&edges, " -- ");
            put_node(&edges, "port", live->switch_, live->peer);
            ds_put_format(&edges, " [label=%s, color=blue];\n", live->path);
            svec_add_nocopy(&lines, ds_steal_cstr(&edges));
        }
    }
    svec_sort(&lines);
    for (size_t i = 0; i < lines.n; i++) {
        ds_put_format(&ctx->output, "    %s", lines.names[i]);
    }
    svec_destroy(&lines);
    ds_destroy(&edges);
}

/* Nodes for the ports that no host holds because each claim is down. */
static void
graph_unheld_ports(struct ctl_context *ctx)
{
    const struct pvrec_port *port;

    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        char *why = pvctl_port_claim_reasons(port);

        if (why[0] && !pvctl_port_holder(port)) {
            ds_put_cstr(&ctx->output, "    ");
            put_node(&ctx->output, "port", port->switch_, port->name);
            ds_put_cstr(&ctx->output, " [label=");
            put_quoted(&ctx->output, port->name);
            ds_put_cstr(&ctx->output, ", xlabel=");
            put_quoted(&ctx->output, why);
            ds_put_cstr(&ctx->output, ", style=dashed];\n");
        }
        free(why);
    }
}

static void
cmd_graph(struct ctl_context *ctx)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_switch *sw;
    const struct pvrec_host *host;

    ds_put_cstr(&ctx->output, "graph pvrdma {\n");
    PVREC_HOST_FOR_EACH_BYINDEX (host, pvctl_indexes.host) {
        graph_host(ctx, host);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        ds_put_cstr(&ctx->output, "    ");
        put_node(&ctx->output, "native", native->switch_, native->gid);
        ds_put_cstr(&ctx->output, " [shape=hexagon, label=");
        put_quoted(&ctx->output, native->description[0] ? native->description
                   : native->gid);
        ds_put_cstr(&ctx->output, "];\n");
    }
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        graph_paths(ctx, sw);
    }
    graph_unheld_ports(ctx);
    graph_live_paths(ctx);
    ds_put_cstr(&ctx->output, "}\n");
}

const struct ctl_command_syntax pvctl_show_commands[] = {
    { "show", 0, 0, "", pre_show, cmd_show, NULL, "", RO },
    { "graph", 0, 0, "", pre_show, cmd_graph, NULL, "", RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
